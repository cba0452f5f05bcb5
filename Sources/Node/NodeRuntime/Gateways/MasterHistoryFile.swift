import DataDirectory
import EventLoop
import GatewayMachine
import NodeLogging
import SystemIO

/// A gateway's `MasterHistory` in its data directory.
@LoopActor struct MasterHistoryFile {
    private let file: BackgroundFile
    private(set) var history: MasterHistory = MasterHistory()

    init(_ loop: EventLoop, directory: String, log: NodeLog) {
        let path: String = directory + "/gateway.master"
        file = BackgroundFile(
            loop,
            path: path,
            log: log,
            failureMessage: "the latest master can't be stored, so the next start may follow an earlier one"
        )
        do throws(TextFile.Problem) {
            if case .checked(let text)? = try TextFile.readChecksummed(path) { history = MasterHistory(text: text) }
        } catch {
            log.warning(
                "the latest master is forgotten, because its file can't be read",
                ["file": path, "error": "\(error)"]
            )
        }
    }

    var healthProblem: String? {
        file.isStalled
            ? """
            The disk of this gateway completes no write, so its next start may follow an earlier master. Repair the \
            storage.
            """
            : nil
    }

    mutating func store(_ new: MasterHistory) {
        guard new != history else { return }
        history = new
        file.replace(with: new.text)
    }
}

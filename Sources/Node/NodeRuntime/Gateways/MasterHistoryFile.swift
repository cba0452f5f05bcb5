import DataDirectory
import GatewayMachine
import NodeLogging
import SystemIO

/// A gateway's `MasterHistory` in its data directory.
struct MasterHistoryFile {
    private let path: String
    private let log: NodeLog
    private(set) var history: MasterHistory = MasterHistory()

    init(directory: String, log: NodeLog) {
        path = directory + "/gateway.master"
        self.log = log
        do throws(TextFile.Problem) { if case .checked(let text)? = try TextFile.readChecksummed(path) { history = MasterHistory(text: text) } } catch
        {
            log.warning("the latest master is forgotten, because its file can't be read", ["file": path, "error": "\(error)"])
        }
    }

    mutating func store(_ new: MasterHistory) {
        guard new != history else { return }
        history = new
        do throws(SystemError) { try TextFile.replaceChecksummed(path, with: new.text) } catch {
            log.warning("the latest master can't be stored, so the next start may follow an earlier one", ["error": "\(error)"])
        }
    }
}

package import ClusterModel
package import Consensus
import DataDirectory
import Glibc
import SystemIO

/// The file `start`, which stores the writer history that precedes a journal without segments.
package enum JournalStart {
    private static func path(_ directory: String) -> String { directory + "/start" }

    /// Returns nil if no start was stored.
    package static func read(_ directory: String) throws(JournalProblem) -> LogHistory? {
        let path = path(directory)
        let content: TextFile.Content?
        do throws(TextFile.Problem) { content = try TextFile.readChecksummed(path) } catch {
            guard case .system(let failure) = error else { throw .badStartFile(file: path, "\(error)") }
            throw .system(path, failure)
        }
        guard let content else { return nil }
        let text =
            switch content {
            case .checked(let text), .unchecked(let text): text
            }
        guard text.last == "\n" else { throw .badStartFile(file: path, "its line is incomplete") }
        let gtids = text.dropLast().split(separator: ",").map { GTID($0) }
        guard !gtids.contains(nil) else { throw .badStartFile(file: path, "it is not a list of GTIDs") }
        return LogHistory(state: gtids.compactMap { $0 })
    }

    /// Stores `state` durably. It holds the last transaction of each writer, oldest first.
    package static func write(_ directory: String, _ state: [GTID]) throws(JournalProblem) {
        let path = path(directory)
        do throws(SystemError) {
            try TextFile.replaceChecksummed(path, with: state.map { "\($0)" }.joined(separator: ",") + "\n")
        } catch {
            throw .system(path, error)
        }
    }

    package static func removeFile(_ directory: String) { unlink(path(directory)) }
}

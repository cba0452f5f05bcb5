/// A master's answer that it cannot send what follows a slave's position.
package struct MissingLog: Equatable, Sendable {
    package enum Cause: Sendable {
        /// The master's log does not reach back that far, so a snapshot loses nothing.
        case purged
        /// The slave has a transaction that the master has never logged.
        case forked
    }

    /// MariaDB's words for a fork. Its error 1236 stands for both causes, and the link carries only the text.
    package static let forkPhrase: String = "which is not in the master's binlog"

    package let reason: String
    package let cause: Cause

    package init(reason: String) {
        self.reason = reason
        cause = reason.contains(Self.forkPhrase) ? .forked : .purged
    }
}

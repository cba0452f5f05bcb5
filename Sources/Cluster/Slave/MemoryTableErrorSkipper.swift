package import EventLoop
package import LocalDatabase
import MariaDBConnector
package import NodeLogging

/// Makes a slave's appliers skip row errors on MEMORY tables that a restart emptied on this node only.
///
/// IDEMPOTENT mode applies to all tables, so it is enabled only briefly and only after an error on a MEMORY table.
@LoopActor package final class MemoryTableErrorSkipper {
    private static let skipDurationMs = 5000
    /// ER_KEY_NOT_FOUND and ER_DUP_ENTRY.
    private static let skippableErrorCodes: Set<Int> = [1032, 1062]

    private let replica: ReplicaAdmin
    private let log: NodeLog
    /// The loop time until which row errors are skipped, or nil if they are not.
    private var skipsUntilMs: Int?

    package init(_ replica: ReplicaAdmin, _ log: NodeLog) {
        self.replica = replica
        self.log = log
    }

    var isSkippingErrors: Bool { skipsUntilMs != nil }

    /// Handles the error that stopped the appliers. `done` receives whether such errors are skipped from now on.
    package func handleApplierError(_ error: Int, _ words: String, done: @escaping @LoopActor (Bool) -> Void) {
        guard Self.skippableErrorCodes.contains(error), skipsUntilMs == nil, let table = Self.tableName(in: words)
        else { return done(false) }
        replica.isMemoryTable(table) { [weak self] isMemory in
            guard let self, isMemory else { return done(false) }
            self.log.notice(
                "skipping row errors on a MEMORY table whose rows this node lost",
                ["table": table, "why": words]
            )
            self.skipsUntilMs = EventLoop.nowMs() + Self.skipDurationMs
            self.replica.setSkipsRowErrors(true) { _ in done(true) }
        }
    }

    /// Restores strict mode once the period has expired. Call periodically while the appliers run.
    package func stopSkippingIfExpired() {
        guard let skipsUntilMs, skipsUntilMs <= EventLoop.nowMs() else { return }
        stopSkipping()
    }

    package func stopSkipping() {
        guard skipsUntilMs != nil else { return }
        skipsUntilMs = nil
        replica.setSkipsRowErrors(false)
    }

    /// Extracts the table name from MariaDB's message: `Could not execute Update_rows_v1 event on table shop.users; …`
    package static func tableName(in words: String) -> String? {
        guard let from = words.firstRange(of: "event on table ")?.upperBound,
            let to = words[from...].firstIndex(of: ";")
        else { return nil }
        return String(words[from..<to])
    }
}

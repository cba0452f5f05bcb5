package import EventLoop
package import LocalDatabase
import MariaDBConnector
package import NodeLogging

/// Makes a slave's appliers skip row errors on MEMORY tables that a restart emptied on this node only.
///
/// IDEMPOTENT mode applies to all tables, so it is enabled only briefly and only after an error on a MEMORY table.
@LoopActor package final class MemoryTableErrorSkipper {
    private static let passesMs = 5000
    /// ER_KEY_NOT_FOUND and ER_DUP_ENTRY.
    private static let errors: Set<Int> = [1032, 1062]

    private let replica: ReplicaAdmin
    private let log: NodeLog
    /// The loop time until which row errors are skipped, or nil if they are not.
    private var untilMs: Int?

    package init(_ replica: ReplicaAdmin, _ log: NodeLog) {
        self.replica = replica
        self.log = log
    }

    var isSkippingErrors: Bool { untilMs != nil }

    /// Handles the error that stopped the appliers. `done` receives whether such errors are skipped from now on.
    package func stopped(_ error: Int, _ words: String, done: @escaping @LoopActor (Bool) -> Void) {
        guard Self.errors.contains(error), untilMs == nil, let table = Self.table(in: words) else { return done(false) }
        replica.isMemoryTable(table) { [weak self] isMemory in
            guard let self, isMemory else { return done(false) }
            self.log.notice("skipping row errors on a MEMORY table whose rows this node lost", ["table": table, "why": words])
            self.untilMs = EventLoop.nowMs() + Self.passesMs
            self.replica.setSkipsRowErrors(true) { _ in done(true) }
        }
    }

    /// Restores strict mode once the period has expired. Call periodically while the appliers run.
    package func look() {
        guard let untilMs, untilMs <= EventLoop.nowMs() else { return }
        end()
    }

    package func end() {
        guard untilMs != nil else { return }
        untilMs = nil
        replica.setSkipsRowErrors(false)
    }

    /// Extracts the table name from MariaDB's message: `Could not execute Update_rows_v1 event on table shop.users; …`
    package static func table(in words: String) -> String? {
        guard let from = words.firstRange(of: "event on table ")?.upperBound, let to = words[from...].firstIndex(of: ";") else { return nil }
        return String(words[from..<to])
    }
}

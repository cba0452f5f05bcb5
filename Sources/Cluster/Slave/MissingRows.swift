package import EventLoop
package import MariaDBConnector
package import NodeLogging

/// Has a slave's appliers pass over rows of MEMORY tables that a restart took from this node alone: changes of them find nothing, or something else.
///
/// Only while such changes come, and never because of another table: the server knows no difference between tables there.
@LoopActor package final class MissingRows {
    private static let passesMs = 5000
    /// A row that is changed is not there; one that comes is.
    private static let errors: Set<Int> = [1032, 1062]

    private let control: ControlConnection
    private let log: NodeLog
    /// Until when they pass over them, by the loop's clock; nil: they don't.
    private var untilMs: Int?

    package init(_ control: ControlConnection, _ log: NodeLog) {
        self.control = control
        self.log = log
    }

    var arePassedOver: Bool { untilMs != nil }

    /// `done` hears whether what stopped the appliers is passed over from now on.
    package func stopped(_ error: Int, _ words: String, done: @escaping @LoopActor (Bool) -> Void) {
        guard Self.errors.contains(error), untilMs == nil, let table = Self.table(in: words) else { return done(false) }
        let isMemory = "SELECT COUNT(*) FROM information_schema.TABLES WHERE ENGINE = 'MEMORY' AND CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) = "
        control.query(isMemory + SQLText.literal(Array(table.utf8))) { [weak self] result in
            guard let self, let count = try? result.get().first, count == "1" else { return done(false) }
            self.log.notice("rows of a MEMORY table that this node lost are passed over", ["table": table, "why": words])
            self.untilMs = EventLoop.nowMs() + Self.passesMs
            self.control.query("SET GLOBAL slave_exec_mode='IDEMPOTENT'") { _ in done(true) }
        }
    }

    /// To be called now and then while they apply.
    package func look() {
        guard let untilMs, untilMs <= EventLoop.nowMs() else { return }
        end()
    }

    package func end() {
        guard untilMs != nil else { return }
        untilMs = nil
        control.query("SET GLOBAL slave_exec_mode='STRICT'") { _ in }
    }

    /// The table in MariaDB's message: `Could not execute Update_rows_v1 event on table shop.users; …`
    package static func table(in words: String) -> String? {
        guard let from = words.firstRange(of: "event on table ")?.upperBound, let to = words[from...].firstIndex(of: ";") else { return nil }
        return String(words[from..<to])
    }
}

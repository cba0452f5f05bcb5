import StatementGate
import Telemetry

/// A session that runs a statement or may hold locks, as its own loop has seen it.
struct ActiveSession: Sendable {
    /// It lacks the texts, which are built on another loop, and what only the database knows.
    var activity: SessionActivity = SessionActivity()
    var running: MeasuredStatement?
    var held: HeldStatements = HeldStatements()
    var mayHaveTemporaryTables: Bool = false
}

/// The statements whose locks a session may hold, one for each shape, and the latest last.
struct HeldStatements: Sendable {
    private static let countMax: Int = 32

    private(set) var all: [MeasuredStatement] = []
    private(set) var firstBeganNs: UInt64?
    /// Whether there were too many to keep. Those that take locks are the last to go.
    private(set) var isIncomplete: Bool = false
    /// Whether a rollback to a savepoint may have released some of their locks.
    private(set) var hasRolledBack: Bool = false

    mutating func add(_ statement: MeasuredStatement, hasFailed: Bool, hasTableLocks: Bool) {
        switch hasFailed ? nil : statement.transactionVerb {
        case .begin?, .commit?, .rollback?:
            // Table locks can outlast a transaction.
            if hasTableLocks { all.removeAll { !$0.locksTables } } else { clear() }
        case .rollbackToSavepoint?: hasRolledBack = true
        default: if statement.locksTables, statement.group == .session, !hasFailed { clear() }
        }
        if firstBeganNs == nil { firstBeganNs = statement.beganNs }
        guard all.last?.shapeHash != statement.shapeHash else { return }
        // Such a statement, like a savepoint, has no locks, and matters only while it is the last.
        if all.last?.group == .transaction { all.removeLast() }
        if let index = all.firstIndex(where: { $0.shapeHash == statement.shapeHash }) {
            all.remove(at: index)
        } else if all.count == Self.countMax {
            all.remove(at: all.lastIndex { !$0.takesLocks } ?? all.count - 1)
            isIncomplete = true
        }
        all.append(statement.shortened)
    }

    mutating func clear() {
        guard firstBeganNs.take() != nil else { return }
        all.removeAll(keepingCapacity: true)
        isIncomplete = false
        hasRolledBack = false
    }
}

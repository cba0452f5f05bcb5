import MySQLProtocol
import StatementGate

/// Tracks whether a driver's transaction has written to a non-transactional table, which no rollback undoes.
///
/// The server's report can rule such writes out for the statements that have succeeded. It counts a sequence as such a
/// table, so for all other statements the names in their texts must show what they may have reached.
struct LastingWrites {
    enum Verdict: Equatable {
        case none
        case possible
        /// There are none, unless one of these identifiers leads to a non-transactional table.
        case onlyThrough(Set<String>)
    }

    private static let namesMax: Int = 1000

    private var arePossible: Bool = false
    private var names: Set<String> = []
    /// Whether the transaction has made such writes on a former master, so that the server's report lacks them.
    private var areUnreported: Bool = false

    var verdict: Verdict { arePossible || areUnreported ? .possible : names.isEmpty ? .none : .onlyThrough(names) }

    /// Call this when the client has a statement's reply.
    mutating func statementEnded(_ statement: Statement, _ state: borrowing SessionState, mode: LexicalMode) {
        if statement.classification.endsTransaction, statement.form.executesStatement { areUnreported = false }
        guard !state.hasLostState, state.transactionWrites.isDisjoint(with: [.nonTransactional, .unreported]) else {
            return add(statement, state, mode: mode)
        }
        arePossible = false
        if !names.isEmpty { names = [] }
    }

    /// A replay has left the transaction's lasting writes out.
    mutating func writesSkipped() { areUnreported = true }

    /// Adds a statement that may have run, and whose lasting writes the server has not ruled out.
    mutating func add(_ statement: Statement, _ state: borrowing SessionState, mode: LexicalMode) {
        let kind: Classification = statement.classification
        guard statement.form.executesStatement, kind.transactionVerb == nil, !statement.changesOnlySession else {
            return
        }
        guard let own = SessionFunctions.identifiers(in: statement.sql, mode: mode),
            !kind.sessionFacts.contains(.executesPrepared), names.count + own.count <= Self.namesMax,
            // The system tables are not transactional.
            !kind.mayChangeData || state.local.database != SystemTables.databaseName && !own.contains("mysql")
        else { return arePossible = true }
        names.formUnion(own)
    }
}

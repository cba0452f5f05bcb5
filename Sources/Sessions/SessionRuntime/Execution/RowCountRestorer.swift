import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// Gives a connection its `ROW_COUNT()` back after a query of the node's own, for a statement in whose text the
/// function cannot be replaced.
enum RowCountRestorer {
    /// The server needs about a microsecond for each row.
    private static let rowsMax: Int64 = 10_000_000

    /// Returns false if the statement certainly reads the count, and it cannot be restored.
    static func restore(
        _ count: Int64,
        before local: LocalStatement,
        on connection: MariaDBConnection,
        mode: LexicalMode
    ) -> Bool {
        let statement: Statement = local.statement
        let kind: Classification = local.classification
        let hidden: EarlierCounts = local.countsReadByRoutines ?? []
        let readsDiagnostics = kind.sessionFacts.contains(.readsDiagnostics)
        guard
            hidden.contains(.rowCount) || kind.sessionFacts.contains(.callsRoutine)
                || readsDiagnostics && !statement.readsOnlyWarnings
        else {
            return true
        }
        // `SessionFunctions` has replaced the calls that it could.
        let wanted: EarlierCounts = hidden.union(
            readsDiagnostics ? EarlierValues(statement.sql, kind, mode: mode).counts : []
        )
        let isRead: Bool = wanted.contains(.rowCount)
        guard isRead || kind.hasCompoundStatement || kind.sessionFacts.contains(.callsRoutine) else { return true }
        guard count <= rowsMax else { return !isRead }
        let program: String = program(count: count, wanted: wanted, isOracleMode: mode.isOracleMode)
        connection.query(count < 0 ? "VALUES (1) LIMIT 1" : count == 0 ? "DO 0" : program) { _ in }
        return true
    }

    /// A compound statement's count is the sum over its parts. SELECT … INTO leaves the warnings in place, but resets
    /// `FOUND_ROWS()`. VALUES … INTO does the opposite in MariaDB 10.11, whose parser deprecates it with warning 1287.
    private static func program(count: Int64, wanted: EarlierCounts, isOracleMode: Bool) -> String {
        func block(_ declaration: String, _ body: String) -> String {
            isOracleMode
                ? "DECLARE \(declaration); BEGIN \(body); END" : "BEGIN NOT ATOMIC DECLARE \(declaration); \(body); END"
        }
        func loop(_ query: String) -> String {
            block(
                "v INT",
                isOracleMode
                    ? "FOR i IN 1..\(count) LOOP \(query); END LOOP" : "FOR i IN 1..\(count) DO \(query); END FOR"
            )
        }
        let keepingFoundRows: String = block(
            "CONTINUE HANDLER FOR 1287 DO 0",
            "EXECUTE IMMEDIATE '\(loop("VALUES (1) LIMIT 1 INTO v"))'"
        )
        if wanted.isSuperset(of: [.rowCount, .foundRows]) { return keepingFoundRows }
        let keepingWarnings: String = wanted.contains(.rowCount) ? "ELSE \(loop("SELECT 1 INTO v LIMIT 1")); " : ""
        return "IF @@warning_count = 0 THEN \(keepingFoundRows); \(keepingWarnings)END IF"
    }
}

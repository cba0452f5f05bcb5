import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// Gives a connection its `ROW_COUNT()` back after a query of the node's own, for a statement in whose text the function cannot be replaced.
enum RowCountRestorer {
    /// The server needs about a microsecond for each row.
    private static let rowsMax: Int64 = 10_000_000

    /// Returns false if the statement certainly reads the count, and it cannot be restored.
    static func restore(_ count: Int64, before statement: Statement, on connection: MariaDBConnection, mode: LexicalMode) -> Bool {
        let kind = statement.classification
        let readsDiagnostics = kind.sessionFacts.contains(.readsDiagnostics)
        guard kind.sessionFacts.contains(.callsRoutine) || readsDiagnostics && !statement.readsOnlyWarnings else { return true }
        // `SessionFunctions` has replaced the calls that it could.
        let isRead = readsDiagnostics && EarlierValues(statement.sql, kind, mode: mode).readsRowCount
        guard isRead || kind.hasCompoundStatement || kind.sessionFacts.contains(.callsRoutine) else { return true }
        guard count <= rowsMax else { return !isRead }
        // A compound statement's count is the sum over its parts. These use no table, so they leave the warnings in place.
        let loop =
            mode.isOracleMode
            ? "DECLARE v INT; BEGIN FOR i IN 1..\(count) LOOP SELECT 1 INTO v; END LOOP; END"
            : "BEGIN NOT ATOMIC DECLARE v INT; FOR i IN 1..\(count) DO SELECT 1 INTO v LIMIT 1; END FOR; END"
        connection.query(count < 0 ? "VALUES (1) LIMIT 1" : loop) { _ in }
        return true
    }
}

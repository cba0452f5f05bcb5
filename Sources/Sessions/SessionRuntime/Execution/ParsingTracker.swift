import ClusterModel
import MySQLProtocol
import SessionMachine
import StatementGate

/// Follows a session's `ParsingSettings` through the server's reports, on whichever node its statements run.
struct ParsingTracker {
    /// ER_NEED_REPREPARE
    private static let needsPreparationErrorNumber: UInt16 = 1615

    private(set) var settings: ParsingSettings = ParsingSettings()
    /// The running statement, if it may change the settings.
    private var watchedStatement: Statement?

    mutating func willExecute(_ statement: Statement) {
        let kind: Classification = statement.classification
        // The server reports the temporary values of SET STATEMENT, and not that it restores them.
        let leavesSettings: Bool = kind.isPlainRead || kind.rowChange != nil || kind.sessionFacts.contains(.setsForStatement)
        watchedStatement = leavesSettings && kind.statementCount == 1 ? nil : statement
    }

    mutating func resultEnded(_ end: ResultEnd) {
        guard let statement = watchedStatement else { return }
        if !end.hasMoreResults { watchedStatement = nil }
        // A routine's results report its own `sql_mode`.
        guard !end.hasMoreResults || statement.classification.statementCount > 1, !end.sessionTrackingData.isEmpty,
            let change = end.sessionTrackingData.withUnsafeBytes({ try? SessionChange(payload: $0) })
        else { return }
        settings.record(change, by: statement.sql)
    }

    /// Returns an error if the statement was prepared under settings that may give it another meaning. A SET of literals is exempt,
    /// because drivers execute such a statement again to restore those very settings.
    func refusal(of statement: Statement, login: LoginOptions, defaultSQLMode: String) -> ReplyError? {
        guard case .execution(let values) = statement.form, let earlier = values.parsingSettings, earlier != settings,
            !(statement.changesOnlySession && statement.classification.assignments.isConstant),
            let variable = settings.difference(from: earlier, for: statement.sql, login: login, defaultSQLMode: defaultSQLMode)
        else { return nil }
        let message: String = "\(variable) has changed since this statement was prepared, which may change its meaning; prepare it again"
        return ReplyError(number: Self.needsPreparationErrorNumber, state: "HY000", message: Array(message.utf8))
    }
}

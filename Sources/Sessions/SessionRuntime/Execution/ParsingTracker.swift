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
        // The server restores what SET STATEMENT or a routine assigns, so only the request's own SET has a lasting
        // effect. An EXECUTE may be such a SET, because a routine may have prepared another text under its name.
        let mayAssign: Bool =
            !kind.sessionFacts.isDisjoint(with: [.setsSessionVariable, .executesPrepared])
            || kind.classes.contains(.opaque)
        watchedStatement = mayAssign ? statement : nil
    }

    mutating func resultEnded(_ end: ResultEnd) {
        guard let statement = watchedStatement else { return }
        if !end.hasMoreResults { watchedStatement = nil }
        let kind: Classification = statement.classification
        guard !end.sessionTrackingData.isEmpty,
            let change = end.sessionTrackingData.withUnsafeBytes({ try? SessionChange(payload: $0) })
        else {
            return
        }
        // The server reports temporary values like lasting ones, and does not report that it restores them.
        let mayRunRoutine: Bool =
            kind.sessionFacts.contains(.callsRoutine) || kind.hasCompoundStatement || kind.classes.contains(.opaque)
        let mayBeTemporary: Bool = kind.sessionFacts.contains(.setsForStatement) || end.hasMoreResults && mayRunRoutine
        let assignsLiterals: Bool = kind.assignments.isConstant && !mayRunRoutine
        settings = settings.recording(
            change,
            literalSQL: assignsLiterals ? statement.sql : nil,
            mayBeTemporary: mayBeTemporary
        )
    }

    /// Returns an error if the statement was prepared under settings that may give it another meaning. A SET of
    /// literals is exempt, because drivers execute such a statement again to restore those very settings.
    func refusal(of statement: Statement, login: LoginOptions, defaultSQLMode: String) -> ReplyError? {
        guard case .execution(let values) = statement.form, let earlier = values.parsingSettings, earlier != settings,
            !(statement.changesOnlySession && statement.classification.assignments.isConstant),
            let variable = settings.difference(
                from: earlier,
                for: statement.sql,
                login: login,
                defaultSQLMode: defaultSQLMode
            )
        else { return nil }
        return Self.outdatedPreparation(cause: variable)
    }

    static func outdatedPreparation(cause: String) -> ReplyError {
        let message: String =
            "\(cause) has changed since this statement was prepared, which may change its meaning; prepare it again"
        return ReplyError(number: needsPreparationErrorNumber, state: "HY000", message: Array(message.utf8))
    }
}

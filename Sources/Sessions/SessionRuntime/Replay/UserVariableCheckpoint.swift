import ClusterModel
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import SchemaCatalog
import SessionMachine
import StatementGate

/// Reads the user variables that a statement may have assigned, so that their values reach the session's node with the
/// reply and outlive the master.
///
/// The query uses no table, so it leaves the warnings and `FOUND_ROWS()` in place. If anything is uncertain, it reads
/// nothing, and the session stays bound to its connection.
struct UserVariableCheckpoint {

    private static let assigningFacts: SessionFacts = [.setsUserVariable, .assignsUserVariable, .callsRoutine]

    let scope: SessionScope
    let lease: ConnectionLease
    let mode: LexicalMode

    /// Whether the text or the schema shows that the statement may assign a user variable.
    static func isExpected(after statement: LocalStatement) -> Bool {
        let mayAssign: Bool =
            !statement.classification.sessionFacts.isDisjoint(with: assigningFacts)
            || statement.reach?.isDisjoint(with: .leavesHiddenState) == false
        return mayAssign && statement.statement.form.executesStatement
    }

    private var isWanted: Bool {
        let environment: SessionEnvironment = scope.environment
        return environment.role == .master && environment.conditions.replaysTransactions
            && lease.connection.pool === environment.pool && inPlace(&scope.state) { $0.canCheckpointVariables }
    }

    /// Call this before the statement too, because a definition may be dropped right after it has run.
    func findNames(of statement: Statement, done: @escaping (UserVariableNames) -> Void) {
        let kind: Classification = statement.classification
        let isDynamic: Bool =
            kind.dynamicStatement != nil || kind.sessionFacts.contains(.executesPrepared)
            || kind.classes.contains(.opaque)
        // A SET may have changed the mode in which its text was read.
        let changesMode: Bool = !kind.sessionFacts.isDisjoint(with: [.setsSQLMode, .setsCharset])
        guard isWanted, !isDynamic else { return done(.unknown) }
        let isBeforeStatement: Bool = lease.variableNames == nil
        var names: UserVariableNames =
            isBeforeStatement || !changesMode
            ? UserVariableNames(statement: statement.sql, mode: mode) : UserVariableNames()
        names.formUnion(lease.variableNames ?? UserVariableNames())
        guard let (text, path) = ReachCache.question(about: statement, in: scope.localState.database, mode: mode)
        else { return done(names) }
        scope.environment.sharedState.schema.awaitReach(
            of: text,
            along: path,
            millisecondsMax: ReachCache.waitMsMax,
            on: scope.environment.loop
        ) { reach in
            guard lease.isActive else { return }
            guard let reach, !reach.traits.contains(.leavesMoreThanVariables) else { return done(.unknown) }
            names.formUnion(reach.variableNames)
            done(names)
        }
    }

    /// Reads the values once for each statement, and keeps the outcome in the lease.
    func read(after statement: LocalStatement, changedSession: Bool, done: @escaping (VariableCopy) -> Void) {
        if let outcome = lease.variableCopy { return done(outcome) }
        // The server reports most assignments that the schema has not shown.
        let isReported: Bool = changedSession && statement.classification.mayChangeData
        guard isReported || Self.isExpected(after: statement) else { return done(.unassigned) }
        func finish(_ outcome: VariableCopy) {
            lease.variableCopy = outcome
            done(outcome)
        }
        guard lease.connection.isOpen else { return finish(.uncopied) }
        findNames(of: statement.statement) { found in
            guard let names = found.known?.sorted(), !names.isEmpty else { return finish(.uncopied) }
            lease.query("VALUES (\(StateReader.countColumns), \(UserVariables.columns(of: names))) LIMIT 1") {
                guard case .success(let result) = $0, let row = result.rows.first else { return finish(.uncopied) }
                StateReader(scope: scope, lease: lease).saveCounts(row)
                let setting: SessionSetting? = UserVariables.setting(of: names, result, from: StateReader.countCount)
                finish(setting.flatMap { scope.state.hasRoom(for: $0) ? .copied($0) : nil } ?? .uncopied)
            }
        }
    }
}

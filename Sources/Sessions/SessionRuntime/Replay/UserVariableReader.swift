import MariaDBConnector
import SchemaCatalog
import SessionMachine
import StatementGate

/// Reads a session's user variables, and records them as a setting that the next connection receives.
struct UserVariableReader {
    let scope: SessionScope
    let connection: MariaDBConnection
    /// Returns false once a statement may have changed the values.
    let isCurrent: () -> Bool

    private var mayProceed: Bool { isCurrent() && scope.state.needsVariablesCarried }

    /// - Parameters:
    ///   - willRead: is called before the queries, which replace the session's warnings and counts.
    ///   - done: receives whether the variables were the session's only such state, and have been copied.
    func copyToSettings(willRead: @escaping () -> Void, done: @escaping (Bool) -> Void) {
        checkRoutines { hasOnlyVariables in
            guard hasOnlyVariables, mayProceed else { return done(false) }
            willRead()
            read { values in
                guard let values else { return done(false) }
                scope.state.userVariablesCopied(values.map { SessionSetting(SessionSetting.userVariables, $0.sql) })
                done(true)
            }
        }
    }

    /// The server does not say which state a routine has left, so none that the session has reached may be able to
    /// leave anything but variables.
    private func checkRoutines(_ done: @escaping (Bool) -> Void) {
        guard scope.localState.mayHaveRoutineState else { return done(true) }
        scope.environment.check(
            Mentions(inAnyDatabase: scope.localState.routineSources),
            reaches: .leavesMoreThanVariables
        ) { done($0 == false) }
    }

    /// Calls `done` with no setting if the session has no variable, and with nil if they cannot be copied.
    private func read(_ done: @escaping ([SessionSetting]?) -> Void) {
        connection.query(UserVariables.listSQL) { result in
            guard mayProceed, let names = (try? result.get()).flatMap(UserVariables.names) else { return done(nil) }
            guard !names.isEmpty else { return done([]) }
            connection.query("SELECT \(UserVariables.columns(of: names)) LIMIT 1") { result in
                guard mayProceed, case .success(let found) = result else { return done(nil) }
                done(UserVariables.setting(of: names, found, from: 0).map { [$0] })
            }
        }
    }
}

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
            read { assignments in
                guard let assignments else { return done(false) }
                scope.state.userVariablesCopied(
                    assignments.isEmpty
                        ? nil : SessionSetting(SessionSetting.userVariables, Array("SET \(assignments)".utf8))
                )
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

    private func read(_ done: @escaping (String?) -> Void) {
        connection.query(UserVariables.listSQL) { result in
            guard mayProceed, let variables = (try? result.get()).flatMap({ UserVariables($0.rows) }) else {
                return done(nil)
            }
            guard let sql = variables.valuesSQL else { return done("") }
            connection.query(sql) {
                done(mayProceed ? (try? $0.get())?.rows.first.flatMap(variables.assignments) : nil)
            }
        }
    }
}

import MariaDBConnector
import SchemaCatalog
import SessionMachine
import StatementGate

/// Reads a session's user variables before a switchover, and records them as a setting that the next connection receives.
final class UserVariableCarrier {
    private let scope: SessionScope
    private let driver: StatementDriver
    /// The session's number of executions when the last attempt began.
    private var attemptedAt: UInt?
    private var isReading: Bool = false

    init(_ scope: SessionScope, _ driver: StatementDriver) {
        self.scope = scope
        self.driver = driver
    }

    /// Returns whether the switchover must wait for the values. If they cannot be copied, the session ends with its connection.
    ///
    /// - Parameter waitsForStatement: whether the switchover may still wait for a running statement.
    func carry(waitsForStatement: Bool, onSuccess: @escaping () -> Void) -> Bool {
        // A further statement could change the values after they are read.
        scope.state.holdForSwitchover()
        let connections = driver.localExecutor.connection
        guard connections.lease == nil else { return waitsForStatement }
        guard let connection = connections.pinnedConnection, connection.isOpen else { return false }
        guard attemptedAt != driver.executionCount else { return isReading }
        let attempt = driver.executionCount
        attemptedAt = attempt
        isReading = true
        let isCurrent: () -> Bool = { [self] in
            driver.executionCount == attempt && connections.pinnedConnection === connection && scope.state.needsVariablesCarried
        }
        checkRoutines { [self] hasOnlyVariables in
            guard hasOnlyVariables, isCurrent() else { return finish(attempt) }
            read(from: connection, while: isCurrent) { [self] assignments in
                finish(attempt)
                guard let assignments else { return }
                scope.state.userVariablesCopied(
                    assignments.isEmpty ? nil : SessionSetting(SessionSetting.userVariables, Array("SET \(assignments)".utf8)))
                onSuccess()
            }
        }
        return isReading
    }

    private func finish(_ attempt: UInt) { if attemptedAt == attempt { isReading = false } }

    /// The server does not say which state a routine has left, so none that the session has reached may be able to leave anything but variables.
    private func checkRoutines(_ done: @escaping (Bool) -> Void) {
        guard scope.localState.mayHaveRoutineState else { return done(true) }
        scope.environment.check(Mentions(inAnyDatabase: scope.localState.routineSources), reaches: .leavesMoreThanVariables) { done($0 == false) }
    }

    private func read(from connection: MariaDBConnection, while isCurrent: @escaping () -> Bool, _ done: @escaping (String?) -> Void) {
        scope.localState.diagnosticsLost()
        connection.query(UserVariables.listSQL) { result in
            guard isCurrent(), let variables = (try? result.get()).flatMap({ UserVariables($0.rows) }) else { return done(nil) }
            guard let sql = variables.valuesSQL else { return done("") }
            connection.query(sql) { done(isCurrent() ? (try? $0.get())?.rows.first.flatMap(variables.assignments) : nil) }
        }
    }
}

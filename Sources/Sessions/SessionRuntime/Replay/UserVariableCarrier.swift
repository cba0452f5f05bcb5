import MariaDBConnector
import SessionMachine

/// Reads a session's user variables before a switchover, and records them as a setting that the next connection
/// receives.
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

    /// Returns whether the switchover must wait for the values. If they cannot be copied, the session ends with its
    /// connection.
    ///
    /// - Parameter waitsForStatement: whether the switchover may still wait for a running statement.
    func carry(waitsForStatement: Bool, onSuccess: @escaping () -> Void) -> Bool {
        // A further statement could change the values after they are read.
        scope.state.holdForSwitchover()
        let connections = driver.localExecutor.connection
        guard connections.lease == nil else { return waitsForStatement }
        guard let connection = connections.owned, connection.isOpen else { return false }
        guard attemptedAt != driver.executionCount else { return isReading }
        let attempt = driver.executionCount
        attemptedAt = attempt
        isReading = true
        let isCurrent: () -> Bool = { [self] in driver.executionCount == attempt && connections.owned === connection }
        UserVariableReader(scope: scope, connection: connection, isCurrent: isCurrent).copyToSettings { [self] in
            scope.localState.diagnosticsLost()
        } done: { [self] isCopied in
            finish(attempt)
            if isCopied { onSuccess() }
        }
        return isReading
    }

    private func finish(_ attempt: UInt) { if attemptedAt == attempt { isReading = false } }
}

import EventLoop
import MariaDBConnector
import SessionMachine
import StatementGate

/// Brings one session to a point at which its master can step down.
final class SessionDrain {
    private let scope: SessionScope
    private let driver: StatementDriver
    private let variableCarrier: UserVariableCarrier
    private let onVariablesCarried: () -> Void

    init(_ scope: SessionScope, _ driver: StatementDriver, onVariablesCarried: @escaping () -> Void) {
        self.scope = scope
        self.driver = driver
        self.onVariablesCarried = onVariablesCarried
        variableCarrier = UserVariableCarrier(scope, driver)
    }

    private var connection: SessionConnection { driver.localExecutor.connection }
    private var holdsNamedLocks: Bool { scope.localPins.contains(.advisoryLocks) }
    private var isWriting: Bool { scope.machine.isWriting || driver.delaysSwitchover }
    private var isActive: Bool {
        isWriting || scope.localState.inTransaction && connection.currentConnection?.isOpen == true
    }

    /// The locks, if the session could go on without its connection once it had them again.
    private var movableLocks: CarriedLocks? {
        guard scope.environment.conditions.replaysTransactions, let term = scope.environment.lastTerm,
            let names = inPlace(&scope.state, { $0.movableLockNames }), !driver.delaysSwitchover,
            !scope.state.hasTransactionState || driver.replayer.canSurviveSwitchover
        else { return nil }
        // A release that is running may have taken effect.
        let changesLocks: Bool = runningStatement?.classification.sessionFacts.contains(.advisoryLock) == true
        return changesLocks && !isAwaitingLock ? nil : CarriedLocks(names, term: term)
    }

    private var runningStatement: Statement? { scope.machine.runningStatement }

    /// Whether the running statement is only a `GET_LOCK()`, which the next master can run as well.
    private var isAwaitingLock: Bool {
        if case .acquire? = runningStatement?.plainLockCall(mode: connection.lexicalMode) { true } else { false }
    }

    /// On a node that has just stepped down: returns the locks if the session has held them until now.
    ///
    /// The server closes a session's socket before it releases its locks, and this node delivers no further grant.
    func locksAtStepDown() -> CarriedLocks? { connection.owned?.isClosedByServer == false ? movableLocks : nil }

    /// Whether the next master can restore the session's transaction, its named locks and its wait for one.
    private var canMove: Bool {
        guard !driver.delaysSwitchover, !holdsNamedLocks || movableLocks != nil else { return false }
        if driver.replayer.canSurviveSwitchover { return true }
        guard !scope.state.hasTransactionState else { return false }
        return isAwaitingLock || holdsNamedLocks && !isWriting
    }

    /// Returns the work that a switchover would break off, or nil if there is none.
    ///
    /// - Parameters:
    ///   - idleMs: the time for which the client has been idle, or nil if it is not.
    ///   - graceMs: A transaction that has only read and has been idle this long is ended, because the client can begin
    ///     it again.
    ///   - holdsMovable: whether a session that can move stops here, and no longer counts.
    func activeWork(idleMs: Int?, graceMs: Int, holdsMovable: Bool) -> ActiveWork? {
        driver.leaveDirectPath()
        var activity: SessionReport.Activity { SessionReport(scope: scope).activity }
        let beganAtMs: Int? = scope.environment.switchoverBeganAtMs
        let isGraceOver: Bool = beganAtMs.map { EventLoop.nowMs() - $0 >= graceMs } ?? false
        if scope.state.needsVariablesCarried, !driver.delaysSwitchover,
            variableCarrier.carry(waitsForStatement: beganAtMs != nil && !isGraceOver, onSuccess: onVariablesCarried)
        {
            return ActiveWork(activity, isReplayable: true)
        }
        // The switchover has waited for snapshots already, and one whose rows a slow client reads is never idle.
        let isCutSnapshot: Bool = scope.localState.isInSnapshot && !scope.localState.hasWritten && !isWriting
        let canMove: Bool = canMove || isCutSnapshot && !holdsNamedLocks && !scope.localState.mayHaveRoutineState
        if holdsMovable, canMove {
            scope.state.holdForSwitchover()
            return nil
        }
        // The statement that was running when the session was held has left a transaction, which the session must be
        // able to end.
        if scope.localState.inTransaction { scope.state.releaseSwitchoverHold() }
        let isIdleReader: Bool = idleMs.map { $0 >= graceMs } == true && !scope.localState.hasWritten
        if isActive, isIdleReader, !canMove, !scope.localState.mayHaveRoutineState { connection.owned?.discard() }
        guard isActive || holdsNamedLocks else { return nil }
        guard isGraceOver else { return ActiveWork(activity, isReplayable: canMove) }
        scope.state.endLockGrace()
        guard hasOnlyLocks(isIdle: idleMs != nil) else { return ActiveWork(activity, isReplayable: canMove) }
        // While other work may still fail the switchover, the client keeps its lock. It is then disconnected before the
        // new master can grant that again.
        if holdsMovable { driver.pipeline?.namedLocksLost() }
        return ActiveWork(activity, isReplayable: true, isOnlyLock: true)
    }

    /// Whether the session holds named locks or waits for one, and has written nothing.
    private func hasOnlyLocks(isIdle: Bool) -> Bool {
        guard scope.localState.transactionWrites.isEmpty else { return false }
        if let kind = runningStatement?.classification, kind.sessionFacts == .advisoryLock {
            return !kind.classes.contains(.write) && !driver.delaysSwitchover
        }
        return holdsNamedLocks && (isIdle || !isActive)
    }
}

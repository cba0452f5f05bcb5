import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeCore
import SessionMachine
import StatementGate

/// Takes a session's named locks from a master that steps down to its successor.
struct LockCarrier {
    let scope: SessionScope
    let driver: StatementDriver

    private var environment: SessionEnvironment { scope.environment }
    private var connection: SessionConnection { driver.localExecutor.connection }

    /// On the master: the locks, if the session could go on without its connection once it had them again.
    var movableLocks: CarriedLocks? {
        guard environment.conditions.replaysTransactions, let term = environment.lastTerm,
            let names = inPlace(&scope.state, { $0.movableLockNames }), !driver.delaysSwitchover,
            !scope.state.hasTransactionState || driver.replayer.canSurviveSwitchover
        else { return nil }
        // A release that is running may have taken effect.
        let changesLocks: Bool = runningStatement?.classification.sessionFacts.contains(.advisoryLock) == true
        return changesLocks && !isAwaitingLock ? nil : CarriedLocks(names, term: term)
    }

    var runningStatement: Statement? { scope.machine.runningStatement }

    /// Whether the running statement is only a `GET_LOCK()`, which the next master can run as well.
    var isAwaitingLock: Bool {
        if case .acquire? = runningStatement?.plainLockCall(mode: connection.lexicalMode) { true } else { false }
    }

    /// On a node that has just stepped down: returns the locks if the session has held them until now.
    ///
    /// The server closes a session's socket before it releases its locks, and this node delivers no further grant.
    func locksAtStepDown() -> CarriedLocks? { connection.owned?.isSilent == true ? movableLocks : nil }

    /// Acquires the locks on whichever node is master.
    func claim(_ locks: CarriedLocks, done: @escaping (LockClaimResult) -> Void) {
        guard environment.role == .master else { return claimRemotely(locks, done: done) }
        guard environment.conditions.notReadyError == nil else { return done(.noMaster) }
        acquire(locks.acquisitions[...]) {
            let hasAll: Bool = scope.localState.knownLockNames == locks.names.map { Array($0.utf8) }
            done(hasAll && environment.sharedState.gracePeriod.acceptsClaim(from: locks.term) ? .accepted : .refused)
        }
    }

    private func acquire(_ texts: ArraySlice<[UInt8]>, done: @escaping () -> Void) {
        let gate: SessionGate = SessionGate(scope: scope, connection: connection)
        guard let sql = texts.first, let statement = gate.verdict(on: sql, .text).0.statement else { return done() }
        driver.localExecutor.run(
            LocalStatement(statement, replies: DiscardedReplies()) { outcome in
                // The executor that has reported the end is still on the stack.
                environment.loop.after(milliseconds: 0) {
                    guard driver.pipeline != nil else { return }
                    if case .succeeded = outcome { acquire(texts.dropFirst(), done: done) } else { done() }
                }
            }
        )
    }

    private func claimRemotely(_ locks: CarriedLocks, done: @escaping (LockClaimResult) -> Void) {
        guard !scope.state.isForwarded else { return done(.noMaster) }
        driver.ensureForwardingExecutor().claim(locks) { outcome in
            switch outcome {
            case .succeeded: done(.accepted)
            case .masterUnreachable: done(.noMaster)
            case .failed, .rejected, .stateLost, .connectionLost, .commitInDoubt: done(.refused)
            }
        }
    }
}

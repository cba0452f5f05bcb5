import Synchronization

/// A thread-safe flag: whether a view that reads session state may exist. See `SessionViewDetector`.
package final class SessionViewFlag: Sendable {
    private struct State {
        /// The number of requested checks that have not completed. The flag stays set while this is above zero.
        var pendingCheckCount = 1
        var onCheckRequested: (@Sendable () -> Void)?
    }

    private let state = Mutex(State())
    /// A lock-free copy of the result, because every statement reads it.
    private let atomicMayExist = Atomic(true)

    package init() {}

    var mayExist: Bool { atomicMayExist.load(ordering: .acquiring) }

    /// Requests a new check, and sets the flag until that completes.
    func requestCheck() {
        let look = state.withLock { state in
            state.pendingCheckCount += 1
            atomicMayExist.store(true, ordering: .releasing)
            return state.onCheckRequested
        }
        look?()
    }

    func setCheckRequestHandler(_ look: @escaping @Sendable () -> Void) { state.withLock { $0.onCheckRequested = look } }

    var pendingCheckCount: Int { state.withLock(\.pendingCheckCount) }

    /// Records the result of a check that covers `answered` requests. Returns true if more are pending.
    func recordCheckResult(_ exist: Bool, answering answered: Int) -> Bool {
        state.withLock { state in
            state.pendingCheckCount -= min(answered, state.pendingCheckCount)
            atomicMayExist.store(exist || state.pendingCheckCount > 0, ordering: .releasing)
            return state.pendingCheckCount > 0
        }
    }

    /// Discards the last result, because the server has restarted.
    func discardResult() {
        state.withLock { state in
            state.pendingCheckCount = 1
            atomicMayExist.store(true, ordering: .releasing)
        }
    }
}

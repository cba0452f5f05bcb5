import Synchronization

/// A thread-safe flag: whether a view that reads session state may exist. See `SessionViewDetector`.
package final class SessionViewFlag: Sendable {
    private struct State {
        /// The number of requested checks that have not completed. The flag stays set while this is above zero.
        var asked = 1
        var look: (@Sendable () -> Void)?
    }

    private let state = Mutex(State())
    /// A lock-free copy of the result, because every statement reads it.
    private let may = Atomic(true)

    package init() {}

    var mayExist: Bool { may.load(ordering: .acquiring) }

    /// Requests a new check, and sets the flag until that completes.
    func ask() {
        let look = state.withLock { state in
            state.asked += 1
            may.store(true, ordering: .releasing)
            return state.look
        }
        look?()
    }

    func listen(_ look: @escaping @Sendable () -> Void) { state.withLock { $0.look = look } }

    var asked: Int { state.withLock(\.asked) }

    /// Records the result of a check that covers `answered` requests. Returns true if more are pending.
    func found(_ exist: Bool, answering answered: Int) -> Bool {
        state.withLock { state in
            state.asked -= min(answered, state.asked)
            may.store(exist || state.asked > 0, ordering: .releasing)
            return state.asked > 0
        }
    }

    /// Discards the last result, because the server has restarted.
    func forget() {
        state.withLock { state in
            state.asked = 1
            may.store(true, ordering: .releasing)
        }
    }
}

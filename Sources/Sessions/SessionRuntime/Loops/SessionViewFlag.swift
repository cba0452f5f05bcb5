import Synchronization

/// Whether there is a view that reads what is each session's own: see `SessionViewDetector`.
package final class SessionViewFlag: Sendable {
    private struct State {
        /// Looks that were asked for and are not answered: there may be one since.
        var asked = 1
        var look: (@Sendable () -> Void)?
    }

    private let state = Mutex(State())
    /// The same at a glance, for every statement.
    private let may = Atomic(true)

    package init() {}

    var mayExist: Bool { may.load(ordering: .acquiring) }

    /// Somebody has to know about now.
    func ask() {
        let look = state.withLock { state in
            state.asked += 1
            may.store(true, ordering: .releasing)
            return state.look
        }
        look?()
    }

    func listen(_ look: @escaping @Sendable () -> Void) { state.withLock { $0.look = look } }

    /// How many looks are asked for.
    var asked: Int { state.withLock(\.asked) }

    /// So many are answered by that.
    func found(_ exist: Bool, answering answered: Int) -> Bool {
        state.withLock { state in
            state.asked -= min(answered, state.asked)
            may.store(exist || state.asked > 0, ordering: .releasing)
            return state.asked > 0
        }
    }

    /// The server was started: nothing is known.
    func forget() {
        state.withLock { state in
            state.asked = 1
            may.store(true, ordering: .releasing)
        }
    }
}

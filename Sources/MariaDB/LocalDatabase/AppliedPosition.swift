package import ClusterModel
package import EventLoop
import Synchronization

/// The last known position that this node's database has applied, and the waiters for later positions. All loops share it.
package final class AppliedPosition: Sendable {
    package final class Wait {
        fileprivate let number: UInt64
        fileprivate let loop: EventLoop
        fileprivate var timer: TimerID?
        fileprivate var isOver = false

        fileprivate init(_ number: UInt64, _ loop: EventLoop) {
            self.number = number
            self.loop = loop
        }
    }

    private struct Waiter {
        let number: UInt64
        let position: Position
        let reached: LoopCallback
    }

    private struct State {
        var value = Position.start
        var limit: Position?
        /// The smaller of the quorum limit and the database's position at the last poll.
        var released = Position.start
        var term = 0
        var waiters: [Waiter] = []
        var lastNumber: UInt64 = 0
        var wanted: (@Sendable () -> Void)?
        /// A sample of clients' commits and their times, for estimating the lag of slaves.
        var commits: [(position: Position, atMs: Int)] = []

        /// Advances to `position`, and returns the waiters that it satisfies.
        mutating func show(_ position: Position) -> [Waiter] {
            guard value < position else { return [] }
            value = position
            guard !waiters.isEmpty else { return [] }
            let reached = waiters.filter { $0.position <= position }
            waiters.removeAll { $0.position <= position }
            return reached
        }
    }

    private static let commitsMax = 100
    private static let commitEveryMs = 10

    private let state = Mutex(State())

    package init() {}

    package var value: Position { state.withLock(\.value) }

    /// The last position that a quorum has stored. Later commits are in the binlog but not yet complete. Nil if commits wait for no other node.
    package var limit: Position? {
        get { state.withLock(\.limit) }
        set { state.withLock { $0.limit = newValue } }
    }

    /// Sets `quorumLimit` to the current position, and returns that position.
    package func beginLimit() -> Position {
        state.withLock { state in
            state.limit = state.value
            return state.value
        }
    }

    /// Increases whenever the database may restart at an earlier position, which invalidates earlier observations.
    package var term: Int { state.withLock(\.term) }

    package var hasWaiters: Bool { state.withLock { !$0.waiters.isEmpty } }

    /// Sets the callback that requests faster polling. It is called, on any thread, when a wait for an unapplied position begins.
    package func listen(_ body: @escaping @Sendable () -> Void) { state.withLock { $0.wanted = body } }

    /// Records a polled position of the database. The value never decreases.
    package func advanced(to position: Position) {
        let reached = state.withLock { state -> [Waiter] in
            guard let limit = state.limit else { return state.show(position) }
            // A commit that the quorum has released takes a moment to become visible, so it counts as applied one poll later.
            let reached = state.show(state.released)
            state.released = min(position, limit)
            return reached
        }
        for waiter in reached { waiter.reached.call() }
    }

    /// Resets the position and begins a new generation, because the database may restart at an earlier position.
    package func startOver() {
        state.withLock {
            ($0.value, $0.released, $0.limit, $0.commits) = (.start, .start, nil, [])
            $0.term += 1
        }
    }

    /// Records a commit that the database acknowledged to a client.
    /// - Parameter term: the `generation` in which the write was sent. The commit is ignored if the generation has changed since.
    package func committed(_ position: Position, term: Int, nowMs: Int) {
        let reached = state.withLock { state -> [Waiter] in
            guard state.term == term else { return [] }
            if state.commits.count < Self.commitsMax, state.commits.last.map({ nowMs - $0.atMs >= Self.commitEveryMs }) ?? true {
                state.commits.append((position, nowMs))
            }
            return state.show(min(position, state.limit ?? position))
        }
        for waiter in reached { waiter.reached.call() }
    }

    /// Returns and clears the sampled commits, with their times on the loop's clock.
    package func takeCommits() -> [(position: Position, atMs: Int)] {
        state.withLock { state in
            defer { state.commits = [] }
            return state.commits
        }
    }

    /// Calls `done` once on `loop`, with true when `position` is applied or false on timeout. The call is synchronous only if the position
    /// is already applied.
    package func wait(for position: Position, milliseconds: Int, on loop: EventLoop, done: @escaping (Bool) -> Void) -> Wait? {
        if position <= value {
            done(true)
            return nil
        }
        let number = state.withLock { state in
            state.lastNumber += 1
            return state.lastNumber
        }
        let wait = Wait(number, loop)
        let end: (Bool) -> Void = { isReached in
            guard !wait.isOver else { return }
            wait.isOver = true
            loop.cancel(wait.timer)
            done(isReached)
        }
        let reached = loop.callback { end(true) }
        wait.timer = loop.after(milliseconds: milliseconds) { [self] in
            forget(number)
            end(false)
        }
        let (isThere, wanted) = state.withLock { state in
            // The position may have been reached meanwhile.
            let isThere = position <= state.value
            if !isThere { state.waiters.append(Waiter(number: number, position: position, reached: reached)) }
            return (isThere, state.wanted)
        }
        if isThere { reached.call() } else { wanted?() }
        return wait
    }

    private func forget(_ number: UInt64) { state.withLock { $0.waiters.removeAll { $0.number == number } } }

    /// Cancels a wait without calling its `done`.
    package func cancel(_ wait: Wait?) {
        guard let wait, !wait.isOver else { return }
        wait.isOver = true
        wait.loop.cancel(wait.timer)
        forget(wait.number)
    }
}

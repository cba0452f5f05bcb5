package import ClusterModel
package import EventLoop
import Synchronization

/// What this node's database has executed, as last seen, and who waits for more: known to every loop.
package final class AppliedPosition: Sendable {
    /// Somebody who waits, until the wait is over or cancelled.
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
        /// The limit was here, or the binlog, when the database was last looked at.
        var released = Position.start
        var term = 0
        var waiters: [Waiter] = []
        var lastNumber: UInt64 = 0
        var wanted: (@Sendable () -> Void)?
        /// Positions of clients' commits and when they came, for the lag of slaves: not every one.
        var commits: [(position: Position, atMs: Int)] = []

        /// Gives those whose wait is over by that.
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

    /// What enough nodes hold: the database's commits beyond this wait, though its binlog has them; nil: they wait for nobody.
    package var limit: Position? {
        get { state.withLock(\.limit) }
        set { state.withLock { $0.limit = newValue } }
    }

    /// Commits beyond what is known now wait from here on; gives that.
    package func beginLimit() -> Position {
        state.withLock { state in
            state.limit = state.value
            return state.value
        }
    }

    /// Grows when the database may come back with less: what was seen before counts no more.
    package var term: Int { state.withLock(\.term) }

    package var hasWaiters: Bool { state.withLock { !$0.waiters.isEmpty } }

    /// `body` is called, by any thread, when somebody waits for more than is applied: look often.
    package func listen(_ body: @escaping @Sendable () -> Void) { state.withLock { $0.wanted = body } }

    /// The database was seen at `position`; it never goes back.
    package func advanced(to position: Position) {
        let reached = state.withLock { state -> [Waiter] in
            guard let limit = state.limit else { return state.show(position) }
            // A commit that is let go takes a moment until it is seen: one look later it is.
            let reached = state.show(state.released)
            state.released = min(position, limit)
            return reached
        }
        for waiter in reached { waiter.reached.call() }
    }

    /// The database may come back with less.
    package func startOver() {
        state.withLock {
            ($0.value, $0.released, $0.limit, $0.commits) = (.start, .start, nil, [])
            $0.term += 1
        }
    }

    /// The database has told its client that this is committed; `term`: as it was when that was taken for the master's.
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

    /// Commits since this was asked for last, and when they came by the loop's clock.
    package func takeCommits() -> [(position: Position, atMs: Int)] {
        state.withLock { state in
            defer { state.commits = [] }
            return state.commits
        }
    }

    /// Calls `done` once on `loop`: true when `position` is applied, false when it is not after so long. Never before this returns, unless it is applied.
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
            // It may have come meanwhile.
            let isThere = position <= state.value
            if !isThere { state.waiters.append(Waiter(number: number, position: position, reached: reached)) }
            return (isThere, state.wanted)
        }
        if isThere { reached.call() } else { wanted?() }
        return wait
    }

    private func forget(_ number: UInt64) { state.withLock { $0.waiters.removeAll { $0.number == number } } }

    /// `done` is not called any more.
    package func cancel(_ wait: Wait?) {
        guard let wait, !wait.isOver else { return }
        wait.isOver = true
        wait.loop.cancel(wait.timer)
        forget(wait.number)
    }
}

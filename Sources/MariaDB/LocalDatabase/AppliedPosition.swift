package import ClusterModel
package import EventLoop
import Synchronization

/// The last known position that this node's database has applied, and the waiters for later positions. All loops share
/// it.
package final class AppliedPosition: Sendable {
    package final class WaitHandle {
        fileprivate let waiterID: UInt64
        fileprivate let loop: EventLoop
        fileprivate var timer: TimerID?
        fileprivate var isFinished = false

        fileprivate init(_ number: UInt64, _ loop: EventLoop) {
            self.waiterID = number
            self.loop = loop
        }
    }

    private struct Waiter {
        let id: UInt64
        let position: Position
        let onReached: LoopCallback
    }

    private struct State {
        var value = Position.start
        var quorumLimit: Position?
        /// The smaller of the quorum limit and the database's position at the last poll.
        var releasedAtLastPoll = Position.start
        var pendingCommits: PendingCommits = PendingCommits()
        var generation = 0
        var lastClientCommit: Position?
        var waiters: [Waiter] = []
        var lastWaiterID: UInt64 = 0
        var onWaitBegan: (@Sendable () -> Void)?
        /// A sample of clients' commits and their times, for estimating the lag of slaves.
        var sampledCommits: [(position: Position, atMs: Int)] = []

        /// Advances to `position`, and returns the waiters that it satisfies.
        mutating func advance(_ position: Position) -> [Waiter] {
            guard value < position else { return [] }
            value = position
            pendingCommits.remove(upTo: position)
            guard !waiters.isEmpty else { return [] }
            let reached = waiters.filter { $0.position <= position }
            waiters.removeAll { $0.position <= position }
            return reached
        }
    }

    private static let sampledCommitsMax = 100
    private static let commitSampleIntervalMs = 10

    private let state = Mutex(State())

    private let shippingCount: Atomic<Int> = Atomic(0)

    package init() {}

    /// A number that grows while a voter receives log that it has not had before. A commit that waits for a quorum then
    /// has no timeout.
    package var quorumProgress: Int { shippingCount.load(ordering: .relaxed) }
    package func recordQuorumProgress() { shippingCount.wrappingAdd(1, ordering: .relaxed) }

    package var value: Position { state.withLock(\.value) }

    /// The last position that a quorum has stored. Later commits are in the binlog but not yet complete. Nil if commits
    /// wait for no other node.
    package var quorumLimit: Position? {
        get { state.withLock(\.quorumLimit) }
        set { state.withLock { $0.quorumLimit = newValue } }
    }

    /// The last commit that the database may show. `value` can be behind it, because a commit is visible before the
    /// node learns that it ended. Without a `quorumLimit` the node knows no such bound, and this is `value`.
    package var releasedPosition: Position { state.withLock { max($0.value, $0.quorumLimit ?? .start) } }

    /// Sets `quorumLimit` to the current position, and returns that position.
    package func beginQuorumLimit() -> Position {
        state.withLock { state in
            state.quorumLimit = state.value
            return state.value
        }
    }

    /// Increases whenever the database may restart at an earlier position, which invalidates earlier observations.
    package var generation: Int { state.withLock(\.generation) }

    /// The last commit of a client in this generation. The node's own writes do not count.
    package var lastClientCommit: Position? { state.withLock(\.lastClientCommit) }

    /// Records that the node has committed a write on a client's behalf.
    package func recordCommitForClient() {
        state.withLock { $0.lastClientCommit = max($0.value, $0.quorumLimit ?? .start) }
    }

    package var hasWaiters: Bool { state.withLock { !$0.waiters.isEmpty } }

    /// Sets the callback that requests faster polling. It is called, on any thread, when a wait for an unapplied
    /// position begins.
    package func setWaitObserver(_ body: @escaping @Sendable () -> Void) { state.withLock { $0.onWaitBegan = body } }

    /// Records a transaction of the binlog that a poll must not count as applied before `recordSnapshot` has confirmed
    /// it.
    package func recordPendingCommit(_ position: Position, after previous: Position, endingAt end: BinlogCoordinates) {
        state.withLock { if $0.value < position { $0.pendingCommits.add(position, after: previous, endingAt: end) } }
    }

    /// Whether the next poll needs `recordSnapshot`. Under load it rarely does, because a client's commit confirms all
    /// earlier ones.
    package var needsSnapshot: Bool {
        state.withLock { state in
            guard state.quorumLimit != nil, let limit = state.pendingCommits.visibleLimit else { return false }
            return max(state.value, limit) < state.releasedAtLastPoll
        }
    }

    /// Records the database's snapshot coordinates. `noCommitWaits` says that, after those were read, no commit waited
    /// for its release.
    package func recordSnapshot(at coordinates: BinlogCoordinates, noCommitWaits: Bool) {
        state.withLock {
            $0.pendingCommits.remove(
                inSnapshotAt: coordinates,
                notWaiting: noCommitWaits ? $0.releasedAtLastPoll : .start
            )
        }
    }

    /// Records a polled position of the database. The value never decreases.
    package func recordPolledPosition(to position: Position) {
        let reached = state.withLock { state -> [Waiter] in
            guard let limit = state.quorumLimit else { return state.advance(position) }
            // A released commit counts one poll later, and only if it is no longer pending.
            let reached = state.advance(min(state.releasedAtLastPoll, state.pendingCommits.visibleLimit ?? limit))
            state.releasedAtLastPoll = min(position, limit)
            return reached
        }
        for waiter in reached { waiter.onReached.call() }
    }

    /// Resets the position and begins a new generation, because the database may restart at an earlier position.
    package func reset() {
        state.withLock {
            $0.value = .start
            $0.releasedAtLastPoll = .start
            $0.pendingCommits = PendingCommits()
            $0.quorumLimit = nil
            $0.sampledCommits = []
            $0.lastClientCommit = nil
            $0.generation += 1
        }
    }

    /// Records a commit that the database acknowledged to a client.
    /// - Parameter term: the `generation` in which the write was sent. The commit is ignored if the generation has
    ///   changed since.
    package func recordCommit(_ position: Position, term: Int, nowMs: Int) {
        let reached = state.withLock { state -> [Waiter] in
            guard state.generation == term else { return [] }
            state.lastClientCommit = max(position, state.lastClientCommit ?? .start)
            if state.sampledCommits.count < Self.sampledCommitsMax,
                state.sampledCommits.last.map({ nowMs - $0.atMs >= Self.commitSampleIntervalMs }) ?? true
            {
                state.sampledCommits.append((position, nowMs))
            }
            return state.advance(min(position, state.quorumLimit ?? position))
        }
        for waiter in reached { waiter.onReached.call() }
    }

    /// Returns and clears the sampled commits, with their times on the loop's clock.
    package func drainSampledCommits() -> [(position: Position, atMs: Int)] {
        state.withLock { state in
            defer { state.sampledCommits = [] }
            return state.sampledCommits
        }
    }

    /// Calls `done` once on `loop`, with true when `position` is applied or false on timeout. The call is synchronous
    /// only if the position is already applied.
    package func wait(for position: Position, milliseconds: Int, on loop: EventLoop, done: @escaping (Bool) -> Void)
        -> WaitHandle?
    {
        if position <= value {
            done(true)
            return nil
        }
        let number = state.withLock { state in
            state.lastWaiterID += 1
            return state.lastWaiterID
        }
        let wait = WaitHandle(number, loop)
        let end: (Bool) -> Void = { isReached in
            guard !wait.isFinished else { return }
            wait.isFinished = true
            loop.cancel(wait.timer)
            done(isReached)
        }
        let reached = loop.makeCallback { end(true) }
        wait.timer = loop.after(milliseconds: milliseconds) { [self] in
            removeWaiter(number)
            end(false)
        }
        let (isThere, wanted) = state.withLock { state in
            // The position may have been reached meanwhile.
            let isThere = position <= state.value
            if !isThere { state.waiters.append(Waiter(id: number, position: position, onReached: reached)) }
            return (isThere, state.onWaitBegan)
        }
        if isThere { reached.call() } else { wanted?() }
        return wait
    }

    /// Returns whether the transaction with this sequence number is applied within the time.
    @LoopActor package func reaches(sequence: UInt64, withinMs milliseconds: Int, on loop: EventLoop) async -> Bool {
        let position: Position = Position(GTID(domain: 0, server: 0, sequence: sequence))
        guard value.sequence < sequence else { return true }
        return await withCheckedContinuation { waiter in
            _ = wait(for: position, milliseconds: milliseconds, on: loop) { waiter.resume(returning: $0) }
        }
    }

    private func removeWaiter(_ number: UInt64) { state.withLock { $0.waiters.removeAll { $0.id == number } } }

    /// Cancels a wait without calling its `done`.
    package func cancel(_ wait: WaitHandle?) {
        guard let wait, !wait.isFinished else { return }
        wait.isFinished = true
        wait.loop.cancel(wait.timer)
        removeWaiter(wait.waiterID)
    }
}

package import ClusterModel
import Consensus
package import EventLoop
package import NodeCore

/// Confirms leadership for linearizable reads: a majority must respond to a heartbeat that was sent after the read
/// arrived. Concurrent reads share one heartbeat.
@LoopActor package final class ReadIndexRounds: IterationEndWork {
    private struct Waiter {
        /// The acknowledged position when the read arrived.
        let position: Position
        let dueMs: Int
        let done: @LoopActor (Result<Position, ReplyError>) -> Void
    }

    private static let waitersMax = 100_000
    private static let timedRoundsMax: UInt64 = 256

    private let loop: EventLoop
    private let scope: RoleScope
    private let timeoutMs: @LoopActor () -> Int
    private var isHeartbeatScheduled = false
    private var waiters = ReadIndex<Waiter>()
    /// The number of the last heartbeat sent.
    package var currentRound: UInt64 { waiters.lastHeartbeatNumber }
    private var beganMs: [UInt64: Int] = [:]
    private var timeoutTimer: RoleScope.Timer?
    /// Sends every slave a heartbeat with the next round number.
    var sendHeartbeat: (@LoopActor () -> Void)?
    /// Returns the position acknowledged so far.
    package var acknowledgedPosition: @LoopActor () -> Position = { .start }
    /// Returns the newest heartbeat that a majority, including this node, has responded to.
    package var newestConfirmedRound: @LoopActor () -> UInt64 = { 0 }

    package init(_ loop: EventLoop, _ scope: RoleScope, timeoutMs: @escaping @LoopActor () -> Int) {
        self.loop = loop
        self.scope = scope
        self.timeoutMs = timeoutMs
    }

    /// Advances the round number. Call just before sending a heartbeat.
    package func beginRound() {
        waiters.heartbeatBegan()
        beganMs[currentRound] = EventLoop.nowMs()
        beganMs[currentRound &- Self.timedRoundsMax] = nil
    }

    /// Returns the time at which a recent heartbeat was sent.
    func sentMs(ofRound round: UInt64) -> Int? { beganMs[round] }

    /// Calls `done` with the position that the read must see, once it is confirmed that this node was the leader when
    /// the read arrived.
    package func confirmLeadership(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void) {
        guard waiters.count < Self.waitersMax else {
            return done(
                .failure(ReplyError(.noQuorum, "too many reads are waiting for leadership confirmation; try again"))
            )
        }
        waiters.enqueue(Waiter(position: acknowledgedPosition(), dueMs: EventLoop.nowMs() + timeoutMs(), done: done))
        if timeoutTimer == nil { scheduleTimeoutCheck() }
        guard !isHeartbeatScheduled else { return }
        isHeartbeatScheduled = true
        loop.runAtIterationEnd(self)
    }

    package func loopIterationEnded() {
        isHeartbeatScheduled = false
        sendHeartbeat?()
        completeConfirmedReads()
        // No timer would end a read that has arrived after the role's end.
        if scope.hasEnded { close() }
    }

    /// Completes the confirmed reads. Call when a slave has responded to a heartbeat.
    package func completeConfirmedReads() {
        guard waiters.count > 0 else { return }
        for waiter in waiters.releaseReads(newestConfirmedRound()) { waiter.done(.success(waiter.position)) }
    }

    /// Fails all waiting reads because this node is no longer the leader.
    package func close() {
        for waiter in waiters.dequeue(while: { _ in true }) {
            waiter.done(
                .failure(
                    ReplyError(
                        .masterUnreachable,
                        "this node is no longer master, so nothing was read; try again shortly"
                    )
                )
            )
        }
    }

    private func scheduleTimeoutCheck() {
        timeoutTimer = scope.after(milliseconds: 100) { [weak self] in
            guard let self else { return }
            self.timeoutTimer = nil
            let now = EventLoop.nowMs()
            for waiter in self.waiters.dequeue(while: { $0.dueMs <= now }) {
                waiter.done(
                    .failure(
                        ReplyError(
                            .noQuorum,
                            "too few nodes answered to confirm that this node is still master, so nothing was read; "
                                + "use .consistency session to keep reading"
                        )
                    )
                )
            }
            if self.waiters.count > 0 { self.scheduleTimeoutCheck() }
        }
    }
}

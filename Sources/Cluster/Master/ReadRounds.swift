package import ClusterModel
import Consensus
package import EventLoop
import NodeCore
package import TextProtocol

/// Confirms that this node still leads, for reads that must not miss anything acknowledged before they came: a majority must answer a heartbeat that was
/// sent after the read came. Reads that come together share a heartbeat.
@LoopActor package final class ReadRounds: TurnEndWork {
    private struct Waiter {
        /// What was acknowledged when the read came.
        let position: Position
        let dueMs: Int
        let done: @LoopActor (Result<Position, ReplyError>) -> Void
    }

    private static let waitersMax = 100_000

    private let loop: EventLoop
    private let timeoutMs: @LoopActor () -> Int
    private var isAsked = false
    private var waiters = ReadIndex<Waiter>()
    /// The last heartbeat that was sent.
    package var round: UInt64 { waiters.heartbeat }
    private var timer: TimerID?
    /// Sends everybody a heartbeat that bears the number.
    var sendHeartbeat: (@LoopActor () -> Void)?
    /// What was acknowledged so far.
    package var position: @LoopActor () -> Position = { .start }
    /// The newest heartbeat that a majority has answered, this node counted.
    package var answered: @LoopActor () -> UInt64 = { .max }

    package init(_ loop: EventLoop, timeoutMs: @escaping @LoopActor () -> Int) {
        self.loop = loop
        self.timeoutMs = timeoutMs
    }

    /// A heartbeat is about to be sent, of the next number.
    package func began() { waiters.heartbeatBegan() }

    /// `done` hears up to where a read must see, once it is sure that this node led when the read came.
    package func confirm(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void) {
        guard waiters.count < Self.waitersMax else {
            return done(.failure(ReplyError(.noQuorum, "too many reads wait for the other nodes' answer; try again")))
        }
        waiters.came(Waiter(position: position(), dueMs: EventLoop.nowMs() + timeoutMs(), done: done))
        if timer == nil { watch() }
        guard !isAsked else { return }
        isAsked = true
        loop.atTurnEnd(self)
    }

    package func turnEnded() {
        isAsked = false
        sendHeartbeat?()
        check()
    }

    /// A slave has answered a heartbeat.
    package func check() {
        guard waiters.count > 0 else { return }
        for waiter in waiters.answered(answered()) { waiter.done(.success(waiter.position)) }
    }

    /// This node leads no more.
    package func close() {
        for waiter in waiters.take(while: { _ in true }) {
            waiter.done(.failure(ReplyError(.masterUnreachable, "this node is no longer master, so nothing was read; try again shortly")))
        }
    }

    private func watch() {
        timer = loop.after(milliseconds: 100) { [weak self] in
            guard let self else { return }
            self.timer = nil
            let now = EventLoop.nowMs()
            for waiter in self.waiters.take(while: { $0.dueMs <= now }) {
                waiter.done(
                    .failure(
                        ReplyError(
                            .noQuorum,
                            "too few nodes answered to confirm that this is the master still, so nothing was read; .consistency session reads on")))
            }
            if self.waiters.count > 0 { self.watch() }
        }
    }
}

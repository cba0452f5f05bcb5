package import ClusterModel
package import EventLoop
import NodeCore
import Replication

/// Schedules the broadcast of the commit position to the slaves: at the end of the loop turn, or after a short batching delay under heavy
/// load.
///
/// Batching pays off because each broadcast wakes every slave's node and database. It delays no commit on the master.
@LoopActor package final class CommitIndexBroadcaster: TurnEndWork {
    /// At this transaction rate or above, one message covers all commits within `batchingDelayMs`.
    private static let gathersFromPerSecond = 1000
    private static let gatherMs = 4

    private let loop: EventLoop
    private let tell: @LoopActor () -> Void
    private var rate = EventRate()
    private var before: CommitLimit?
    private var timer: TimerID?
    private var isAtTurnEnd = false

    package init(_ loop: EventLoop, tell: @escaping @LoopActor () -> Void) {
        self.loop = loop
        self.tell = tell
    }

    package func moved(to commitment: CommitLimit) {
        defer { before = commitment }
        // The slaves must learn of the limit before they receive any transaction that has to wait for it.
        if case .upTo = commitment, before == .all { return turnEnded() }
        guard case .upTo(let position) = commitment, case .upTo(let last)? = before else { return broadcastAtTurnEnd() }
        if last < position { rate.count(Int(min(position.sequence - last.sequence, 1 << 32)), nowMs: EventLoop.nowMs()) }
        guard rate.perSecond >= Self.gathersFromPerSecond else { return broadcastAtTurnEnd() }
        guard timer == nil, !isAtTurnEnd else { return }
        timer = loop.after(milliseconds: Self.gatherMs) { [weak self] in self?.turnEnded() }
    }

    private func broadcastAtTurnEnd() {
        guard !isAtTurnEnd else { return }
        isAtTurnEnd = true
        loop.atTurnEnd(self)
    }

    package func turnEnded() {
        isAtTurnEnd = false
        loop.cancel(timer)
        timer = nil
        tell()
    }
}

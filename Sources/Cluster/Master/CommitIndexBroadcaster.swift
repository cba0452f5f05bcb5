package import ClusterModel
package import EventLoop
package import NodeCore
import Replication

/// Schedules the broadcast of the commit position to the slaves: at the end of the loop turn, or after a short batching
/// delay under heavy load.
///
/// Batching pays off because each broadcast wakes every slave's node and database. It delays no commit on the master.
@LoopActor package final class CommitIndexBroadcaster: IterationEndWork {
    /// At this transaction rate or above, one message covers all commits within `batchingDelayMs`.
    private static let batchingCommitsPerSecond = 1000
    private static let batchingDelayMs = 4

    private let loop: EventLoop
    private let scope: RoleScope
    private let broadcast: @LoopActor () -> Void
    private var commitRate = EventRate()
    private var previousCommitLimit: CommitLimit?
    private var batchTimer: RoleScope.Timer?
    private var isScheduledAtTurnEnd = false

    package init(_ loop: EventLoop, _ scope: RoleScope, tell: @escaping @LoopActor () -> Void) {
        self.loop = loop
        self.scope = scope
        self.broadcast = tell
    }

    package func commitLimitMoved(to commitment: CommitLimit) {
        defer { previousCommitLimit = commitment }
        // The slaves must learn of the limit before they receive any transaction that has to wait for it.
        if case .upTo = commitment, previousCommitLimit == .all { return loopIterationEnded() }
        guard case .upTo(let position) = commitment, case .upTo(let last)? = previousCommitLimit else {
            return broadcastAtTurnEnd()
        }
        if last < position {
            commitRate.record(Int(min(position.sequence - last.sequence, 1 << 32)), nowMs: EventLoop.nowMs())
        }
        guard commitRate.perSecond >= Self.batchingCommitsPerSecond else { return broadcastAtTurnEnd() }
        guard batchTimer == nil, !isScheduledAtTurnEnd else { return }
        batchTimer = scope.after(milliseconds: Self.batchingDelayMs) { [weak self] in self?.loopIterationEnded() }
    }

    private func broadcastAtTurnEnd() {
        guard !isScheduledAtTurnEnd else { return }
        isScheduledAtTurnEnd = true
        loop.runAtIterationEnd(self)
    }

    package func loopIterationEnded() {
        isScheduledAtTurnEnd = false
        scope.cancel(batchTimer)
        batchTimer = nil
        broadcast()
    }
}

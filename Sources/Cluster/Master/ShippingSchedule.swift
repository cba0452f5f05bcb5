import ClusterModel
import Consensus
import EventLoop
import NodeCore
import Replication

/// A slave's link, as far as it carries the commit position.
@LoopActor protocol CommitListener: AnyObject {
    var mayLearnCommitsLater: Bool { get }
    func sendUpdate(_ limit: CommitLimit)
}

/// Determines when each slave receives new events and the commit position. It sends what it has deferred even if no
/// transaction follows.
@LoopActor final class ShippingSchedule {
    /// A larger frame costs more than its wake-up, so nothing is gained by deferring it.
    private static let deferredFrameBytesMax: Int = 32 << 10

    var pacer = ShippingPacer()
    var commitListeners: @LoopActor () -> [any CommitListener] = { [] }

    private let loop: EventLoop
    private let scope: RoleScope
    private var timer: RoleScope.Timer?

    private weak var fanout: BinlogFanout?
    private var commitLimit: CommitLimit?
    private lazy var broadcaster = CommitIndexBroadcaster(loop, scope) { [weak self] in
        self?.broadcastCommitLimit(mayDefer: true)
    }

    init(_ loop: EventLoop, _ scope: RoleScope, _ fanout: BinlogFanout) {
        self.loop = loop
        self.scope = scope
        self.fanout = fanout
        fanout.defersFrame = { [weak self] in self?.defersFrame(bytes: $0, endingAt: $1) ?? false }
    }

    func commitLimitMoved(to limit: CommitLimit) {
        commitLimit = limit
        broadcaster.commitLimitMoved(to: limit)
    }

    private func broadcastCommitLimit(mayDefer: Bool) {
        guard let commitLimit else { return }
        let defers = mayDefer && pacer.isBusy && commitLimit != .all
        for listener in commitListeners() {
            if defers, listener.mayLearnCommitsLater { scheduleBatch() } else { listener.sendUpdate(commitLimit) }
        }
    }

    /// Returns whether spare slaves may wait for this frame. Otherwise it has sent a batch.
    private func defersFrame(bytes: Int, endingAt position: Position) -> Bool {
        guard pacer.logGrew(to: position, nowMs: EventLoop.nowMs()) || bytes > Self.deferredFrameBytesMax else {
            scheduleBatch()
            return true
        }
        flush()
        return false
    }

    private func scheduleBatch() {
        guard timer == nil else { return }
        timer = scope.after(milliseconds: pacer.batchMs) { [weak self] in self?.flush() }
    }

    private func flush() {
        scope.cancel(timer.take())
        pacer.batchSent(nowMs: EventLoop.nowMs())
        broadcastCommitLimit(mayDefer: false)
        fanout?.sendDeferredBatches()
    }
}

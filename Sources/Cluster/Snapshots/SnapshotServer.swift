package import AdminAPI
import ClusterModel
package import EventLoop
import NodeConfig
package import NodeCore
package import Replication

/// Serves snapshots of this node's database to other nodes, one at a time and in arrival order.
@LoopActor package final class SnapshotServer {
    private let context: NodeContext
    package private(set) unowned var donor: any SnapshotDonor
    /// Whether a copy has outlasted this slave's journal. Later physical copies then run while it applies, although
    /// they are larger.
    var hasJournalOverflowed: Bool = false
    private var queue = SnapshotQueue<ObjectIdentifier>()
    private var senders: [ObjectIdentifier: SnapshotSender] = [:]

    package init(_ context: NodeContext, for host: any SnapshotDonor) {
        self.context = context
        self.donor = host
    }

    /// Returns the reason a snapshot of this kind is unavailable now, or nil if it is available.
    package func refusal(_ kind: SnapshotKind) -> LinkRefusal? {
        guard kind == .logical || context.settings.database.mode == .private else {
            return LinkRefusal(.noSnapshot, "its database is external, so its node can't copy its files")
        }
        return donor.snapshotRefusal.map {
            LinkRefusal(.snapshotFailed, "node \(context.id) can't donate a snapshot now: \($0)")
        }
    }

    /// Starts, queues or refuses a snapshot request.
    package func enqueue(_ giving: SnapshotSender) {
        if let refusal = refusal(giving.kind) ?? giving.splitRefusal { return giving.refuse(refusal) }
        queue.enqueue(ObjectIdentifier(giving))
        senders[ObjectIdentifier(giving)] = giving
        if queue.current == ObjectIdentifier(giving) { giving.begin() } else { reportQueuePositions() }
    }

    /// Removes a sender that has finished or was cancelled, and starts the next.
    package func removeSender(_ giving: SnapshotSender) {
        let wasServed = queue.current == ObjectIdentifier(giving)
        guard queue.remove(ObjectIdentifier(giving)) else { return }
        senders[ObjectIdentifier(giving)] = nil
        if wasServed { queue.current.flatMap { senders[$0] }?.begin() }
        reportQueuePositions()
    }

    private func reportQueuePositions() {
        for waiting in queue.waiting { senders[waiting]?.sendQueuePosition(behind: queue.countAhead(of: waiting) ?? 0) }
    }

    /// Checks the current transfer and reports queue positions. Call periodically.
    package func tick() {
        queue.current.flatMap { senders[$0] }?.tick()
        reportQueuePositions()
    }

    package var progressDescription: String? { queue.current.flatMap { senders[$0]?.progressDescription } }
    package var statusFields: [StatusField] {
        [
            StatusField("snapshot.serving", progressDescription ?? "none"),
            StatusField("snapshot.waiting", queue.waiting.count),
        ]
    }

    package func abortAllTransfers(_ why: String) {
        let all = Array(senders.values)
        // Clear the queue first, so that failing one sender does not start the next.
        senders = [:]
        queue = SnapshotQueue()
        for giving in all { giving.fail(why) }
    }
}

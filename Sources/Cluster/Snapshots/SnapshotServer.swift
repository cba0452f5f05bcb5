import ClusterModel
package import EventLoop
import MariaDBServer
import NodeConfig
package import NodeCore
package import Replication

/// Where a node gives others snapshots of its database: one at a time, the others wait in order of coming.
@LoopActor package final class SnapshotServer {
    private let context: NodeContext
    package private(set) unowned var host: any SnapshotDonor
    private var queue = SnapshotQueue<ObjectIdentifier>()
    private var givings: [ObjectIdentifier: SnapshotSender] = [:]

    package init(_ context: NodeContext, for host: any SnapshotDonor) {
        self.context = context
        self.host = host
    }

    /// Why there is none of this kind to be had here now; nil: there is.
    package func refusal(_ kind: SnapshotKind) -> LinkRefusal? {
        guard kind == .logical || context.settings.database.mode == .private else {
            return LinkRefusal(.noSnapshot, "its database is external, so its node can't copy its files")
        }
        return host.snapshotRefusal.map { LinkRefusal(.snapshotFailed, "node \(context.id) gives none now: \($0)") }
    }

    /// What was asked for, or why there is none.
    package func give(_ giving: SnapshotSender) {
        if let refusal = refusal(giving.kind) { return giving.refuse(refusal) }
        queue.joined(ObjectIdentifier(giving))
        givings[ObjectIdentifier(giving)] = giving
        if queue.current == ObjectIdentifier(giving) { giving.begin() } else { tellQueue() }
    }

    /// It has its snapshot, or does not want it any more.
    package func left(_ giving: SnapshotSender) {
        let wasServed = queue.current == ObjectIdentifier(giving)
        guard queue.left(ObjectIdentifier(giving)) else { return }
        givings[ObjectIdentifier(giving)] = nil
        if wasServed { queue.current.flatMap { givings[$0] }?.begin() }
        tellQueue()
    }

    private func tellQueue() {
        for waiting in queue.waiting { givings[waiting]?.isQueued(behind: queue.ahead(of: waiting) ?? 0) }
    }

    /// Called from time to time.
    package func tick() {
        queue.current.flatMap { givings[$0] }?.tick()
        tellQueue()
    }

    /// How far the one is that it gives now.
    package var progress: String? { queue.current.flatMap { givings[$0]?.progress } }
    package var statusRows: [[String?]] { [["snapshot.serving", progress ?? "none"], ["snapshot.waiting", "\(queue.waiting.count)"]] }

    /// Breaks all of them off; why.
    package func close(_ why: String) {
        let all = Array(givings.values)
        // None of them is to begin because another one ended.
        givings = [:]
        queue = SnapshotQueue()
        for giving in all { giving.fail(why) }
    }
}

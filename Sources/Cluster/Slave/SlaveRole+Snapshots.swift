package import ClusterModel
import EventLoop
import LocalDatabase
import NodeCore
import Replication
package import ReplicationLog
import Snapshots

/// The conditions under which a slave receives or donates a snapshot.
extension SlaveRole: SnapshotJoiner {
    /// Decides whether a snapshot is needed. Call when the master reports its position, or reports that it cannot send
    /// the next transaction.
    func considerSnapshot() {
        // A forced snapshot cannot wait for a heartbeat, because the master sends none to a slave whose log diverges
        // from its own.
        if snapshot.isForced, link.isJoined {
            if !mayBeNeededForTakeover { snapshot.beginForcedSnapshot() }
            return
        }
        guard replica.isReconciled, let heartbeat = link.lastHeartbeat, link.hasHeartbeatOnLink else { return }
        let gone: String? = if case .gone(let why) = link.state { why } else { nil }
        snapshot.beginIfNeeded(
            SnapshotPolicy.Inputs(
                written: journal.writtenPosition,
                applied: context.appliedPosition.value,
                master: heartbeat.position,
                gone: gone
            )
        )
    }

    /// An elected node donates only once a majority holds its log. A forced snapshot ends this node's acknowledgements,
    /// so it must come later.
    private var mayBeNeededForTakeover: Bool {
        switch link.state {
        case .connecting, .receiving, .away:
            guard replica.isLogEndKnown else { return false }
            guard link.hasHeartbeatOnLink, let nodes = link.lastHeartbeat?.nodes else { return true }
            return nodes.contains(where: \.isInTakeover)
        default: return false
        }
    }

    package var isTakingSnapshot: Bool { snapshot.isInProgress }
    /// Whether this node, if elected, could only ship its log and not serve clients.
    package var cannotServe: Bool {
        replica.cannotApplyReason != nil || isTakingSnapshot || context.probe.healthProblem != nil
            || link.hasIncompatibleSettings
    }
    func suspendLink() { receiver.suspendReceiving() }
    func resumeLink() { receiver.resumeReceiving() }

    /// The reason this node cannot donate a snapshot, or nil if it can.
    package var snapshotRefusal: String? {
        if snapshot.isInProgress { return "it is taking a snapshot itself" }
        guard isDatabaseUp, replica.isReconciled, replica.applierState == .running else {
            return "its database is not applying the log"
        }
        if delegate.divergedNodes.contains(context.id) { return "it differs from the master" }
        return context.appliedPosition.value == .start ? "it has no data yet" : nil
    }

    package func divergedDatabaseReplaced() { replica.hasReplacedDivergedData = true }

    /// Called when a snapshot has replaced the files of a database that was never started.
    func snapshotReplaced() {
        replica.isAwaitingSnapshot = false
        replica.startDatabaseIfAllowed()
    }

    package var isLogEndKnown: Bool { replica.isLogEndKnown }
    package var writtenPosition: Position { journal.writtenPosition }
    package var acknowledgedPosition: JournalMark.AcknowledgedLimit { journal.acknowledgedLimit }
    /// A slave that is known to differ from the master is no donor, because its snapshot would spread the difference.
    var knownNodes: [NodeStatus] {
        let diverged: Set<NodeID> = delegate.divergedNodes
        return (link.lastHeartbeat?.nodes ?? []).filter { $0.role == .master || !diverged.contains($0.id) }
    }
    package func series(of node: NodeStatus) -> ServerSeries? {
        node.role == .master ? link.masterProfile?.series : link.masterProfile?.slaveSeries[node.id]
    }

    package var hasRebuildTurn: Bool {
        link.isJoined && link.masterProfile?.rebuildTurn == .node(context.id)
    }
    package var masterAddress: NodeAddress? { link.leaderAddress }

    func replaceDatabase(
        _ work: @escaping @Sendable () throws -> Void,
        done: @escaping @LoopActor @Sendable ((any Error)?) -> Void
    ) {
        context.database.server?.replaceFiles(work, done: done)
    }

    func reconnectDatabase(_ why: String) { context.database.server?.reconnect(why) }
}

package import ClusterModel
import DataDirectory
import EventLoop
import LocalDatabase
import NodeConfig
import NodeCore
import Replication
import ReplicationLog
package import SlaveMachine
import Snapshots

/// The conditions under which a slave receives or donates a snapshot.
extension SlaveRole: SnapshotJoiner {
    /// Decides whether a snapshot is needed. Call when the master reports its position, or reports that it cannot send
    /// the next transaction.
    func considerSnapshot() {
        // A forced snapshot cannot wait for a heartbeat, because the master sends none to a slave whose log diverges
        // from its own.
        if snapshot.hasDiverged, link.isJoined {
            if !mayBeNeededForTakeover { snapshot.beginForcedSnapshot(logStart: journal.index.startsAfter ?? .start) }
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

    /// An elected node donates only once a majority holds its log. A forced snapshot may end this node's
    /// acknowledgements, so it must come later.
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

    package func divergedDataReplaced() { replica.divergedDataReplaced() }
    package func snapshotInstalled() { replica.snapshotInstalled() }
    package func rebuildEnded(_ rebuild: SnapshotMachine.Rebuild, isInUse: Bool) {
        rebuilder.rebuildEnded(rebuild, isInUse: isInUse)
    }
    package var masterAddress: NodeAddress? { link.leaderAddress }

    package var snapshotView: SnapshotView {
        var view: SnapshotView = SnapshotView(own: context.id, nowMs: EventLoop.nowMs())
        // A slave that is known to differ from the master is no donor, because its snapshot would spread the
        // difference.
        let diverged: Set<NodeID> = delegate.divergedNodes
        view.nodes = (link.lastHeartbeat?.nodes ?? []).filter { $0.role == .master || !diverged.contains($0.id) }
        view.isLogEndKnown = replica.isLogEndKnown
        view.logEnd = max(journal.writtenPosition, context.appliedPosition.value)
        if case .upTo(let position) = journal.acknowledgedLimit { view.acknowledged = position }
        view.isStopped = context.directory.state.stoppedAfter.map { context.appliedPosition.value <= $0 } ?? false
        view.hasTurn = link.isJoined && link.masterProfile?.rebuildTurn == .node(context.id)
        view.lacksSites = !context.hasComparedConfiguration && context.settings.site != NodeSettings.defaultSite
        view.nodesInOtherSites = Set(view.nodes.map(\.id).filter { !context.isInOwnSite($0) })
        view.ownSeries = context.database.series
        view.series = link.masterProfile?.slaveSeries ?? [:]
        for node in view.nodes where node.role == .master { view.series[node.id] = link.masterProfile?.series }
        return view
    }
}

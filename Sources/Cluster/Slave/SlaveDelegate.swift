package import ClusterModel
import DataDirectory
package import EventLoop
import LocalDatabase
import NodeConfig
package import NodeCore
package import PeerTransport
package import Replication
import ReplicationLog
import SchemaCatalog
package import Snapshots
import Telemetry

/// The services and callbacks that a slave or a witness needs from its node.
@LoopActor package protocol SlaveDelegate: AnyObject {
    var context: NodeContext { get }
    var elections: ElectionDriver { get }
    var snapshots: SnapshotServer { get }
    /// The master's last known address.
    var masterAddress: NodeAddress? { get }
    /// The master's address as shown in messages: `host:port`, or `-` if it is unknown.
    var masterDescription: String { get }
    /// This node's own problems, for the master's `health`; nil if it has none.
    var localProblem: String? { get }
    var rebuildRequest: RebuildTurns.Request { get }
    /// The nodes that a verification found to differ from the master.
    var divergedNodes: Set<NodeID> { get }
    /// The first of those differences, for the master to check again; nil if there are none.
    var differencesText: String? { get }

    var hasPlannedLag: Bool { get }

    /// Installs a member list received over the leader's link.
    func install(members text: String, isFromMaster: Bool)
    /// Called when this node has the leader's log as it was when their link began.
    func caughtUpWithLeader()
    /// Called when the master reports that this node was removed from the cluster.
    func removedFromCluster()
    /// Called when a master has admitted this node, which overrides an earlier removal.
    func admittedToCluster()
    func refusedAsCopy(_ why: String)
}

/// The role of a node that has a leader, or looks for one.
@LoopActor package protocol FollowingRole: ActiveRole {
    var link: LeaderLink { get }
}

extension ReplyError {
    /// The error for a client that requests data from a witness.
    package static func witnessRefusal(master: String) -> ReplyError {
        ReplyError(.notMaster, "this node is a witness and holds no data; the master is at \(master)")
    }
}

extension SlaveDelegate {
    var nodeProfile: NodeProfile {
        var profile = NodeProfile(layout: context.clusterWideServerSettings, problem: localProblem)
        profile.announcesClaims = true
        profile.hasNoReaders = !context.isWitness && !context.database.hasRecentReaders.isSet
        profile.rebuildRequest = rebuildRequest
        profile.verification = differencesText
        profile.definitionCursor =
            context.isWitness ? nil : context.database.schema.shared.definitionChanges.cursor.description
        profile.stoppedAfter = context.directory.state.stoppedAfter
        profile.hasPlannedLag = hasPlannedLag
        profile.hasManualFailover = context.settings.failover.mode == .manual
        profile.snapshotCount = context.counters.snapshotReceiveTimes.count
        profile.configurationFingerprint = context.configurationFingerprint
        profile.hasJournalFiles = context.replicationLog.journal?.index.segments.isEmpty == false
        profile.series = context.database.series
        profile.wantsVote = context.settings.failover.votes
        profile.isInPreferredSite = context.settings.site == context.settings.failover.preferredSite
        return profile
    }

    /// Refuses a slave that connected to this node instead of the master.
    func refuseLink(_ channel: Channel, of role: String) {
        let known = masterAddress.map { "its master is at \($0)" } ?? "it knows no master now"
        let refusal = LinkRefusal(
            .notMaster,
            "node \(context.id) at \(context.advertisedAddress) is a \(role); \(known)",
            master: masterAddress?.description ?? ""
        )
        let frame = Frame.refused(refusal)
        channel.write { frame.encode(into: &$0) }
        channel.closeWhenSent()
    }
}

extension FollowingRole {
    /// The cluster's problem according to the master, or nil if the cluster is healthy.
    package var clusterProblem: String? {
        guard link.hasRecentHeartbeat, let heartbeat = link.lastHeartbeat else {
            return "This node does not hear its master."
        }
        // The heartbeat may show a member's problem before the profile does.
        return link.masterProfile?.healthProblem.map { "The master reports: \($0)" }
            ?? heartbeat.nodes.lazy.compactMap(\.healthProblem).first
    }
}

extension [NodeStatus] {
    /// Returns the statuses that the master reported `msAgo` ago, with this node's entry replaced by `own`.
    package func heard(msAgo: Int, isMasterHeard: Bool, own: NodeStatus) -> [NodeStatus] {
        var all = filter { $0.id != own.id }
        for index in all.indices {
            // The master measured `lastSeenMs` when it sent the heartbeat, so add the time that has passed since.
            all[index].lastSeenMs = all[index].lastSeenMs.map { $0 + msAgo }
            // Without a heartbeat from the master, the reported states are out of date.
            if !isMasterHeard { all[index].state = all[index].role == .master ? .away : .unknown }
        }
        return (all + [own]).sorted { $0.id < $1.id }
    }
}

package import ClusterModel
package import EventLoop
package import NodeCore
package import PeerTransport
import Replication
package import Snapshots
package import TextProtocol

/// What following a master asks of the node that does it, and has it do.
@LoopActor package protocol FollowingHost: AnyObject {
    var context: NodeContext { get }
    var elections: ElectionDriver { get }
    var snapshots: SnapshotServer { get }
    /// Where the master is, as far as this node knows.
    var masterAddress: NodeAddress? { get }
    /// As messages tell it: `host:port`, or `-`.
    var masterWords: String { get }
    /// This node's own problems, for the master's `health`; nil if it has none.
    var ownProblem: String? { get }

    /// The list of members that came over the leader's link.
    func install(members text: String, isOfMaster: Bool)
    /// This node's log ends where the leader's and its own part.
    func logMatches()
    /// The master says that this node was taken out of the cluster.
    func wasRemoved()
    /// A master let it in all the same.
    func isMemberAgain()
}

/// The role of a node that has a leader, or looks for one.
@LoopActor package protocol FollowingRole: ActiveRole {
    var link: LeaderLink { get }
}

extension FollowingHost {
    /// What a client is told that wants data of a witness.
    package var witnessRefusal: ReplyError {
        ReplyError(.notMaster, "this node is a witness and holds no data; the master is at \(masterWords)")
    }

    var profile: NodeProfile { NodeProfile(layout: context.layout, problem: ownProblem) }

    /// A slave was sent to the wrong node.
    func refuseLink(_ channel: Channel, of role: String) {
        let known = masterAddress.map { "its master is at \($0)" } ?? "it knows no master now"
        let refusal = LinkRefusal(
            .notMaster, "node \(context.id) at \(context.address) is a \(role); \(known)", master: masterAddress?.description ?? "")
        let frame = Frame.refused(refusal)
        channel.write { frame.encode(into: &$0) }
        channel.closeWhenSent()
    }
}

extension FollowingRole {
    /// Why the cluster is not well, according to the master; nil if it is.
    package var clusterProblem: String? {
        guard link.hearsMaster, let heartbeat = link.lastHeartbeat else { return "This node does not hear its master." }
        // A master of protocol version 1 reports nothing but the members' states.
        return link.masterProfile?.problem.map { "The master reports: \($0)" } ?? heartbeat.nodes.lazy.compactMap(\.problem).first
    }
}

extension [NodeStatus] {
    /// As the master told them so long ago, with what the node itself knows better.
    package func heard(msAgo: Int, isMasterHeard: Bool, own: NodeStatus) -> [NodeStatus] {
        var all = filter { $0.id != own.id }
        for index in all.indices {
            // The master told how long ago it had heard each, itself just then.
            all[index].lastSeenMs = all[index].lastSeenMs.map { $0 + msAgo }
            // How the others are only a master knows.
            if !isMasterHeard { all[index].state = all[index].role == .master ? "away" : "unknown" }
        }
        return (all + [own]).sorted { $0.id < $1.id }
    }
}

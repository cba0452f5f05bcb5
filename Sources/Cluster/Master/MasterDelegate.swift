package import ClusterModel
package import Consensus
package import EventLoop
package import NodeCore
package import PeerTransport
package import Snapshots
package import SystemIO

/// The services and callbacks that the master role needs from its node.
@LoopActor package protocol MasterDelegate: AnyObject {
    var context: NodeContext { get }
    var elections: ElectionDriver { get }
    var snapshots: SnapshotServer { get }
    /// Limits the links whose peer has not authenticated yet.
    var preAuthLimiter: PreAuthConnectionLimiter { get }
    /// The store for the outcomes of transactions with IDs.
    var transactionIDs: any TransactionIDKeeper { get }
    /// The reason client statements cannot run now, or nil if they can.
    var notReady: ReplyError? { get }
    /// The cluster's problem as `health` reports it, or nil if the cluster is healthy.
    var clusterProblem: String? { get }
    /// This node's own problems, whatever its role; nil if it has none.
    var localProblem: String? { get }
    /// The text appended to a write refusal to tell the client whether reads still work.
    var readAvailabilityHint: String { get }
    /// The `server_id` under which the database logs its writes.
    var serverID: UInt32 { get }
    func isLeading(as master: MasterRole) -> Bool
    /// Called when the database has been opened for writes.
    func becameMaster()
    /// Called when the master cannot store its member list. It must not lead without one.
    func failedToLead(_ master: MasterRole, _ problem: MembershipDriver.Problem)
    /// Stores a member list that this master created.
    func storeMemberList(_ list: MemberList) throws(SystemError)
    /// Ends the sessions that the given slave forwarded for its clients.
    func closeForwardedSessions(_ id: NodeID)
    /// Replicates the MEMORY tables again, because a slave's database restarted and its copies are empty.
    func replicateMemoryTables()
    /// Checks whether this node's database is healthy enough for the node to remain master.
    func checkMasterFitness()
    /// The nodes that are known to differ from the master.
    var divergedNodes: Set<NodeID> { get }
    /// The record of verifications, which the slaves store for the next master.
    var verificationText: String { get }
}

package import ClusterModel
package import Consensus
package import EventLoop
package import NodeCore
package import PeerTransport
package import Snapshots
package import SystemIO
package import TextProtocol

/// What leading asks of the node that does it, and has it do.
@LoopActor package protocol LeadingHost: AnyObject {
    var context: NodeContext { get }
    var elections: ElectionDriver { get }
    var snapshots: SnapshotServer { get }
    /// Links whose other end has not proven who it is.
    var unproven: Doorstep { get }
    /// What is kept of transactions with ids.
    var transactionIDs: any TransactionIDKeeper { get }
    /// Why clients' statements can't run now; nil when they can.
    var notReady: ReplyError? { get }
    /// Why the cluster is not well, as `health` says it; nil if it is.
    var clusterProblem: String? { get }
    /// This node's own problems, whatever its role; nil if it has none.
    var ownProblem: String? { get }
    /// For who could not write.
    var readsWords: String { get }
    /// Of the database: it stands in what it writes.
    var serverID: UInt32 { get }
    func isLeading(as master: MasterRole) -> Bool
    /// The database was opened for writes.
    func becameMaster()
    /// Without its list on disk a master leads nobody.
    func cannotLead(_ master: MasterRole, _ problem: MembershipDriver.Problem)
    /// The list of members, made here.
    func keep(_ list: MemberList) throws(SystemError)
    /// What that node forwarded for its clients is over.
    func slaveFellSilent(_ id: NodeID)
    /// A slave's database was started: its tables in memory are empty.
    func spreadMemoryTables()
    /// The database may not be able to do a master's work.
    func lookAtFitness()
    /// The others live on, with that one as their master.
    func giveWay(to rival: NodeID)
}

package import ClusterModel
package import Consensus
package import NodeConfig
package import ReplicationLog
package import StatementGate

/// The node state that client sessions need. Each event loop has its own copy, so the state never changes while a
/// session reads it.
package struct NodeFacts: Sendable, Equatable {
    package var settings: NodeSettings
    package var id: NodeID
    /// Nil unless this is a gateway.
    package var gateway: GatewayFacts?
    /// The UUID of the data directory, which identifies the node within its cluster.
    package var uuid: String
    package var advertisedAddress: String
    /// The endpoints for MySQL clients.
    package var endpoints = EndpointVariables()
    /// The role that determines which statements clients may run.
    package var statementRole = Role.slave
    /// The role that is reported to clients.
    package var reportedRole = ReportedRole.slave
    /// How often the node has become master or stopped being master.
    package var roleChangeCount = 0
    package var epoch = Epoch(rawValue: 0)
    /// These two are nil unless this node is master.
    package var term: MasterTerm?
    package var termStart: TermStart?
    /// The master's address, if this node knows it.
    package var masterAddress: NodeAddress?
    /// The loop time at which this node last heard from the previous master.
    package var formerMasterHeardMs = 0
    /// The address of the master's MySQL port, if this node knows it.
    package var masterMySQLAddress: NodeAddress?
    /// The address of this node's master port, if it has one.
    package var masterPortAddress: NodeAddress?
    /// Whether this node can serve reads. If so, the error message for a failed write says that reads still work.
    package var servesReads = false
    /// The reason why there is no master to forward writes to.
    package var noMasterReason = ""
    /// The error for clients' statements. Nil while they can run.
    package var notReadyError: ReplyError?
    /// Statements wait for a new master only if this is true. Before the node has first served clients, they fail at
    /// once.
    package var hasServedClients = false
    /// The error for all requests about data, on a witness or a removed node.
    package var dataRefusal: ReplyError?
    /// The error for writes while too few nodes are reachable for a quorum.
    package var writeRefusal: ReplyError?
    /// Whether new writes wait because a switchover is in progress.
    package var delaysWrites = false
    package var isStopping = false
    package var isDatabaseUp = false
    /// The version that the database reports, once it is known.
    package var databaseVersion = ""
    package var memberSet = MemberSet.unknown
    package var removedNodeIDs: [NodeID] = []
    /// The value of `AppliedPosition.generation` when these facts were collected.
    package var appliedTerm = 0

    package init(_ settings: NodeSettings, id: NodeID, uuid: String, address: String) {
        self.settings = settings
        self.id = id
        self.uuid = uuid
        self.advertisedAddress = address
    }

    /// On a gateway: the reason why it cannot serve a new client now, as a sentence.
    package var gatewayProblem: String? {
        if gateway?.isDraining == true { return "This gateway is stopping." }
        return masterAddress == nil
            ? "Not serving: \(noMasterReason)." : gateway?.sessionObstacle.map { "New sessions fail: \($0)." }
    }

    /// The master's address for messages: `host:port`, or `-`.
    package var masterDescription: String { masterAddress?.description ?? "-" }
}

package struct GatewayFacts: Sendable, Equatable {
    /// The name by which the master knows this run of the gateway.
    package let instance: String
    /// The slot of the sessions' IDs. Nil until the first master has admitted the gateway.
    package var slot: UInt32?
    package var reachableNodeCount: Int = 0
    /// Whether the last master has a successor, which has not admitted the gateway yet.
    package var isFormerMasterReplaced: Bool = false
    /// The reason why new sessions fail although the link to the master works.
    package var sessionObstacle: String?
    package var isDraining: Bool = false

    package init(instance: String) { self.instance = instance }
}

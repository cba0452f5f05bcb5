package import ClusterModel
package import Consensus
package import NodeConfig
package import StatementGate

/// What clients' sessions have to know of their node. Each loop has the same, and is given another as a whole: nothing changes while a session looks.
package struct NodeFacts: Sendable, Equatable {
    package var settings: NodeSettings
    package var id: NodeID
    /// Of its data folder: by which nodes of one cluster know each other.
    package var uuid: String
    /// What others are told to connect to.
    package var address: String
    /// Where drivers connect.
    package var endpoints = EndpointVariables()
    /// How clients' statements are treated.
    package var role = Role.slave
    /// As clients are told it.
    package var reportedRole = ReportedRole.slave
    /// How often it became master, or ceased to be.
    package var roleChanges = 0
    package var epoch = Epoch(rawValue: 0)
    /// Where the master is, as far as this node knows.
    package var masterAddress: NodeAddress?
    /// Whether reads work, which the error for a failed write then mentions.
    package var servesReads = false
    /// Why there is nobody to send a write to.
    package var noMasterReason = ""
    /// Why clients' statements can't run now; nil when they can.
    package var notReady: ReplyError?
    /// Clients were served at some time: a change of master is what they wait for.
    package var wasReady = false
    /// Why this node answers nothing about data; nil: it does.
    package var dataRefusal: ReplyError?
    /// A write that would only wait for nodes that are away is refused.
    package var writeRefusal: ReplyError?
    /// Writes wait: another node becomes master.
    package var holdsWrites = false
    package var isStopping = false
    package var isDatabaseUp = false
    /// As its database says it; empty while that is not known.
    package var databaseVersion = ""
    package var configuration = Configuration.unknown
    /// Nodes that were taken out of the cluster.
    package var removed: [NodeID] = []
    /// Of `AppliedPosition`, as it was then.
    package var appliedTerm = 0

    package init(_ settings: NodeSettings, id: NodeID, uuid: String, address: String) {
        self.settings = settings
        self.id = id
        self.uuid = uuid
        self.address = address
    }

    /// As messages tell it: `host:port`, or `-`.
    package var masterDescription: String { masterAddress?.description ?? "-" }
}

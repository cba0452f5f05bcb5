package import ClusterModel
package import JSONCoding

/// A node's report of its own state.
package struct NodeReport: Equatable, Codable, Sendable {
    package var id = 0
    package var epoch = 0
    /// The node's role, or nil if it runs a newer release and reports a role that this one does not know.
    package var role: ReportedRole?
    package var state = MemberState.starting
    package var healthText = ""
    package var appliedPosition = ""
    /// The addresses for MySQL and HTTP clients. Each is empty if the node has no such listener.
    package var mysqlAddress = ""
    package var httpURL = ""
    /// Problems that `state` does not show, as sentences.
    package var healthProblems = ""
    /// A description of the long-running operations in progress.
    package var progressText = ""
    /// Whether the database responds and has disk space.
    package var isDatabaseHealthy = false
    /// Whether the node serves reads or, on a witness, is ready to vote.
    package var isServing = false
    package var acceptsWrites = false
    /// Whether an import makes this master refuse the writes of clients.
    package var isImporting: Bool = false
    package var isInContactWithMaster = false
    /// Whether the node counts toward the quorum that commits wait for.
    package var isSynchronous = false
    package var isFailoverPaused = false
    package var clientCount = 0
    /// An opaque value that changes whenever the node records an audit event.
    package var lastEventID = ""
    /// The replication lag. Nil if the node is not a slave, or its lag is unknown.
    package var lagMs: Int?
    package var lagBytes: Int?
    /// How long the database has left a health check unanswered.
    package var databaseUnresponsiveMs = 0
    /// On a master, the number of further node failures that writes would survive. See `Redundancy`.
    package var failuresTolerated: Int?
    package var hasAutomaticFailover = false
    /// On a master, the commits per second that flow control allows, or 0 if it does not limit them.
    package var writeQuota: Int?
    /// On a master, the time that a failover would take now.
    package var failoverEstimateMs: Int?

    package var version: String = ""
    package var databaseVersion: String = ""
    package var diskFreeBytes: Int?
    package var diskSizeBytes: Int?
    package var startedAtUnixMs: Int?
    package var masterPortAddress: String = ""
    /// On a master, the IDs of the nodes that it hears on their own links, separated by spaces.
    package var linkedNodeIDs: String = ""
    /// Whether `healthText` describes a problem.
    package var hasHealthProblem: Bool = false

    /// On a master, the gateways that it has admitted.
    package var gateways: [GatewayStatus] = []
    /// On a master, the number of nodes that store a commit before it is acknowledged.
    package var requiredCopies: Int?
    package var settings: SettingsSummary?
    /// Nil unless the node is a master with a repository.
    package var backups: BackupTimes?
    package var features: [Feature] = []
    /// The name of the node's systemd service, if it has one.
    package var serviceName: String?
    /// The sentences of `healthProblems` by their kinds. Release 0.4.0 sends none.
    package var problems: [HealthProblem]?
    /// Whether a backup, a snapshot or a verification has caused this slave's lag. See `PlannedLag`.
    package var hasPlannedLag: Bool?

    package init() {}

    package var isMaster: Bool { role == .master }
    package var isWitness: Bool { role == .witness }

    /// The response body for a probe, with Patroni's field names.
    package var json: JSON {
        .object([
            ("name", .text("\(id)")), ("role", .text(isMaster ? "primary" : isWitness ? "witness" : "replica")),
            ("state", .text(isServing ? "running" : "\(state)")),
            ("replication_state", .text(isMaster ? nil : "\(state)")), ("timeline", .number(epoch)),
            ("lag", .number(lagBytes)), ("lag_ms", .number(lagMs)), ("pause", .boolean(isFailoverPaused)),
        ])
    }
}

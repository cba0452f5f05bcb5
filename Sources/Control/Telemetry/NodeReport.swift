package import ClusterModel

/// A node's report of its own state.
package struct NodeReport: Equatable, Sendable {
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
    /// On a master, the commits per second that flow control allows, or 0 if it does not limit them. Other nodes do not receive this value.
    package var writeQuota: Int?
    /// On a master, the time that a failover would take now. Other nodes do not receive this value.
    package var failoverEstimateMs: Int?

    /// The following values are empty or nil for a node of a release that does not report them.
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

    package init() {}

    package var isMaster: Bool { role == .master }
    package var isWitness: Bool { role == .witness }

    /// The response body for a probe, with Patroni's field names.
    package var json: JSONValueTree {
        .object([
            ("name", .text("\(id)")), ("role", .text(isMaster ? "primary" : isWitness ? "witness" : "replica")),
            ("state", .text(isServing ? "running" : "\(state)")), ("replication_state", .text(isMaster ? nil : "\(state)")),
            ("timeline", .number(epoch)),
            ("lag", .number(lagBytes)), ("lag_ms", .number(lagMs)), ("pause", .boolean(isFailoverPaused)),
        ])
    }
}

/// The wire format has four rows: strings, flags, numbers and optional numbers. New fields must be appended to the end of their row.
/// Each gateway has a further row, which begins with the word `gateway`. The rows of `SettingsSummary` follow.
extension NodeReport {
    private var roleName: String {
        get { role?.rawValue ?? "" }
        set { role = ReportedRole(rawValue: newValue) }
    }
    private var stateName: String {
        get { state.description }
        set { state = MemberState(name: newValue) }
    }

    private static var textKeyPaths: [WritableKeyPath<Self, String>] {
        [
            \.roleName, \.stateName, \.healthText, \.appliedPosition, \.mysqlAddress, \.httpURL, \.healthProblems, \.progressText, \.lastEventID,
            \.version, \.databaseVersion, \.masterPortAddress, \.linkedNodeIDs,
        ]
    }
    private static var flagKeyPaths: [WritableKeyPath<Self, Bool>] {
        [
            \.isDatabaseHealthy, \.isServing, \.acceptsWrites, \.isInContactWithMaster, \.isSynchronous, \.isFailoverPaused, \.hasAutomaticFailover,
            \.hasHealthProblem, \.isImporting,
        ]
    }
    private static var numberKeyPaths: [WritableKeyPath<Self, Int>] { [\.id, \.epoch, \.clientCount, \.databaseUnresponsiveMs] }
    private static var optionalNumberKeyPaths: [WritableKeyPath<Self, Int?>] {
        [\.lagMs, \.lagBytes, \.failuresTolerated, \.diskFreeBytes, \.diskSizeBytes, \.startedAtUnixMs, \.requiredCopies]
    }

    package var wireRows: [[String?]] {
        [
            Self.textKeyPaths.map { self[keyPath: $0] }, Self.flagKeyPaths.map { String(self[keyPath: $0]) },
            Self.numberKeyPaths.map { String(self[keyPath: $0]) },
            Self.optionalNumberKeyPaths.map { self[keyPath: $0].map { String($0) } },
        ] + gateways.map { ["gateway"] + $0.row } + (settings?.rows ?? [])
    }

    package init?(rows: [[String?]]) {
        guard rows.count >= 4 else { return nil }
        for (member, text) in zip(Self.textKeyPaths, rows[0]) { self[keyPath: member] = text ?? "" }
        for (member, text) in zip(Self.flagKeyPaths, rows[1]) { self[keyPath: member] = text == "true" }
        for (member, text) in zip(Self.numberKeyPaths, rows[2]) { self[keyPath: member] = text.flatMap { Int($0) } ?? 0 }
        for (member, text) in zip(Self.optionalNumberKeyPaths, rows[3]) { self[keyPath: member] = text.flatMap { Int($0) } }
        settings = SettingsSummary(rows: rows[4...])
        gateways = rows[4...].filter { $0.first == "gateway" }.compactMap { GatewayStatus(row: Array($0.dropFirst())) }
    }
}

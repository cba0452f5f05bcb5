package import ClusterModel

/// A kind of problem that `status` reports. Receivers match the names, so they never change.
package enum ProblemKind: String, CaseIterable, Codable, Sendable {
    // These concern the cluster as a whole.
    case noMaster = "no-master"
    case writesStopped = "writes-stopped"
    case failoverPaused = "failover-paused"
    case splitBrain = "split-brain"
    case nodesDiffer = "nodes-differ"
    case backup
    case importFailed = "import"
    case firstStart = "first-start"
    case blocking
    case series
    case gatewayMissing = "gateway-missing"
    case noGateway = "no-gateway"

    // A node has at most one of these conditions.
    case nodeUnreachable = "node-unreachable"
    case nodeDisconnected = "node-disconnected"
    case diskFailed = "disk-failed"
    case databaseDown = "database-down"
    case replicationStopped = "replication-stopped"
    case snapshot
    case lag

    // These concern one node or gateway.
    case diskLow = "disk-low"
    case certificate
    case credentials
    case resources
    case hungLoop = "hung-loop"
    case nodeCopy = "node-copy"
    case logLost = "log-lost"
    case writesCutOff = "writes-cut-off"
    case dataAtRisk = "data-at-risk"
    case databaseSettings = "database-settings"
    case nodeSettings = "node-settings"
    case programs
    case logFile = "log-file"
    case delivery
    /// A node of another release has reported the problem.
    case other

    package enum Scope: Sendable { case cluster, condition, member }

    package init(from decoder: any Decoder) throws {
        self = ProblemKind(rawValue: try decoder.singleValueContainer().decode(String.self)) ?? .other
    }

    package var scope: Scope {
        switch self {
        case .noMaster, .writesStopped, .failoverPaused, .splitBrain, .nodesDiffer, .backup, .importFailed, .firstStart,
            .blocking, .series, .gatewayMissing, .noGateway:
            .cluster
        case .nodeUnreachable, .nodeDisconnected, .diskFailed, .databaseDown, .replicationStopped, .snapshot, .lag:
            .condition
        case .diskLow, .certificate, .credentials, .resources, .hungLoop, .nodeCopy, .logLost, .writesCutOff,
            .dataAtRisk, .databaseSettings, .nodeSettings, .programs, .logFile, .delivery, .other:
            .member
        }
    }

    var concernsGateway: Bool { self == .gatewayMissing || self == .noGateway }

    /// A problem is critical if it stops an application, or if data may be wrong.
    package var severity: EventSeverity {
        switch self {
        case .noMaster, .writesStopped, .splitBrain, .nodesDiffer, .gatewayMissing, .noGateway, .resources, .hungLoop,
            .writesCutOff, .dataAtRisk:
            .critical
        case .failoverPaused, .backup, .importFailed, .firstStart, .blocking, .series, .nodeUnreachable,
            .nodeDisconnected, .diskFailed, .databaseDown, .replicationStopped, .snapshot, .lag, .diskLow, .certificate,
            .credentials, .nodeCopy, .logLost, .databaseSettings, .nodeSettings, .programs, .logFile, .delivery, .other:
            .warning
        }
    }

    /// An operator's first step. It is empty if every text of this kind names one.
    package var advice: String {
        switch self {
        case .noMaster: "Run ddbnode status on each node, and start or reconnect those that are down."
        case .writesStopped: "Run ddbnode status, and repair the nodes that it names."
        case .splitBrain: "Reconnect the nodes, or stop one side; see Troubleshooting, \"Without a majority\"."
        case .nodesDiffer: "See Troubleshooting, \"Nodes differ\"."
        case .backup: "Check the repository, and run ddbnode backup status."
        case .importFailed: "Run ddbnode import status."
        case .firstStart: "Read the log of the first node."
        case .blocking: "Run ddbnode top, and end that transaction if it is not needed."
        case .nodeUnreachable:
            "Run ddbnode status on its machine, and check the network. Only if it is permanently lost, run ddbnode remove."
        case .nodeDisconnected: "Read its log, and check the network between the nodes."
        case .diskFailed: "Free space on that disk, or repair it."
        case .databaseDown: "Read mariadb.log in its data directory."
        case .replicationStopped: "Run ddbnode status; ddbnode rebuild replaces its data."
        case .snapshot: "This ends by itself; ddbnode status shows the progress."
        case .lag: "See Troubleshooting, \"A slave falls behind\"."
        case .logFile: "Check the disk of its data directory."
        case .resources, .hungLoop, .nodeCopy, .logLost, .dataAtRisk, .databaseSettings, .nodeSettings, .other:
            "Run ddbnode doctor, and read the log of that process."
        case .failoverPaused, .series, .gatewayMissing, .noGateway, .diskLow, .certificate, .credentials,
            .writesCutOff, .programs, .delivery:
            ""
        }
    }
}

/// One problem of a node or a gateway.
package struct HealthProblem: Equatable, Codable, Sendable {
    package let kind: ProblemKind
    /// It consists of whole sentences.
    package let text: String

    package init(_ kind: ProblemKind, _ text: String) {
        self.kind = kind
        self.text = text
    }

    /// Returns the problems that have a text.
    package static func list(_ candidates: [(ProblemKind, String?)]) -> [HealthProblem] {
        candidates.compactMap { kind, text in text.map { HealthProblem(kind, $0) } }
    }
}

import ClusterModel

/// A load balancer's health check, with Patroni's names and semantics. Source: Patroni's "REST API", health check
/// endpoints.
package enum Probe: Sendable {
    case primary, leader, replica, readOnly, synchronous, readOnlySynchronous, asynchronous, liveness, readiness, health

    package init?(path: String) {
        switch path {
        case "/", "/primary", "/master", "/read-write": self = .primary
        case "/leader": self = .leader
        case "/replica": self = .replica
        case "/read-only": self = .readOnly
        case "/sync", "/synchronous", "/quorum": self = .synchronous
        case "/read-only-sync", "/read-only-synchronous", "/read-only-quorum": self = .readOnlySynchronous
        case "/async", "/asynchronous": self = .asynchronous
        case "/liveness": self = .liveness
        case "/readiness": self = .readiness
        case "/health": self = .health
        default: return nil
        }
    }

    /// - Parameters:
    ///   - lag: the greatest lag that a slave may have, or nil for no limit.
    ///   - replicationState: the state that a slave must be in, or nil for any.
    package func passes(_ node: NodeReport, lag: LagLimit? = nil, replicationState: String? = nil) -> Bool {
        let isMaster = node.isMaster && node.isServing
        // As in Patroni, a slave counts as streaming while it receives the log, even if it has not applied all of it.
        let isStreaming = node.isInContactWithMaster && node.state.isReplicating
        let isInState =
            replicationState.map(MemberState.init(name:)).map { $0 == .streaming ? isStreaming : $0 == node.state }
            ?? true
        let isReplica =
            !node.isMaster && !node.isWitness && node.isServing && node.state != .applyFailed && isInState
            && lag?.allows(node) ?? true
        return switch self {
        case .primary: node.acceptsWrites
        case .leader: node.isMaster
        case .replica: isReplica
        case .readOnly: isMaster || isReplica
        case .synchronous: isReplica && node.isSynchronous
        case .readOnlySynchronous: isMaster || isReplica && node.isSynchronous
        case .asynchronous: isReplica && !node.isSynchronous
        case .liveness: true
        case .readiness: isMaster || isReplica || node.isWitness && node.isServing
        case .health: node.isWitness ? node.isServing : node.isDatabaseHealthy
        }
    }
}

extension Probe {
    /// Whether the node has every tag that the query asks for with `tag_<name>=<value>`.
    ///
    /// As in Patroni, the probes for the master, for liveness and for readiness ignore tags.
    package func matches(tags: [String: String], query: [String: String]) -> Bool {
        switch self {
        case .primary, .leader, .liveness, .readiness: true
        case .replica, .readOnly, .synchronous, .readOnlySynchronous, .asynchronous, .health:
            query.allSatisfy { name, value in
                !name.hasPrefix("tag_") || tags[String(name.dropFirst("tag_".count))] == value
            }
        }
    }
}

/// The greatest lag that a slave may have. An unknown lag exceeds every limit.
package enum LagLimit: Equatable, Sendable {
    case bytes(Int)
    case milliseconds(Int)

    private static let bytesPerUnit = ["": 1, "b": 1, "kb": 1 << 10, "mb": 1 << 20, "gb": 1 << 30, "tb": 1 << 40]
    private static let millisecondsPerUnit = ["ms": 1, "s": 1000, "min": 60_000]

    /// Parses a size or a duration, such as `1048576`, `16MB`, `500ms` or `1.5s`.
    package init?(_ text: String) {
        let digits = text.prefix { "0123456789.".contains($0) }
        let unit = text[digits.endIndex...].drop { $0 == " " }.lowercased()
        guard let number = Double(digits), let factor = Self.bytesPerUnit[unit] ?? Self.millisecondsPerUnit[unit],
            let value = Int(exactly: (number * Double(factor)).rounded())
        else { return nil }
        self = Self.millisecondsPerUnit[unit] == nil ? .bytes(value) : .milliseconds(value)
    }

    func allows(_ node: NodeReport) -> Bool {
        switch self {
        case .bytes(let most): node.lagBytes.map { $0 <= most } ?? false
        case .milliseconds(let most): node.lagMs.map { $0 <= most } ?? false
        }
    }
}

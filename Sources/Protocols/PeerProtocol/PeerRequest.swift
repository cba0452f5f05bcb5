package import TableChecksums

/// A request from one node to another, over a connection that began with `.peer <version>`.
///
/// A request is a row of text fields, and the first field is its name. A node answers an unknown request with an error, so a later
/// release can add requests without changing the version.
package enum PeerRequest: Equatable, Sendable {
    case election(ElectionRequest)
    case kill(SessionKill)
    /// Asks for the node's part of the process list.
    case processes
    case monitoring(MonitoringRequest)
    case verify(VerifyRequest)
    /// An operator's dot command, which the sending node has authorized, and the operator's name for the audit log.
    case admin(line: String, operatorName: String)
    /// The sender's copy of the cluster's configuration. The receiver merges it with its own, and responds with the result.
    case configuration(String)
    /// The random name of the sending process. A node with the same data directory responds with that of its own process.
    case identify(String)

    /// The version changes only if the meaning of an existing request or response does.
    package static let version = 1

    package var fields: [String?] {
        switch self {
        case .election(let request): request.fields
        case .kill(let request): request.fields
        case .processes: ["processes"]
        case .configuration(let text): ["configuration", text]
        case .identify(let instance): ["identify", instance]
        case .admin(let line, let name): ["admin", line, name]
        case .monitoring(let request): request.fields
        case .verify(let request): request.wireFields
        }
    }

    /// Returns nil for a request that is unknown or malformed.
    package init?(_ fields: [String?]) {
        let request: PeerRequest? =
            switch fields.first ?? nil {
            case "vote", "timeout-now", "hands-over", "leads", "members", "standing", "record", "claim": ElectionRequest(fields).map { .election($0) }
            case "kill": SessionKill(fields).map { .kill($0) }
            case "processes": .processes
            case "configuration" where fields.count == 2: .configuration(fields[1] ?? "")
            case "identify" where fields.count == 2: .identify(fields[1] ?? "")
            case "admin" where fields.count == 3: .admin(line: fields[1] ?? "", operatorName: fields[2] ?? "")
            case "report", "samples", "events", "digests", "sessions", "pause", "resume", "incident", "acknowledge":
                MonitoringRequest(fields).map { .monitoring($0) }
            case "nodes", "prepare", "names", "shape", "hold", "snapshot", "snapshot-at", "end-snapshot", "cut", "sum", "list", "keep", "background",
                "result":
                VerifyRequest(fields).map { .verify($0) }
            default: nil
            }
        guard let request else { return nil }
        self = request
    }
}

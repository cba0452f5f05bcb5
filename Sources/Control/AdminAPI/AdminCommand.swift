package import ClusterModel

/// An operator's request. Dot commands such as `.status` and HTTP routes are both translated into this type.
package enum AdminCommand: Equatable, Sendable {
    case status
    case nodes
    /// Lists the recent entries of the audit log.
    case events
    /// Lists the statement digests of all nodes.
    case digests
    /// Lists the sessions of all nodes.
    case sessions
    /// Lists the global variables that are set for the whole cluster.
    case settings
    /// Compares every node's data with the master's.
    case verify(VerifyScope)
    case remove(NodeID)
    /// Takes a slave's vote, or lets it vote once it has caught up.
    case setVote(NodeID, Bool)
    /// Replaces this slave's database with a snapshot.
    case rebuild
    /// Makes this node master. With `force`, it does so even if acknowledged writes may be lost.
    case promote(force: Bool)
    /// Makes this node master by force, and declares the unreachable nodes lost, so that it never gives way to them.
    case promoteAfterSiteLoss
    /// Makes another node master. Without an ID, the most up-to-date slave is chosen.
    case switchover(NodeID?)
    /// Pauses automatic failover on all nodes.
    case pause
    case resume
    /// Clears every node's report that acknowledged writes were cut off.
    case acknowledge
    case reload
    case restart
    case shutdown
    /// Reports the cluster's health and the state of every member.
    case overview
    /// Lists the events of all nodes.
    case history
    /// Reports the facts about this node that `ddbnode doctor` judges.
    case inspect
    /// Tries to open a TCP connection from this node.
    case reach(NodeAddress)
    case createToken(lifetimeSeconds: Int)
    /// Creates a token that yields only keys for gateways.
    case createGatewayToken(lifetimeSeconds: Int)
    /// Revokes the gateway key with this ID, or all keys of the token with this ID.
    case revokeGatewayKey(id: String)
    case listTokens
    case revokeToken(id: String)
    /// Exchanges a join token for the cluster's secret. The token itself authorizes the command.
    case redeemToken(TokenProof)
    /// Asks the master's import worker. The message is an encoded `ImportRequest`, and can contain the source's password. It stays
    /// encoded until it reaches the master, so that a node that relays it drops no field of a later release.
    case importing(ImportAction, message: String)
    /// Starts a backup job on the master, or reports on the last one. The message is an encoded `BackupRequest`.
    case backup(BackupAction, message: String)
    /// Reads or changes this node's copy of the cluster's configuration. The message is an encoded `ConfigRequest`.
    case config(ConfigAction, message: String)
    case rotate(RotationAction, message: String)
    /// Runs a command on another member.
    indirect case relayed(to: NodeID, AdminCommand)

    /// The dot command, or nil if the command must run on the node that its client is connected to.
    package var relayableLine: String? {
        switch self {
        case .status: ".status"
        case .settings: ".settings"
        case .inspect: ".inspect"
        case .reach(let address): ".reach \(address)"
        case .listTokens: ".token list"
        case .backup(let action, let message): ".backup \(action.rawValue) \(message)"
        case .importing(let action, let message): ".import \(action.rawValue) \(message)"
        case .config(let action, let message): ".config \(action.rawValue) \(message)"
        case .rotate(let action, let message): ".rotate \(action.rawValue) \(message)"
        case .remove, .setVote, .rebuild, .promote, .promoteAfterSiteLoss, .switchover, .pause, .resume, .acknowledge, .reload, .restart, .shutdown,
            .revokeToken, .revokeGatewayKey:
            auditText.map { "." + $0 }
        case .nodes, .events, .digests, .sessions, .verify, .overview, .history, .createToken, .createGatewayToken, .redeemToken, .relayed: nil
        }
    }

    /// The command as the audit log records it. Nil if it is not audited.
    package var auditText: String? {
        switch self {
        case .status, .nodes, .events, .digests, .sessions, .settings, .overview, .history, .inspect, .reach, .listTokens: nil
        case .importing(let action, _): action == .status ? nil : "import \(action.rawValue)"
        case .backup(let action, _): action == .status || action == .archiveEnd ? nil : "backup \(action.rawValue)"
        case .createToken(let seconds): "token create \(seconds)"
        case .createGatewayToken(let seconds): "token create \(seconds) gateway"
        case .revokeGatewayKey(let id): "token revoke-key \(id)"
        case .revokeToken(let id): "token revoke \(id)"
        case .redeemToken(let request): "join with token \(request.tokenID)"
        case .relayed(let id, let command): command.auditText.map { "on \(id): \($0)" }
        case .verify(let scope): "verify \(scope.displayName)"
        case .remove(let id): "remove \(id)"
        case .setVote(let id, let votes): "vote \(id) \(votes ? "on" : "off")"
        case .rebuild: "rebuild"
        case .promote(let force): force ? "promote force" : "promote"
        case .promoteAfterSiteLoss: "promote site-lost"
        case .config(let action, let message): ConfigRequest(action, message: message)?.auditText
        case .rotate(let action, _): "rotate \(action.rawValue)"
        case .switchover(let id): id.map { "switchover \($0)" } ?? "switchover"
        case .pause: "pause"
        case .resume: "resume"
        case .acknowledge: "acknowledge"
        case .reload: "reload"
        case .restart: "restart"
        case .shutdown: "shutdown"
        }
    }

    /// Whether the answer can take longer than a few seconds.
    package var mayTakeLong: Bool { if case .config(let action, _) = self { action != .get } else { auditText != nil || self == .inspect } }

    /// Whether the command needs a node that stores data. A witness or a removed node refuses such a command.
    package var requiresDatabase: Bool {
        switch self {
        case .verify, .promote, .promoteAfterSiteLoss, .rebuild, .pause, .resume, .digests, .sessions, .settings, .importing, .backup,
            .revokeGatewayKey:
            true
        case .status, .nodes, .events, .remove, .setVote, .switchover, .acknowledge, .reload, .restart, .shutdown, .config, .rotate: false
        case .overview, .history, .inspect, .reach, .createToken, .createGatewayToken, .listTokens, .revokeToken, .redeemToken, .relayed: false
        }
    }
}

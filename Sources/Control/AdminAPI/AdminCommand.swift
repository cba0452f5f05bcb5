package import ClusterModel
import JSONCoding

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
    case switchover(NodeID?, LastingWork.Patience = .wait)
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
    /// `.control`, whose reply is an `AdminReply` as JSON.
    case control(AdminRequest)
    /// A request in the released form of `.config`, `.backup`, `.import` or `.rotate`, whose reply is a table. The line
    /// is kept for a relay.
    case released(AdminRequest, line: String)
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
        case .control(let request): ".control " + JSON.line(request)
        case .released(_, let line): line
        case .remove, .setVote, .rebuild, .promote, .promoteAfterSiteLoss, .switchover, .pause, .resume, .acknowledge,
            .reload, .restart, .shutdown, .revokeToken, .revokeGatewayKey:
            auditText.map { "." + $0 }
        case .nodes, .events, .digests, .sessions, .verify, .overview, .history, .createToken, .createGatewayToken,
            .redeemToken, .relayed:
            nil
        }
    }

    /// The command as the audit log records it, or nil if it is not audited. A relay parses this text as a dot command.
    package var auditText: String? {
        switch self {
        case .status, .nodes, .events, .digests, .sessions, .settings, .overview, .history, .inspect, .reach,
            .listTokens:
            nil
        case .control(let request), .released(let request, _): request.auditText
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
        case .switchover(let id, let patience):
            "switchover" + (id.map { " \($0)" } ?? "") + (patience == .wait ? "" : " \(patience.rawValue)")
        case .pause: "pause"
        case .resume: "resume"
        case .acknowledge: "acknowledge"
        case .reload: "reload"
        case .restart: "restart"
        case .shutdown: "shutdown"
        }
    }

    package var request: AdminRequest? {
        switch self {
        case .control(let request), .released(let request, _): request
        case .relayed(_, let command): command.request
        default: nil
        }
    }

    /// Whether the answer can take longer than a few seconds.
    package var mayTakeLong: Bool {
        switch request {
        case .config(let request)?: request != .get
        case .alarms?, .seriesCheck?: true
        default: auditText != nil || self == .inspect
        }
    }

    /// Whether the command needs a node that stores data. A witness or a removed node refuses such a command.
    package var requiresDatabase: Bool {
        switch self {
        case .verify, .promote, .promoteAfterSiteLoss, .rebuild, .pause, .resume, .digests, .sessions, .settings,
            .revokeGatewayKey:
            true
        case .control(.importing), .control(.backup), .released(.importing, _), .released(.backup, _): true
        case .status, .nodes, .events, .remove, .setVote, .switchover, .acknowledge, .reload, .restart, .shutdown,
            .control, .released:
            false
        case .overview, .history, .inspect, .reach, .createToken, .createGatewayToken, .listTokens, .revokeToken,
            .redeemToken, .relayed:
            false
        }
    }
}

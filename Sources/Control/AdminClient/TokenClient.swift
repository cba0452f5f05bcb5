import AdminAPI
import ClusterModel
import Console
import JSONCoding
import Maintenance
import Telemetry

/// `ddbnode token`. Each node keeps the tokens that it has issued, so `list` and `revoke` ask all nodes.
package struct TokenClient {
    private struct Token {
        let issuer: Int
        let id: String?
        let state: String?
        let expiry: String?
    }

    private let client: ClusterClient
    private let terminal: Terminal

    package init(_ client: ClusterClient, _ terminal: Terminal) {
        self.client = client
        self.terminal = terminal
    }

    package static func instructions(token: String, expiry: String, isForGateways: Bool = false) -> [String] {
        [
            """
            Run this on each \
            \(isForGateways ? "machine of the application" : "new machine, with that machine's address"). The token is \
            valid until \(expiry.prefix(10)) \(expiry.dropFirst(11).prefix(5)) UTC.
            """,
            "", "  ddbnode join \(token) \(isForGateways ? "--gateway" : "--listen <host>:7001")",
        ]
    }

    package func create(lifetimeSeconds: Int, isForGateways: Bool = false) throws(CommandFailure) {
        let reply = try client.request(".token create \(lifetimeSeconds)\(isForGateways ? " gateway" : "")")
        terminal.result(
            Self.instructions(
                token: reply["token"] ?? "",
                expiry: reply["expires"] ?? "",
                isForGateways: isForGateways
            ),
            json: .object(reply.fields.map { ($0, .text($1)) })
        )
    }

    private func allTokens() throws(CommandFailure) -> [Token] {
        let cluster = try client.overview()
        var tokens: [Token] = []
        for node in cluster.members {
            do throws(CommandFailure) {
                guard node.state != nil else { throw CommandFailure("it does not answer") }
                tokens += try client.run(.listTokens, on: node.id).rows.filter { $0.count >= 3 }.decode {
                    Token(issuer: node.id, id: $0.optionalText(), state: $0.optionalText(), expiry: $0.optionalText())
                }
            } catch {
                if node.id == cluster.reportedBy { throw error }
                terminal.warn("the tokens of node \(node.id) are unknown: \(error.message)")
            }
        }
        return tokens
    }

    package func list() throws(CommandFailure) {
        let tokens: [Token] = try allTokens()
        let objects: [JSON] = tokens.map { token in
            .object([
                ("node", .number(token.issuer)), ("id", .text(token.id)), ("state", .text(token.state)),
                ("expires", .text(token.expiry)),
            ])
        }
        terminal.result(
            StatusScreen.table(
                ["NODE", "ID", "STATE", "EXPIRES"],
                tokens.map { ["\($0.issuer)", $0.id, $0.state, $0.expiry] }
            ),
            json: .object([("tokens", .list(objects))])
        )
    }

    /// - Parameter acceptsUnknownID: whether to go on if neither a running gateway nor a stored token has the ID.
    package func revokeGatewayKey(id: String, acceptsUnknownID: Bool) throws(CommandFailure) {
        let cluster: ClusterOverview = try client.overview()
        guard let master = cluster.master else {
            throw CommandFailure("the cluster has no master, so no key can be revoked now", .unavailable)
        }
        if !acceptsUnknownID, !cluster.gateways.contains(where: { $0.keyID.hasPrefix(id) }),
            try !allTokens().contains(where: { $0.id == id })
        {
            throw CommandFailure(
                "no running gateway and no token has the ID \(id), and nothing was revoked; "
                    + "check it with ddbnode history, and give --force if it is right"
            )
        }
        try client.run(.revokeGatewayKey(id: id), on: master.id)
        terminal.result(
            ["No gateway whose key begins with \(id) is admitted any more."],
            json: .object([("revoked", .text(id))])
        )
    }

    package func revoke(id: String) throws(CommandFailure) {
        guard let issuer = try allTokens().first(where: { $0.id == id })?.issuer else {
            throw CommandFailure("no reachable node has issued that token; ddbnode token list shows the IDs")
        }
        try client.run(.revokeToken(id: id), on: issuer)
        terminal.result(
            ["The token \(id) is revoked. Nodes and gateways that have joined with it stay."],
            json: .object([("revoked", .text(id))])
        )
    }
}

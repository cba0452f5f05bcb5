import AdminAPI
import ByteCoding
import Console
import Glibc
import JSONCoding
import NodeConfig
import SystemIO
import Telemetry

/// `ddbnode rotate`. `RotatedSecret` explains why the steps for the secret are safe.
package struct Rotation {
    private static let gatewayWaitSeconds: Int = 30

    private let client: ClusterClient
    private let terminal: Terminal
    private let asksFirst: Bool

    package init(_ client: ClusterClient, _ terminal: Terminal, isConfirmed: Bool) {
        self.client = client
        self.terminal = terminal
        asksFirst = !isConfirmed && isatty(STDIN_FILENO) == 1
    }

    private func begin(_ consequence: String) throws(CommandFailure) -> ClusterOverview {
        let cluster: ClusterOverview = try client.overview()
        try cluster.requireAllNodes()
        terminal.say(consequence)
        if asksFirst { try terminal.confirm() }
        return cluster
    }

    /// - Parameter path: a file that has the new secret, or else gets it.
    package func rotateSecret(file path: String?) throws(CommandFailure) {
        let cluster: ClusterOverview = try begin(
            "Connected gateways get new keys. A gateway that is down now will have to join again."
        )
        let secret: String = Base64.encode(try newSecret(file: path))
        let ids: [Int] = cluster.members.map(\.id)
        func run(_ action: RotationAction) throws(CommandFailure) -> [Int: AdminReply] {
            var replies: [Int: AdminReply] = [:]
            for id in ids {
                do throws(CommandFailure) {
                    replies[id] = try client.send(.rotate(action, secret: secret), to: id)
                } catch {
                    throw CommandFailure(
                        "node \(id): \(error.message)\nThe cluster works, and the former secret may still be valid. "
                            + "Correct the cause, and run the command again.",
                        error.code
                    )
                }
            }
            return replies
        }
        guard try run(.accept).values.contains(where: { $0["unchanged"] == nil }) else {
            throw CommandFailure(
                "nothing was changed, because \(path ?? "that") has the cluster's current secret; name a new file"
            )
        }
        terminal.say("[1/3] Every node accepts the new secret.")
        try requireSameMembers(as: ids)
        try client.wait(for: "the gateways", seconds: Self.gatewayWaitSeconds, terminal) { () throws(CommandFailure) in
            try run(.use).values.allSatisfy { $0["gateways_waiting"] == "0" } ? nil : "gateways are getting new keys"
        }
        terminal.say("[2/3] Every node uses it.")
        try requireSameMembers(as: ids)
        let copies: [(Int, String)] = try run(.retire).sorted { $0.key < $1.key }.compactMap { id, reply in
            reply["copy"].map { (id, $0) }
        }
        terminal.say("[3/3] Every node refuses the former secret.")
        for (id, copy) in copies {
            terminal.warn(
                "node \(id) cannot rewrite its configured secret, and keeps the new one in its data directory; "
                    + "configure the contents of \(copy) before that directory is emptied, and on any new node"
            )
        }
        let tokenCount: Int = ids.reduce(0) { count, id in
            count + ((try? client.run(.listTokens, on: id).rows) ?? []).count { $0.contains("valid") }
        }
        let tokens: [String] =
            tokenCount == 0 ? [] : ["Valid join tokens (\(tokenCount)) still admit machines; see ddbnode token list."]
        terminal.result(
            ["The cluster has a new secret."] + tokens,
            json: .object([
                ("nodes", .list(ids.map { .number($0) })), ("not_configured", .list(copies.map { .number($0.0) })),
                ("valid_tokens", .number(tokenCount)),
            ])
        )
    }

    private func newSecret(file path: String?) throws(CommandFailure) -> [UInt8] {
        guard let path else { return try randomSecret() }
        if !FileIO.exists(path) { try createSecretFile(path, try randomSecret() + [0x0A]) }
        let bytes: [UInt8]
        do throws(SecretFile.Refusal) { bytes = try SecretFile.read(path).bytes } catch {
            throw CommandFailure(error.description, .usage)
        }
        guard bytes.count >= 16 else { throw CommandFailure("\(path) must hold at least 16 bytes", .usage) }
        return bytes
    }

    private func requireSameMembers(as ids: [Int]) throws(CommandFailure) {
        guard !(try client.overview().members.allSatisfy { ids.contains($0.id) }) else { return }
        throw CommandFailure("a node has joined meanwhile, and the former secret is still valid; run the command again")
    }

    package func rotateCertificates() throws(CommandFailure) {
        let cluster: ClusterOverview = try begin(
            "Clients that verify a node's self-signed certificate from a file will need the new one."
        )
        var results: [JSON] = []
        for node in cluster.members {
            let reply: AdminReply
            do throws(CommandFailure) { reply = try client.send(.rotate(.certificate, secret: nil), to: node.id) } catch
            {
                throw CommandFailure("node \(node.id) keeps its certificate, as do those after it: \(error.message)")
            }
            let file: String = reply["file"] ?? "-"
            let days: String = reply["days_left"] ?? "-"
            switch reply["certificate"] {
            case "generated": terminal.say("Node \(node.id) has a new key and certificate, in \(file).")
            case "reloaded": terminal.say("Node \(node.id) has read your \(file) again, which expires in \(days) days.")
            default: terminal.say("Node \(node.id) offers no TLS to clients.")
            }
            let fields: [(String, JSON)] = ["certificate", "file", "days_left"].map {
                ($0, JSON(inferredFrom: reply[$0]))
            }
            results.append(.object([("id", .number(node.id))] + fields))
        }
        terminal.result(["Done. Open connections are not affected."], json: .object([("nodes", .list(results))]))
    }
}

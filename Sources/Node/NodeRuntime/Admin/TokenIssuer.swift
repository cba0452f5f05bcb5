import AdminAPI
import ClusterModel
import Consensus
import DataDirectory
import Digests
import EventLoop
import JoinTokens
import NodeConfig
import NodeCore
import NodeLogging
import Replication
import SystemIO
import TLS

/// Implements `.token` and `.join`.
@LoopActor struct TokenIssuer {
    let context: NodeContext
    let source: SettingsSource

    private var settings: NodeSettings { context.settings }
    private var now: Int { Int(WallClock.unixTimeMs() / 1000) }

    private static func timestamp(_ seconds: Int) -> String {
        WallClock.iso8601Timestamp(UInt64(clamping: seconds) &* 1000)
    }

    private func withTokens<Value>(_ body: (inout IssuedTokens) throws -> Value) throws(ReplyError) -> Value {
        do {
            var tokens = try IssuedTokens(directory: context.directory.path)
            return try body(&tokens)
        } catch {
            throw ReplyError(.notReady, (error as? IssuedTokens.Failure)?.reason ?? "\(error)")
        }
    }

    func create(lifetimeSeconds: Int, isForGateways: Bool) throws(ReplyError) -> AdminResult {
        guard JoinToken.lifetimeRange.contains(lifetimeSeconds) else {
            throw ReplyError(.badRequest, "a token is valid for 1 second to 30 days")
        }
        guard context.hasClusterSecret, let address = NodeAddress(context.advertisedAddress) else {
            let role: String = isForGateways ? "gateway" : "slave"
            throw ReplyError(
                .badRequest,
                """
                this cluster has no secret, so a \(isForGateways ? role : "node") needs no token: start it with --role \
                \(role) --master <address>
                """
            )
        }
        guard !context.isWitness, !context.directory.state.isRemoved, settings.tls.clientEncryption != .off else {
            throw ReplyError(
                .badRequest,
                "only a member that stores data and offers TLS (tls.clients) issues tokens; ask another node"
            )
        }
        let token = try withTokens { tokens in
            let token = try JoinToken(clusterName: settings.cluster.name, issuer: address, isForGateways: isForGateways)
            try tokens.add(token, expiry: now + lifetimeSeconds, now: now)
            return token
        }
        return .presented(
            .fields([
                .text("token", "\(token)"), .text("id", token.id),
                .text("expires", Self.timestamp(now + lifetimeSeconds)),
            ])
        )
    }

    func list() throws(ReplyError) -> AdminResult {
        let rows = try withTokens {
            $0.entries.map { [$0.id, $0.state(at: now).rawValue, Self.timestamp($0.expiry)] as [String?] }
        }
        return .table(AdminTable(["id", "state", "expires"], rows))
    }

    func revoke(_ id: String) throws(ReplyError) -> AdminResult {
        guard try withTokens({ try $0.revoke(id: id) }) else {
            throw ReplyError(.badRequest, "this node has issued no token \(id)")
        }
        return .presented(.fields([.text("revoked", id)]))
    }

    private func issueGatewayKey(tokenID: String, secret: [UInt8]) throws(ReplyError) -> [UInt8] {
        guard let suffix = try? Digests.randomHex(4) else {
            throw ReplyError(.notReady, "the system's random source is not readable")
        }
        context.log.logAndAudit("a gateway has received a key", ["key": tokenID + suffix])
        return Array(GatewayKey(id: tokenID + suffix, secret: secret).text.utf8)
    }

    /// - Parameter master: nil while the cluster cannot admit a node.
    func redeem(_ request: TokenProof, master: NodeAddress?, databaseVersion: String) throws(ReplyError) -> AdminResult
    {
        let advice = "run ddbnode token create on a node of the cluster"
        guard let (entry, proof) = try withTokens({ $0.verify(request) }), let secret = settings.cluster.secret,
            !context.directory.state.isRemoved
        else {
            throw ReplyError(
                .auth,
                "the token was not issued by this node, or a proxy intercepts the TLS connection; \(advice)"
            )
        }
        switch entry.state(at: now) {
        case .revoked: throw ReplyError(.auth, "the token was revoked; \(advice)")
        case .expired: throw ReplyError(.auth, "the token expired at \(Self.timestamp(entry.expiry)); \(advice)")
        case .valid: break
        }
        guard let master, databaseVersion != "-" else {
            throw ReplyError(.notReady, "the cluster is starting, or has no master now")
        }
        var grant = JoinGrant(
            issuerProof: proof,
            secret: entry.isForGateways ? try issueGatewayKey(tokenID: entry.id, secret: secret.bytes) : secret.bytes,
            master: master,
            memberAddresses: context.membership.memberSet.members.map(\.address.description),
            unixTimeMs: Int(WallClock.unixTimeMs()),
            protocols: Int(ProtocolVersion.oldestSupported.number)...Int(ProtocolVersion.newestSupported.number),
            databaseVersion: databaseVersion,
            settings: entry.isForGateways ? [:] : settings.sharedSettingsJSON,
            databaseOptions: entry.isForGateways
                ? [:] : Dictionary(settings.database.options.map { ($0.name, $0.value) }) { first, _ in first }
        )
        for (key, path, _) in BackupSettings.fileKeys where !entry.isForGateways {
            grant.files[key] = settings.backup[keyPath: path].flatMap {
                try? FileIO.readAll($0, bytesMax: ClusterKeys.fileBytesMax)
            }
        }
        if !entry.isForGateways { grant.layers = try layers() }
        return .table(grant.table)
    }

    private func layers() throws(ReplyError) -> JoinGrant.Layers {
        let own: LoadedSettings
        do throws(ConfigProblems) { own = try source.load().get() } catch {
            throw ReplyError(
                .badRequest,
                "the configuration of the node that issued the token has an error; run ddbnode doctor there"
            )
        }
        // A joining node writes `failover.whenUnavailable` by itself.
        let inherited: [String] = own.origins.filter { $0.value == .defaults && $0.key != ClusterKeys.whenUnavailable }
            .map(\.key)
        return JoinGrant.Layers(
            cluster: context.clusterConfiguration.entriesText,
            settings: own.settings.sharedSettingsJSON(and: inherited),
            options: Dictionary(own.settings.database.options.map { ($0.name, $0.value) }) { first, _ in first }
        )
    }
}

package import EventLoop
import Glibc
import Synchronization

/// The TLS configuration of a node's connections, shared by all event loops.
package final class Encryption: Sendable {
    /// The cluster secrets. During a rotation, nodes also accept the former secret and use it to reach nodes that lack
    /// the new one.
    package struct Secrets: Sendable, Equatable {
        package var current: [UInt8]
        package var former: [[UInt8]]

        package init(_ current: [UInt8], former: [[UInt8]] = []) {
            self.current = current
            self.former = former
        }

        fileprivate var all: [[UInt8]] { former.reduce([current]) { $0.contains($1) ? $0 : $0 + [$1] } }
    }

    /// One combination of secret and encryption for connecting to another node.
    private struct ConnectMethod: Sendable {
        let secret: [UInt8]
        /// Nil for plaintext.
        let context: Result<TLSContext, TransportError>?
    }

    private struct State {
        var secrets: Secrets?
        var requiresNodeTLS = true
        var connectMethods: [ConnectMethod] = []
        /// The context for incoming connections, or nil if TLS is not offered.
        var incomingContext: TLSContext?
        var clientTLS: ClientTLS?
        /// The period in which the certificates presented to clients are valid, in seconds since 1970.
        var certificateValidity: (start: Int, end: Int)?
    }

    /// A fallback to plaintext ends after this time. A fallback to a former secret has no time limit. If it fails after
    /// this time, the node tries the current secret again.
    private let fallbackDurationMs: Int

    private let state = Mutex(State())
    /// For each peer with a recent TLS failure: the index of the connect method to use instead of the first, and the
    /// end of `fallbackDurationMs`.
    private let fallbacksByAddress = Mutex<[String: (method: Int, untilMs: Int)]>([:])

    /// - Parameters:
    ///   - secrets: nil if nodes communicate in plaintext.
    ///   - isRequired: whether to refuse nodes that connect without TLS.
    package init(_ secrets: Secrets?, isRequired: Bool, fallbackDurationMs: Int = 10_000) {
        self.fallbackDurationMs = fallbackDurationMs
        setSecrets(secrets, isRequired: isRequired)
    }

    /// Replaces the secrets. Existing connections are not affected.
    package func setSecrets(_ secrets: Secrets?, isRequired: Bool) {
        var methods = (secrets?.all ?? []).map { secret in
            ConnectMethod(
                secret: secret,
                context: Result { () throws(TransportError) in
                    try TLSContext.forOutgoingToNodes([ClusterKey(secret: secret)])
                }
            )
        }
        if let secrets, !isRequired { methods.append(ConnectMethod(secret: secrets.current, context: nil)) }
        state.withLock { state in
            state.secrets = secrets
            state.requiresNodeTLS = isRequired
            state.connectMethods = methods
            state.incomingContext = (try? Self.makeIncomingContext(state.clientTLS, secrets)) ?? nil
        }
        fallbacksByAddress.withLock { $0 = [:] }
    }

    private static func makeIncomingContext(_ clients: ClientTLS?, _ secrets: Secrets?) throws(TransportError)
        -> TLSContext?
    {
        guard clients != nil || secrets != nil else { return nil }
        return try TLSContext.forIncoming(clients, (secrets?.all ?? []).map(ClusterKey.init))
    }

    // MARK: Nodes

    /// Starts TLS on a new channel to a node. No data is sent until both sides have proved that they know the secret.
    package func startTLS(_ channel: Channel, to address: String) {
        let methods = state.withLock(\.connectMethods)
        guard let index = connectMethodIndex(to: address, of: methods), let context = methods[index].context else {
            return
        }
        if methods.count > 1 {
            channel.onTLSFailure = { [weak self, fallbackDurationMs] in
                let nowMs: Int = EventLoop.nowMs()
                self?.fallbacksByAddress.withLock { fallbacks in
                    let untilMs: Int = fallbacks[address]?.untilMs ?? 0
                    let isOld: Bool = index > 0 && untilMs <= nowMs
                    fallbacks[address] = isOld ? nil : ((index + 1) % methods.count, nowMs + fallbackDurationMs)
                }
            }
        }
        do throws(TransportError) { channel.startTLS(by: try context.get().makeTransport()) } catch {
            channel.fail(error)
        }
    }

    private func connectMethodIndex(to address: String, of methods: [ConnectMethod]) -> Int? {
        guard !methods.isEmpty else { return nil }
        guard let fallback = fallbacksByAddress.withLock({ $0[address] }), fallback.method < methods.count,
            methods[fallback.method].context != nil || fallback.untilMs > EventLoop.nowMs()
        else {
            return 0
        }
        return fallback.method
    }

    /// Returns the secret with which this node authenticates to the node at `address`, or nil if there is none.
    package func secret(to address: String) -> [UInt8]? {
        let methods = state.withLock(\.connectMethods)
        return connectMethodIndex(to: address, of: methods).map { methods[$0].secret }
    }

    /// Returns the secret with which this node authenticates to the node that connected over `channel`.
    package func secret(of channel: Channel) -> [UInt8]? {
        guard let secrets = state.withLock(\.secrets) else { return nil }
        guard let key = (channel.transport as? TLSTransport)?.preSharedKey else { return secrets.current }
        return secrets.all.first { ClusterKey(secret: $0) == key } ?? secrets.current
    }

    package var validSecrets: [[UInt8]] { state.withLock { $0.secrets?.all ?? [] } }

    /// Whether the channel meets the TLS policy for connections between nodes. The peer must still authenticate
    /// afterwards.
    package func allowsNodeConnection(_ channel: Channel) -> Bool {
        state.withLock { $0.secrets == nil || !$0.requiresNodeTLS } || channel.transport?.isPeerClusterNode ?? false
    }

    // MARK: Gateways

    /// On a gateway: sets the keys for connections to nodes, the newest first. Without a key, they are not encrypted.
    package func setGatewayKeys(_ keys: [GatewayKey]) {
        let methods: [ConnectMethod] = keys.map { key in
            ConnectMethod(
                secret: [],
                context: Result { () throws(TransportError) in try TLSContext.forOutgoingToNodes([key.preSharedKey]) }
            )
        }
        state.withLock { $0.connectMethods = methods }
        fallbacksByAddress.withLock { $0 = [:] }
    }

    /// Whether a gateway may use the channel. It needs a key if the cluster has a secret, whatever `tls.nodes` says.
    package func allowsGateway(_ channel: Channel) -> Bool {
        state.withLock { $0.secrets == nil } || channel.transport?.gatewayKeyID != nil
    }

    /// Whether the channel's gateway key follows from a secret that is no longer accepted.
    package func isGatewayKeyExpired(_ channel: Channel) -> Bool {
        guard let used = (channel.transport as? TLSTransport)?.gatewayKey else { return false }
        return !validSecrets.contains { GatewayKey(id: used.id, secret: $0) == used }
    }

    /// Returns the key that follows from the current secret, if the gateway has connected with that of a former one.
    package func renewedGatewayKey(for channel: Channel) -> GatewayKey? {
        guard let used = (channel.transport as? TLSTransport)?.gatewayKey,
            let secret = state.withLock(\.secrets)?.current
        else { return nil }
        let current: GatewayKey = GatewayKey(id: used.id, secret: secret)
        return current == used ? nil : current
    }

    // MARK: Clients

    /// Applies the settings to new client connections. Nil disables TLS for clients. If this throws, the previous
    /// settings remain.
    package func setClientTLS(_ clients: ClientTLS?) throws(TransportError) {
        let context = try Self.makeIncomingContext(clients, state.withLock(\.secrets))
        let validity: (start: Int, end: Int)? = clients?.identity.validity
        state.withLock {
            $0.incomingContext = context
            $0.clientTLS = clients
            $0.certificateValidity = validity.map { (time(nil) + $0.start, time(nil) + $0.end) }
        }
    }

    /// Returns a transport for an incoming TLS connection, or nil if TLS is unavailable.
    package func makeIncomingTransport() -> (any Transport)? { try? state.withLock(\.incomingContext)?.makeTransport() }

    package var offersClientTLS: Bool { state.withLock { $0.clientTLS != nil } }

    /// Whether the client uses TLS or does not have to. Unix sockets are exempt because they cross no network.
    package func meetsTLSRequirement(_ channel: Channel) -> Bool {
        channel.transport != nil || !state.withLock({ $0.clientTLS?.isRequired ?? false }) || channel.isUnixSocket
    }

    /// Whether the client's certificate has been revoked, or its CA is no longer trusted, since the handshake.
    package func isCertificateRevoked(_ transport: (any Transport)?) -> Bool {
        guard transport?.negotiatedTLS?.certificate != nil, let transport = transport as? TLSTransport else {
            return false
        }
        return !(state.withLock(\.incomingContext).map(transport.isTrusted) ?? false)
    }

    /// The key and the certificates presented to clients, or nil if there are none.
    package var clientIdentity: TLSIdentity? { state.withLock { $0.clientTLS?.identity } }

    /// The period in which the certificate presented to clients and its issuer are valid, in seconds since 1970. It is
    /// nil if there are none.
    package var certificateValidity: (start: Int, end: Int)? { state.withLock(\.certificateValidity) }

    /// The time until that period ends, or nil if there are none.
    package var secondsUntilExpiry: Int? { certificateValidity.map { $0.end - time(nil) } }
}

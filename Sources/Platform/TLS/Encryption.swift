package import EventLoop
import Glibc
import Synchronization

/// The TLS configuration of a node's connections, shared by all event loops.
package final class Encryption: Sendable {
    /// The cluster secrets. During a rotation, nodes also accept the former secret and use it to reach nodes that lack the new one.
    package struct Secrets: Sendable, Equatable {
        package var current: [UInt8]
        package var former: [UInt8]?

        package init(_ current: [UInt8], former: [UInt8]? = nil) { (self.current, self.former) = (current, former) }

        fileprivate var all: [[UInt8]] { [current] + (former.map { [$0] } ?? []) }
    }

    /// One combination of secret and encryption for connecting to another node.
    private struct Method: Sendable {
        let secret: [UInt8]
        /// Nil for plaintext.
        let context: Result<TLSContext, TransportError>?
    }

    private struct State {
        var secrets: Secrets?
        var isRequired = true
        var methods: [Method] = []
        /// The context for incoming connections, or nil if TLS is not offered.
        var incoming: TLSContext?
        var clients: ClientTLS?
        /// The expiry time of the certificate presented to clients, in seconds since 1970.
        var expiry: Int?
    }

    /// How long the node uses the next connect method for a peer after a TLS failure with that peer.
    private static let fallbackMs = 10_000

    private let state = Mutex(State())
    /// For each peer with a recent TLS failure: the index of the connect method to use instead of the first, and until when.
    private let fallbacks = Mutex<[String: (method: Int, untilMs: Int)]>([:])

    /// - Parameters:
    ///   - secrets: nil if nodes communicate in plaintext.
    ///   - isRequired: whether to refuse nodes that connect without TLS.
    package init(_ secrets: Secrets?, isRequired: Bool) { use(secrets, isRequired: isRequired) }

    /// Replaces the secrets. Existing connections are not affected.
    package func use(_ secrets: Secrets?, isRequired: Bool) {
        var methods = (secrets?.all ?? []).map { secret in
            Method(secret: secret, context: Result { () throws(TransportError) in try TLSContext.toNodes([ClusterKey(secret: secret)]) })
        }
        if let secrets, !isRequired { methods.append(Method(secret: secrets.current, context: nil)) }
        state.withLock { state in
            (state.secrets, state.isRequired, state.methods) = (secrets, isRequired, methods)
            state.incoming = (try? Self.incoming(state.clients, secrets)) ?? nil
        }
        fallbacks.withLock { $0 = [:] }
    }

    private static func incoming(_ clients: ClientTLS?, _ secrets: Secrets?) throws(TransportError) -> TLSContext? {
        guard clients != nil || secrets != nil else { return nil }
        return try TLSContext.forIncoming(clients, (secrets?.all ?? []).map(ClusterKey.init))
    }

    // MARK: Nodes

    /// Starts TLS on a new channel to a node. No data is sent until both sides have proved that they know the secret.
    package func secure(_ channel: Channel, to address: String) {
        let methods = state.withLock(\.methods)
        guard let index = method(to: address, of: methods), let context = methods[index].context else { return }
        if methods.count > 1 {
            channel.onTLSFailure = { [weak self] in
                self?.fallbacks.withLock { $0[address] = ((index + 1) % methods.count, EventLoop.nowMs() + Self.fallbackMs) }
            }
        }
        do throws(TransportError) { channel.secure(by: try context.get().transport()) } catch { channel.fail(error) }
    }

    private func method(to address: String, of methods: [Method]) -> Int? {
        guard !methods.isEmpty else { return nil }
        guard let fallback = fallbacks.withLock({ $0[address] }), fallback.untilMs > EventLoop.nowMs(), fallback.method < methods.count else {
            return 0
        }
        return fallback.method
    }

    /// Returns the secret with which this node authenticates to the node at `address`, or nil if there is none.
    package func secret(to address: String) -> [UInt8]? {
        let methods = state.withLock(\.methods)
        return method(to: address, of: methods).map { methods[$0].secret }
    }

    /// Returns the secret with which this node authenticates to the node that connected over `channel`.
    package func secret(of channel: Channel) -> [UInt8]? {
        guard let secrets = state.withLock(\.secrets) else { return nil }
        guard let key = (channel.transport as? TLSTransport)?.key else { return secrets.current }
        return secrets.all.first { ClusterKey(secret: $0) == key } ?? secrets.current
    }

    package var secrets: [[UInt8]] { state.withLock { $0.secrets?.all ?? [] } }

    /// Whether the channel meets the TLS policy for connections between nodes. The peer must still authenticate afterwards.
    package func admits(_ channel: Channel) -> Bool {
        state.withLock { $0.secrets == nil || !$0.isRequired } || channel.transport?.isNode ?? false
    }

    // MARK: Clients

    /// Applies the settings to new client connections. Nil disables TLS for clients. If this throws, the previous settings remain.
    package func serve(_ clients: ClientTLS?) throws(TransportError) {
        let context = try Self.incoming(clients, state.withLock(\.secrets))
        let expiry = clients.map { time(nil) + $0.identity.secondsLeft }
        state.withLock { ($0.incoming, $0.clients, $0.expiry) = (context, clients, expiry) }
    }

    /// Returns a transport for an incoming TLS connection, or nil if TLS is unavailable.
    package func offer() -> (any Transport)? { try? state.withLock(\.incoming)?.transport() }

    package var servesClients: Bool { state.withLock { $0.clients != nil } }

    /// Whether the client uses TLS or does not have to. Unix sockets are exempt because they cross no network.
    package func lets(_ channel: Channel) -> Bool {
        channel.transport != nil || !state.withLock({ $0.clients?.isRequired ?? false }) || channel.isLocal
    }

    /// Whether the client's certificate has been revoked, or its CA is no longer trusted, since the handshake.
    package func hasRevoked(_ transport: (any Transport)?) -> Bool {
        guard transport?.agreement?.certificate != nil, let transport = transport as? TLSTransport else { return false }
        return !(state.withLock(\.incoming).map(transport.isTrusted) ?? false)
    }

    /// The time until the certificate presented to clients expires, or nil if there is none.
    package var secondsLeft: Int? { state.withLock(\.expiry).map { $0 - time(nil) } }
}

package import EventLoop
import Glibc
import Synchronization

/// What a node's connections are encrypted by, on whatever loop they are.
package final class Encryption: Sendable {
    /// What nodes know each other by. While it is being changed they take the former one, too, and reach those by it that don't know the new one yet.
    package struct Secrets: Sendable, Equatable {
        package var current: [UInt8]
        package var former: [UInt8]?

        package init(_ current: [UInt8], former: [UInt8]? = nil) { (self.current, self.former) = (current, former) }

        fileprivate var all: [[UInt8]] { [current] + (former.map { [$0] } ?? []) }
    }

    /// How another node can be reached.
    private struct Way: Sendable {
        let secret: [UInt8]
        /// Nil: plainly.
        let context: Result<TLSContext, TransportError>?
    }

    private struct State {
        var secrets: Secrets?
        var isRequired = true
        var ways: [Way] = []
        /// For whoever comes; nil: there is nothing to be offered.
        var comers: TLSContext?
        var clients: ClientTLS?
        /// Of their certificate, in seconds since 1970.
        var expiry: Int?
    }

    /// A way that did not work is not tried again for so long.
    private static let detourMs = 10_000

    private let state = Mutex(State())
    /// Nodes that are not reached by the first way, by their addresses.
    private let detours = Mutex<[String: (way: Int, untilMs: Int)]>([:])

    /// - Parameters:
    ///   - secrets: nil: nodes talk plainly.
    ///   - isRequired: nodes without TLS, of earlier versions, are refused.
    package init(_ secrets: Secrets?, isRequired: Bool) { use(secrets, isRequired: isRequired) }

    /// Connections that are there stay as they are.
    package func use(_ secrets: Secrets?, isRequired: Bool) {
        var ways = (secrets?.all ?? []).map { secret in
            Way(secret: secret, context: Result { () throws(TransportError) in try TLSContext.toNodes([ClusterKey(secret: secret)]) })
        }
        if let secrets, !isRequired { ways.append(Way(secret: secrets.current, context: nil)) }
        state.withLock { state in
            (state.secrets, state.isRequired, state.ways) = (secrets, isRequired, ways)
            state.comers = (try? Self.comers(state.clients, secrets)) ?? nil
        }
        detours.withLock { $0 = [:] }
    }

    private static func comers(_ clients: ClientTLS?, _ secrets: Secrets?) throws(TransportError) -> TLSContext? {
        guard clients != nil || secrets != nil else { return nil }
        return try TLSContext.forComers(clients, (secrets?.all ?? []).map(ClusterKey.init))
    }

    // MARK: Nodes

    /// Nothing goes over the channel, which was just opened to that node, before the two have proven to each other that they know the secret.
    package func secure(_ channel: Channel, to address: String) {
        let ways = state.withLock(\.ways)
        guard let index = way(to: address, of: ways), let context = ways[index].context else { return }
        if ways.count > 1 {
            channel.whenInsecure = { [weak self] in
                self?.detours.withLock { $0[address] = ((index + 1) % ways.count, EventLoop.nowMs() + Self.detourMs) }
            }
        }
        do throws(TransportError) { channel.secure(by: try context.get().transport()) } catch { channel.fail(error) }
    }

    private func way(to address: String, of ways: [Way]) -> Int? {
        guard !ways.isEmpty else { return nil }
        guard let detour = detours.withLock({ $0[address] }), detour.untilMs > EventLoop.nowMs(), detour.way < ways.count else { return 0 }
        return detour.way
    }

    /// By what this node proves itself to the one at that address; nil: by nothing.
    package func secret(to address: String) -> [UInt8]? {
        let ways = state.withLock(\.ways)
        return way(to: address, of: ways).map { ways[$0].secret }
    }

    /// The same to one that came by that channel.
    package func secret(of channel: Channel) -> [UInt8]? {
        guard let secrets = state.withLock(\.secrets) else { return nil }
        guard let key = (channel.transport as? TLSTransport)?.key else { return secrets.current }
        return secrets.all.first { ClusterKey(secret: $0) == key } ?? secrets.current
    }

    /// All that count now.
    package var secrets: [[UInt8]] { state.withLock { $0.secrets?.all ?? [] } }

    /// Whether who says over it that it is a node is believed to be one, until it has proven that by other means, too.
    package func admits(_ channel: Channel) -> Bool {
        state.withLock { $0.secrets == nil || !$0.isRequired } || channel.transport?.isNode ?? false
    }

    // MARK: Clients

    /// Clients that come from now on are served like that; nil: without TLS. Where it can't be, everything stays as it was.
    package func serve(_ clients: ClientTLS?) throws(TransportError) {
        let context = try Self.comers(clients, state.withLock(\.secrets))
        let expiry = clients.map { time(nil) + $0.identity.secondsLeft }
        state.withLock { ($0.comers, $0.clients, $0.expiry) = (context, clients, expiry) }
    }

    /// For whoever begins with TLS; nil: it can't be had.
    package func offer() -> (any Transport)? { try? state.withLock(\.comers)?.transport() }

    package var servesClients: Bool { state.withLock { $0.clients != nil } }

    /// Whether a client may go on as it came. Who is connected by a local socket crosses no network.
    package func lets(_ channel: Channel) -> Bool {
        channel.transport != nil || !state.withLock({ $0.clients?.isRequired ?? false }) || channel.isLocal
    }

    /// Whether a client came with a certificate that was revoked since, or for which nobody vouches any more.
    package func hasRevoked(_ transport: (any Transport)?) -> Bool {
        guard transport?.agreement?.certificate != nil, let transport = transport as? TLSTransport else { return false }
        return !(state.withLock(\.comers).map(transport.isTrusted) ?? false)
    }

    /// Until the certificate that clients see has ended; nil: they see none.
    package var secondsLeft: Int? { state.withLock(\.expiry).map { $0 - time(nil) } }
}

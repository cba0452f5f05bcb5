import Authentication
import ClusterModel
package import EventLoop
import NodeCore
import NodeLogging
import SessionMachine
package import SessionRuntime
import SystemIO
import TLS
import TextProtocol

/// Receives the connections whose first line identifies them as another node's.
@LoopActor package protocol PeerConnectionHandler: AnyObject, Sendable {
    /// The handler takes ownership of the connection. `rest` has the bytes that followed the first line.
    func acceptReplicationLink(_ connection: Connection, version: Int, rest: [UInt8])
    func acceptPeerConnection(_ connection: Connection, version: Int, rest: [UInt8])
    func acceptGatewayLink(_ connection: Connection, version: Int, rest: [UInt8])
}

/// Accepts connections of the text protocol. A client needs a free connection slot; another node is accepted without
/// one.
package struct TextAcceptor {
    /// The limit on operator connections, which is separate from the limit on clients.
    private static let operatorConnectionsMax = 16

    let service: ClientService
    /// Nil on a gateway, which has no node port.
    let peerHandler: (any PeerConnectionHandler)?

    package init(_ service: ClientService, _ nodes: (any PeerConnectionHandler)? = nil) {
        self.service = service
        self.peerHandler = nodes
    }

    package func accepted(_ descriptor: Int32) {
        let channel = Channel(service.environment.loop, descriptor)
        if service.environment.node.isStopping { return rejectConnection(channel, .shuttingDown) }
        channel.makeTLSTransport = { [service] in service.environment.sharedState.encryption.makeIncomingTransport() }
        let isReserved = DescriptorReserve.isReserved(descriptor)
        if isReserved || !service.hasFreeSlot { service.evictAnonymousClient() }
        do throws(SystemError) {
            if service.hasFreeSlot, !isReserved {
                let client = TextFrontEnd(self, channel)
                try channel.start(client)
                service.serve(client.session)
            } else {
                let newcomer = UnidentifiedConnection(self, channel, lacks: isReserved ? .descriptors : .clientSlots)
                try channel.start(newcomer)
                service.unidentifiedConnections.register(
                    newcomer,
                    of: PeerHost(of: descriptor),
                    slotsMax: service.environment.sharedState.slots.unidentifiedPerLoopMax
                ) {
                    [unowned newcomer] _ in
                    newcomer.rejectConnection()
                }
            }
        } catch {
            service.environment.log.warning("a client could not be served", ["error": "\(error)"])
        }
    }

    /// Accepts a connection on the data directory's socket, which only the node's user and root can open. These users
    /// need no login, because they can read the data files anyway. They can therefore operate a node even while its
    /// database is down.
    package func acceptOperator(_ descriptor: Int32) {
        let channel = Channel(service.environment.loop, descriptor)
        if service.environment.node.isStopping { return rejectConnection(channel, .shuttingDown) }
        guard service.sessions.count < Self.operatorConnectionsMax else {
            let explanation =
                """
                \(Self.operatorConnectionsMax) operators already use the data directory's socket; close one, or \
                connect to \(service.environment.node.advertisedAddress)
                """
            return rejectConnection(channel, ReplyError(.tooManyConnections, explanation))
        }
        let client = TextFrontEnd(self, channel)
        client.session.identity.authMethod = .dataDirectory
        do throws(SystemError) { try channel.start(client) } catch {
            return service.environment.log.warning("an operator could not be served", ["error": "\(error)"])
        }
        service.serve(client.session)
    }

    /// Sends the error and closes the connection.
    private func rejectConnection(_ channel: Channel, _ error: ReplyError) {
        do throws(SystemError) { try channel.start(ClosingHandler()) } catch { return }
        channel.write { ReplyWriter().writeError(error, into: &$0) }
        channel.closeWhenSent()
    }
}

extension ReplyError {
    static let tlsRequiredForNodes = ReplyError(
        .badRequest,
        """
        this node takes other nodes by TLS alone: give the connecting node the secret (cluster.secretFile); if it is \
        too old for TLS, upgrade it, and meanwhile set tls.nodes to \"prefer\" here
        """
    )
    static let gatewayKeyRequired: ReplyError = ReplyError(
        .auth,
        "the gateway has no key that this cluster's secret yields; give it one with ddbnode join --gateway"
    )
    static let gatewayOnlyForwards: ReplyError = ReplyError(.adminRefused, "a gateway's key permits only forwarding")
    static let tlsRequiredForClients = ReplyError(
        .authRequired,
        """
        this node takes clients by TLS alone (tls.clients is \"require\"): use ddbnode console --tls, or openssl \
        s_client
        """
    )

}

/// A connection that arrived while no client slot was free. It is kept only if its first line shows that it comes from
/// another node.
private final class UnidentifiedConnection: ChannelHandler {
    private static let lineBytesMax = 64
    private static let nodeCommandPrefixes = [".link ", ".peer ", ".gateway-link "].map { Array($0.utf8) }

    private let acceptor: TextAcceptor
    private let channel: Channel
    private let shortage: ResourceShortages.Kind
    private var receivedBytes: [UInt8] = []

    init(_ door: TextAcceptor, _ channel: Channel, lacks want: ResourceShortages.Kind) {
        self.acceptor = door
        self.channel = channel
        self.shortage = want
    }

    func received(_ new: UnsafeRawBufferPointer) {
        receivedBytes.append(contentsOf: new)
        guard Self.nodeCommandPrefixes.contains(where: { receivedBytes.starts(with: $0.prefix(receivedBytes.count)) })
        else {
            return rejectConnection()
        }
        guard receivedBytes.prefix(Self.lineBytesMax).contains(UInt8(ascii: "\n")) else {
            if receivedBytes.count > Self.lineBytesMax { rejectConnection() }
            return
        }
        acceptor.service.unidentifiedConnections.unregister(self)
        // The connection takes no client slot, because its first request turns it into a peer connection.
        let client = TextFrontEnd(acceptor, channel)
        channel.replaceHandler(to: client)
        receivedBytes.withUnsafeBytes { client.received($0) }
        // A valid node connection has been handed over by now, so this closes only a connection whose first line was
        // invalid.
        channel.closeWhenSent()
    }

    func rejectConnection() {
        acceptor.service.unidentifiedConnections.unregister(self)
        channel.replaceHandler(to: ClosingHandler())
        acceptor.service.environment.reportShortage(of: shortage)
        channel.write { ReplyWriter().writeError(acceptor.service.admissionError(shortage), into: &$0) }
        channel.closeWhenSent()
    }

    func outputDrained() {}
    func inputEnded() { rejectConnection() }
    func channelClosed(_ end: ChannelCloseReason) { acceptor.service.unidentifiedConnections.unregister(self) }
}

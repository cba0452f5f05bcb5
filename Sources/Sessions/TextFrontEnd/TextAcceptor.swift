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
    func linkArrived(_ connection: Connection, version: Int, rest: [UInt8])
    func peerArrived(_ connection: Connection, version: Int, rest: [UInt8])
}

/// Accepts connections of the text protocol. A client needs a free connection slot; another node is accepted without one.
package struct TextAcceptor {
    /// The limit on operator connections, which is separate from the limit on clients.
    private static let operatorsMax = 16

    let service: ClientService
    let nodes: any PeerConnectionHandler

    package init(_ service: ClientService, _ nodes: any PeerConnectionHandler) {
        self.service = service
        self.nodes = nodes
    }

    package func accepted(_ descriptor: Int32) {
        let channel = Channel(service.environment.loop, descriptor)
        if service.environment.node.isStopping { return turnAway(channel, .shuttingDown) }
        channel.offer = { [service] in service.environment.common.encryption.offer() }
        let isReserved = DescriptorReserve.has(descriptor)
        if isReserved || !service.hasFreeSlot { service.evictAnonymousClient() }
        do throws(SystemError) {
            if service.hasFreeSlot, !isReserved {
                let client = TextFrontEnd(self, channel)
                try channel.start(client)
                service.serve(client.session)
            } else {
                let newcomer = UnidentifiedConnection(self, channel, lacks: isReserved ? .descriptors : .places)
                try channel.start(newcomer)
                service.unidentified.enter(newcomer, of: PeerHost(of: descriptor), slotsMax: service.environment.common.slots.unidentifiedMax) {
                    [unowned newcomer] _ in
                    newcomer.turnAway()
                }
            }
        } catch {
            service.environment.log.warning("a client could not be served", ["error": "\(error)"])
        }
    }

    /// Accepts a connection on the data directory's socket, which only the node's user and root can open. These users need no login, because they can
    /// read the data files anyway. They can therefore operate a node even while its database is down.
    package func acceptOperator(_ descriptor: Int32) {
        let channel = Channel(service.environment.loop, descriptor)
        if service.environment.node.isStopping { return turnAway(channel, .shuttingDown) }
        guard service.sessions.count < Self.operatorsMax else {
            let explanation =
                "\(Self.operatorsMax) operators already use the data directory's socket; close one, or connect to \(service.environment.node.address)"
            return turnAway(channel, ReplyError(.tooManyConnections, explanation))
        }
        let client = TextFrontEnd(self, channel)
        client.session.identity.method = .dataDirectory
        do throws(SystemError) { try channel.start(client) } catch {
            return service.environment.log.warning("an operator could not be served", ["error": "\(error)"])
        }
        service.serve(client.session)
    }

    /// Sends the error and closes the connection.
    private func turnAway(_ channel: Channel, _ error: ReplyError) {
        do throws(SystemError) { try channel.start(ClosingHandler()) } catch { return }
        channel.write { ReplyWriter().error(error, into: &$0) }
        channel.closeWhenSent()
    }
}

extension ReplyError {
    static let plain = ReplyError(
        .badRequest,
        "this node takes other nodes by TLS alone: give the connecting node the secret (cluster.secretFile); if it is too old for TLS, upgrade it, and meanwhile set tls.nodes to \"prefer\" here"
    )
    static let plainClient = ReplyError(
        .authRequired, "this node takes clients by TLS alone (tls.clients is \"require\"): use ddbnode console --tls, or openssl s_client")

}

/// A connection that arrived while no client slot was free. It is kept only if its first line shows that it comes from another node.
private final class UnidentifiedConnection: ChannelHandler {
    private static let lineBytesMax = 64
    private static let beginnings = [".link ", ".peer "].map { Array($0.utf8) }

    private let door: TextAcceptor
    private let channel: Channel
    private let want: ResourceShortages.Kind
    private var bytes: [UInt8] = []

    init(_ door: TextAcceptor, _ channel: Channel, lacks want: ResourceShortages.Kind) {
        self.door = door
        self.channel = channel
        self.want = want
    }

    func received(_ new: UnsafeRawBufferPointer) {
        bytes.append(contentsOf: new)
        guard Self.beginnings.contains(where: { bytes.starts(with: $0.prefix(bytes.count)) }) else { return turnAway() }
        guard bytes.prefix(Self.lineBytesMax).contains(UInt8(ascii: "\n")) else {
            if bytes.count > Self.lineBytesMax { turnAway() }
            return
        }
        door.service.unidentified.leave(self)
        // The connection takes no client slot, because its first request turns it into a peer connection.
        let client = TextFrontEnd(door, channel)
        channel.handOver(to: client)
        bytes.withUnsafeBytes { client.received($0) }
        // A valid node connection has been handed over by now, so this closes only a connection whose first line was invalid.
        channel.closeWhenSent()
    }

    func turnAway() {
        door.service.unidentified.leave(self)
        channel.handOver(to: ClosingHandler())
        door.service.environment.reportShortage(of: want)
        channel.write { ReplyWriter().error(door.service.admissionError(want), into: &$0) }
        channel.closeWhenSent()
    }

    func drained() {}
    func inputEnded() { turnAway() }
    func ended(_ end: ChannelEnd) { door.service.unidentified.leave(self) }
}

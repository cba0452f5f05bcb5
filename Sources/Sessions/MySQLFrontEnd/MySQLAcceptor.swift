import Authentication
import ClusterModel
import Digests
import EventLoop
import MySQLProtocol
import NodeConfig
import NodeCore
import NodeLogging
import SessionMachine
package import SessionRuntime
import SystemIO

/// Accepts connections of the MariaDB client protocol.
package struct MySQLAcceptor {
    private static let admissionPollMs: Int = 20

    private let service: ClientService

    package init(_ service: ClientService) { self.service = service }

    package func accepted(_ descriptor: Int32, onMasterPort: Bool = false) {
        guard service.environment.isGateway else { return serve(descriptor, onMasterPort: onMasterPort) }
        serveOnceAdmitted(descriptor, untilMs: EventLoop.nowMs() + service.environment.masterWaitMs)
    }

    /// A gateway learns the values of the greeting from its first master.
    private func serveOnceAdmitted(_ descriptor: Int32, untilMs deadlineMs: Int) {
        guard !service.environment.hasGatewaySlot, !service.environment.isStopping,
            !DescriptorReserve.isReserved(descriptor)
        else {
            return serve(descriptor, onMasterPort: true)
        }
        let node: NodeFacts = service.environment.node
        guard node.hasServedClients, EventLoop.nowMs() < deadlineMs, service.hasRoomToWait else {
            return rejectConnection(
                Channel(service.environment.loop, descriptor),
                .noMasterForLogin(node.noMasterReason)
            )
        }
        service.waitingConnectionCount += 1
        service.environment.loop.after(milliseconds: Self.admissionPollMs) {
            service.waitingConnectionCount -= 1
            serveOnceAdmitted(descriptor, untilMs: deadlineMs)
        }
    }

    private func serve(_ descriptor: Int32, onMasterPort: Bool) {
        let channel = Channel(service.environment.loop, descriptor)
        if service.environment.isStopping { return rejectConnection(channel, .shuttingDown) }
        let isReserved = DescriptorReserve.isReserved(descriptor)
        guard service.hasFreeSlot, !isReserved else {
            service.evictAnonymousClient()
            let want: ResourceShortages.Kind = isReserved ? .descriptors : .clientSlots
            service.environment.reportShortage(of: want)
            return rejectConnection(channel, service.admissionError(want))
        }
        do {
            let client = try MySQLFrontEnd(service, channel)
            try channel.start(client)
            if onMasterPort { client.session.bindToMaster() }
            service.serve(client.session)
            client.sendGreeting()
        } catch {
            channel.close()
            service.environment.log.warning("a client could not be served", ["error": "\(error)"])
        }
    }

    /// Sends an error instead of the greeting, and closes the connection.
    private func rejectConnection(_ channel: Channel, _ error: ReplyError) {
        do throws(SystemError) { try channel.start(ClosingHandler()) } catch { return }
        if !service.environment.disconnects(insteadOf: error) {
            channel.write(PacketWriter.framed(MySQLError(error).packet.payload, sequence: 0))
        }
        channel.closeWhenSent()
    }
}

import Digests
import EventLoop
import MySQLProtocol
import NodeLogging
package import SessionRuntime
import SystemIO
import TextProtocol

/// How clients that speak MariaDB's own protocol come in.
package struct MySQLDoor {
    private let service: ClientService

    package init(_ service: ClientService) { self.service = service }

    package func accepted(_ descriptor: Int32) {
        let channel = Channel(service.loop, descriptor)
        if service.isStopping { return turnAway(channel, ReplyError(.shuttingDown, "this node is stopping; connect to another one")) }
        let isReserved = DescriptorReserve.has(descriptor)
        guard service.hasPlace, !isReserved else {
            service.giveUpStranger()
            let want: Shortages.Kind = isReserved ? .descriptors : .places
            service.ranOut(of: want)
            return turnAway(channel, service.noPlace(for: want))
        }
        do {
            let client = try MySQLFrontEnd(service, channel)
            try channel.start(client)
            service.serve(client.session)
            client.greet()
        } catch {
            channel.close()
            service.log.warning("a client could not be served", ["error": "\(error)"])
        }
    }

    /// Tells a client why it is not greeted.
    private func turnAway(_ channel: Channel, _ error: ReplyError) {
        do throws(SystemError) { try channel.start(ClosingHandler()) } catch { return }
        channel.write(PacketWriter.framed(MySQLError(error).packet.payload, sequence: 0))
        channel.closeWhenSent()
    }
}

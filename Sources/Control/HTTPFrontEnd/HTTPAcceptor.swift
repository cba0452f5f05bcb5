package import EventLoop
package import Monitoring
package import SessionRuntime
package import SystemIO
import TLS

/// Accepts HTTP connections. They do not count toward the client connection limit, so a node at that limit still answers health probes.
package struct HTTPAcceptor {
    let service: ClientService
    let monitor: Monitor
    let feed: LiveFeed

    package init(_ service: ClientService, _ observer: Monitor, _ feed: LiveFeed) {
        self.service = service
        self.monitor = observer
        self.feed = feed
    }

    /// Listens on this event loop until the process exits. While the loop is busy, new connections wait in the kernel's backlog.
    package func listen(_ bound: Listener.BoundSocket) throws(SystemError) {
        _ = try Listener(service.environment.loop, bound, accepted: startConnection) { _ in service.environment.reportShortage(of: .descriptors) }
    }

    private func startConnection(_ descriptor: Int32) {
        let channel = Channel(service.environment.loop, descriptor)
        channel.makeTLSTransport = { [service] in service.environment.sharedState.encryption.makeIncomingTransport() }
        let connection = HTTPConnection(service, channel) { HTTPExchange(self, $0, $1).routeRequest() }
        do throws(SystemError) { try channel.start(connection) } catch { return service.environment.reportShortage(of: .descriptors) }
        connection.renewDeadline()
    }
}

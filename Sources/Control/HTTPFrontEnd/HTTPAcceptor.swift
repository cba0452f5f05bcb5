package import EventLoop
package import Monitoring
package import SessionRuntime
package import SystemIO
import TLS

/// How connections of HTTP come in. They take no client's place, so a node that is full still answers its probes.
package struct HTTPAcceptor {
    let service: ClientService
    let observer: Monitor
    let feed: LiveFeed

    package init(_ service: ClientService, _ observer: Monitor, _ feed: LiveFeed) {
        (self.service, self.observer, self.feed) = (service, observer, feed)
    }

    /// On this loop, as long as the process lives: connections that it has no time for wait in the kernel, and take nothing of the node's.
    package func listen(_ bound: Listener.Bound) throws(SystemError) {
        _ = try Listener(service.environment.loop, bound, accepted: accepted) { _ in service.environment.reportShortage(of: .descriptors) }
    }

    private func accepted(_ descriptor: Int32) {
        let channel = Channel(service.environment.loop, descriptor)
        channel.offer = { [service] in service.environment.common.encryption.offer() }
        let connection = HTTPConnection(service, channel) { HTTPExchange(self, $0, $1).begin() }
        do throws(SystemError) { try channel.start(connection) } catch { return service.environment.reportShortage(of: .descriptors) }
        connection.renewDeadline()
    }
}

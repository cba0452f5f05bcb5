package import EventLoop
package import Monitoring
package import SessionRuntime
package import SystemIO

/// Accepts HTTP connections. They do not count toward the client connection limit, so a node at that limit still
/// answers health probes.
package struct HTTPAcceptor {
    let service: ClientService
    let monitor: Monitor
    let feed: LiveFeed

    package init(_ service: ClientService, _ observer: Monitor, _ feed: LiveFeed) {
        self.service = service
        self.monitor = observer
        self.feed = feed
    }

    /// Listens on this event loop until the process exits. While the loop is busy, new connections wait in the kernel's
    /// backlog.
    package func listen(_ bound: Listener.BoundSocket) throws(SystemError) {
        try HTTPConnection.listen(bound, service) { HTTPExchange(self, $0, $1).routeRequest() }
    }
}

import Glibc
import SystemIO

/// Supervises the node's own mariadbd. The server is initialized on the first start, listens only on a Unix socket, is
/// restarted if it dies, and exits with the node, even if the node crashes.
///
/// An instance is single-use: call `start()` once, then `stop()`, and create a new one only after `stopped`. All work
/// runs on a dedicated thread, so no method blocks. Releasing the instance also stops the server.
package final class PrivateServer: Sendable {
    private let options: PrivateServerOptions
    private let onEvent: @Sendable (ServerEvent) -> Void
    private let stopRequest = StopRequest()
    private let stopMode: StopMode = StopMode()

    /// - Parameter onEvent: called in order on the supervising thread. It must not block.
    package init(options: PrivateServerOptions, onEvent: @escaping @Sendable (ServerEvent) -> Void) {
        self.options = options
        self.onEvent = onEvent
    }

    deinit { stopRequest.signal() }

    /// Starts the server. Call it once: a second call finds the directory locked and reports a `failed` event.
    package func start() {
        let started = SystemThread.spawn { [options, stopRequest, stopMode, onEvent] in
            var life = ServerSupervisor(options: options, stop: stopRequest, mode: stopMode, report: onEvent)
            life.run()
        }
        if let code = started { onEvent(.failed(.system(trying: "start", path: "the database's thread", code: code))) }
    }

    /// Stops the server (SIGTERM, then SIGKILL after the stop timeout) or aborts its initialization. `stopped` follows.
    /// Idempotent.
    ///
    /// - Parameter killing: sends SIGKILL immediately. A clean shutdown would complete commits that are still waiting
    ///   for other nodes.
    package func stop(killing: Bool = false) {
        if killing { stopMode.useSIGKILL() }
        stopRequest.signal()
    }

    /// Disables restarts, because crash recovery would decide the outcome of commits that wait for a quorum. An exit
    /// reports `exited` and `stopped`.
    package func disableRestart() { stopMode.disableRestart() }
}

import ClusterModel
import DequeModule
import EventLoop
import NodeCore
import SessionMachine
import SystemIO

/// On a slave or a gateway: gives the sessions of one loop their connections to the master, and keeps those that
/// sessions have left.
///
/// Only a few connections are being opened at a time. The master runs all TLS handshakes on one thread, where too many
/// would time out together.
final class MasterConnections {
    enum Outcome {
        case open(ForwardedConnection)
        case failed(reason: String)
    }

    /// A session's wait for a connection.
    final class Request {
        fileprivate let master: NodeAddress
        fileprivate var done: ((Outcome) -> Void)?
        fileprivate var dialer: Dialer?

        init(to master: NodeAddress, done: @escaping (Outcome) -> Void) {
            self.master = master
            self.done = done
        }
    }

    static let idleMsMax: Int = 30_000
    private static let idleCountMax: Int = 128
    private static let openingCountMax: Int = 16
    private static let connectTimeoutMs: Int = 3000

    private unowned let environment: SessionEnvironment
    /// The last one is used first, so that those of a past peak expire.
    private var idle: [(connection: ForwardedConnection, sinceMs: Int)] = []
    private var urgentRequests: Deque<Request> = [], otherRequests: Deque<Request> = []
    private var openingCount: Int = 0

    init(_ environment: SessionEnvironment) { self.environment = environment }

    /// Completes the request once, possibly before it returns, unless it is cancelled.
    ///
    /// - Parameter isUrgent: whether a transaction waits for the connection, and other sessions may take its locks and
    ///   insert IDs meanwhile.
    func submit(_ request: Request, isUrgent: Bool) {
        while let connection = idle.popLast()?.connection {
            if isCurrent(connection), connection.master == request.master {
                return request.done.take()?(.open(connection)) ?? ()
            }
            connection.close()
        }
        if isUrgent { urgentRequests.append(request) } else { otherRequests.append(request) }
        dialNext()
    }

    func cancel(_ request: Request) {
        request.done = nil
        guard let dialer = request.dialer.take() else { return }
        dialer.cancel()
        openingEnded(failure: nil, request.master)
    }

    /// Ends the session of a connection that has no request in flight.
    func release(_ connection: ForwardedConnection) {
        guard connection.level != nil, isCurrent(connection), idle.count < Self.idleCountMax else {
            return connection.close()
        }
        connection.endSession()
        idle.append((connection, EventLoop.nowMs()))
        if !urgentRequests.isEmpty || !otherRequests.isEmpty {
            environment.loop.after(milliseconds: 0) { [self] in serveFromIdle() }
        }
    }

    /// Call this when a connection has turned out to be broken, because the others probably are too.
    func closeIdle() { while let entry = idle.popLast() { entry.connection.close() } }

    /// Call this once a second.
    func sweep() {
        if environment.sharedState.lacksDescriptors { return closeIdle() }
        for entry in idle where !isCurrent(entry.connection) || EventLoop.nowMs() - entry.sinceMs > Self.idleMsMax {
            entry.connection.close()
        }
        idle.removeAll { !$0.connection.isOpen }
        urgentRequests.removeAll { $0.done == nil }
        otherRequests.removeAll { $0.done == nil }
    }

    private func isCurrent(_ connection: ForwardedConnection) -> Bool {
        connection.isOpen && connection.masterGeneration == environment.conditions.masterGeneration
    }

    private func takeNextRequest() -> Request? {
        while let request = urgentRequests.popFirst() ?? otherRequests.popFirst() {
            if request.done != nil { return request }
        }
        return nil
    }

    private func serveFromIdle() {
        while !idle.isEmpty, let request = takeNextRequest() { submit(request, isUrgent: true) }
    }

    private func dialNext() {
        while openingCount < Self.openingCountMax, let request = takeNextRequest() { dial(request) }
    }

    private func dial(_ request: Request) {
        openingCount += 1
        let master: NodeAddress = request.master
        let generation: Int = environment.conditions.masterGeneration
        // The link to the master keeps its address current.
        let dialer: Dialer = Dialer(
            environment.loop,
            for: self,
            host: master.host,
            port: master.port,
            .lastKnown,
            timeoutMs: Self.connectTimeoutMs
        ) {
            this,
            result in
            request.dialer = nil
            do throws(SystemError) {
                let environment: SessionEnvironment = this.environment
                let connection: ForwardedConnection = try ForwardedConnection(
                    environment.loop,
                    try result.get(),
                    environment.sharedState.encryption,
                    to: master,
                    generation: generation
                )
                guard connection.isOpen else { return this.dialFailed(request, reason: "TLS could not be started") }
                environment.sharedState.recordDial(failure: nil)
                connection.onOpeningEnded = {
                    this.openingEnded(failure: $0 ? "the connection to it ended" : nil, master)
                }
                request.done.take()?(.open(connection))
            } catch {
                this.dialFailed(request, reason: "\(error)")
            }
        }
        if request.done != nil { request.dialer = dialer }
    }

    private func dialFailed(_ request: Request, reason: String) {
        if request.master == environment.node.masterAddress {
            environment.sharedState.recordDial(failure: "\(request.master) can't be reached (\(reason))")
        }
        request.done.take()?(.failed(reason: "\(request.master): \(reason)"))
        openingEnded(failure: "\(request.master): \(reason)", request.master)
    }

    /// The requests that wait share a failure. Each would otherwise wait for its own timeout, one group after another.
    private func openingEnded(failure: String?, _ master: NodeAddress) {
        openingCount -= 1
        guard !urgentRequests.isEmpty || !otherRequests.isEmpty else { return }
        environment.loop.after(milliseconds: 0) { [self] in
            if let failure {
                for request in urgentRequests + otherRequests where request.master == master {
                    request.done.take()?(.failed(reason: failure))
                }
            }
            dialNext()
        }
    }
}

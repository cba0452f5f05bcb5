package import ClusterModel
import DataDirectory
import Digests
package import EventLoop
package import NodeCore
import NodeLogging
package import PeerProtocol
import Replication
import TLS

/// Sends requests to another node. It connects on demand, and reuses the connection until it fails.
///
/// Requests run one at a time. A request that cannot be sent or times out completes with nil, and retrying is up to the
/// caller.
@LoopActor package final class PeerClient {
    private struct PendingRequest {
        let request: PeerRequest
        let dueMs: Int
        let done: @LoopActor (PeerReply?) -> Void
    }

    private static let queuedRequestsMax = 8

    private let context: NodeContext
    package let id: NodeID
    package let address: String
    /// Called when the peer has authenticated as the expected node.
    private let onAuthenticated: @LoopActor () -> Void
    private var channel: PeerChannel?
    private var isAuthenticated = false
    /// The secrets with which this connection has been attempted.
    private var triedSecrets: [[UInt8]?] = []
    private var queuedRequests: [PendingRequest] = []
    private var requestInFlight: PendingRequest?
    private var timeoutTimer: TimerID?

    package init(_ context: NodeContext, _ id: NodeID, _ address: String, reached: @escaping @LoopActor () -> Void = {})
    {
        self.context = context
        self.id = id
        self.address = address
        self.onAuthenticated = reached
    }

    /// Sends a request. `done` receives the reply, or nil on failure, within `milliseconds`.
    package func sendRequest(_ request: PeerRequest, milliseconds: Int, done: @escaping @LoopActor (PeerReply?) -> Void)
    {
        guard queuedRequests.count < Self.queuedRequestsMax, !context.directory.state.isCopy || id == context.id else {
            return done(nil)
        }
        queuedRequests.append(PendingRequest(request: request, dueMs: EventLoop.nowMs() + milliseconds, done: done))
        scheduleTimeoutCheck()
        if channel == nil { dial(milliseconds) } else { sendNextRequest() }
    }

    /// Sends a single request and then closes the connection. The client stays alive until the request completes.
    package func sendRequestAndClose(
        _ request: PeerRequest,
        milliseconds: Int,
        done: @escaping @LoopActor (PeerReply?) -> Void
    ) {
        sendRequest(request, milliseconds: milliseconds) { [self] reply in
            close()
            done(reply)
        }
    }

    private func dial(_ milliseconds: Int) {
        guard let target = NodeAddress(address) else { return disconnectAndFailRequests() }
        triedSecrets.append(context.encryption.secret(to: address))
        do throws(Digests.RandomSourceError) {
            channel = try PeerChannel(context, id, at: target, connectMs: milliseconds) { [weak self] in
                self?.handleChannelEvent($0)
            }
        } catch {
            disconnectAndFailRequests()
        }
    }

    private func sendNextRequest() {
        guard isAuthenticated, requestInFlight == nil, !queuedRequests.isEmpty else { return }
        let question = queuedRequests.removeFirst()
        requestInFlight = question
        channel?.sendRequest(question.request)
    }

    private func handleChannelEvent(_ event: PeerChannel.Event) {
        switch event {
        case .ready:
            isAuthenticated = true
            onAuthenticated()
            sendNextRequest()
        case .answered(let reply):
            let question = requestInFlight
            requestInFlight = nil
            if case .failed = reply { question?.done(nil) } else { question?.done(reply) }
            sendNextRequest()
        case .snapshot: break  // Snapshots use a dedicated connection.
        case .ended(let why):
            context.log.debug("a peer request failed", ["node": "\(id)", "why": why.explanation])
            // A peer that refuses one secret may accept the next. No request was sent yet, and a vote cannot wait for
            // another round.
            if !isAuthenticated, let due = queuedRequests.map(\.dueMs).max(),
                !triedSecrets.contains(context.encryption.secret(to: address))
            {
                return dial(max(1, due - EventLoop.nowMs()))
            }
            disconnectAndFailRequests()
        }
    }

    /// Enforces the requests' deadlines, whatever the state of the connection.
    private func scheduleTimeoutCheck() {
        guard timeoutTimer == nil, let due = ([requestInFlight].compactMap { $0 } + queuedRequests).map(\.dueMs).min()
        else { return }
        timeoutTimer = context.loop.after(milliseconds: max(1, due - EventLoop.nowMs())) { [weak self] in
            guard let self else { return }
            self.timeoutTimer = nil
            let now = EventLoop.nowMs()
            // Close the connection, because a late response would be mistaken for that of the next request.
            if let asked = self.requestInFlight, asked.dueMs <= now { return self.disconnectAndFailRequests() }
            let late = self.queuedRequests.filter { $0.dueMs <= now }
            // A peer that has not even authenticated by now may have vanished without closing the connection.
            if !self.isAuthenticated, !late.isEmpty { return self.disconnectAndFailRequests() }
            self.queuedRequests.removeAll { $0.dueMs <= now }
            for question in late { question.done(nil) }
            self.scheduleTimeoutCheck()
        }
    }

    private func disconnectAndFailRequests() {
        channel?.close()
        channel = nil
        isAuthenticated = false
        triedSecrets = []
        let all = [requestInFlight].compactMap { $0 } + queuedRequests
        requestInFlight = nil
        queuedRequests = []
        for question in all { question.done(nil) }
    }

    package func close() {
        context.loop.cancel(timeoutTimer)
        disconnectAndFailRequests()
    }
}

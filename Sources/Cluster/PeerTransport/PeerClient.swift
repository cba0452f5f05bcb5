package import ClusterModel
import Digests
package import EventLoop
import NodeConfig
package import NodeCore
import NodeLogging
package import PeerProtocol
import Replication

/// Sends requests to another node. It connects on demand, and reuses the connection until it fails.
///
/// Requests run one at a time. A request that cannot be sent or times out completes with nil, and retrying is up to the caller.
@LoopActor package final class PeerClient {
    private struct Question {
        let request: PeerRequest
        let dueMs: Int
        let done: @LoopActor ([[String?]]?) -> Void
    }

    private static let waitingMax = 8

    private let context: NodeContext
    package let id: NodeID
    package let address: String
    /// Called when the peer has authenticated as the expected node.
    private let reached: @LoopActor () -> Void
    private var channel: PeerChannel?
    private var isReady = false
    private var waiting: [Question] = []
    private var asked: Question?
    private var timer: TimerID?

    package init(_ context: NodeContext, _ id: NodeID, _ address: String, reached: @escaping @LoopActor () -> Void = {}) {
        self.context = context
        self.id = id
        self.address = address
        self.reached = reached
    }

    /// Sends a request. `done` receives the response's rows, or nil on failure, within `milliseconds`.
    package func ask(_ request: PeerRequest, milliseconds: Int, done: @escaping @LoopActor ([[String?]]?) -> Void) {
        guard waiting.count < Self.waitingMax else { return done(nil) }
        waiting.append(Question(request: request, dueMs: EventLoop.nowMs() + milliseconds, done: done))
        watch()
        if channel == nil { dial(milliseconds) } else { next() }
    }

    /// Sends a single request and then closes the connection. The client stays alive until the request completes.
    package func askOnce(_ request: PeerRequest, milliseconds: Int, done: @escaping @LoopActor ([[String?]]?) -> Void) {
        ask(request, milliseconds: milliseconds) { [self] rows in
            close()
            done(rows)
        }
    }

    private func dial(_ milliseconds: Int) {
        guard let target = NodeAddress(address) else { return fail() }
        do throws(Digests.NoRandomness) {
            channel = try PeerChannel(context, id, at: target, connectMs: milliseconds) { [weak self] in self?.heard($0) }
        } catch {
            fail()
        }
    }

    private func next() {
        guard isReady, asked == nil, !waiting.isEmpty else { return }
        let question = waiting.removeFirst()
        asked = question
        channel?.ask(question.request)
    }

    private func heard(_ event: PeerChannel.Event) {
        switch event {
        case .ready:
            isReady = true
            reached()
            next()
        case .answered(let frame):
            let question = asked
            asked = nil
            if case .response(let rows) = frame { question?.done(rows) } else { question?.done(nil) }
            next()
        case .snapshot: break  // Snapshots use a dedicated connection.
        case .ended(let why):
            context.log.debug("a peer request failed", ["node": "\(id)", "why": why.explanation])
            fail()
        }
    }

    /// Enforces the requests' deadlines, whatever the state of the connection.
    private func watch() {
        guard timer == nil, let due = ([asked].compactMap { $0 } + waiting).map(\.dueMs).min() else { return }
        timer = context.loop.after(milliseconds: max(1, due - EventLoop.nowMs())) { [weak self] in
            guard let self else { return }
            self.timer = nil
            let now = EventLoop.nowMs()
            // Close the connection, because a late response would be mistaken for that of the next request.
            if let asked = self.asked, asked.dueMs <= now { return self.fail() }
            let late = self.waiting.filter { $0.dueMs <= now }
            // A peer that has not even authenticated by now may have vanished without closing the connection.
            if !self.isReady, !late.isEmpty { return self.fail() }
            self.waiting.removeAll { $0.dueMs <= now }
            for question in late { question.done(nil) }
            self.watch()
        }
    }

    private func fail() {
        channel?.close()
        channel = nil
        isReady = false
        let all = [asked].compactMap { $0 } + waiting
        asked = nil
        waiting = []
        for question in all { question.done(nil) }
    }

    package func close() {
        context.loop.cancel(timer)
        fail()
    }
}

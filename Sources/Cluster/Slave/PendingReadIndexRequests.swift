package import ClusterModel
package import EventLoop
import NodeConfig
import NodeCore
import Replication

/// Linearizable reads that wait for the master's response.
package struct PendingReadIndexRequests {
    package typealias Done = @LoopActor (Result<Position, ReplyError>) -> Void

    private static let waitingMax = 100_000

    private var waiting: [UInt64: (dueMs: Int, done: Done)] = [:]
    private var last: UInt64 = 0
    /// Runs only while requests are waiting.
    package var timer: TimerID?

    package var isFull: Bool { waiting.count >= Self.waitingMax }
    package var isEmpty: Bool { waiting.isEmpty }

    /// Registers a read and returns its request number.
    package mutating func add(dueMs: Int, _ done: @escaping Done) -> UInt64 {
        last += 1
        waiting[last] = (dueMs, done)
        return last
    }

    package mutating func take(_ number: UInt64) -> Done? { waiting.removeValue(forKey: number)?.done }

    /// Removes and returns the reads that expired by `nowMs`, in request order.
    package mutating func take(dueBy nowMs: Int) -> [Done] {
        let due = waiting.filter { $0.value.dueMs <= nowMs }.sorted { $0.key < $1.key }
        for (number, _) in due { waiting[number] = nil }
        return due.map(\.value.done)
    }
}

/// Read-index requests, which ask the master for the position that a local read must see.
extension ReceiverDriver {
    private static let expiryCheckMs = 100

    /// Sends a read-index request to the master. `done` is called within `replication.ackTimeoutMs`, even if the link fails.
    package func ask(_ done: @escaping PendingReadIndexRequests.Done) {
        guard link.isReceiving, !asked.isFull else { return done(.failure(unreachable)) }
        link.ask(asked.add(dueMs: EventLoop.nowMs() + context.settings.replication.ackTimeoutMs, done))
        scheduleExpiry()
    }

    package func answered(_ number: UInt64, _ position: Position, _ refusal: String) {
        guard let done = asked.take(number) else { return }
        done(refusal.isEmpty ? .success(position) : .failure(ReplyError(.noQuorum, refusal)))
    }

    /// Expires unanswered requests, because the link may be slow or broken.
    private func scheduleExpiry() {
        guard asked.timer == nil, !asked.isEmpty else { return }
        asked.timer = context.loop.after(milliseconds: Self.expiryCheckMs) { [weak self] in
            guard let self else { return }
            self.asked.timer = nil
            for done in self.asked.take(dueBy: EventLoop.nowMs()) { done(.failure(self.unanswered)) }
            self.scheduleExpiry()
        }
    }

    private var unreachable: ReplyError {
        ReplyError(
            .masterUnreachable,
            "the master at \(host.masterDescription) can't be reached for a linearizable read; use .consistency session to keep reading"
        )
    }

    private var unanswered: ReplyError {
        ReplyError(
            .masterUnreachable,
            """
            the master at \(host.masterDescription) did not confirm within \(context.settings.replication.ackTimeoutMs) ms \
            (replication.ackTimeoutMs) what a \
            linearizable read must see, so nothing was read; use .consistency session to keep reading
            """)
    }

    func failPendingReads() { for done in asked.take(dueBy: .max) { done(.failure(unreachable)) } }
}

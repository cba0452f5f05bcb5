package import ClusterModel
import EventLoop
import NodeConfig
import NodeCore
import Replication

/// Linearizable reads that wait for the master's response.
package struct PendingReadIndexRequests {
    package typealias Completion = @LoopActor (Result<Position, ReplyError>) -> Void

    private static let requestsMax = 100_000

    private var requests: [UInt64: (dueMs: Int, done: Completion)] = [:]
    private var lastRequestNumber: UInt64 = 0
    /// Runs only while requests are waiting.
    var expiryTimer: RoleScope.Timer?

    package var isFull: Bool { requests.count >= Self.requestsMax }
    package var isEmpty: Bool { requests.isEmpty }

    /// Registers a read and returns its request number.
    package mutating func add(dueMs: Int, _ done: @escaping Completion) -> UInt64 {
        lastRequestNumber += 1
        requests[lastRequestNumber] = (dueMs, done)
        return lastRequestNumber
    }

    package mutating func remove(_ number: UInt64) -> Completion? { requests.removeValue(forKey: number)?.done }

    /// Removes and returns the reads that expired by `nowMs`, in request order.
    package mutating func remove(dueBy nowMs: Int) -> [Completion] {
        let due = requests.filter { $0.value.dueMs <= nowMs }.sorted { $0.key < $1.key }
        for (number, _) in due { requests[number] = nil }
        return due.map(\.value.done)
    }
}

/// Read-index requests, which ask the master for the position that a local read must see.
extension ReceiverDriver {
    private static let expiryCheckMs = 100

    /// Sends a read-index request to the master. `done` is called within `replication.ackTimeoutMs`, even if the link
    /// fails.
    package func requestReadIndex(_ done: @escaping PendingReadIndexRequests.Completion) {
        guard !scope.hasEnded, link.isReceiving, !pendingReads.isFull else {
            return done(.failure(masterUnreachableError))
        }
        link.requestReadIndex(
            pendingReads.add(dueMs: EventLoop.nowMs() + context.settings.replication.ackTimeoutMs, done)
        )
        scheduleExpiry()
    }

    package func handleReadIndexReply(_ number: UInt64, _ position: Position, _ refusal: String) {
        guard let done = pendingReads.remove(number) else { return }
        done(refusal.isEmpty ? .success(position) : .failure(ReplyError(.noQuorum, refusal)))
    }

    /// Expires unanswered requests, because the link may be slow or broken.
    private func scheduleExpiry() {
        guard pendingReads.expiryTimer == nil, !pendingReads.isEmpty else { return }
        pendingReads.expiryTimer = scope.after(milliseconds: Self.expiryCheckMs) { [weak self] in
            guard let self else { return }
            self.pendingReads.expiryTimer = nil
            for done in self.pendingReads.remove(dueBy: EventLoop.nowMs()) {
                done(.failure(self.readIndexTimeoutError))
            }
            self.scheduleExpiry()
        }
    }

    private var masterUnreachableError: ReplyError {
        ReplyError(
            .masterUnreachable,
            """
            the master at \(delegate.masterDescription) can't be reached for a linearizable read; use .consistency \
            session to keep reading
            """
        )
    }

    private var readIndexTimeoutError: ReplyError {
        ReplyError(
            .masterUnreachable,
            """
            the master at \(delegate.masterDescription) did not confirm within \
            \(context.settings.replication.ackTimeoutMs) ms (replication.ackTimeoutMs) what a linearizable read must \
            see, so nothing was read; use .consistency session to keep reading
            """
        )
    }

    func failPendingReads() { for done in pendingReads.remove(dueBy: .max) { done(.failure(masterUnreachableError)) } }
}

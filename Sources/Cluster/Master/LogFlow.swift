import DequeModule
package import EventLoop
import NodeConfig
package import NodeCore
import Replication

/// Puts the log's frames into a slave's link, no more of them at a time than leaves room for what must not wait.
@LoopActor package final class LogFlow {
    private let channel: Channel
    private var window: FlightWindow
    /// Handed in, and not sent to their end. Who hands them in stops at the first that is.
    private var waiting: Deque<WaitingFrame> = []
    private var isSending = false

    package init(_ context: NodeContext, _ channel: Channel) {
        self.channel = channel
        // Heartbeats come five times in an election timeout, and their answers must be here before that is over.
        window = FlightWindow(goalMs: context.settings.failover.electionTimeoutMs / 5, bytesMax: context.settings.replication.sendBufferBytes)
    }

    /// Nothing more is to be handed in before `taken` says so.
    package var isFull: Bool { !waiting.isEmpty }

    package func write(_ frame: [UInt8]) {
        let next = WaitingFrame(frame)
        guard !next.isSent else { return }
        waiting.append(next)
        send()
    }

    private func send() {
        // A write may lead back here, when the system took all of it at once.
        guard !isSending else { return }
        isSending = true
        defer { isSending = false }
        while let next = waiting.first, channel.isOpen, !channel.isFull {
            let bytes = next.nextBytes(upTo: window.pieceBytes)
            guard window.admits(bytes) else { return }
            window.sent(bytes, nowMs: EventLoop.nowMs())
            channel.write { waiting[0].takeNext(bytes, into: &$0) }
            if waiting[0].isSent { waiting.removeFirst() }
        }
    }

    /// The slave has taken so many bytes in all; false: it can't have.
    package func taken(_ total: UInt64) -> Bool { window.taken(upTo: total, nowMs: EventLoop.nowMs()) }

    /// There may be room again. True: there is, and was none before.
    package func goOn() -> Bool {
        guard isFull, !isSending else { return false }
        send()
        return !isFull
    }
}

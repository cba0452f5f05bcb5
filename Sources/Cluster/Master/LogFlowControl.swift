import DequeModule
package import EventLoop
import NodeConfig
package import NodeCore
import Replication

/// Flow control for a slave's link: limits the log bytes in flight, so that urgent frames such as heartbeats are not
/// delayed.
@LoopActor package final class LogFlowControl {
    private let channel: Channel
    private var window: FlowControlWindow
    /// The frames that are not fully sent yet. The producer pauses while this queue is not empty.
    private var unsentFrames: Deque<PendingEventsFrame> = []
    private var isSending = false

    package init(_ context: NodeContext, _ channel: Channel) {
        self.channel = channel
        // Aim for a delay of one heartbeat interval, a fifth of the election timeout, so that heartbeats are answered
        // in time.
        window = FlowControlWindow(
            goalMs: context.settings.failover.electionTimeoutMs / 5,
            bytesMax: context.settings.replication.sendBufferBytes
        )
    }

    /// Whether the producer must stop writing until the slave acknowledges more bytes.
    package var isFull: Bool { !unsentFrames.isEmpty }

    package func write(_ frame: [UInt8]) {
        let next = PendingEventsFrame(frame)
        guard !next.isFullySent else { return }
        unsentFrames.append(next)
        sendWithinWindow()
    }

    private func sendWithinWindow() {
        // A write can re-enter this function if the kernel accepts all the bytes at once.
        guard !isSending else { return }
        isSending = true
        defer { isSending = false }
        while let next = unsentFrames.first, channel.isOpen, !channel.isOutputFull {
            let bytes = next.nextFrameBytes(upTo: window.pieceBytesMax)
            guard window.hasRoom(bytes) else { return }
            window.sent(bytes, nowMs: EventLoop.nowMs())
            channel.write { unsentFrames[0].appendNextFrame(bytes, into: &$0) }
            if unsentFrames[0].isFullySent { unsentFrames.removeFirst() }
        }
    }

    /// Records the total bytes that the slave has consumed. Returns false if that total is impossible.
    package func recordConsumedBytes(_ total: UInt64) -> Bool { window.taken(upTo: total, nowMs: EventLoop.nowMs()) }

    /// Sends the queued frames if there is room. Returns true if this emptied the queue, so that the producer may
    /// continue.
    package func resumeSending() -> Bool {
        guard isFull, !isSending else { return false }
        sendWithinWindow()
        return !isFull
    }
}

/// The flow-control window: limits the log bytes in flight to what a slave consumes in a fraction of an election
/// timeout.
///
/// A heartbeat queues behind all data sent before it, in buffers on this node, in the network or on the slave. The
/// window keeps that delay short on any link. Data that the slave has no room for stays on this node.
package struct FlowControlWindow: Sendable {
    /// The window size on the slowest link.
    package static let bytesMin = 32 << 10
    /// The window size on the fastest link. A slave buffers this much.
    package static let bytesMax = 16 << 20
    /// A slave sends an ack each time it has consumed this many bytes.
    package static let ackIntervalBytes = bytesMin / 4

    private let bytesMax: Int
    private let targetTransitMs: Int
    private var windowBytes = Self.bytesMin
    private var sent: UInt64 = 0
    private var taken: UInt64 = 0
    private var lastConsumedMs = 0
    /// The measurement in progress. It yields the transit time once the slave has consumed everything up to `end`.
    private var transitMeasurement: (end: UInt64, beganMs: Int)?
    /// The peak during the current transit measurement.
    private var peakInFlightBytes = 0

    /// `goalMs` is the target transit time.
    package init(goalMs: Int, bytesMax: Int) {
        self.targetTransitMs = goalMs
        self.bytesMax = max(Self.bytesMin, min(bytesMax, Self.bytesMax))
    }

    private var inFlightBytes: Int { Int(sent - taken) }

    package var pieceBytesMax: Int { windowBytes / 2 }

    /// Whether this many more bytes may be sent now.
    package func hasRoom(_ bytes: Int) -> Bool {
        inFlightBytes + bytes <= windowBytes || inFlightBytes < Self.ackIntervalBytes
    }

    package mutating func sent(_ bytes: Int, nowMs: Int) {
        // After an idle period, earlier measurements say little about the link.
        if inFlightBytes == 0, nowMs - lastConsumedMs > targetTransitMs { windowBytes = Self.bytesMin }
        sent += UInt64(bytes)
        peakInFlightBytes = max(peakInFlightBytes, inFlightBytes)
        if transitMeasurement == nil { transitMeasurement = (sent, nowMs) }
    }

    /// The slave has consumed `total` bytes so far. Returns false if that is more than was sent.
    package mutating func taken(upTo total: UInt64, nowMs: Int) -> Bool {
        guard total <= sent else { return false }
        guard total > taken else { return true }
        taken = total
        lastConsumedMs = nowMs
        guard let transitMeasurement, transitMeasurement.end <= taken else { return true }
        let fitting = windowBytes * targetTransitMs / max(1, nowMs - transitMeasurement.beganMs)
        // Cap growth by the peak in flight: a mostly unused window is no evidence that the link can carry more.
        windowBytes = min(max(fitting, windowBytes / 2), windowBytes * 2, peakInFlightBytes * 4, bytesMax)
        windowBytes = max(windowBytes, Self.bytesMin)
        self.transitMeasurement = nil
        peakInFlightBytes = inFlightBytes
        return true
    }
}

/// How much of the log may be on its way to a slave: what the slave takes in a fraction of an election timeout.
///
/// A heartbeat comes behind all that was sent before it, be that in a buffer of this node, of the network or of the slave. So what is on its way is bounded
/// by the time that it takes, whatever the link, and what the slave has no room for stays here.
package struct FlightWindow: Sendable {
    /// What may be on its way over the slowest link.
    package static let bytesMin = 32 << 10
    /// What may be over the fastest; a slave holds as much.
    package static let bytesMax = 16 << 20
    /// A slave tells each time that it has taken so much.
    package static let toldBytes = bytesMin / 4

    private let bytesMax: Int
    private let goalMs: Int
    private var limit = Self.bytesMin
    private var sent: UInt64 = 0
    private var taken: UInt64 = 0
    private var lastTakenMs = 0
    /// One measurement: when the slave has taken everything up to `end`, it is known how long that was on its way.
    private var round: (end: UInt64, beganMs: Int)?
    /// The most that was on its way in this round.
    private var most = 0

    /// `goalMs`: how long what is sent may be on its way.
    package init(goalMs: Int, bytesMax: Int) {
        self.goalMs = goalMs
        self.bytesMax = max(Self.bytesMin, min(bytesMax, Self.bytesMax))
    }

    private var inFlight: Int { Int(sent - taken) }

    /// The largest piece that may be sent at once.
    package var pieceBytes: Int { limit / 2 }

    /// Whether so much may follow now.
    package func admits(_ bytes: Int) -> Bool { inFlight + bytes <= limit || inFlight < Self.toldBytes }

    package mutating func sent(_ bytes: Int, nowMs: Int) {
        // What the link was like a while ago says little of how it is now.
        if inFlight == 0, nowMs - lastTakenMs > goalMs { limit = Self.bytesMin }
        sent += UInt64(bytes)
        most = max(most, inFlight)
        if round == nil { round = (sent, nowMs) }
    }

    /// The slave has taken so many bytes in all; false: more than were sent.
    package mutating func taken(upTo total: UInt64, nowMs: Int) -> Bool {
        guard total <= sent else { return false }
        guard total > taken else { return true }
        (taken, lastTakenMs) = (total, nowMs)
        guard let round, round.end <= taken else { return true }
        let fitting = limit * goalMs / max(1, nowMs - round.beganMs)
        // Little on its way says nothing of what more would do.
        limit = min(max(fitting, limit / 2), limit * 2, most * 4, bytesMax)
        limit = max(limit, Self.bytesMin)
        (self.round, most) = (nil, inFlight)
        return true
    }
}

/// Notices that an event loop no longer runs what is posted to it.
///
/// It counts its caller's ticks instead of the time, so that a pause of the whole process does not look like a hang.
struct LoopWatchdog {
    static let tickMs: Int = 1000
    private static let unansweredTicksMax: Int = 10

    /// Nil unless a probe is on its way.
    private var unansweredTicks: Int?

    var isAnyLoopHung: Bool { unansweredTicks ?? 0 >= Self.unansweredTicksMax }

    /// Returns whether the caller must send a probe to all loops.
    mutating func tick() -> Bool {
        unansweredTicks = unansweredTicks.map { $0 + 1 } ?? 0
        return unansweredTicks == 0
    }

    mutating func probeAnswered() { unansweredTicks = nil }
}

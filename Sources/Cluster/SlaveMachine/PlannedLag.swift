/// Decides whether a slave's lag is the expected result of a pause: for a base backup, a snapshot or a verification.
///
/// The slave then has as long to catch up as it has paused, and at least a minute.
package struct PlannedLag: Sendable {
    package static let pauseMsMax: Int = 4 * 3_600_000
    private static let catchUpMsMin: Int = 60_000

    private var pause: (beganMs: Int, lastSeenMs: Int)?

    package init() {}

    /// Call this periodically.
    package mutating func check(isPaused: Bool, isBehind: Bool, nowMs: Int) {
        // Pauses count as one until the slave has caught up.
        if isPaused { pause = (pause?.beganMs ?? nowMs, nowMs) } else if !isBehind { pause = nil }
    }

    package func isExpected(nowMs: Int) -> Bool {
        guard let pause else { return false }
        let pausedMs: Int = pause.lastSeenMs - pause.beganMs
        return pausedMs < Self.pauseMsMax && nowMs - pause.lastSeenMs < max(pausedMs, Self.catchUpMsMin)
    }
}

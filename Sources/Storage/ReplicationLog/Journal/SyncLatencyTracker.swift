/// Tracks whether fsync is fast enough to run on the event loop, that is, cheaper than a round trip to another thread.
///
/// One slow sync clears `isFast`, so a slow or hung disk blocks the loop only once. A run of fast syncs sets it again.
package struct SyncLatencyTracker: Sendable {
    /// The longest that a sync may block the loop.
    static let fastNs: UInt64 = 1_000_000
    static let neededInARow = 8

    private(set) var inARow = 0

    package var isFast: Bool { inARow >= Self.neededInARow }

    package mutating func synced(in nanoseconds: UInt64) {
        inARow = nanoseconds <= Self.fastNs ? min(inARow + 1, Self.neededInARow) : 0
    }
}

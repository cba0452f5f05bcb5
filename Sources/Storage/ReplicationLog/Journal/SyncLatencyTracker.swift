/// Tracks whether fsync is fast enough to run on the event loop, that is, cheaper than a round trip to another thread.
///
/// One slow sync clears `isFast`, so a slow or hung disk blocks the loop only once. A run of fast syncs sets it again.
package struct SyncLatencyTracker: Sendable {
    /// The longest that a sync may block the loop.
    static let fastSyncNsMax: UInt64 = 1_000_000
    static let fastSyncsRequired = 8

    private(set) var consecutiveFastSyncs = 0

    package var isFast: Bool { consecutiveFastSyncs >= Self.fastSyncsRequired }

    package mutating func recordSync(in nanoseconds: UInt64) {
        consecutiveFastSyncs =
            nanoseconds <= Self.fastSyncNsMax ? min(consecutiveFastSyncs + 1, Self.fastSyncsRequired) : 0
    }
}

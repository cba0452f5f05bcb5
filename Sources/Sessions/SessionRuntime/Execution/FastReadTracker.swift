/// Tracks which statement shapes (hashes of SQL without its values) are fast enough to share a connection with other sessions' reads.
///
/// The hash table has a fixed size. On a collision the new shape replaces the old one, which must then qualify again.
struct FastReadTracker {
    private static let runsToQualify: UInt8 = 8
    /// The number of runs that a shape needs after it had qualified and was then disqualified.
    private static let runsToRequalify: UInt8 = 200
    private static let slotCount = 1 << 12
    /// The highest average duration of a fast shape.
    private static let averageNanosecondsMax: UInt64 = 2_000_000
    /// Durations are discounted under load: with this many concurrent statements, a run may take twice as long and still count as fast.
    private static let concurrencyThatDoublesTime: UInt64 = 8
    /// The largest reply of a fast run.
    private static let replyBytesMax: UInt64 = 16 << 10

    private struct Entry {
        var shapeHash: UInt64 = 0
        var runCount: UInt8 = 0
        var requiredRunCount = FastReadTracker.runsToQualify
        /// A moving average over roughly the last dozen runs.
        var averageNanoseconds: UInt64 = 0
        var isFast: Bool { runCount >= requiredRunCount && averageNanoseconds <= FastReadTracker.averageNanosecondsMax }
    }

    private var entries = [Entry](repeating: Entry(), count: FastReadTracker.slotCount)

    private func slotIndex(_ shape: UInt64) -> Int { Int(truncatingIfNeeded: shape ^ shape >> 32) & (Self.slotCount - 1) }

    func isFast(_ shape: UInt64) -> Bool {
        let place = slotIndex(shape)
        return entries[place].shapeHash == shape && entries[place].isFast
    }

    /// Records a run's duration. Pass only runs that did not queue behind another statement on their connection.
    mutating func recordRun(_ shape: UInt64, nanoseconds: UInt64, neighbours: Int, replyBytes: UInt64) {
        guard replyBytes <= Self.replyBytesMax else { return disqualify(shape) }
        let place = slotIndex(shape)
        if entries[place].shapeHash != shape { entries[place] = Entry(shapeHash: shape) }
        let time = nanoseconds * Self.concurrencyThatDoublesTime / (Self.concurrencyThatDoublesTime + UInt64(max(0, neighbours)))
        let average = entries[place].averageNanoseconds
        entries[place].averageNanoseconds = entries[place].runCount == 0 ? time : (average * 7 + time) / 8
        if entries[place].runCount < entries[place].requiredRunCount { entries[place].runCount += 1 }
    }

    /// Disqualifies a shape that delayed other reads, changed state, returned a large reply, or whose diagnostics were requested.
    mutating func disqualify(_ shape: UInt64) {
        let place = slotIndex(shape)
        let known = entries[place].shapeHash == shape ? entries[place] : Entry(shapeHash: shape)
        entries[place] = Entry(shapeHash: shape, requiredRunCount: known.isFast ? Self.runsToRequalify : known.requiredRunCount)
    }
}

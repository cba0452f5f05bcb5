/// Tracks which statement shapes (hashes of SQL without its values) are fast enough to share a connection with other sessions' reads.
///
/// The hash table has a fixed size. On a collision the new shape replaces the old one, which must then qualify again.
struct FastReadTracker {
    private static let runsNeeded: UInt8 = 8
    /// The number of runs that a shape needs after it had qualified and was then disqualified.
    private static let runsNeededAgain: UInt8 = 200
    private static let places = 1 << 12
    /// The highest average duration of a fast shape.
    private static let fastNanoseconds: UInt64 = 2_000_000
    /// Durations are discounted under load: with this many concurrent statements, a run may take twice as long and still count as fast.
    private static let neighboursToDouble: UInt64 = 8
    /// The largest reply of a fast run.
    private static let replyBytesMax: UInt64 = 16 << 10

    private struct Entry {
        var shape: UInt64 = 0
        var runs: UInt8 = 0
        var needed = FastReadTracker.runsNeeded
        /// A moving average over roughly the last dozen runs.
        var averageNanoseconds: UInt64 = 0
        var isFast: Bool { runs >= needed && averageNanoseconds <= FastReadTracker.fastNanoseconds }
    }

    private var entries = [Entry](repeating: Entry(), count: FastReadTracker.places)

    private func place(_ shape: UInt64) -> Int { Int(truncatingIfNeeded: shape ^ shape >> 32) & (Self.places - 1) }

    func isFast(_ shape: UInt64) -> Bool {
        let place = place(shape)
        return entries[place].shape == shape && entries[place].isFast
    }

    /// Records a run's duration. Pass only runs that did not queue behind another statement on their connection.
    mutating func ran(_ shape: UInt64, nanoseconds: UInt64, neighbours: Int, replyBytes: UInt64) {
        guard replyBytes <= Self.replyBytesMax else { return unfit(shape) }
        let place = place(shape)
        if entries[place].shape != shape { entries[place] = Entry(shape: shape) }
        let time = nanoseconds * Self.neighboursToDouble / (Self.neighboursToDouble + UInt64(max(0, neighbours)))
        let average = entries[place].averageNanoseconds
        entries[place].averageNanoseconds = entries[place].runs == 0 ? time : (average * 7 + time) / 8
        if entries[place].runs < entries[place].needed { entries[place].runs += 1 }
    }

    /// Disqualifies a shape that delayed other reads, changed state, returned a large reply, or whose diagnostics were requested.
    mutating func unfit(_ shape: UInt64) {
        let place = place(shape)
        let known = entries[place].shape == shape ? entries[place] : Entry(shape: shape)
        entries[place] = Entry(shape: shape, needed: known.isFast ? Self.runsNeededAgain : known.needed)
    }
}

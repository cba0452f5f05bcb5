/// Decides when a slave's database receives the transactions that it may apply.
///
/// Under load, the pacer lets transactions accumulate briefly, so that they can be merged. It never delays a lone
/// transaction. The sizes of the backlog and of a merge follow the database's speed, so that even a slow one reports
/// progress often and can be stopped soon.
package struct ApplyPacer: Sendable {
    package static let gatherMs: Int = 20
    private static let gatheringPerSecond: Int = 300
    private static let averagingMs: Double = 250
    private static let unappliedMs: Double = 500, unappliedCounts: ClosedRange<Double> = 256...20_000
    private static let mergeMs: Double = 50, mergeCounts: ClosedRange<Double> = 8...256

    /// The last sequence number that may be sent.
    package private(set) var releasedSequence: UInt64 = 0
    private var availableSequence: UInt64 = 0
    private var rate = EventRate()
    private var releasedAtMs: Int = 0
    private var applied: (sequence: UInt64, atMs: Int)?
    private var appliedPerMs: Double = 0

    package init() {}

    /// The largest number of transactions to merge into one.
    package var mergeCountMax: Int { Int(count(in: Self.mergeMs, Self.mergeCounts)) }

    private func count(in milliseconds: Double, _ range: ClosedRange<Double>) -> Double {
        min(max(appliedPerMs * milliseconds, range.lowerBound), range.upperBound)
    }

    private mutating func recordApplied(_ sequence: UInt64, nowMs: Int) {
        if let applied {
            let count = Double(max(sequence, applied.sequence) - applied.sequence)
            appliedPerMs = (appliedPerMs * Self.averagingMs + count) / (Self.averagingMs + Double(nowMs - applied.atMs))
        }
        applied = (sequence, nowMs)
    }

    /// Returns the time after which to call again, or nil if no transaction is being delayed for merging.
    ///
    /// - Parameters:
    ///   - limit: the last sequence number that the database may apply.
    ///   - isUrgent: whether something waits for the database.
    package mutating func update(limit: UInt64, applied: UInt64, isUrgent: Bool, nowMs: Int) -> Int? {
        recordApplied(applied, nowMs: nowMs)
        if limit > availableSequence { rate.record(Int(min(limit - availableSequence, 1 << 32)), nowMs: nowMs) }
        availableSequence = limit
        let available = min(
            limit,
            max(releasedSequence, applied + UInt64(count(in: Self.unappliedMs, Self.unappliedCounts)))
        )
        let remainingMs = releasedAtMs + Self.gatherMs - nowMs
        if available > releasedSequence {
            if !isUrgent, remainingMs > 0, rate.perSecond >= Self.gatheringPerSecond { return remainingMs }
            releasedAtMs = nowMs
        }
        releasedSequence = available
        return nil
    }
}

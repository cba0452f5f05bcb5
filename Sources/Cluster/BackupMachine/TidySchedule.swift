/// Decides when the master compacts its log and applies the retention.
package struct TidySchedule: Sendable {
    package enum Outcome: Equatable, Sendable {
        case done
        /// The store has a retention rule of its own, or the credentials do not allow deletions.
        case deletionRefused
        case failed(String, isDamage: Bool = false)
    }

    /// This is the number of segments that compaction merges.
    private static let segmentsPerCompaction: Int = 32

    /// The outcome of the last run that covered all the work, or of a later one that has failed.
    private(set) var outcome: Outcome = .done
    private var segmentCount: Int = 0
    private var isExpiryDue: Bool = false
    /// It is nil unless a run is in progress, which outlasts a change of master.
    private var runExpires: Bool?

    /// An earlier master may have left segments.
    mutating func historyOpened() {
        segmentCount = Self.segmentsPerCompaction
        isExpiryDue = false
        outcome = .done
    }

    mutating func segmentWritten() { segmentCount += 1 }
    mutating func historyReviewed() { isExpiryDue = true }

    mutating func ticked(mayExpire: Bool) -> BackupMachine.Action? {
        let expires: Bool = isExpiryDue && mayExpire
        guard runExpires == nil, expires || segmentCount >= Self.segmentsPerCompaction else { return nil }
        runExpires = expires
        segmentCount %= Self.segmentsPerCompaction
        if expires { isExpiryDue = false }
        return .tidy(expires: expires)
    }

    mutating func ended(_ result: Outcome) { if runExpires.take() == true || result != .done { outcome = result } }
}

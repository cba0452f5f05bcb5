package import ClusterModel

/// Decides when a master verifies without being asked: all tables on a schedule, and the tables that differ when they
/// may have been repaired.
package struct VerifyPlanner: Sendable {
    package enum Work: Equatable, Sendable {
        case allTables
        /// Compare only the tables that are known to differ, and those that DDL has rewritten.
        case recheck
    }

    /// The rest after a run that failed or was interrupted.
    package static let retryMs: Int = 10_000
    /// A table that was repaired by hand is noticed after this time, or after ten times the duration of the last
    /// recheck.
    package static let recheckIntervalMs: Int = 600_000

    /// The slaves and their snapshot counts when the known differences were last confirmed. Nil if that is unknown.
    private var confirmedWith: [NodeID: Int]?
    private var running: (work: Work, slaves: [NodeID: Int], sinceMs: Int)?
    private var notBeforeMs: Int = .min
    private var recheckAtMs: Int = .max

    package init() {}

    /// Returns the work to begin now, if any. The caller reports its end with `ended`.
    ///
    /// - Parameters:
    ///   - slaves: For each slave that is replicating, the number of snapshots that it has taken.
    ///   - isDue: Whether the schedule calls for a verification. Nil if there is no schedule.
    package mutating func ticked(
        slaves: [NodeID: Int],
        hasDifferences: Bool,
        hasPendingTables: Bool = false,
        isDue: Bool?,
        nowMs: Int
    ) -> Work? {
        if !hasDifferences {
            confirmedWith = slaves
            recheckAtMs = nowMs + Self.recheckIntervalMs
        }
        // A slave that has left counts as new when it returns.
        confirmedWith = confirmedWith?.filter { slaves[$0.key] != nil }
        guard !slaves.isEmpty, nowMs >= notBeforeMs else { return nil }
        let mayBeRepaired: Bool = hasDifferences && (confirmedWith != slaves || isDue != nil && nowMs >= recheckAtMs)
        let needsRecheck: Bool = mayBeRepaired || hasPendingTables
        // A verification of all tables can take hours, so a recheck interrupts it.
        guard let work: Work = needsRecheck ? .recheck : isDue == true ? .allTables : nil,
            running == nil || running?.work == .allTables && needsRecheck
        else { return nil }
        running = (work, slaves, nowMs)
        return work
    }

    /// - Parameter isFinished: False if the run failed or was interrupted.
    package mutating func ended(isFinished: Bool, nowMs: Int) {
        guard let (work, slaves, sinceMs) = running.take() else { return }
        guard isFinished else { return notBeforeMs = nowMs + Self.retryMs }
        if work == .recheck {
            confirmedWith = slaves
            recheckAtMs = nowMs + max(Self.recheckIntervalMs, 10 * (nowMs - sinceMs))
        }
    }

    /// Returns the rest that keeps the share of working time at `loadPercent`.
    package static func restMs(afterWorkMs workMs: Int, loadPercent: Int) -> Int {
        min(max(1, workMs) * (100 - loadPercent) / loadPercent, 30_000)
    }
}

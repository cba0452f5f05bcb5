package import ClusterModel

/// The configured intervals, in seconds. Nil stands for `off`.
package struct BackupIntervals: Sendable {
    let baseSeconds: Int?
    let drillSeconds: Int?
    let keepSeconds: Int?

    package init(baseSeconds: Int?, drillSeconds: Int?, keepSeconds: Int?) {
        self.keepSeconds = keepSeconds
        self.baseSeconds = baseSeconds
        self.drillSeconds = drillSeconds
    }
}

/// Decides from what the repository has which backup work is due.
package struct BackupSchedule: Sendable {
    private static let retrySecondsMax: Int = 3600

    var firstBase: Moment?
    var lastBase: Moment?
    /// The highest position of a base backup.
    var basePosition: Position?
    package internal(set) var lastDrill: Moment?
    /// Whether the master's environment has changed since the newest base backup.
    var isOutdated: Bool = false
    /// A new base backup may mend what a drill or the retention has found.
    var isRepairDue: Bool = false
    /// Whether an operator waits for a drill.
    package private(set) var isDrillRequested: Bool = false
    package private(set) var baseError: String?
    package private(set) var drillError: String?
    private var baseBackoff: Backoff = Backoff(initialMs: 2000, maxMs: retrySecondsMax * 1000)
    private var baseRetryAt: Int = 0
    private var drillRetryAt: Int = 0

    /// Nothing can be restored without a base backup, so the first is taken even without a schedule.
    func isBaseDue(_ intervals: BackupIntervals, at now: Moment) -> Bool {
        // A time far in the future comes from a wrong clock, and must not postpone backups.
        guard now.seconds >= baseRetryAt || baseRetryAt - now.seconds > Self.retrySecondsMax else { return false }
        guard baseError == nil, !isOutdated, !isRepairDue, let lastBase else { return true }
        return intervals.baseSeconds.map { abs(now.seconds - lastBase.seconds) >= $0 } ?? false
    }

    /// The first drill follows the first base backup at once.
    private func drillDeadline(_ intervals: BackupIntervals) -> (due: Int, interval: Int)? {
        guard let interval = intervals.drillSeconds, let firstBase else { return nil }
        return (lastDrill.map { $0.seconds + interval } ?? firstBase.seconds, interval)
    }

    func isDrillDue(_ intervals: BackupIntervals, at now: Moment) -> Bool {
        guard !isDrillRequested else { return firstBase != nil && !isRepairDue }
        return drillDeadline(intervals).map { now.seconds >= max($0.due, drillRetryAt) } ?? false
    }

    package func isDrillOverdue(_ intervals: BackupIntervals, at now: Moment) -> Bool {
        guard drillError == nil else { return true }
        return drillDeadline(intervals).map { now.seconds > $0.due + max(Self.retrySecondsMax, $0.interval / 2) }
            ?? false
    }

    /// A failed base backup is repeated at once, before the drill.
    mutating func drillRequested() {
        isDrillRequested = true
        if baseError.take() != nil {
            isRepairDue = true
            baseRetryAt = 0
        }
    }

    mutating func baseEnded(error: String?, at now: Moment) {
        baseError = error
        guard error == nil else { return baseRetryAt = now.seconds + baseBackoff.next() / 1000 }
        baseBackoff.reset()
        isOutdated = false
        isRepairDue = false
        baseRetryAt = now.seconds
        drillRetryAt = 0
        firstBase = firstBase ?? now
        lastBase = now
    }

    mutating func drillEnded(error: String?, at now: Moment) {
        if error != nil, drillError == nil { isRepairDue = true }
        drillError = error
        isDrillRequested = false
        drillRetryAt = error == nil ? 0 : now.seconds + Self.retrySecondsMax
        if error == nil { lastDrill = now }
    }
}

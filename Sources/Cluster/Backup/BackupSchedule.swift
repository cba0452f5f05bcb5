import BackupRepository
import NodeConfig

/// Decides from what the repository has which backup work is due. It reads no clock.
struct BackupSchedule: Sendable {
    private static let retrySecondsMax: Int = 3600

    var firstBase: Moment?, lastBase: Moment?, lastDrill: Moment?
    private(set) var baseError: String?, drillError: String?
    private var baseRetry: (at: Int, delay: Int) = (0, 0)
    private var drillRetryAt: Int = 0

    private static func seconds(_ interval: String) -> Int? { BackupSettings.milliseconds(in: interval).map { $0 / 1000 } }

    /// Nothing can be restored without a base backup, so the first is taken even without a schedule. A failed one is repeated.
    func isBaseDue(_ settings: BackupSettings, at now: Moment) -> Bool {
        // A time far in the future comes from a wrong clock, and must not postpone backups.
        guard now.seconds >= baseRetry.at || baseRetry.at - now.seconds > Self.retrySecondsMax else { return false }
        guard baseError == nil else { return true }
        return lastBase.map { last in Self.seconds(settings.schedule).map { abs(now.seconds - last.seconds) >= $0 } ?? false } ?? true
    }

    /// The first drill follows the first base backup after a tenth of the interval.
    private func drillDeadline(_ settings: BackupSettings) -> (due: Int, interval: Int)? {
        guard let interval = Self.seconds(settings.verifySchedule), let firstBase else { return nil }
        return (lastDrill.map { $0.seconds + interval } ?? firstBase.seconds + interval / 10, interval)
    }

    func isDrillDue(_ settings: BackupSettings, at now: Moment) -> Bool {
        drillDeadline(settings).map { now.seconds >= max($0.due, drillRetryAt) } ?? false
    }

    func isDrillOverdue(_ settings: BackupSettings, at now: Moment) -> Bool {
        drillError != nil || drillDeadline(settings).map { now.seconds > $0.due + max(Self.retrySecondsMax, $0.interval / 2) } ?? false
    }

    mutating func baseEnded(error: String?, at now: Moment) {
        let delay = error == nil ? 0 : min(Self.retrySecondsMax, max(2, 2 * baseRetry.delay))
        (baseError, baseRetry) = (error, (now.seconds + delay, delay))
        guard error == nil else { return }
        (firstBase, lastBase, drillRetryAt) = (firstBase ?? now, now, 0)
    }

    mutating func drillEnded(error: String?, at now: Moment) {
        (drillError, drillRetryAt) = (error, error == nil ? 0 : now.seconds + Self.retrySecondsMax)
        if error == nil { lastDrill = now }
    }
}

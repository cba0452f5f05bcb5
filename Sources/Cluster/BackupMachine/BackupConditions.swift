package import ClusterModel

/// The time and the node's condition, which come with every event of a `BackupMachine`.
package struct BackupConditions: Sendable {
    package enum Duty: Sendable {
        /// The node's database does not serve.
        case none
        case slave
        /// A master that must not write now.
        case pausedMaster
        case master
    }

    package let duty: Duty
    let epoch: Epoch
    let nowMs: Int
    package let now: Moment
    package let intervals: BackupIntervals
    /// Whether an operator's job is running, which may read any object.
    let hasRunningJob: Bool
    /// The reason why requests to the store have been repeated for a while.
    let storeTrouble: String?
    /// The position before the last transaction that a slave could not apply, or has skipped after that.
    let lastStop: Position?

    /// - Parameter nowMs: the time of a monotonic clock.
    package init(
        duty: Duty,
        epoch: Epoch,
        nowMs: Int,
        now: Moment,
        intervals: BackupIntervals,
        hasRunningJob: Bool,
        storeTrouble: String?,
        lastStop: Position?
    ) {
        self.duty = duty
        self.epoch = epoch
        self.nowMs = nowMs
        self.now = now
        self.intervals = intervals
        self.hasRunningJob = hasRunningJob
        self.storeTrouble = storeTrouble
        self.lastStop = lastStop
    }

    package var isMaster: Bool { duty == .master || duty == .pausedMaster }
    var masterEpoch: Epoch? { isMaster ? epoch : nil }
}

/// The archive has everything up to this position, which was the cluster's last at this time.
package struct ArchiveEnd: Equatable, Sendable {
    package let position: Position
    package let time: Moment
    /// The master has found the position unchanged at this time. The store learns that only with the next mark.
    package let checkedAt: Moment

    package init(position: Position, time: Moment, checkedAt: Moment? = nil) {
        self.position = position
        self.time = time
        self.checkedAt = checkedAt ?? time
    }
}

/// The times of a history's base backups, in ascending order, and of its last drill.
package struct HistoryContents: Equatable, Sendable {
    let baseTimes: [Moment]
    /// The highest position of a base backup.
    let basePosition: Position?
    let lastDrill: Moment?
    /// Whether the master's environment has changed since the newest base backup.
    let isOutdated: Bool

    package init(baseTimes: [Moment], basePosition: Position? = nil, lastDrill: Moment?, isOutdated: Bool = false) {
        self.isOutdated = isOutdated
        self.baseTimes = baseTimes
        self.basePosition = basePosition
        self.lastDrill = lastDrill
    }
}

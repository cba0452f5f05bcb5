import Synchronization
package import Telemetry

/// The statistics of one loop. Only that loop writes them, and other threads can read them however busy it is.
package final class LoopMeter: Sendable {
    /// The node's own loop takes this lock and must not be delayed, so hold it only to update or copy the counters.
    private let lockedCounters = Mutex(LoopCounters())
    private let lockedDigestTable = Mutex(DigestTable())

    package init() {}

    package var counters: LoopCounters { lockedCounters.withLock { $0 } }
    package var digests: DigestTable { lockedDigestTable.withLock { $0 } }

    func add(_ statement: MeasuredStatement, _ run: StatementMeasurement, isSlow: Bool) {
        let group = statement.group.rawValue
        lockedCounters.withLock {
            $0.statementsByGroup[group].add(run)
            if run.isDirect { $0.directStatementCount += 1 }
            if isSlow { $0.slowStatementCount += 1 }
        }
        lockedDigestTable.withLock { $0.add(run, shape: statement.shapeHash) { statement.digestText() } }
    }

    func addReplay(isCompleted: Bool) {
        lockedCounters.withLock { if isCompleted { $0.completedReplayCount += 1 } else { $0.failedReplayCount += 1 } }
    }

    func add(delayUs: Int) { lockedCounters.withLock { $0.timerDelays.add(microseconds: delayUs) } }
}

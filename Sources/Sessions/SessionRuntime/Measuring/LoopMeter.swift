import ClusterModel
import Digests
import NodeLogging
import Synchronization
package import Telemetry

/// The statistics of one loop. Only that loop writes them, and other threads can read them however busy it is.
package final class LoopMeter: Sendable {
    /// What has run on this node's database since `takeRecent`.
    private struct Recent {
        var digests: DigestTable = DigestTable()
        var marks: [ActivityMark] = []
        var isBusy: Bool = false
    }

    private static let marksMax: Int = 10
    /// The node's own loop takes this lock and must not be delayed, so hold it only to update or copy the counters.
    private let lockedCounters = Mutex(LoopCounters())
    private let lockedDigestTable = Mutex(DigestTable())

    private let lockedRecent: Mutex<Recent> = Mutex(Recent())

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

    func addRecent(_ statement: MeasuredStatement, _ run: StatementMeasurement, database: [UInt8]?) {
        let shape: UInt64 = (database ?? []).withUnsafeBytes { Digests.xxh3($0, seed: statement.shapeHash) }
        lockedRecent.withLock {
            $0.isBusy = true
            $0.digests.add(run, shape: shape) {
                let name: String? = database.map { String(decoding: $0, as: UTF8.self) }
                return ActivityKey(statement: statement.digestText(), database: name).text
            }
            guard statement.changesSchema, !run.hasFailed, $0.marks.count < Self.marksMax else { return }
            $0.marks.append(ActivityMark(unixSeconds: Moment.now.seconds, .schema, statement.digestText()))
        }
    }

    func statementIsRunning() { lockedRecent.withLock { $0.isBusy = true } }

    /// Whether a statement has run since the last call.
    package func takeBusyFlag() -> Bool { lockedRecent.withLock { exchange(&$0.isBusy, with: false) } }

    package func takeRecent() -> ActivityTotals {
        let recent: Recent = lockedRecent.withLock { exchange(&$0, with: Recent()) }
        var totals: ActivityTotals = ActivityTotals()
        totals.statements = recent.digests.activity
        totals.marks = recent.marks
        return totals
    }

    func addSavedRoundTrip(_ kind: Shortcut) {
        lockedCounters.withLock { $0.savedRoundTripCounts[kind, default: 0] += 1 }
    }

    func addParkedSession() { lockedCounters.withLock { $0.parkedSessionCount += 1 } }

    func addEndedSession(lost kind: StateKind) {
        lockedCounters.withLock { $0.endedSessionCounts[kind, default: 0] += 1 }
    }

    func addReplay(isCompleted: Bool) {
        lockedCounters.withLock { if isCompleted { $0.completedReplayCount += 1 } else { $0.failedReplayCount += 1 } }
    }

    func add(delayUs: Int) { lockedCounters.withLock { $0.timerDelays.add(microseconds: delayUs) } }
}

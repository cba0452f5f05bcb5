import Synchronization
package import Telemetry

/// The statistics of one loop. Only that loop writes them, and other threads can read them however busy it is.
package final class LoopMeter: Sendable {
    /// The node's own loop takes this lock and must not be delayed, so hold it only to update or copy the counters.
    private let counts = Mutex(LoopCounters())
    private let table = Mutex(DigestTable())

    package init() {}

    package var measures: LoopCounters { counts.withLock { $0 } }
    package var digests: DigestTable { table.withLock { $0 } }

    func add(_ statement: MeasuredStatement, _ run: StatementRun, isSlow: Bool) {
        let group = statement.group.rawValue
        counts.withLock {
            $0.statements[group].add(run)
            if isSlow { $0.slow += 1 }
        }
        table.withLock { $0.add(run, shape: statement.shape) { statement.text() } }
    }

    func add(delayUs: Int) { counts.withLock { $0.delays.add(microseconds: delayUs) } }
}

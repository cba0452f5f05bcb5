import Synchronization
package import Telemetry

/// What one loop has done. That loop writes it; it can be read however busy that is.
package final class LoopMeter: Sendable {
    /// The node's own loop reads this one, so it is never held for longer than it takes to count.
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

/// The node's counters and latencies since its start.
package struct NodeCounters: Sendable {
    /// The time from a commit group reaching the master's disk until a quorum has it.
    package var commitWaits = LatencyHistogram()
    /// The fsync latency of a slave's journal.
    package var syncs = LatencyHistogram()
    package var lags = LatencyHistogram()
    /// The durations of write outages that ended with this node as master.
    package var failovers = LatencyHistogram()
    package var switchovers = LatencyHistogram()
    /// Milliseconds since 1970.
    package var lastFailoverMs: Int?
    package var takenBack = 0
    package var snapshotsTaken = LatencyHistogram()
    package var snapshotsGiven = LatencyHistogram()
    package var snapshotsFailed = 0
    package var commandsFailed = 0

    package init() {}
}

/// The counters of one event loop since the start.
package struct LoopCounters: Sendable {
    /// Indexed by `StatementGroup`.
    package var statements = StatementGroup.allCases.map { _ in StatementCounters() }
    package var slow = 0
    /// The lateness of the loop's timer, sampled once a second.
    package var delays = LatencyHistogram()

    package init() {}

    package mutating func add(_ other: LoopCounters) {
        for group in statements.indices { statements[group].add(other.statements[group]) }
        slow += other.slow
        delays.add(other.delays)
    }
}

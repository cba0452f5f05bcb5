/// The node's counters and latencies since its start.
package struct NodeCounters: Sendable {
    /// How long each group of commits waited, after reaching the master's disk, until a quorum of nodes had stored it.
    package var commitWaits = LatencyHistogram()
    /// The fsync latency of a slave's journal.
    package var syncs = LatencyHistogram()
    package var lags = LatencyHistogram()
    /// The durations of write outages that ended with this node as master.
    package var failovers = LatencyHistogram()
    package var switchovers = LatencyHistogram()
    package var lastFailoverMs: Int?
    package var takenBack = 0
    package var snapshotsTaken = LatencyHistogram()
    package var snapshotsGiven = LatencyHistogram()
    package var snapshotsFailed = 0
    package var commandsFailed = 0

    package init() {}
}

/// The counters of one event loop since the node started.
package struct LoopCounters: Sendable {
    /// The statement totals, indexed by the raw value of `StatementGroup`.
    package var statements = StatementGroup.allCases.map { _ in StatementCounters() }
    package var slow = 0
    /// How late the event loop's timer fired, sampled once a second.
    package var delays = LatencyHistogram()

    package init() {}

    package mutating func add(_ other: LoopCounters) {
        for group in statements.indices { statements[group].add(other.statements[group]) }
        slow += other.slow
        delays.add(other.delays)
    }
}

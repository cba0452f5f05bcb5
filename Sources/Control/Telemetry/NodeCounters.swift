/// What a node's own work has taken since its start.
package struct NodeCounters: Sendable {
    /// From a group of commits on the master's disk until enough nodes have it.
    package var commitWaits = LatencyHistogram()
    /// Of a slave's journal.
    package var syncs = LatencyHistogram()
    package var lags = LatencyHistogram()
    /// Times without writes that ended with this node as master.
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

/// What one event loop has done since the start.
package struct LoopCounters: Sendable {
    /// By `StatementGroup`.
    package var statements = StatementGroup.allCases.map { _ in StatementCounters() }
    package var slow = 0
    /// How late its timer came, once a second.
    package var delays = LatencyHistogram()

    package init() {}

    package mutating func add(_ other: LoopCounters) {
        for group in statements.indices { statements[group].add(other.statements[group]) }
        slow += other.slow
        delays.add(other.delays)
    }
}

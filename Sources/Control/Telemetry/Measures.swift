/// What a node's own work has taken since its start.
package struct Measures: Sendable {
    /// From a group of commits on the master's disk until enough nodes have it.
    package var commitWaits = Durations()
    /// Of a slave's journal.
    package var syncs = Durations()
    package var lags = Durations()
    /// Times without writes that ended with this node as master.
    package var failovers = Durations()
    package var switchovers = Durations()
    /// Milliseconds since 1970.
    package var lastFailoverMs: Int?
    package var takenBack = 0
    package var snapshotsTaken = Durations()
    package var snapshotsGiven = Durations()
    package var snapshotsFailed = 0
    package var commandsFailed = 0

    package init() {}
}

/// What one event loop has done since the start.
package struct LoopMeasures: Sendable {
    /// By `StatementGroup`.
    package var statements = StatementGroup.allCases.map { _ in StatementTally() }
    package var slow = 0
    /// How late its timer came, once a second.
    package var delays = Durations()

    package init() {}

    package mutating func add(_ other: LoopMeasures) {
        for group in statements.indices { statements[group].add(other.statements[group]) }
        slow += other.slow
        delays.add(other.delays)
    }
}

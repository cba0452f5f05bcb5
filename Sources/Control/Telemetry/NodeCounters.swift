package import ClusterModel

/// The node's counters and latencies since its start.
package struct NodeCounters: Sendable {
    /// How long each group of commits waited, after reaching the master's disk, until a quorum of nodes had stored it.
    package var quorumWaitTimes = LatencyHistogram()
    /// The fsync latency of a slave's journal.
    package var journalSyncTimes = LatencyHistogram()
    package var replicationLags = LatencyHistogram()
    /// The durations of write outages that ended with this node as master.
    package var failoverOutages = LatencyHistogram()
    package var switchoverOutages = LatencyHistogram()
    package var lastFailoverUnixMs: Int?
    package var truncatedTransactions = 0
    package var snapshotReceiveTimes = LatencyHistogram()
    package var snapshotSendTimes = LatencyHistogram()
    package var failedSnapshotCount = 0
    package var eventCommandFailures = 0
    package var temporaryIndexCount = 0
    package var endedReaderCount = 0
    package var throttledMs = 0

    package init() {}
}

/// A request that a gateway can answer without a round trip to the master.
package enum Shortcut: String, CaseIterable, Sendable { case begin, reset, prepare }

/// The counters of one event loop since the node started.
package struct LoopCounters: Sendable {
    /// The statement totals, indexed by the raw value of `StatementGroup`.
    package var statementsByGroup = StatementGroup.allCases.map { _ in StatementCounters() }
    package var slowStatementCount = 0
    package var directStatementCount: Int = 0
    package var savedRoundTripCounts: [Shortcut: Int] = [:]
    package var parkedSessionCount: Int = 0
    /// The transactions that were lost with a master, by whether their replay succeeded.
    package var completedReplayCount = 0, failedReplayCount = 0
    /// The sessions that a change of master has ended, by the first kind of state that each has lost.
    package var endedSessionCounts: [StateKind: Int] = [:]
    /// How late the event loop's timer fired, sampled once a second.
    package var timerDelays = LatencyHistogram()

    package init() {}

    package mutating func add(_ other: LoopCounters) {
        for group in statementsByGroup.indices { statementsByGroup[group].add(other.statementsByGroup[group]) }
        slowStatementCount += other.slowStatementCount
        directStatementCount += other.directStatementCount
        savedRoundTripCounts.merge(other.savedRoundTripCounts, uniquingKeysWith: +)
        parkedSessionCount += other.parkedSessionCount
        completedReplayCount += other.completedReplayCount
        failedReplayCount += other.failedReplayCount
        endedSessionCounts.merge(other.endedSessionCounts, uniquingKeysWith: +)
        timerDelays.add(other.timerDelays)
    }
}

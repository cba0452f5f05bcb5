import ClusterModel

extension PrometheusWriter {
    /// Writes the metrics that nodes and gateways have in common.
    package mutating func writeSessionMetrics(_ loops: [LoopCounters], clientCount: Int, clientsMax: Int) {
        let all = loops.reduce(into: LoopCounters()) { $0.add($1) }
        let groups = StatementGroup.allCases.map {
            (Self.formatLabel("class", $0.metricLabel), all.statementsByGroup[$0.rawValue])
        }
        writeHistograms(
            "statement_duration",
            "The latency of clients' statements, until the end of the reply.",
            groups.map { ($0, $1.durations) }
        )
        writeCounters("statement_errors", "Statements that failed or were refused.", groups.map { ($0, $1.errorCount) })
        writeCounters("statement_rows", "Rows returned or changed by statements.", groups.map { ($0, $1.rowCount) })
        writeCounters(
            "statements_forwarded",
            "Statements forwarded to the master.",
            groups.map { ($0, $1.forwardedCount) }
        )
        writeCounters("slow_statements", "Statements that took log.slowMs or longer.", [("", all.slowStatementCount)])
        writeCounters(
            "direct_statements",
            "Statements of this node's clients that took the direct path.",
            [("", all.directStatementCount)]
        )
        writeCounters(
            "sessions_parked",
            "Times that a session gave its database connection to another.",
            [("", all.parkedSessionCount)]
        )
        writeCounters(
            "replays_completed",
            "Transactions that continued on a new master.",
            [("", all.completedReplayCount)]
        )
        writeCounters(
            "replays_failed",
            "Transactions whose replay on a new master failed.",
            [("", all.failedReplayCount)]
        )
        writeCounters(
            "sessions_ended",
            "Sessions that lost their connection with a master, by what else they lost.",
            StateKind.allCases.map { (Self.formatLabel("lost", $0.rawValue), all.endedSessionCounts[$0, default: 0]) }
        )
        writeGauge("sessions", "Connected clients.", clientCount)
        writeGauge("sessions_max", "The limit on connected clients.", clientsMax)
    }
}

/// The samples of a node's last hour, for the dashboard's charts.
package struct Timeline: Sendable {
    package static let sampleIntervalMs = 2000
    private static let samplesMax = 3_600_000 / sampleIntervalMs

    private var samples: [(atMs: Int, values: [Int?])] = []
    private var previousTotals: (nowMs: Int, statements: StatementCounters, sequence: UInt64?)?

    package init() {}

    /// - Parameters:
    ///   - statements: the totals since the start.
    ///   - sequence: the sequence number of the last applied transaction, or nil if the node is not serving.
    package mutating func addSample(
        _ statements: StatementCounters,
        sequence: UInt64?,
        lagMs: Int?,
        nowMs: Int,
        wallMs: Int
    ) {
        defer { previousTotals = (nowMs, statements, sequence) }
        guard let previousTotals, previousTotals.nowMs < nowMs else { return }
        let times = statements.durations.samplesSince(previousTotals.statements.durations)
        let commits = sequence.flatMap { now in previousTotals.sequence.map { Int(clamping: now - min($0, now)) } }
        if samples.count == Self.samplesMax { samples.removeFirst() }
        samples.append((wallMs, [nowMs - previousTotals.nowMs, times.count, commits, times.percentile(99), lagMs]))
    }

    /// Returns a row per sample: Unix time (ms), interval (ms), statements, transactions, p99 latency (µs) and lag
    /// (ms).
    package func rows(afterMs: Int) -> [[String?]] {
        samples.reversed().prefix { $0.atMs > afterMs }.reversed().map {
            ([$0.atMs] + $0.values).map { $0.map { String($0) } }
        }
    }
}

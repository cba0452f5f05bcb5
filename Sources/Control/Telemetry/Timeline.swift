/// The samples of a node's last hour, for the dashboard's charts.
package struct Timeline: Sendable {
    package static let everyMs = 2000
    private static let samplesMax = 3_600_000 / everyMs

    private var samples: [(atMs: Int, values: [Int?])] = []
    private var before: (nowMs: Int, statements: StatementCounters, sequence: UInt64?)?

    package init() {}

    /// - Parameters:
    ///   - statements: the totals since the start.
    ///   - sequence: the sequence number of the last applied transaction, or nil if the node is not serving.
    package mutating func add(_ statements: StatementCounters, sequence: UInt64?, lagMs: Int?, nowMs: Int, wallMs: Int) {
        defer { before = (nowMs, statements, sequence) }
        guard let before, before.nowMs < nowMs else { return }
        let times = statements.durations.since(before.statements.durations)
        let commits = sequence.flatMap { now in before.sequence.map { Int(clamping: now - min($0, now)) } }
        if samples.count == Self.samplesMax { samples.removeFirst() }
        samples.append((wallMs, [nowMs - before.nowMs, times.count, commits, times.percentile(99), lagMs]))
    }

    /// Returns a row per sample: Unix time (ms), interval (ms), statements, transactions, p99 latency (µs) and lag (ms).
    package func rows(afterMs: Int) -> [[String?]] {
        samples.reversed().prefix { $0.atMs > afterMs }.reversed().map { ([$0.atMs] + $0.values).map { $0.map { String($0) } } }
    }
}

/// A node's last hour, for plots.
package struct Timeline: Sendable {
    package static let everyMs = 2000
    private static let samplesMax = 3_600_000 / everyMs

    private var samples: [(atMs: Int, values: [Int?])] = []
    private var before: (nowMs: Int, statements: StatementCounters, sequence: UInt64?)?

    package init() {}

    /// - Parameters:
    ///   - statements: all since the start.
    ///   - sequence: of the last transaction that is applied; nil: the node does not serve.
    package mutating func add(_ statements: StatementCounters, sequence: UInt64?, lagMs: Int?, nowMs: Int, wallMs: Int) {
        defer { before = (nowMs, statements, sequence) }
        guard let before, before.nowMs < nowMs else { return }
        let times = statements.durations.since(before.statements.durations)
        let commits = sequence.flatMap { now in before.sequence.map { Int(clamping: now - min($0, now)) } }
        if samples.count == Self.samplesMax { samples.removeFirst() }
        samples.append((wallMs, [nowMs - before.nowMs, times.count, commits, times.percentile(99), lagMs]))
    }

    /// Each: when, in milliseconds since 1970; of how many milliseconds; statements; transactions; p99 in microseconds; lag in milliseconds.
    package func rows(afterMs: Int) -> [[String?]] {
        samples.reversed().prefix { $0.atMs > afterMs }.reversed().map { ([$0.atMs] + $0.values).map { $0.map { String($0) } } }
    }
}

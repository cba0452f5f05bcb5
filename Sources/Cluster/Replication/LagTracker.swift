package import ClusterModel

/// Measures replication lag from the times at which the master reached each position, sampled to bound memory use.
package struct LagTracker: Sendable {
    private static let samplesMax = 1024
    private static let sampleIntervalMs = 10

    private var samples: [(position: Position, atMs: Int)] = []

    package init() {}

    package mutating func recordMasterPosition(_ position: Position, nowMs: Int) {
        if let last = samples.last {
            guard last.position < position, nowMs - last.atMs >= Self.sampleIntervalMs else { return }
        }
        samples.append((position, nowMs))
        guard samples.count > Self.samplesMax else { return }
        // Thin out older samples. The measured lag stays accurate to within 1/16, and a year of lag needs only about
        // 600 samples.
        samples = samples.reduce(into: []) { kept, next in
            if kept.last.map({ next.atMs - $0.atMs >= (nowMs - next.atMs) / 32 }) ?? true { kept.append(next) }
        }
    }

    /// Returns the milliseconds since the master reached the first position that a node at `applied` lacks, or 0 if
    /// none is known.
    package mutating func lagMs(of applied: Position, master: Position, nowMs: Int) -> Int {
        guard applied < master else { return 0 }
        guard let first = samples.first(where: { applied < $0.position }) else { return 0 }
        return nowMs - first.atMs
    }

    /// Discards the samples that every slave has applied.
    package mutating func discardSamples(byAll position: Position) {
        guard let keep = samples.firstIndex(where: { position < $0.position }) else { return samples.removeAll() }
        if keep > 0 { samples.removeFirst(keep) }
    }
}

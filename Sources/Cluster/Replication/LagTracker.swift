package import ClusterModel

/// Tells how long a slave has been behind: when the master passed which position, sampled so that the memory stays small.
package struct LagTracker: Sendable {
    private static let samplesMax = 1024
    private static let everyMs = 10

    private var samples: [(position: Position, atMs: Int)] = []

    package init() {}

    /// The master reached `position` at `nowMs`.
    package mutating func passed(_ position: Position, nowMs: Int) {
        if let last = samples.last {
            guard last.position < position, nowMs - last.atMs >= Self.everyMs else { return }
        }
        samples.append((position, nowMs))
        guard samples.count > Self.samplesMax else { return }
        // The older, the fewer stay: any lag is told to within a sixteenth, and a year takes some 600.
        samples = samples.reduce(into: []) { kept, next in
            if kept.last.map({ next.atMs - $0.atMs >= (nowMs - next.atMs) / 32 }) ?? true { kept.append(next) }
        }
    }

    /// Milliseconds since the master passed the first position that a node at `applied` lacks; 0 when it lacks nothing known.
    package mutating func lagMs(of applied: Position, master: Position, nowMs: Int) -> Int {
        guard applied < master else { return 0 }
        guard let first = samples.first(where: { applied < $0.position }) else { return 0 }
        return nowMs - first.atMs
    }

    /// Forgets what every slave has applied.
    package mutating func applied(byAll position: Position) {
        guard let keep = samples.firstIndex(where: { position < $0.position }) else { return samples.removeAll() }
        if keep > 0 { samples.removeFirst(keep) }
    }
}

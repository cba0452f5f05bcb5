package import ClusterModel

/// Bounds the staleness of a slave's data: the time since the latest master position that the slave has fully applied was reported.
package struct StalenessTracker: Sendable {
    private static let heardMax = 1000
    /// The master's reported positions that are not applied yet, with their arrival times, oldest first.
    private var heard: [(position: Position, atMs: Int)] = []
    private var freshAtMs: Int?

    package init() {}

    /// The master reported `position`. `nowMs` is the arrival time on the slave's clock.
    package mutating func heard(_ position: Position, nowMs: Int) {
        guard heard.last.map({ $0.atMs < nowMs }) ?? true else { return }
        // Drop from the middle: the oldest samples are needed first during catch-up, and the newest when it completes.
        if heard.count == Self.heardMax { heard.remove(at: heard.count / 2) }
        heard.append((position, nowMs))
    }

    package mutating func applied(_ position: Position) {
        let done = heard.prefix { $0.position <= position }
        guard let last = done.last else { return }
        freshAtMs = last.atMs
        heard.removeFirst(done.count)
    }

    /// Returns nil until the slave has reached a position that its master reported.
    package func stalenessMs(nowMs: Int) -> Int? { freshAtMs.map { nowMs - $0 } }
}

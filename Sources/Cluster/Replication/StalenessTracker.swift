package import ClusterModel

/// Bounds the staleness of a slave's data: the age of the newest position report from the master that the slave has
/// caught up with.
package struct StalenessTracker: Sendable {
    private static let reportsMax = 1000
    /// The master's reported positions that are not applied yet, with their arrival times, oldest first.
    private var heard: [(position: Position, atMs: Int)] = []
    private var lastUpToDateMs: Int?

    package init() {}

    /// The master reported `position`. `nowMs` is the arrival time on the slave's clock.
    package mutating func heard(_ position: Position, nowMs: Int) {
        guard heard.last.map({ $0.atMs < nowMs }) ?? true else { return }
        // Drop a sample from the middle: a slave needs the oldest ones as it starts to catch up, and the newest ones as
        // it finishes.
        if heard.count == Self.reportsMax { heard.remove(at: heard.count / 2) }
        heard.append((position, nowMs))
    }

    package mutating func recordApplied(_ position: Position) {
        let done = heard.prefix { $0.position <= position }
        guard let last = done.last else { return }
        lastUpToDateMs = last.atMs
        heard.removeFirst(done.count)
    }

    /// Returns nil until the slave has reached a position that its master reported.
    package func stalenessMs(nowMs: Int) -> Int? { lastUpToDateMs.map { nowMs - $0 } }
}

package import ClusterModel

/// Flow control: computes the rate of commits at which the best electable slave keeps its backlog within a time limit.
///
/// The quota is that slave's measured rate, corrected in proportion to the distance of its backlog from half the limit.
/// A slave that has stopped applying is left out, because fewer writes would not help it, and a cluster must not stop
/// for it.
package struct ApplyLagController: Sendable {
    package struct Quota: Equatable, Sendable {
        package let commitsPerSecond: Double
        /// The slave whose speed determines the quota.
        package let slave: NodeID
    }

    private struct Progress {
        var applied: UInt64
        /// The last time at which the slave advanced or had nothing to apply.
        var movedAtMs: Int
        /// Moving sums of the transactions that it has applied, and of the time that they took.
        var transactions: Double = 0
        var milliseconds: Double = 0
        var perSecond: Double { milliseconds > 0 ? 1000 * transactions / milliseconds : 0 }
    }

    package static let intervalMs: Int = 50
    /// The lowest rate of a slave that does not count as stalled.
    package static let commitsPerSecondMin: Double = 2
    private static let stalledAfterMs: Int = 500
    private static let firstProgressMs: Int = 200
    private static let averagingMs: Double = 400
    private static let factorMin: Double = 0.3
    /// The quota ends after the backlog has been small for this time.
    private static let releaseAfterMs: Int = 2000

    /// Nil while writes are not limited.
    package private(set) var quota: Quota?
    private var slaves: [NodeID: Progress] = [:]
    private var committed: UInt64 = 0
    private var updatedAtMs: Int?
    /// The commit positions of the last eighth of the limit, after the newest one that is older.
    private var recentCommits: [(sequence: UInt64, atMs: Int)] = []
    private var laggedAtMs: Int = 0

    package init() {}

    /// Call this every `intervalMs`.
    ///
    /// - Parameters:
    ///   - applied: the last applied sequence number of each slave that could be elected.
    ///   - queuedMs: see `WriteAdmission.queuedMs`.
    ///   - limitMs: 0 disables the quota.
    package mutating func update(
        committed: UInt64,
        applied: [NodeID: UInt64],
        queuedMs: Int = 0,
        limitMs: Int,
        nowMs: Int
    ) {
        // Until the delayed writes have run, a small backlog proves nothing.
        if quota != nil, queuedMs >= limitMs / 4 { laggedAtMs = nowMs }
        let elapsedMs = Double(nowMs - (updatedAtMs ?? nowMs))
        let decay = Self.averagingMs / (Self.averagingMs + elapsedMs)
        var next: [NodeID: Progress] = [:]
        for (id, sequence) in applied {
            var slave = slaves[id] ?? Progress(applied: sequence, movedAtMs: nowMs)
            let count = sequence > slave.applied ? sequence - slave.applied : 0
            // An idle or stalled slave says nothing about its speed.
            if count > 0 || sequence < self.committed && nowMs - slave.movedAtMs < Self.stalledAfterMs {
                slave.transactions = slave.transactions * decay + Double(count)
                slave.milliseconds = slave.milliseconds * decay + elapsedMs
            }
            if count > 0 || sequence >= self.committed { slave.movedAtMs = nowMs }
            slave.applied = sequence
            next[id] = slave
        }
        slaves = next
        self.committed = committed
        updatedAtMs = nowMs
        recentCommits.append((committed, nowMs))
        while recentCommits.count > 1, nowMs - recentCommits[1].atMs >= limitMs / 8 { recentCommits.removeFirst() }
        quota = limitMs > 0 ? nextQuota(limitMs: Double(limitMs), nowMs: nowMs) : nil
    }

    /// The time that the slave needs for its backlog at its recent speed. Nil if it cannot be elected, or its speed is
    /// unknown.
    package func backlogMs(of id: NodeID) -> Double? {
        guard let slave = slaves[id] else { return nil }
        guard slave.applied < committed else { return 0 }
        return slave.perSecond > 0 ? 1000 * Double(committed - slave.applied) / slave.perSecond : nil
    }

    private mutating func nextQuota(limitMs: Double, nowMs: Int) -> Quota? {
        // A slave whose speed is not known yet may be the best one, but only briefly, because the others fall behind
        // meanwhile.
        let working = slaves.filter {
            nowMs - $1.movedAtMs < ($1.perSecond > 0 ? Self.stalledAfterMs : Self.firstProgressMs)
        }.keys.sorted()
        guard let (id, lagMs) = working.map({ ($0, backlogMs(of: $0) ?? 0) }).min(by: { $0.1 < $1.1 }),
            let best = slaves[id]
        else { return nil }
        // At the start of a burst, a slave's speed is underestimated. Its backlog counts only if a part of it is old.
        let isLagging =
            lagMs >= limitMs / 4 && best.applied < recentCommits[0].sequence
            && Double(nowMs - recentCommits[0].atMs) >= limitMs / 8
        if isLagging { laggedAtMs = nowMs }
        guard isLagging || quota != nil && nowMs - laggedAtMs < Self.releaseAfterMs else { return nil }
        let factor = max(Self.factorMin, 1 + (limitMs / 2 - lagMs) / limitMs)
        return Quota(commitsPerSecond: max(Self.commitsPerSecondMin, best.perSecond * factor), slave: id)
    }
}

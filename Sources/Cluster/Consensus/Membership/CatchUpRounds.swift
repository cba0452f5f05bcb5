package import ClusterModel

/// Decides whether a learner has caught up with a log that keeps growing.
///
/// Source: Ongaro, 2014, section 4.2.1. Commits do not wait for a learner, so under steady writes it is always at least one round trip
/// behind. It has caught up once a *round* is short: the time that it needs to store what the master had when the round began.
package struct CatchUpRounds: Sendable {
    private var round: (target: Position, beganMs: Int)?

    package init() {}

    /// Records the learner's acknowledgement of `received`. Returns true if the learner has all of `committed`, or has just completed
    /// a round within `limitMs`.
    package mutating func hasCaughtUp(received: Position, committed: Position, nowMs: Int, limitMs: Int) -> Bool {
        if let round, received < round.target { return false }
        defer { round = (committed, nowMs) }
        return received >= committed || round.map { nowMs - $0.beganMs <= limitMs } ?? false
    }
}

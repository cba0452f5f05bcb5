package import ClusterModel

/// Decides whether a learner has caught up with a log that keeps growing.
///
/// Source: Ongaro, 2014, section 4.2.1. Commits do not wait for a learner, so under steady writes it is always at least
/// one round trip behind. It has caught up once a *round* is short: the time that it needs to store what the master had
/// when the round began.
package struct CatchUpRounds: Sendable {
    package enum Verdict: Sendable {
        case behind
        case caughtUp
        /// The learner is behind, and several rounds in a row were long. This is returned once for such a series.
        case tooSlow
    }

    private static let longRoundsBeforeReport: Int = 3

    private var longRounds: Int = 0
    private var round: (target: Position, beganMs: Int)?

    package init() {}

    /// Records the learner's acknowledgement of `received`. It has caught up if it has all of `committed`, or has just
    /// completed a round within `limitMs`.
    package mutating func recordAck(received: Position, committed: Position, nowMs: Int, limitMs: Int) -> Verdict {
        if let round, received < round.target { return .behind }
        defer { round = (committed, nowMs) }
        if received >= committed || round.map({ nowMs - $0.beganMs <= limitMs }) ?? false {
            longRounds = 0
            return .caughtUp
        }
        if round != nil { longRounds += 1 }
        return longRounds == Self.longRoundsBeforeReport ? .tooSlow : .behind
    }
}

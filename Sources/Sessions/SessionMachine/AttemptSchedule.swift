/// Decides when a probe tries the locks of a DDL statement that waits outside the server's queue, and for how long.
package struct AttemptSchedule: Sendable {
    package enum Step: Equatable, Sendable {
        case pause
        case attempt(milliseconds: Int)
        case lockWaitTimeout, statementTimeout
    }

    private static let pauseMs: Int = 750
    /// If the blockers keep changing, short attempts may never succeed. They then grow up to this length.
    private static let attemptMsMax: Int = 5000
    private static let growsAfterMs: Int = 4000

    private let shortestMs: Int
    private let beganMs: Int
    private let deadlineMs: Int
    private let timeout: Step
    private var attemptMs: Int
    private var lastFailureMs: Int?

    /// - Parameter statementMs: the session's `max_statement_time`, or 0 for none.
    package init(attemptMs: Int, lockWaitMs: Int, statementMs: Int, beganMs: Int) {
        let endsAsStatement: Bool = statementMs > 0 && statementMs < lockWaitMs
        shortestMs = attemptMs
        self.attemptMs = attemptMs
        self.beganMs = beganMs
        deadlineMs = beganMs + (endsAsStatement ? statementMs : lockWaitMs)
        timeout = endsAsStatement ? .statementTimeout : .lockWaitTimeout
    }

    /// The age from which a transaction counts as an old blocker, or nil while every blocker does.
    package func oldBlockerSeconds(nowMs: Int) -> Int? {
        nowMs - beganMs >= Self.growsAfterMs ? (Self.growsAfterMs + attemptMs) / 1000 - 1 : nil
    }

    /// - Parameter hasOldBlocker: whether a longer attempt would fail too.
    package mutating func attemptFailed(hasOldBlocker: Bool, nowMs: Int) {
        attemptMs = hasOldBlocker ? shortestMs : min(2 * attemptMs, max(shortestMs, Self.attemptMsMax))
        lastFailureMs = nowMs
    }

    /// - Parameter isBehindAnother: whether an earlier statement on one of its tables has not been sent yet.
    package func next(isBehindAnother: Bool, nowMs: Int) -> Step {
        let leftMs: Int = deadlineMs - nowMs
        let attempt: Step = .attempt(milliseconds: max(1, min(attemptMs, leftMs)))
        guard !isBehindAnother else { return leftMs > 0 ? .pause : timeout }
        guard let lastFailureMs else { return attempt }
        // The last attempt ends at the deadline, so that a lock that is free by then is taken.
        guard lastFailureMs < deadlineMs - shortestMs / 2 else { return leftMs > 0 ? .pause : timeout }
        return nowMs >= min(lastFailureMs + Self.pauseMs, deadlineMs - shortestMs) ? attempt : .pause
    }
}

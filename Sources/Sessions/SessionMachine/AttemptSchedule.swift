package import StatementGate

/// Decides when a DDL statement that waits for its metadata lock is killed, and when it runs again.
package struct AttemptSchedule: Sendable {
    package enum Verdict: Sendable {
        case watch, kill
        /// The statement has done work that another attempt would repeat.
        case letRun
    }

    package enum Step: Sendable { case pause, attempt, lockWaitTimeout, statementTimeout }

    private static let pauseMs: Int = 750
    private static let workMsMax: Int = 300
    /// If the blockers keep changing, short attempts may never succeed. They then grow up to this length.
    private static let attemptMsMax: Int = 5000
    private static let growsAfterMs: Int = 4000

    private let shortestMs: Int
    private let beganMs: Int
    private var attemptMs: Int
    private var attemptBeganMs: Int = 0
    /// When the attempt was last seen doing something other than waiting, or else when it began.
    private var lastWorkMs: Int = 0
    private var killedMs: Int?
    private var lockWaitMs: Int = 0, statementMs: Int = 0

    package init(attemptMs: Int, nowMs: Int) { (shortestMs, self.attemptMs, beganMs) = (attemptMs, attemptMs, nowMs) }

    /// Whether the statement is of a kind that the server either completes and logs, or undoes, and that has no timeout of its own.
    package static func mayRepeat(_ sql: [UInt8], mode: LexicalMode) -> Bool {
        let text: String = DigestText.of(sql, mode: mode, classes: []).uppercased()
        let words: [Substring] = text.split { !$0.isLetter && !"_`".contains($0) }
        let kinds: Regex<Substring> =
            /(?:ALTER (?:ONLINE |IGNORE )*TABLE|RENAME TABLE|TRUNCATE|DROP (?:TABLE|INDEX)|CREATE (?:OR REPLACE )?(?:UNIQUE |FULLTEXT |SPATIAL )?INDEX)\b/
        let excluded: Set<Substring> = ["WAIT", "NOWAIT", "PARTITION", "PARTITIONING", "TABLESPACE"]
        // A digest is cut after 1 KiB.
        let isWhole: Bool = !text.hasSuffix(" ...") || !excluded.contains { String(decoding: sql, as: UTF8.self).uppercased().contains($0) }
        return text.prefixMatch(of: kinds) != nil && excluded.isDisjoint(with: words) && isWhole && !sql.contains("/*!".utf8)
            && !sql.contains("/*M!".utf8)
    }

    package mutating func attemptBegan(nowMs: Int) { (attemptBeganMs, lastWorkMs) = (nowMs, nowMs) }

    /// The age from which a transaction counts as an old blocker, or 0 if the answer is not needed now.
    package func oldBlockerSeconds(nowMs: Int) -> Int {
        nowMs - beganMs >= Self.growsAfterMs && nowMs - lastWorkMs >= shortestMs ? (Self.growsAfterMs + attemptMs) / 1000 - 1 : 0
    }

    package mutating func observed(isWaiting: Bool, hasOldBlocker: Bool, nowMs: Int) -> Verdict {
        if !isWaiting { lastWorkMs = nowMs }
        guard lastWorkMs - attemptBeganMs <= Self.workMsMax else { return .letRun }
        guard isWaiting, nowMs - lastWorkMs >= (hasOldBlocker ? shortestMs : attemptMs) else { return .watch }
        attemptMs = hasOldBlocker ? shortestMs : min(2 * attemptMs, max(shortestMs, Self.attemptMsMax))
        killedMs = nowMs
        return .kill
    }

    /// - Parameter statementMs: the session's `max_statement_time`, or 0 for none.
    package mutating func setTimeouts(lockWaitMs: Int, statementMs: Int) { (self.lockWaitMs, self.statementMs) = (lockWaitMs, statementMs) }

    /// - Parameter isBehindAnother: whether an earlier statement on one of its tables is still in its attempts.
    package func next(isBehindAnother: Bool, nowMs: Int) -> Step {
        if statementMs > 0, statementMs < lockWaitMs, nowMs - beganMs >= statementMs { return .statementTimeout }
        let deadlineMs: Int = beganMs + lockWaitMs
        if isBehindAnother { return nowMs >= deadlineMs ? .lockWaitTimeout : .pause }
        guard let killedMs else { return .attempt }
        // The last attempt ends at the deadline, so that a lock that is free by then is taken.
        if killedMs >= deadlineMs - shortestMs / 2 { return nowMs >= deadlineMs ? .lockWaitTimeout : .pause }
        return nowMs >= min(killedMs + Self.pauseMs, deadlineMs - shortestMs) ? .attempt : .pause
    }
}

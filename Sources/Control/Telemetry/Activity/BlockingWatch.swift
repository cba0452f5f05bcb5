/// Follows the blockers through a master's samples, and decides when to report one and when to end it.
package struct BlockingWatch: Sendable {
    package struct Blocking: Sendable {
        package let blocker: SessionActivity
        package let waiterCount: Int, durationMs: Int

        /// Any account may read a node's health, so the sentence has no statement.
        package var sentence: String {
            let who: String =
                blocker.name.prefix(1).uppercased() + blocker.name.dropFirst()
                + (blocker.cause == nil ? ", \(blocker.idleKind)," : "")
            return
                """
                \(who) has blocked \(waiterCount == 1 ? "a statement" : "\(waiterCount) statements") for \
                \(durationMs / 1000) s: see ddbnode top, or end it with \(blocker.killCommand()).
                """
        }
    }

    private static let reportedAfterMs: Int = 5000

    private var blockingSinceMs: [UInt?: Int] = [:]
    /// When each DDL statement was first seen in the server's queue, by its connection.
    private var queuedSinceMs: [UInt?: Int] = [:]
    /// The session that has blocked others for longest, if that is long.
    package private(set) var worst: Blocking?

    package init() {}

    /// Returns the sessions to end.
    ///
    /// - Parameter graceMs: how long a session may keep a DDL statement in the queue, or 0 for no limit.
    package mutating func sampled(_ rows: [SessionActivity], graceMs: Int, nowMs: Int) -> [SessionActivity] {
        let roots: [(blocker: SessionActivity, waiters: [SessionActivity])] = rows.rootBlockers
        blockingSinceMs = Dictionary(
            roots.map { ($0.blocker.connection, blockingSinceMs[$0.blocker.connection] ?? nowMs) },
            uniquingKeysWith: min
        )
        let all: [Blocking] = roots.map { blocker, waiters in
            // One connection may be seen with a new transaction each time.
            let ageMs: Int = blocker.session == nil ? .max : blocker.transactionMs ?? blocker.elapsedMs
            return Blocking(
                blocker: blocker,
                waiterCount: waiters.count,
                durationMs: min(ageMs, nowMs - (blockingSinceMs[blocker.connection] ?? nowMs))
            )
        }
        worst = all.filter { $0.durationMs >= Self.reportedAfterMs }.max { $0.durationMs < $1.durationMs }

        let queued: [SessionActivity] = rows.filter { $0.isDDL && $0.cause == .metadataLock && !$0.isInAttempts }
        queuedSinceMs = Dictionary(
            queued.map { ($0.connection, max(queuedSinceMs[$0.connection] ?? nowMs, nowMs - $0.elapsedMs)) },
            uniquingKeysWith: min
        )
        let overdue: [SessionActivity] = queued.filter {
            let queuedMs: Int = nowMs - (queuedSinceMs[$0.connection] ?? nowMs)
            return graceMs > 0 && !$0.isBlockerGuessed && queuedMs >= graceMs
        }
        return overdue.compactMap(rows.blocker).filter {
            let ageMs: Int = $0.transactionMs ?? $0.elapsedMs
            return $0.session != nil && !$0.isDDL && ageMs >= graceMs
        }
    }
}

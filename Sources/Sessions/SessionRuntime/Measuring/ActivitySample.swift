import ClusterModel
import SessionMachine
import StatementGate
package import Telemetry

/// Joins what the sessions know with what the database knows, to find each statement's wait and its blocker.
package struct ActivitySample: Sendable {
    /// A connection of the database that runs a statement, or has a transaction.
    struct Thread {
        let id: UInt, queryID: String, user: String, state: String, database: String
        let elapsedMs: Int
        let isRunning: Bool, waitsForRow: Bool
        let blocker: UInt?, isBlockerGuessed: Bool
        let progressPercent: Int?
        /// The statement, if replication runs DDL.
        let replicatedSQL: String?

        /// Reads a row of `threadsSQL`.
        init?(_ row: inout RowReader) {
            guard let id: UInt = row.number() else { return nil }
            self.id = id
            queryID = row.text()
            user = row.text()
            state = row.text()
            elapsedMs = row.number() ?? 0
            isRunning = row.flag()
            waitsForRow = row.flag()
            blocker = row.number()
            isBlockerGuessed = row.flag()
            let percent: Int = row.number() ?? 0
            progressPercent = percent > 0 ? percent : nil
            replicatedSQL = row.optionalText()
            database = row.text()
        }
    }

    /// A statement that is younger counts as running, because it may end before the database answers.
    static let waitMsMin: Int = 10

    /// A transaction that has only read has the ID 0, so its locks cannot be told from those of another such
    /// transaction. An `ALTER` in place reports its progress only in a counter of the whole server.
    static let threadsSQL: String = """
        SELECT p.ID, p.QUERY_ID, p.USER, p.STATE, FLOOR(p.TIME_MS), p.COMMAND <> 'Sleep', MAX(t.trx_state = 'LOCK \
        WAIT'), COALESCE(MIN(IF(b.trx_state = 'LOCK WAIT', NULL, b.trx_mysql_thread_id)), MIN(b.trx_mysql_thread_id)), \
        MIN(t.trx_id * SIGN(b.trx_id) = 0) AND COUNT(DISTINCT b.trx_mysql_thread_id) > 1, FLOOR(IF(p.PROGRESS > 0, \
        p.PROGRESS, IF(p.STATE = 'altering table', (SELECT VARIABLE_VALUE / 100 FROM information_schema.GLOBAL_STATUS \
        WHERE VARIABLE_NAME = 'INNODB_ONLINEDDL_PCT_PROGRESS'), 0))), IF(p.USER = 'system user' AND p.TIME_MS > 0 AND \
        p.INFO RLIKE '^(?s)(\\\\s|/\\\\*.*?\\\\*/)*(ALTER|CREATE|OPTIMIZE)\\\\s', LEFT(p.INFO, 4000), NULL), p.DB FROM \
        information_schema.PROCESSLIST p LEFT JOIN information_schema.INNODB_TRX t ON t.trx_mysql_thread_id = p.ID \
        LEFT JOIN information_schema.INNODB_LOCK_WAITS w ON w.requesting_trx_id = t.trx_id AND t.trx_state = 'LOCK \
        WAIT' LEFT JOIN information_schema.INNODB_TRX b ON b.trx_id = w.blocking_trx_id AND b.trx_lock_structs > 0 AND \
        b.trx_mysql_thread_id <> p.ID WHERE p.ID <> CONNECTION_ID() AND (p.COMMAND <> 'Sleep' OR t.trx_state IS NOT \
        NULL) GROUP BY p.ID LIMIT 5000
        """

    /// One row for each session, and then those of blockers and of replication.
    package private(set) var rows: [SessionActivity]
    /// The plain statements that are running now, with the database's ID for each.
    private(set) var explainable: [(row: SessionActivity, queryID: String)] = []
    /// The plans that were taken with this sample, by the text of their `ActivityKey`.
    package internal(set) var plans: [String: [DigestActivity.PlanRow]] = [:]

    /// - Parameters:
    ///   - threads: the result of `threadsSQL`, or empty if the database was not asked.
    ///   - delayMs: the time between the two views. A statement that is younger in the database is another one.
    init(_ sessions: [ActiveSession], threads: [Thread], delayMs: Int) {
        let threadsByID: [UInt?: Thread] = Dictionary(threads.map { ($0.id, $0) }) { first, _ in first }
        // Only the first commit of a group shows this state.
        let isQuorumAwaited: Bool = threads.contains { $0.state.contains("semi-sync") }
        rows = []
        for session in sessions {
            var row: SessionActivity = session.activity
            row.statement = (session.running ?? session.held.all.last)?.digestText()
            row.isDDL = session.running?.group == .definition
            if row.cause == .running, let thread = threadsByID[row.connection], thread.isRunning,
                thread.elapsedMs >= delayMs
            {
                row.cause = Self.cause(of: thread, isQuorumAwaited: isQuorumAwaited)
                row.blocker = thread.blocker
                row.isBlockerGuessed = thread.isBlockerGuessed
                row.progressPercent = thread.progressPercent
                if row.cause == .running, session.running?.isExplainable == true {
                    explainable.append((row, thread.queryID))
                }
            }
            rows.append(row)
        }
        let replicating: [Thread] = threads.filter { $0.replicatedSQL != nil }
        rows += replicating.map { Self.row(ofConnection: $0.id, $0) }
        if rows.contains(where: { $0.cause == .metadataLock || $0.blocker != nil }) {
            var blockers: Blockers = Blockers(rows, sessions)
            blockers.findHoldersOfMetadataLocks(threads)
            blockers.addStatements()
            rows = blockers.rows
        }
        let unlisted: Set<UInt> = Set(rows.compactMap(\.blocker)).subtracting(rows.compactMap(\.connection))
        rows += unlisted.sorted().map { Self.row(ofConnection: $0, threadsByID[$0]) }
    }

    private static func cause(of thread: Thread, isQuorumAwaited: Bool) -> WaitCause {
        if thread.waitsForRow { return .rowLock }
        if thread.state.hasPrefix("Waiting for"),
            thread.state.hasSuffix(" lock") || thread.state.hasSuffix("table flush")
        {
            return .metadataLock
        }
        return isQuorumAwaited && ConnectionLease.commitWaitStates.contains(thread.state) ? .quorum : .running
    }

    private static func row(ofConnection id: UInt, _ thread: Thread?) -> SessionActivity {
        var row: SessionActivity = SessionActivity()
        row.connection = id
        guard let thread else { return row }
        row.user = thread.replicatedSQL == nil ? thread.user : "replication"
        row.database = thread.database.isEmpty ? nil : thread.database
        row.elapsedMs = thread.elapsedMs
        row.progressPercent = thread.progressPercent
        row.cause = thread.isRunning ? cause(of: thread, isQuorumAwaited: false) : nil
        // The session's mode of quoting is not known, so the text ends before any value.
        row.statement = thread.replicatedSQL.map {
            $0.replacing(/(?s)\/\*.*?\*\//, with: " ").prefix { !"'\"(#".contains($0) }.split(
                whereSeparator: \.isWhitespace
            ).prefix(3).joined(
                separator: " "
            ) + " ..."
        }
        return row
    }
}

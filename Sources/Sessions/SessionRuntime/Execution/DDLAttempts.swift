import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import SessionMachine
import StatementGate

/// Runs a DDL statement that waits for its lock in short attempts, so that other clients do not queue behind it. `AttemptSchedule` decides.
///
/// The statement is sent unchanged, and a watchdog kills it while it waits. To the rest of the session it is one long statement.
final class DDLAttempts: ResultSink {
    private static let pollMs: Int = 25
    private static let interruptedNumber: UInt32 = 1317
    /// The result does not depend on `character_set_results` or `sql_select_limit`.
    private static let sessionSQL: String =
        "SELECT CAST(@@last_gtid AS BINARY), CAST(@@lock_wait_timeout AS BINARY), CAST(@@max_statement_time AS BINARY) LIMIT 1"

    private let statement: Statement
    private let lease: ConnectionLease
    private let stream: ReplyStream
    private let environment: SessionEnvironment
    private var schedule: AttemptSchedule
    private var timer: TimerID?
    /// It tells the watchdog's answers for earlier attempts from those for this one.
    private var attemptNumber: Int = 0
    /// The end of the binlog when the attempt was seen waiting. Nil unless the watchdog has killed it.
    private var positionAtKill: Position?

    /// Nil if the statement takes the plain path.
    init?(_ local: LocalStatement, _ lease: ConnectionLease, _ stream: ReplyStream, _ scope: SessionScope, mode: LexicalMode) {
        let (kind, attemptMs): (Classification, Int) = (local.classification, scope.environment.settings.session.ddlAttemptMs)
        // The first attempt would commit an open transaction, and other paths send statements behind this one.
        guard attemptMs > 0, !lease.connection.inTransaction, !local.runsUnderLock, local.unpinSQL == nil, local.transactionIDPlan == nil,
            !scope.localPins.contains(.tableLocks), kind.statementCount == 1, !kind.sessionFacts.contains(.temporaryTable),
            AttemptSchedule.mayRepeat(local.statement.sql, mode: mode)
        else { return nil }
        (statement, self.lease, self.stream, environment) = (local.statement, lease, stream, scope.environment)
        schedule = AttemptSchedule(attemptMs: attemptMs, nowMs: EventLoop.nowMs())
        let digest: String = DigestText.of(statement.sql, mode: mode, classes: [])
        let tables: Set<String> = TableNames(digests: [digest], database: String(decoding: lease.connection.session.database ?? [], as: UTF8.self))
            .claimed
        order.add(ObjectIdentifier(self), tables: Set(tables.map { $0.lowercased() }))
    }

    deinit { order.remove(ObjectIdentifier(self)) }

    private var order: DDLOrder { environment.sharedState.ddlOrder }

    func begin() {
        guard order.hasEarlier(than: ObjectIdentifier(self)) else { return attempt() }
        lease.attemptState = .waiting
        readSession(after: DatabaseError(number: Self.interruptedNumber, state: "70100", message: []), killedAt: nil)
    }

    private func attempt() {
        schedule.attemptBegan(nowMs: EventLoop.nowMs())
        lease.connection.execute(statement.sql, as: statement.form, self)
        watchLater()
    }

    private func watchLater() { timer = environment.loop.after(milliseconds: Self.pollMs) { [self] in watch() } }

    private func watch() {
        let id: UInt = lease.connection.connectionID
        // The last field says whether a transaction or a statement has been open since before the previous attempts.
        let seconds: Int = schedule.oldBlockerSeconds(nowMs: EventLoop.nowMs())
        let sql: String = """
            SET STATEMENT time_zone='SYSTEM' FOR SELECT QUERY_ID, STATE LIKE 'Waiting for %metadata lock', @@GLOBAL.gtid_binlog_pos, \
            \(seconds == 0 ? "1" : Self.oldBlockerSQL(seconds, besides: id)) FROM information_schema.PROCESSLIST WHERE ID = \(id) AND COMMAND <> 'Sleep'
            """
        environment.administratorConnection.query(sql) { [self, attemptNumber] result in
            guard attemptNumber == self.attemptNumber else { return }
            let row: [String?] = (try? result.get())?.rows.first ?? [nil, nil, nil, nil]
            let verdict: AttemptSchedule.Verdict = schedule.observed(isWaiting: row[1] == "1", hasOldBlocker: row[3] == "1", nowMs: EventLoop.nowMs())
            guard verdict != .letRun, lease.isActive else { return leave() }
            lease.attemptState = row[1] == "1" ? .waiting : .running
            guard verdict == .kill, let queryID = row[0].flatMap({ UInt64($0) }), let position = Position(list: row[2] ?? "") else {
                return watchLater()
            }
            positionAtKill = position
            // This ID cannot name a later statement.
            environment.administratorConnection.query("KILL SOFT QUERY ID \(queryID)") { _ in }
        }
    }

    private static func oldBlockerSQL(_ seconds: Int, besides id: UInt) -> String {
        """
        EXISTS (SELECT 1 FROM information_schema.INNODB_TRX WHERE trx_started < NOW() - INTERVAL \(seconds) SECOND) OR EXISTS (SELECT 1 FROM \
        information_schema.PROCESSLIST WHERE COMMAND IN ('Query', 'Execute') AND ID <> \(id) AND TIME >= \(seconds))
        """
    }

    private func stopWatching() {
        attemptNumber += 1
        environment.loop.cancel(timer.take())
    }

    // MARK: The reply

    func progress(_ report: [UInt8]) { stream.progress(report) }

    func ended(_ end: ResultEnd) {
        stopWatching()
        leave()
        stream.ended(end)
    }

    func failed(_ error: DatabaseError) {
        stopWatching()
        guard let position = positionAtKill.take(), error.number == Self.interruptedNumber, lease.isActive else { return giveUp(error) }
        readSession(after: error, killedAt: position)
    }

    /// - Parameter position: nil if the statement has not been sent yet.
    private func readSession(after error: DatabaseError, killedAt position: Position?) {
        lease.connection.query(Self.sessionSQL) { [self] result in
            let row: [String?]
            do throws(DatabaseError) { row = try result.get().rows.first ?? [] } catch { return giveUp(error) }
            // A statement that has changed anything is in the binlog.
            guard row.count == 3, let last = Position(list: row[0] ?? ""), last.sequence <= position?.sequence ?? .max,
                let lockSeconds = Double(row[1] ?? ""),
                let statementSeconds = Double(row[2] ?? "")
            else { return giveUp(error) }
            schedule.setTimeouts(lockWaitMs: Int(lockSeconds * 1000), statementMs: Int(statementSeconds * 1000))
            pause(after: error)
        }
    }

    private func leave() {
        lease.attemptState = nil
        order.remove(ObjectIdentifier(self))
    }

    private func giveUp(_ error: DatabaseError) {
        leave()
        stream.failed(error)
    }

    private func pause(after error: DatabaseError) {
        guard lease.isActive else { return giveUp(error) }
        guard lease.connection.isOpen else { return giveUp(.closed) }
        guard !lease.wasInterrupted else { return signal(Self.interruptedNumber, "70100", "Query execution was interrupted") }
        switch schedule.next(isBehindAnother: order.hasEarlier(than: ObjectIdentifier(self)), nowMs: EventLoop.nowMs()) {
        case .pause: timer = environment.loop.after(milliseconds: Self.pollMs) { [self] in pause(after: error) }
        case .attempt: attempt()
        case .lockWaitTimeout: signal(1205, "HY000", "Lock wait timeout exceeded; try restarting transaction")
        case .statementTimeout: signal(1969, "70100", "Query execution was interrupted (max_statement_time exceeded)")
        }
    }

    /// The server raises the error, so that `SHOW WARNINGS` has it too.
    private func signal(_ number: UInt32, _ state: String, _ message: String) {
        lease.connection.execute(Array("SIGNAL SQLSTATE '\(state)' SET MYSQL_ERRNO = \(number), MESSAGE_TEXT = '\(message)'".utf8), self)
    }
}

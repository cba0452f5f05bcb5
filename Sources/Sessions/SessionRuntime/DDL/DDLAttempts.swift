import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import NodeCore
import SchemaCatalog
import SessionMachine
import StatementGate

/// Sends a DDL statement once a `LockProbe` has found its tables free, so that other clients do not queue behind it
/// while it waits.
///
///     ask for the locks ─free─► send
///            └─► commit as the DDL would ─► ask what the account may alter ─► attempts and pauses
///                                                                               └─► send, or raise a timeout
///
/// The statement itself is sent once. To the rest of the session, it is one long statement.
final class DDLAttempts: ResultSink {
    private static let pollMs: Int = 25
    /// A statement that has been sent is in the server's queue after this time, so the next one on its tables may
    /// follow.
    private static let queuedAfterMs: Int = 100
    private static let interruptedNumber: UInt32 = 1317
    /// After the check of privileges, the server finds that no column has that name, or that the table is busy.
    private static let alterableErrors: Set<UInt32> = [1091, 1205]
    /// The result does not depend on `character_set_results` or `sql_select_limit`.
    private static let timeoutsSQL: String =
        "SELECT CAST(@@lock_wait_timeout AS BINARY), CAST(@@max_statement_time AS BINARY) LIMIT 1"

    private let statement: Statement
    private let tables: [ObjectName]
    /// Nil if only the server can keep the statement's time.
    private let untimed: UntimedDDL?
    private let mayHaveTemporaryTables: Bool
    private let lease: ConnectionLease
    private let stream: ReplyStream
    private let environment: SessionEnvironment
    private let beganMs: Int = EventLoop.nowMs()

    /// Nil if the statement waits in the server's queue.
    private var probe: LockProbe?
    private var children: [ObjectName] = []
    private var locks: [LockProbe.Lock] = []
    /// Nil until the session's timeouts are known.
    private var schedule: AttemptSchedule?
    private var statementMs: Int = 0
    private var isAttempting: Bool = false
    private var wasSent: Bool = false
    private var hasTimedOut: Bool = false
    private var timers: [TimerID] = []

    /// Returns nil unless the statement is DDL on existing tables, or an `EXECUTE` of DDL, and nothing else is sent
    /// with it.
    init?(
        _ local: LocalStatement,
        _ lease: ConnectionLease,
        _ stream: ReplyStream,
        _ scope: SessionScope,
        mode: LexicalMode
    ) {
        let database: String = String(decoding: lease.connection.session.database ?? [], as: UTF8.self)
        guard !local.runsUnderLock, local.unpinSQL == nil, local.transactionIDPlan == nil,
            local.classification.sessionFacts.contains(.implicitlyCommits)
        else { return nil }
        let ddl: TableDDL? = TableDDL(local.statement.sql, database: database, mode: mode)
        untimed = UntimedDDL(local.statement.sql, mode: mode, serverVersion: scope.environment.node.databaseVersion)
        guard ddl != nil || untimed?.isDynamic == true && Self.definesOnlyTables(local.classification) else {
            return nil
        }
        statement = local.statement
        tables = ddl?.tables.map { ObjectName(database: $0.database, name: $0.table ?? "") } ?? []
        self.lease = lease
        self.stream = stream
        environment = scope.environment
        // The probe would wait for this session's own locks.
        let holdsLocks: Bool = !scope.localPins.isDisjoint(with: [
            .tableLocks, .openHandlers, .backupStage, .backupLock,
        ])
        mayHaveTemporaryTables = scope.localPins.mayHaveTemporaryTables
        if ddl?.mayWaitAside == true, !holdsLocks, environment.settings.session.ddlAttemptMs > 0 {
            probe = LockProbe(environment)
        }
    }

    private static func definesOnlyTables(_ kind: Classification) -> Bool {
        let allowed: StatementClasses = [
            StatementClasses(.tableDefinition), StatementClasses(.drop), StatementClasses(.session),
        ]
        return kind.classes.isSubset(of: allowed) && !kind.hasCompoundStatement
            && !kind.sessionFacts.contains(.callsRoutine)
    }

    deinit { order.remove(ObjectIdentifier(self)) }

    private var order: DDLOrder { environment.sharedState.ddlOrder }
    private var isBehindAnother: Bool { order.hasEarlier(than: ObjectIdentifier(self)) }
    private var mayHaveChildren: Bool { tables.isEmpty || !children.isEmpty }

    func begin() {
        guard !tables.isEmpty else { return sendInTurn() }
        order.add(ObjectIdentifier(self), tables: Set(tables.map { $0.quoted.lowercased() }))
        environment.administratorConnection.findChildren(of: tables) { [self] found in
            children = found
            locks = tables.map(LockProbe.Lock.table) + found.map(LockProbe.Lock.child)
            guard let probe else { return sendInTurn() }
            guard !isBehindAnother else { return excludeTemporary(tables[...]) }
            probe.attempt(locks[...], milliseconds: 0) { [self] isFree in
                guard !isFree else { return sendInTurn() }
                probe.findBlockedWriters(of: tables[...]) { [self] areBlocked in
                    areBlocked ? sendInTurn() : excludeTemporary(tables[...])
                }
            }
        }
    }

    // MARK: Before the wait

    /// DDL on a temporary table does not wait for the table that it hides.
    private func excludeTemporary(_ unchecked: ArraySlice<ObjectName>) {
        guard mayHaveTemporaryTables, let table = unchecked.first, lease.isActive else { return prepareToWait() }
        lease.connection.query("SET STATEMENT lock_wait_timeout=0 FOR SHOW CREATE TABLE \(table.quoted)") {
            [self] result in
            let isPermanent: Bool = ((try? result.get())?.rows.first?.last ?? nil)?.hasPrefix("CREATE TABLE ") == true
            isPermanent ? excludeTemporary(unchecked.dropFirst()) : sendInTurn()
        }
    }

    /// The server commits an open transaction as soon as it has parsed DDL. That transaction may itself hold the table.
    private func prepareToWait() {
        guard lease.isActive else { return giveUp(.closed) }
        guard lease.connection.inTransaction else { return keepAlterable(locks[...], kept: []) }
        let parsed: ReplyEnd = ReplyEnd { [self] result in
            guard case .success = result, lease.isActive else { return sendInTurn() }
            lease.commit { [self] result in
                do throws(DatabaseError) { stream.gtid = try result.get().position?.gtid ?? stream.gtid } catch {
                    return giveUp(error)
                }
                keepAlterable(locks[...], kept: [])
            }
        }
        lease.connection.execute(statement.sql, as: .preparation, parsed)
    }

    /// The probe waits only for tables that the session could lock itself. No column's name ends with a space, so this
    /// statement always fails.
    private func keepAlterable(_ unchecked: ArraySlice<LockProbe.Lock>, kept: [LockProbe.Lock]) {
        guard lease.isActive else { return giveUp(.closed) }
        guard let lock = unchecked.first else {
            locks = kept
            let mayAlterTarget: Bool = kept.contains { tables.contains($0.table) }
            return mayAlterTarget ? readTimeouts { [self] in wait() } : sendInTurn()
        }
        lease.connection.query("ALTER TABLE \(lock.table.quoted) NOWAIT DROP COLUMN ` `") { [self] result in
            let isAlterable: Bool =
                if case .failure(let error) = result { Self.alterableErrors.contains(error.number) } else { false }
            keepAlterable(unchecked.dropFirst(), kept: kept + (isAlterable ? [lock] : []))
        }
    }

    private func readTimeouts(_ done: @escaping () -> Void) {
        lease.connection.query(Self.timeoutsSQL) { [self] result in
            func milliseconds(_ seconds: String) -> Int? { Double(seconds).map { Int(($0 * 1000).rounded(.up)) } }
            var row: RowReader = RowReader((try? result.get())?.rows.first ?? [])
            if let lockWaitMs = milliseconds(row.text()), let statementMs = milliseconds(row.text()) {
                self.statementMs = statementMs
                schedule = AttemptSchedule(
                    attemptMs: environment.settings.session.ddlAttemptMs,
                    lockWaitMs: lockWaitMs,
                    statementMs: statementMs,
                    beganMs: beganMs
                )
            }
            done()
        }
    }

    // MARK: Waiting

    private func wait() {
        guard !endIfCancelled() else { return }
        guard let schedule, let probe, !order.isUrgent(ObjectIdentifier(self)) else { return sendInTurn() }
        lease.isWaitingAside = true
        // An attempt may end at once, and then cancels this timer.
        timers = [environment.loop.after(milliseconds: Self.pollMs) { [self] in wait() }]
        switch isAttempting ? .pause : schedule.next(isBehindAnother: isBehindAnother, nowMs: EventLoop.nowMs()) {
        case .pause: break
        case .attempt(let milliseconds): attempt(probe, milliseconds: milliseconds)
        case .lockWaitTimeout: signal(1205, "HY000", "Lock wait timeout exceeded; try restarting transaction")
        case .statementTimeout: signalStatementTimeout()
        }
    }

    private func attempt(_ probe: LockProbe, milliseconds: Int) {
        isAttempting = true
        let failed: (Bool) -> Void = { [self] hasOldBlocker in
            schedule?.attemptFailed(hasOldBlocker: hasOldBlocker, nowMs: EventLoop.nowMs())
            isAttempting = false
        }
        probe.attempt(locks[...], milliseconds: milliseconds) { [self] isFree in
            guard self.probe != nil else { return }
            guard !isFree else { return sendInTurn() }
            guard let seconds = schedule?.oldBlockerSeconds(nowMs: EventLoop.nowMs()) else { return failed(true) }
            probe.findOldBlocker(seconds: seconds, done: failed)
        }
    }

    private func stopWaiting() {
        for timer in exchange(&timers, with: []) { environment.loop.cancel(timer) }
        probe.take()?.close()
        lease.isWaitingAside = false
    }

    private func endIfCancelled() -> Bool {
        if !lease.isActive || !lease.connection.isOpen {
            giveUp(.closed)
        } else if lease.wasInterrupted {
            signal(Self.interruptedNumber, "70100", "Query execution was interrupted")
        } else {
            return false
        }
        return true
    }

    // MARK: The statement

    private func sendInTurn() {
        stopWaiting()
        guard !endIfCancelled() else { return }
        guard !isBehindAnother else {
            order.hurry(ObjectIdentifier(self))
            return timers = [environment.loop.after(milliseconds: Self.pollMs) { [self] in sendInTurn() }]
        }
        let needsTimeout: Bool = untimed != nil && mayHaveChildren && schedule == nil
        needsTimeout ? readTimeouts { [self] in if !endIfCancelled() { send() } } : send()
    }

    /// The server's timer would kill the statement at any moment, so the node keeps the time if that is unsafe. See
    /// `DDLKill`.
    private func send() {
        precondition(!exchange(&wasSent, with: true), "DDL is sent once")
        var sql: [UInt8] = statement.sql
        timers = [
            environment.loop.after(milliseconds: Self.queuedAfterMs) { [self] in order.remove(ObjectIdentifier(self)) }
        ]
        let limitMs: Int = untimed?.ownLimitMs ?? statementMs
        if let untimed, mayHaveChildren, limitMs > 0 {
            sql = untimed.sql
            let leftMs: Int = max(1, beganMs + limitMs - EventLoop.nowMs())
            let timer: TimerID = environment.loop.after(milliseconds: leftMs) { [self] in
                hasTimedOut = true
                lease.interrupt()
            }
            timers.append(timer)
        }
        lease.connection.execute(sql, as: statement.form, self)
    }

    private func signalStatementTimeout() {
        signal(1969, "70100", "Query execution was interrupted (max_statement_time exceeded)")
    }

    /// The server raises the error, so that `SHOW WARNINGS` has it too.
    private func signal(_ number: UInt32, _ state: String, _ message: String) {
        stopWaiting()
        lease.connection.execute(
            Array("SIGNAL SQLSTATE '\(state)' SET MYSQL_ERRNO = \(number), MESSAGE_TEXT = '\(message)'".utf8),
            self
        )
    }

    // MARK: The reply

    func columns(_ columns: [ColumnDefinition]) { stream.columns(columns) }
    func row(_ row: borrowing ResultRow) { stream.row(row) }
    func progress(_ report: [UInt8]) { stream.progress(report) }

    func ended(_ end: ResultEnd) {
        leave()
        stream.ended(end)
    }

    func failed(_ error: DatabaseError) {
        let wasTimeout: Bool =
            exchange(&hasTimedOut, with: false) && error.number == Self.interruptedNumber && lease.isActive
        wasTimeout ? signalStatementTimeout() : giveUp(error)
    }

    private func giveUp(_ error: DatabaseError) {
        leave()
        stream.failed(error)
    }

    private func leave() {
        stopWaiting()
        order.remove(ObjectIdentifier(self))
        // The server reports the value of SET STATEMENT, which is no change of the session.
        lease.variablesBefore["max_statement_time"] = lease.connection.session.variables["max_statement_time"]
    }
}

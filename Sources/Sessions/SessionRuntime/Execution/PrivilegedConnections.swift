import Authentication
import ClusterModel
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// Runs the administration statements of a session that has no account of its own.
///
/// The shared client account has no privileges over the server or its accounts. A statement that only administers them
/// runs under one of the node's accounts on another connection, while the session's own connection is set aside.
final class PrivilegedConnections {
    private struct ParkedConnection {
        let connection: MariaDBConnection
        var state: LocalState.ConnectionState
    }

    private static let lexicalSettingsSQL = """
        SELECT CONCAT('sql_mode=''', @@sql_mode, ''', character_set_client=', @@character_set_client, \
        ', collation_connection=', @@collation_connection)
        """

    private let scope: SessionScope
    private let connections: SessionConnection
    private unowned let executor: LocalExecutor
    /// The session's own connection, while a statement runs on a privileged one.
    private var parkedOwnConnection: ParkedConnection?
    /// A privileged connection that holds locks for the session, such as FLUSH TABLES WITH READ LOCK.
    private var lockHoldingConnection: ParkedConnection?
    /// Whether the last statement ran on a privileged connection, and left warnings or an error there.
    private var hasLastConditions = false
    /// That connection, until the next statement, or until another session needs it.
    private var conditionsConnection: MariaDBConnection? {
        didSet {
            environment.sharedState.adjustCount(
                retainedConnections: (conditionsConnection == nil ? 0 : 1) - (oldValue == nil ? 0 : 1)
            )
        }
    }

    init(_ scope: SessionScope, _ connections: SessionConnection, _ executor: LocalExecutor) {
        self.scope = scope
        self.connections = connections
        self.executor = executor
    }

    private var environment: SessionEnvironment { scope.environment }
    var holdsLocks: Bool { lockHoldingConnection != nil }
    var isInUse: Bool { holdsLocks || hasLastConditions }

    func releaseConditions() {
        if let connection = conditionsConnection.take() { environment.privilegedPool.release(connection) }
    }

    /// Runs or refuses the statement. Returns false if it belongs on the session's own connection.
    func handleIfPrivileged(_ statement: LocalStatement) -> Bool {
        let kind = statement.classification
        if kind.sessionFacts.contains(.readsDiagnostics), hasLastConditions {
            if statement.statement.readsOnlyWarnings || statement.statement.readsOnlyDiagnosticCount,
                let other = conditionsConnection.take()
            {
                let parked: LocalStatement = parkOwnConnection(for: statement)
                executor.prepareConnectionAndRun(connections.beginLease(on: other), for: parked)
            } else {
                statement.refuse(.diagnosticsGone)
            }
            return true
        }
        hasLastConditions = false
        releaseConditions()
        if let lockHoldingConnection {
            if kind.adminScope == .server || kind.sessionFacts.contains(.unlocksTables) {
                run(statement, on: lockHoldingConnection)
                return true
            }
            if let error = lockConflictError(of: kind, with: lockHoldingConnection.state.pins) {
                statement.refuse(error)
                return true
            }
        }
        guard
            let account = kind.adminScope.flatMap({
                environment.database?.account(for: $0, isOperator: scope.isOperator)
            })
        else {
            return false
        }
        guard kind.sessionFacts.contains(.implicitlyCommits), let pinned = connections.owned else {
            run(statement, as: account)
            return true
        }
        if scope.localPins.contains(.tableLocks) {
            runUnlessTablesLocked(statement, connections.beginLease(on: pinned))
        } else if scope.localState.inTransaction {
            commit(connections.beginLease(on: pinned), before: statement) { [self] in run(statement, as: account) }
        } else {
            run(statement, as: account)
        }
        return true
    }

    func close() {
        for parked in [parkedOwnConnection.take(), lockHoldingConnection.take()] { parked?.connection.discard() }
        releaseConditions()
    }

    /// Returns MariaDB's error for a statement that would wait for its own session's locks.
    private func lockConflictError(of kind: Classification, with locks: PinReasons) -> ReplyError? {
        let isBackup = locks.contains(.backupStage)
        let writing: SessionFacts = [.locksForWriting, .callsRoutine, .callsFunction, .advancesSequence]
        let mayWrite = kind.isWrite || kind.transactionVerb == .xa || !kind.sessionFacts.isDisjoint(with: writing)
        guard mayWrite || isBackup && kind.sessionFacts.contains(.locksTables) else { return nil }
        return isBackup
            ? Self.serverError(4145, "Can't execute the command as you have a BACKUP STAGE active")
            : Self.serverError(1223, "Can't execute the query because you have a conflicting read lock")
    }

    private static func serverError(_ number: UInt16, _ message: String) -> ReplyError {
        ReplyError(number: number, state: "HY000", message: Array(message.utf8))
    }

    /// Probes whether LOCK TABLES is still in effect, since dropping the last locked table ends it. The probe fails
    /// under LOCK TABLES.
    private func runUnlessTablesLocked(_ statement: LocalStatement, _ lease: ConnectionLease) {
        lease.query("SELECT 1 FROM ddbnode.outcomes LIMIT 0") { [self] result in
            connections.endLease()
            guard case .success = result else {
                let message =
                    "Can't execute the given command because you have active locked tables or an active transaction"
                return statement.refuse(Self.serverError(1192, message))
            }
            scope.localState.tableLocksReleased()
            executor.run(statement)
        }
    }

    /// Performs the implicit commit that the statement would cause on the session's own connection.
    private func commit(_ lease: ConnectionLease, before statement: LocalStatement, then next: @escaping () -> Void) {
        lease.mayCommit = true
        if environment.commitsWaitForQuorum { connections.enforceCommitTimeout(of: statement, lease) }
        let proceed: (ReplyError?) -> Void = { [self] error in
            connections.statementEnded()
            if let error { statement.refuse(error) } else { next() }
        }
        lease.commit { [self] end in
            let result = end.map { $0.position?.gtid }
            if case .success(let gtid) = result {
                environment.outcomes.transactionEnded(on: lease.connection, gtid)
                if let gtid { environment.recordCommit(gtid) }
            }
            guard lease.isActive else { return environment.orphanedCommits.closeIfOrphaned(lease.connection) }
            lease.cancelCommitTimeoutCheck()
            switch result {
            case .failure(let error) where error.lostConnection:
                connections.discardWithSessionState(lease.connection)
                statement.refuse(.localConnectionLost(error, hadState: true))
            case .failure(let error): proceed(error.reply)
            case .success(nil): proceed(nil)
            case .success(let gtid?):
                scope.localState.committed(gtid)
                lease.awaitQuorum(Position(gtid), done: proceed)
            }
        }
    }

    // MARK: Switching connections

    private func run(_ original: LocalStatement, as account: DatabaseAccount) {
        let statement = parkOwnConnection(for: original)
        connections.acquire(from: environment.privilegedPool, account: account) { [self] result in
            let lease: ConnectionLease
            do throws(PoolError) { lease = connections.beginLease(on: try result.get()) } catch {
                return statement.refuse(error.reply)
            }
            copySettings(to: lease, for: statement) { [self] error in
                guard let error else { return executor.prepareConnectionAndRun(lease, for: statement) }
                connections.endLease()
                statement.refuse(error.replyBeforeStatement)
            }
        }
    }

    private func run(_ original: LocalStatement, on held: ParkedConnection) {
        let statement = parkOwnConnection(for: original, switchingTo: held)
        lockHoldingConnection = nil
        if statement.classification.sessionFacts.contains(.unlocksTables), let parked = parkedOwnConnection,
            parked.state.pins.contains(.tableLocks)
        {
            parked.connection.query("UNLOCK TABLES") { _ in }
            parkedOwnConnection?.state.pins.remove(.tableLocks)
        }
        // The settings may have changed since the locks were taken.
        copySettings(to: connections.beginLease(on: held.connection), for: statement) { [self] error in
            connections.endLease()
            if let error {
                statement.refuse(error.replyBeforeStatement)
            } else {
                executor.runOnSessionConnection(statement)
            }
        }
    }

    /// Sets the session's own connection aside. Returns a copy of the statement that restores that connection when it
    /// ends.
    private func parkOwnConnection(for statement: LocalStatement, switchingTo other: ParkedConnection? = nil)
        -> LocalStatement
    {
        connections.parkedLexicalMode = connections.lexicalMode
        // The statement would have replaced the session's warnings.
        if statement.statement.usesTable, scope.state.hasLocalConditions {
            connections.owned?.query(SessionConnection.clearConditionsSQL) { _ in }
        }
        parkedOwnConnection = swapPinnedConnection(for: other)
        return statement.withCompletionStep { [self] in
            connections.parkedLexicalMode = nil
            hasLastConditions =
                scope.replies.hadConditions || statement.classification.sessionFacts.contains(.readsDiagnostics)
            scope.localState.saveRowCount(scope.replies.hasResultSet || scope.replies.hasStatementFailed ? -1 : 0)
            defer { connections.endUse() }
            guard let used = swapPinnedConnection(for: parkedOwnConnection.take()) else { return }
            // After `SET GLOBAL autocommit=0` every connection seems to hold state, so only locks count.
            guard !used.state.pins.isDisjoint(with: [.tableLocks, .backupStage, .backupLock]) else {
                return hasLastConditions
                    ? conditionsConnection = used.connection : environment.privilegedPool.release(used.connection)
            }
            lockHoldingConnection = ParkedConnection(
                connection: used.connection,
                state: LocalState.ConnectionState(pins: used.state.pins)
            )
        }
    }

    private func swapPinnedConnection(for other: ParkedConnection?) -> ParkedConnection? {
        let state = scope.localState.switchConnection(to: other?.state ?? LocalState.ConnectionState())
        return connections.swapConnection(other?.connection).map { ParkedConnection(connection: $0, state: state) }
    }

    /// Copies the session's lexical settings and user variables to the leased connection, so that the server parses the
    /// SQL as the gate did.
    private func copySettings(
        to lease: ConnectionLease,
        for statement: LocalStatement,
        done: @escaping (DatabaseError?) -> Void
    ) {
        guard let parkedOwnConnection, !parkedOwnConnection.state.pins.isEmpty else { return done(nil) }
        // In an account statement, `@host` is not a variable.
        let names =
            statement.classification.adminScope == .server
            ? statement.classification.userVariables.map { [UInt8(ascii: "@")] + SQLText.quoted(name: $0) } : []
        let separator = Array(", ".utf8)
        parkedOwnConnection.connection.query(Array(Self.lexicalSettingsSQL.utf8) + names.flatMap { separator + $0 }) {
            result in
            guard lease.isActive else { return }
            let found: SmallResult
            do throws(DatabaseError) { found = try result.get() } catch { return done(error) }
            // FLUSH TABLES would wait forever for the session's own open handlers.
            let timeout = parkedOwnConnection.state.pins.contains(.openHandlers) ? ", lock_wait_timeout=5" : ""
            var sql = Array("SET SESSION \(found.firstField ?? "")\(timeout)".utf8)
            for (index, name) in names.enumerated() {
                sql += separator + name + Array("=\(found.sqlLiteral(index + 1))".utf8)
            }
            lease.query(sql) { if case .failure(let error) = $0 { done(error) } else { done(nil) } }
        }
    }
}

import Authentication
import ClusterModel
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import SchemaCatalog
import SessionMachine
import StatementGate

/// Runs a session's statements on this node's own database: chooses a connection and brings it into the session's state.
final class LocalExecutor: StatementExecutor {
    /// A statement with one of these facts may see state that another session's previous statement left in the connection.
    private static let factsSeeingLastStatement: SessionFacts = [
        .readsDiagnostics, .readsUserVariable, .callsRoutine, .callsFunction, .executesPrepared,
    ]
    /// A statement with one of these facts may see sequence values that any earlier statement left, even through a default or a trigger.
    private static let factsSeeingSequenceValues: SessionFacts = [.readsLastSequenceValue, .advancesSequence]
    /// ER_BAD_DB_ERROR
    private static let unknownDatabaseErrorNumber: UInt32 = 1049
    /// ER_MUST_CHANGE_PASSWORD
    private static let expiredPasswordErrorNumber: UInt32 = 1820

    let connection: SessionConnection
    let sharedReads: SharedReads
    private let scope: SessionScope
    /// Created when a statement first needs more privileges than the shared client account has.
    private var privilegedConnections: PrivilegedConnections?
    /// The last statement of a text protocol session, if it was a plain read. It is run again if the client asks for diagnostics that are gone.
    private var lastRepeatableRead: Statement?

    init(_ scope: SessionScope) {
        self.scope = scope
        connection = SessionConnection(scope)
        sharedReads = SharedReads(scope)
        sharedReads.runOnOwnConnection = { [unowned self] in run($0) }
    }

    private var environment: SessionEnvironment { scope.environment }
    var runner: StatementRunner { StatementRunner(scope: scope, connections: connection, executor: self) }

    var connectionFacts: LocalConnection {
        var facts = LocalConnection()
        facts.lexicalMode = connection.lexicalMode
        facts.holdsServerLocks = privilegedConnections?.holdsLocks ?? false
        guard let pinned = connection.pinnedConnection else { return facts }
        facts.status = pinned.isOpen ? .pinned : .pinnedButClosed
        facts.hasTransactionID = pinned.transaction != nil
        facts.isSQLAutoIsNullOn = environment.role == .slave && pinned.session.isSQLAutoIsNullOn
        return facts
    }

    /// The connection on which a plain statement can run without preparation, if the session holds one.
    var readyConnection: MariaDBConnection? {
        guard privilegedConnections == nil, sharedReads.lastSharedStatement == nil, let held = connection.heldConnection, held.transaction == nil,
            held.session.database == scope.localState.database, environment.role == .master || !held.session.isSQLAutoIsNullOn
        else { return nil }
        return held
    }

    // MARK: Choosing a connection

    func execute(_ execution: Execution, done: @escaping (ExecutionOutcome) -> Void) {
        var statement = LocalStatement(execution.statement, replies: scope.replies, done: done)
        statement.transactionIDPlan = execution.transactionIDPlan
        statement.unknownTableError = execution.unknownTableError
        statement.mayBeRerouted = true
        statement.options = execution.options
        run(statement)
    }

    /// Prepares the text without running it. `done` receives the error of that attempt, if any.
    func checkSyntax(_ sql: [UInt8], done: @escaping (ReplyError?, ExecutionOutcome) -> Void) {
        let replies = DiscardedReplies()
        run(LocalStatement(Statement(sql, .withoutEffects, form: .preparation), replies: replies) { done(replies.error, $0) })
    }

    func run(_ statement: LocalStatement) {
        // The pool would return the same connection for a write.
        let keepsConnection: Bool =
            scope.state.isDriverClient && statement.statement.isPlain && statement.statement.classification.isWrite && readyConnection != nil
        let readsDiagnostics: Bool = statement.classification.sessionFacts.contains(.readsDiagnostics)
        if continuesOnHeldConnection(statement) {
            if !readsDiagnostics { lastRepeatableRead = nil }
        } else if !keepsConnection, !readsDiagnostics {
            connection.releaseDiagnosticsConnection()
        }
        // The node has no privileged accounts in an external database. Pending settings must first be replayed on the session's own connection.
        if !scope.identity.hasAccount, scope.localState.settingsToReplay == nil, environment.settings.database.mode == .private {
            if privilegedConnections == nil, statement.classification.adminScope != nil {
                privilegedConnections = PrivilegedConnections(scope, connection, self)
            }
            if privilegedConnections?.handleIfPrivileged(statement) == true { return }
        }
        if let lease = connection.leaseDiagnosticsConnection(for: statement.statement) { return prepareConnectionAndRun(lease, for: statement) }
        runOnSessionConnection(statement)
    }

    /// The connection of a privileged statement has another account, so it serves no other statement.
    private func continuesOnHeldConnection(_ statement: LocalStatement) -> Bool {
        scope.connectionHold.isActive && privilegedConnections == nil && statement.classification.adminScope == nil
    }

    func runOnSessionConnection(_ statement: LocalStatement) {
        let readsDiagnostics = statement.classification.sessionFacts.contains(.readsDiagnostics)
        if !readsDiagnostics {
            lastRepeatableRead =
                connection.pinnedConnection == nil && !scope.state.isDriverClient && statement.classification.isPlainRead ? statement.statement : nil
        }
        if answerInitialUse(statement) { return }
        if let pinned = connection.pinnedConnection { return prepareConnectionAndRun(connection.beginLease(on: pinned), for: statement) }
        if scope.localState.isBoundToLogin { return statement.refuse(.loginConnectionLost) }
        if readsDiagnostics {
            connection.hasReadDiagnostics = true
            if let last = sharedReads.lastSharedStatement { return rerunForDiagnostics(last, before: statement) }
        }
        // A connection that the session can keep is cheaper than a lane, because its next statements take the direct path.
        let mayKeepConnection: Bool = scope.connectionHold.isActive || scope.state.isDriverClient && connection.mayRetainForDirectPath
        if !mayKeepConnection, !connection.hasReadDiagnostics, sharedReads.runOnLaneIfSuitable(statement, login: connection.loginAccount) { return }
        if statement.statement.form.executesStatement { giveUpSharedRead() }
        // A USE can start from a connection in any database.
        let database = scope.localState.database ?? (statement.statement.onlyChangesDatabase && scope.localState.settingsToReplay == nil ? [] : nil)
        connection.acquireLease(for: statement, account: connection.loginAccount, database: database, preferred: connection.lastPooledConnectionID) {
            [self] in
            prepareConnectionAndRun($0, for: statement)
        }
    }

    /// Gives up the counts of a last read that ran on a lane, which only running it again could restore.
    func giveUpSharedRead() { if sharedReads.lastSharedStatement.take() != nil { scope.localState.diagnosticsLost() } }

    /// Answers a driver's first USE without the server, if the same account recently used that database, or if its password has expired.
    /// The server accepts a database in such an account's handshake, but no USE before the password is changed. Returns whether it answered.
    private func answerInitialUse(_ statement: LocalStatement) -> Bool {
        guard !scope.localState.hasRunStatement, scope.state.isDriverClient, statement.statement.onlyChangesDatabase,
            scope.localState.settingsToReplay == nil, let name = statement.classification.database
        else { return false }
        let isUTF8: Bool = scope.state.loginOptions.charset?.hasPrefix("utf8") != false || name.allSatisfy { $0 < 0x80 }
        if let pinned = connection.pinnedConnection {
            guard pinned.login.isPasswordExpired else { return false }
            connection.hasDeferredDatabase = true
        } else if scope.localState.isBoundToLogin || !isUTF8 || !environment.pool.wasRecentlyUsed(in: name, connection.loginAccount) {
            return false
        }
        scope.localState.databaseChanged(to: name)
        statement.replies.ended(ResultEnd())
        statement.onOutcome(.succeeded())
        return true
    }

    /// Runs a read again to restore its diagnostics, which were on a connection that other sessions have used since.
    private func rerunForDiagnostics(_ read: Statement, before statement: LocalStatement) {
        sharedReads.lastSharedStatement = nil
        runOnSessionConnection(
            LocalStatement(read, replies: DiscardedReplies()) { [self] outcome in
                lastRepeatableRead = nil
                // An error from the database (no code) is itself a diagnostic, so only the node's own errors count as failure.
                if case .failed(.some) = outcome { return statement.refuse(.diagnosticsGone) }
                scope.state.recordDiagnostics(of: read, hasResultSet: true)
                run(statement)
            })
    }

    // MARK: Preparing the connection

    func prepareConnectionAndRun(_ lease: ConnectionLease, for statement: LocalStatement) {
        if let settings = scope.localState.settingsToReplay { return replaySettingsAndRun(settings, lease, statement) }
        let leased = lease.connection
        let facts = statement.classification.sessionFacts
        let isPinned = connection.pinnedConnection != nil
        let wasOthers = !isPinned && leased.residue.lastSessionID != scope.identity.clientNumber
        let hasMoved: Bool = scope.localState.hasRunStatement && !isPinned && (wasOthers || leased.connectionID != connection.lastPooledConnectionID)
        var mustClear: Bool = false
        if facts.contains(.readsDiagnostics) {
            let counts: EarlierCounts =
                hasMoved ? EarlierValues(statement.statement.sql, statement.classification, mode: connection.lexicalMode).counts : []
            // A cleared connection gives the right answer if the last reply had no conditions.
            mustClear = counts == .conditions && !scope.replies.hadConditions
            guard counts.isEmpty || mustClear else {
                connection.releaseUnusedConnection()
                return lastRepeatableRead.map { rerunForDiagnostics($0, before: statement) } ?? statement.refuse(.diagnosticsGone)
            }
            lastRepeatableRead = nil
        }
        // A read that ran on a lane can still run again.
        if hasMoved, sharedReads.lastSharedStatement == nil { scope.localState.diagnosticsLost() }
        guard !isPinned, mustClear || mayRevealLeftoverState(leased, to: facts, wasOthers: wasOthers) else {
            return selectDatabaseAndRun(lease, statement)
        }
        lease.resetConnection { [self] in if checkSetupResult($0, statement) { selectDatabaseAndRun(lease, statement) } }
    }

    private func mayRevealLeftoverState(_ leased: MariaDBConnection, to facts: SessionFacts, wasOthers: Bool) -> Bool {
        if wasOthers,
            leased.residue.needsReset || leased.residue.hasDiagnostics || !facts.isDisjoint(with: Self.factsSeeingLastStatement)
                || environment.sharedState.schema.mayHaveSessionView
        {
            return true
        }
        if wasOthers || leased.residue.servedSeveralSessions, !facts.isDisjoint(with: Self.factsSeeingSequenceValues) { return true }
        // The connection may have older sequence values of this session.
        if facts.contains(.readsLastSequenceValue), scope.localState.sequenceValues.wereLastDrawn(awayFrom: leased.sequencePlace) { return true }
        return facts.contains(.readsLastGTID) && leased.session.lastGTID != scope.localState.lastGTID
    }

    /// Sends USE and waits for its reply, because the statement must not run in the wrong database if the USE fails.
    private func selectDatabaseAndRun(_ lease: ConnectionLease, _ statement: LocalStatement) {
        guard let database = scope.localState.database, lease.connection.session.database != database, !statement.statement.onlyChangesDatabase else {
            return checkCallAndRun(statement, lease)
        }
        guard connection.hasDeferredDatabase else {
            return lease.use(database: database) { [self] in if checkSetupResult($0, statement) { checkCallAndRun(statement, lease) } }
        }
        // The name is still as the client has written it.
        lease.query(SQLText.useStatement(database)) { [self] result in
            // The connection has no database, so the statement that changes the password cannot use a wrong one.
            if case .failure(let error) = result, error.number == Self.expiredPasswordErrorNumber { return checkCallAndRun(statement, lease) }
            connection.hasDeferredDatabase = false
            if checkSetupResult(result, statement) { checkCallAndRun(statement, lease) }
        }
    }

    /// A setting that affects DDL blocks a CALL unless the schema shows that the procedure cannot reach any DDL.
    private func checkCallAndRun(_ statement: LocalStatement, _ lease: ConnectionLease) {
        guard statement.classification.sessionFacts.contains(.callsRoutine), environment.role == .master,
            let refusal = SessionGate(scope: scope, connection: connection).refusalIfCallReachesDDL(statement.statement)
        else { return runner.run(statement, lease) }
        let text: Mentions = statement.statement.mentions(in: scope.localState.database, mode: connection.lexicalMode)
        environment.check(text, reaches: .defines, along: .routines) { [self] mayDefine in
            guard lease.isActive else { return }
            guard mayDefine != false else { return runner.run(statement, lease) }
            connection.pinOrReleaseConnection()
            statement.refuse(refusal)
        }
    }

    /// Returns whether a query that sets up the connection succeeded. If it failed, refuses the statement.
    private func checkSetupResult(_ result: Result<SmallResult, DatabaseError>, _ statement: LocalStatement) -> Bool {
        guard case .failure(let error) = result else { return true }
        connection.releaseUnusedConnection()
        // As in MariaDB, a session whose current database was dropped has no current database.
        if error.number == Self.unknownDatabaseErrorNumber { scope.localState.databaseChanged(to: nil) }
        if error.lostConnection {
            statement.refuseOrWait(error.replyBeforeStatement, environment)
        } else {
            statement.refuse(error.replyBeforeStatement)
        }
        return false
    }

    /// Replays the session's settings on a cleared connection, pins that connection, and then runs the statement.
    private func replaySettingsAndRun(_ settings: [[UInt8]], _ lease: ConnectionLease, _ statement: LocalStatement) {
        func proceed(after setting: [UInt8]?, _ result: Result<SmallResult, DatabaseError>, remaining: ArraySlice<[UInt8]>) {
            if case .failure(let error) = result {
                if let setting, !error.lostConnection { scope.localState.dropRejectedSetting(setting) }
                connection.discardUnusedConnection()
                let reply = error.replyBeforeStatement
                guard !error.lostConnection else { return statement.refuseOrWait(reply, environment) }
                return statement.refuse(reply.addingContext("a setting of this session's; this was not run"))
            }
            if let next = remaining.first { return lease.query(next) { proceed(after: next, $0, remaining: remaining.dropFirst()) } }
            // A replayed setting that refers to a server variable may now give a different lexical mode.
            let assumedOverrides = connection.sessionOverrides
            guard connection.pinAfterReplay(on: lease.connection) else {
                connection.discardWithSessionState(lease.connection)
                return statement.refuse(.localStateLost)
            }
            connection.endLease()
            // The effect on DDL of settings that were made on a former master is known only now, so the gate must decide again.
            if environment.role == .master, statement.mayBeRerouted, statement.classification.isWrite, connection.sessionOverrides != assumedOverrides
            {
                return statement.onOutcome(.rejected(ReplyError(.notReady, "the master has changed, and this was not run; send it again")))
            }
            run(statement)
        }
        lease.resetConnection { proceed(after: nil, $0, remaining: settings[...]) }
    }

    // MARK: Other requests

    func storeCommitID(_ id: TransactionID, done: @escaping (ReplyError?) -> Void) {
        // The COMMIT would otherwise follow without an ID, and nothing could then show that it has not run.
        if let pinned = connection.pinnedConnection, connection.lease == nil, !pinned.isOpen {
            connection.discardWithSessionState(pinned)
            return done(.localConnectionLost(.closed, hadState: true))
        }
        guard let pinned = connection.pinnedConnection, connection.lease == nil, pinned.inTransaction, pinned.transaction == nil,
            scope.state.acceptsCommitID
        else { return done(ReplyError(.badRequest, "no transaction is open here that could get an id")) }
        TransactionIDRecorder(scope: scope, connections: connection, lease: connection.beginLease(on: pinned)).storeBeforeCommit(id, done: done)
    }

    func interrupt() -> Bool { connection.interrupt() }

    func resumeReply() {
        connection.lease?.connection.resume()
        sharedReads.resume()
    }

    var fileReceiver: (any FileReceiver)? { connection.lease?.connection }

    var canGiveUpConnection: Bool {
        guard connection.lease == nil, !scope.connectionHold.isActive else { return false }
        return connection.diagnosticsConnection != nil || scope.state.canSuspend(connectionFacts)
    }

    func giveUpConnection() {
        if connection.diagnosticsConnection != nil { return connection.releaseDiagnosticsConnection() }
        scope.state.suspendConnection()
        connection.suspendPinnedConnection()
    }

    /// Gives up a pinned connection that broke during a statement. The next connection receives its settings.
    func giveUpLeasedConnection() {
        connection.endLease()
        scope.state.suspendConnection()
        connection.suspendPinnedConnection()
    }

    func closeConnections() {
        connection.closePinnedConnection()
        closeSecondaryConnections()
    }

    func reset(keepsLogin: Bool) {
        connection.reset(keepsLogin: keepsLogin)
        closeSecondaryConnections()
        environment.pool.resetIdleConnections(leftBy: scope.identity.clientNumber)
        sharedReads.lastSharedStatement = nil
        lastRepeatableRead = nil
    }

    func close() {
        sharedReads.close()
        connection.close()
        closeSecondaryConnections()
        environment.pool.resetIdleConnections(leftBy: scope.identity.clientNumber)
    }

    private func closeSecondaryConnections() {
        privilegedConnections.take()?.close()
        connection.releaseDiagnosticsConnection()
    }
}

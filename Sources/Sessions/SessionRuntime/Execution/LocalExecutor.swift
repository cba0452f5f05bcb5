import Authentication
import ClusterModel
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import SchemaCatalog
import SessionMachine
import StatementGate

/// Runs a session's statements on this node's own database, and brings a new connection into the session's state.
final class LocalExecutor: StatementExecutor {
    /// ER_BAD_DB_ERROR
    private static let unknownDatabaseErrorNumber: UInt32 = 1049
    /// ER_MUST_CHANGE_PASSWORD
    private static let expiredPasswordErrorNumber: UInt32 = 1820
    /// ER_ACCESS_DENIED_ERROR, ER_ACCESS_DENIED_NO_PASSWORD_ERROR and ER_ACCOUNT_HAS_BEEN_LOCKED
    private static let deniedLoginErrorNumbers: Set<UInt32> = [1045, 1698, 4151]

    let connection: SessionConnection
    let parking: SessionParking
    let pipelinedReads: PipelinedReads
    private let scope: SessionScope
    /// Created when a statement first needs more privileges than the shared client account has.
    private(set) var privilegedConnections: PrivilegedConnections?

    init(_ scope: SessionScope) {
        self.scope = scope
        connection = SessionConnection(scope)
        parking = SessionParking(scope, connection)
        pipelinedReads = PipelinedReads(scope, connection)
        pipelinedReads.runAlone = { [unowned self] in run($0) }
    }

    private var environment: SessionEnvironment { scope.environment }
    var runner: StatementRunner { StatementRunner(scope: scope, connections: connection, executor: self) }

    var connectionFacts: LocalConnection {
        var facts = LocalConnection()
        facts.lexicalMode = connection.lexicalMode
        facts.holdsServerLocks = privilegedConnections?.holdsLocks ?? false
        facts.exists = connection.usableConnection != nil
        guard let pinned = connection.owned, !scope.localPins.isEmpty else { return facts }
        facts.status = pinned.isOpen ? .pinned : .pinnedButClosed
        facts.hasTransactionID = pinned.transaction != nil
        facts.isSQLAutoIsNullOn = environment.role == .slave && pinned.session.isSQLAutoIsNullOn
        return facts
    }

    /// The connection on which a plain statement can run without preparation, if the session has one.
    var readyConnection: MariaDBConnection? {
        guard connection.lease == nil, privilegedConnections?.isInUse != true, let owned = connection.usableConnection,
            owned.transaction == nil, owned.session.database == scope.localState.database,
            environment.role == .master || !owned.session.isSQLAutoIsNullOn
        else { return nil }
        switch connection.account.change {
        case nil, .password?: return owned
        case .privileges?: return parkingCost == nil ? owned : nil
        case .locked?, .dropped?: return nil
        }
    }

    /// It is nil if the session must keep its connection.
    var parkingCost: SessionParking.Cost? { privilegedConnections?.holdsLocks == true ? nil : parking.cost }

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
        run(
            LocalStatement(Statement(sql, .withoutEffects, form: .preparation), replies: replies) {
                done(replies.error, $0)
            }
        )
    }

    func run(_ statement: LocalStatement) {
        if let error = connection.account.refusal(isDriver: scope.state.isDriverClient) {
            return endSession(statement, error)
        }
        let readsDiagnostics: Bool = statement.classification.sessionFacts.contains(.readsDiagnostics)
        if connection.dropIfUnusable(), readsDiagnostics { return statement.refuse(.diagnosticsGone) }
        // A connection keeps the global privileges of its login, and those of the database that it has entered.
        if connection.account.change == .privileges, let cost = parkingCost, cost == .none || !readsDiagnostics {
            return parking.park { [self] in run(statement) }
        }
        // The node has no privileged accounts in an external database. Pending settings must first be replayed on the
        // session's own connection.
        if !scope.identity.hasAccount, scope.localState.settingsToReplay == nil,
            environment.settings.database.mode == .private
        {
            if privilegedConnections == nil, statement.classification.adminScope != nil {
                privilegedConnections = PrivilegedConnections(scope, connection, self)
            }
            if privilegedConnections?.handleIfPrivileged(statement) == true { return }
        }
        if let copy = connection.copiedConditions, statement.statement.form.executesStatement,
            scope.state.hasCopiedConditions
        {
            if copy.isMarked, readsDiagnostics || !environment.hasNoCountReaders,
                let owned = connection.usableConnection
            {
                return checkMarker(in: owned, before: statement)
            }
            if readsDiagnostics { return run(statement, with: copy) }
        }
        if !scope.state.isDriverClient, let ready = readyConnection, pipelinedReads.runIfSuitable(statement, on: ready)
        {
            return
        }
        runOnSessionConnection(statement)
    }

    /// Finds out whether a statement has replaced the copied conditions. The connection then has the right ones.
    private func checkMarker(in owned: MariaDBConnection, before statement: LocalStatement) {
        let lease: ConnectionLease = connection.beginLease(on: owned)
        StateReader(scope: scope, lease: lease).saveRowCount()
        connection.copyConditions(of: owned)
        lease.query("DO 0") { [self] _ in
            if connection.copiedConditions?.hasFoundMarker == false { scope.state.conditionsCopied(false) }
            connection.endUse()
            run(statement)
        }
    }

    private func run(_ statement: LocalStatement, with conditions: CopiedConditions) {
        let mode: LexicalMode = connection.lexicalMode
        let access: ServerStatus = connection.owned?.status.intersection(.inReadOnlyTransaction) ?? []
        if conditions.answer(statement, status: scope.state.statusFlags(reported: nil, mode: mode).union(access)) {
            scope.localState.saveRowCount(-1)
            return statement.onOutcome(.succeeded())
        }
        guard let text = conditions.substituting(in: statement.statement, mode: mode) else {
            return statement.refuse(.diagnosticsGone)
        }
        var substituted: LocalStatement = statement
        substituted.statement = text
        runOnSessionConnection(substituted)
    }

    private func endSession(_ statement: LocalStatement, _ error: ReplyError) {
        if let owned = connection.owned { connection.discardWithSessionState(owned) }
        scope.endsAfterReply = true
        statement.refuse(error)
    }

    func runOnSessionConnection(_ statement: LocalStatement) {
        if answerInitialUse(statement) { return }
        if let owned = connection.owned {
            return prepareConnectionAndRun(connection.beginLease(on: owned), for: statement)
        }
        if scope.localState.isBoundToLogin { return statement.refuse(.loginConnectionLost) }
        connection.acquire { [self] result in
            do throws(PoolError) {
                prepareConnectionAndRun(connection.beginLease(on: try result.get()), for: statement)
            } catch {
                if case .refused(let denial) = error, scope.identity.hasAccount,
                    Self.deniedLoginErrorNumbers.contains(denial.number)
                {
                    return endSession(statement, error.reply)
                }
                statement.refuseOrWait(error.reply, environment)
            }
        }
    }

    /// Gives a session with an account its connection before its first statement, if one is free. Its password may
    /// change at any time.
    func connectEarly(done: @escaping () -> Void) {
        guard scope.identity.hasAccount, connection.owned == nil, environment.role == .master,
            !environment.isLosingDatabase, environment.pool.hasRoom(for: connection.loginAccount)
        else { return done() }
        connection.acquire { [self] _ in
            connection.endUse()
            done()
        }
    }

    /// Answers the first USE of a driver whose password has expired. The server accepts a database in such an account's
    /// handshake, but no USE before the password is changed. Returns whether it answered.
    private func answerInitialUse(_ statement: LocalStatement) -> Bool {
        guard connection.owned?.login.isPasswordExpired == true, !scope.localState.hasRunStatement,
            scope.state.isDriverClient, scope.localState.settingsToReplay == nil,
            let name = statement.classification.database
        else { return false }
        connection.hasDeferredDatabase = true
        scope.localState.databaseChanged(to: name)
        statement.replies.ended(ResultEnd())
        statement.onOutcome(.succeeded())
        return true
    }

    // MARK: Preparing the connection

    func prepareConnectionAndRun(_ lease: ConnectionLease, for statement: LocalStatement) {
        parking.statementWillRun()
        if scope.localState.savedFoundRows > 0, lease.connection.pool === environment.pool {
            connection.enforce(
                SessionParking.restoringSQL(foundRows: scope.localState.takeSavedFoundRows()),
                on: lease.connection
            )
        }
        if let settings = scope.localState.settingsToReplay {
            return replaySettingsAndRun(settings[...], lease, statement)
        }
        selectDatabaseAndRun(lease, statement)
    }

    /// Sends USE and waits for its reply, because the statement must not run in the wrong database if the USE fails.
    private func selectDatabaseAndRun(_ lease: ConnectionLease, _ statement: LocalStatement) {
        guard let database = scope.localState.database, lease.connection.session.database != database,
            !statement.statement.onlyChangesDatabase
        else {
            return checkCallAndRun(statement, lease)
        }
        guard connection.hasDeferredDatabase else {
            return lease.use(database: database) { [self] in
                if checkSetupResult($0, statement) { checkCallAndRun(statement, lease) }
            }
        }
        // The name is still as the client has written it.
        lease.query(SQLText.useStatement(database)) { [self] result in
            // The connection has no database, so the statement that changes the password cannot use a wrong one.
            if case .failure(let error) = result, error.number == Self.expiredPasswordErrorNumber {
                return checkCallAndRun(statement, lease)
            }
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
            connection.statementEnded()
            statement.refuse(refusal)
        }
    }

    /// Returns whether a query that sets up the connection succeeded. If it failed, refuses the statement.
    private func checkSetupResult(_ result: Result<SmallResult, DatabaseError>, _ statement: LocalStatement) -> Bool {
        guard case .failure(let error) = result else { return true }
        connection.endUse()
        // As in MariaDB, a session whose current database was dropped has no current database.
        if error.number == Self.unknownDatabaseErrorNumber { scope.localState.databaseChanged(to: nil) }
        if error.lostConnection {
            statement.refuseOrWait(error.replyBeforeStatement, environment)
        } else {
            statement.refuse(error.replyBeforeStatement)
        }
        return false
    }

    /// Replays the session's settings on its new connection, and then runs the statement.
    private func replaySettingsAndRun(
        _ settings: ArraySlice<[UInt8]>,
        _ lease: ConnectionLease,
        _ statement: LocalStatement
    ) {
        guard let setting = settings.first else { return runAfterReplay(statement, lease) }
        lease.query(setting) { [self] result in
            guard case .failure(let error) = result else {
                return replaySettingsAndRun(settings.dropFirst(), lease, statement)
            }
            connection.endLease()
            connection.release()
            scope.localState.diagnosticsLost()
            guard !error.lostConnection else { return statement.refuseOrWait(error.replyBeforeStatement, environment) }
            scope.localState.dropRejectedSetting(setting)
            statement.refuse(error.reply.addingContext("a setting of this session's; this was not run"))
        }
    }

    private func runAfterReplay(_ statement: LocalStatement, _ lease: ConnectionLease) {
        // A replayed setting that refers to a server variable may now give a different lexical mode.
        let assumedOverrides = connection.sessionOverrides
        guard connection.settingsReplayed(on: lease.connection) else {
            connection.discardWithSessionState(lease.connection)
            return statement.refuse(.localStateLost)
        }
        connection.endLease()
        // The effect on DDL of settings that were made on a former master is known only now, so the gate must decide
        // again.
        if environment.role == .master, statement.mayBeRerouted, statement.classification.isWrite,
            connection.sessionOverrides != assumedOverrides
        {
            return statement.onOutcome(
                .rejected(ReplyError(.notReady, "the master has changed, and this was not run; send it again"))
            )
        }
        run(statement)
    }

    // MARK: Other requests

    func storeCommitID(_ id: TransactionID, done: @escaping (ReplyError?) -> Void) {
        // The COMMIT would otherwise follow without an ID, and nothing could then show that it has not run.
        if let pinned = connection.owned, connection.lease == nil, !pinned.isOpen {
            connection.discardWithSessionState(pinned)
            return done(.localConnectionLost(.closed, hadState: true))
        }
        guard let pinned = connection.owned, connection.lease == nil, pinned.inTransaction, pinned.transaction == nil,
            scope.state.acceptsCommitID
        else { return done(ReplyError(.badRequest, "no transaction is open here that could get an id")) }
        TransactionIDRecorder(scope: scope, connections: connection, lease: connection.beginLease(on: pinned))
            .storeBeforeCommit(id, done: done)
    }

    func interrupt() -> Bool { connection.interrupt() }

    func resumeReply() { connection.lease?.connection.resume() }

    var fileReceiver: (any FileReceiver)? { connection.lease?.connection }

    /// Gives up a connection that broke during a statement. The next connection receives its settings.
    func giveUpLeasedConnection() {
        connection.endLease()
        scope.state.suspendConnection()
        connection.suspend()
    }

    func closeConnections() {
        connection.release()
        privilegedConnections.take()?.close()
    }

    func reset(keepsLogin: Bool, keepsConnection: Bool = false) {
        connection.reset(
            keepsLogin: keepsLogin,
            keepsConnection: keepsConnection && privilegedConnections?.isInUse != true
        )
        privilegedConnections.take()?.close()
    }

    func close() {
        pipelinedReads.close()
        connection.close()
        privilegedConnections.take()?.close()
    }
}

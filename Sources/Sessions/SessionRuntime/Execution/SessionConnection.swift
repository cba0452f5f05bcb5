import Authentication
import ClusterModel
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// Owns the database connection that a session uses. A session without state takes any pooled connection for each statement. A session
/// with state stays pinned to one until that state is gone.
final class SessionConnection {
    private(set) var pinnedConnection: MariaDBConnection? { didSet { if mayHoldNamedLocks || isListedAsLockHolder { updateLockHolder() } } }
    private var isListedAsLockHolder = false
    private(set) var lease: ConnectionLease?
    private(set) var lastPooledConnectionID: UInt?
    /// Whether the session has ever read a previous statement's warnings or counts. If so, its reads no longer use shared connections.
    var hasReadDiagnostics = false
    /// The connection that has the last statement's warnings or counts. It is kept until another session needs it.
    private(set) var diagnosticsConnection: MariaDBConnection? {
        didSet { environment.sharedState.adjustCount(retainedConnections: (diagnosticsConnection == nil ? 0 : 1) - (oldValue == nil ? 0 : 1)) }
    }
    /// Whether the session has a database that its connection has not entered yet, because the account's password has expired.
    var hasDeferredDatabase: Bool = false
    private let scope: SessionScope
    private var poolTicket: PoolTicket?
    private var roleChangeCountAtTicket: Int = 0
    /// The lexical mode and overrides of a suspended session, kept until its settings are replayed.
    private var suspendedSettingEffects: (mode: LexicalMode, shape: SessionOverrides)?
    /// The session's mode while a privileged statement runs on another connection, which gets a copy of the settings.
    var parkedLexicalMode: LexicalMode?
    private var modeCache = LexicalModeCache()

    init(_ scope: SessionScope) { self.scope = scope }

    private var environment: SessionEnvironment { scope.environment }
    var currentConnection: MariaDBConnection? { lease?.connection ?? pinnedConnection }

    /// The connection that ran the session's last statement, if the session still holds it and may use it for any statement.
    var heldConnection: MariaDBConnection? {
        guard lease == nil, let held = pinnedConnection ?? diagnosticsConnection, held.isOpen,
            held.residue.lastSessionID == scope.identity.clientNumber
        else { return nil }
        guard pinnedConnection == nil else { return diagnosticsConnection == nil ? held : nil }
        environment.pool.checkPrivilegeGeneration()
        return environment.pool.isCurrent(held) ? held : nil
    }

    var lastConnectionID: UInt? { pinnedConnection?.connectionID ?? lastPooledConnectionID }
    var isWaitingForPool: Bool { poolTicket != nil }

    /// The account and options that the session's connections log in with.
    var loginAccount: DatabaseAccount? {
        scope.state.loginOptions.isAllDefaults
            ? scope.identity.account : (scope.identity.account ?? environment.clientAccount)?.with(scope.state.loginOptions)
    }

    var lexicalMode: LexicalMode {
        if let pinnedConnection { return modeCache.mode(of: pinnedConnection, default: defaultLexicalMode) }
        return parkedLexicalMode ?? suspendedSettingEffects?.mode ?? defaultLexicalMode
    }

    private var defaultLexicalMode: LexicalMode {
        var mode = scope.state.loginLexicalMode ?? environment.lexicalMode
        if let charset = scope.state.loginCharset { mode.charset = charset }
        return mode
    }

    /// The session's deviations from the server's defaults that affect DDL.
    var sessionOverrides: SessionOverrides {
        if pinnedConnection == nil, let suspendedSettingEffects { return suspendedSettingEffects.shape }
        let defaults = environment.defaults
        let changed = pinnedConnection?.session.variables.filter {
            !SessionVariables.kinds(affectedBy: $0.key).isEmpty && defaults.variableDefaults.differs($0.key, $0.value)
        }
        return SessionOverrides(variables: changed?.keys.sorted() ?? [], sqlMode: pinnedConnection?.session.sqlMode ?? defaults.sqlMode)
    }

    // MARK: Leases

    func beginLease(on connection: MariaDBConnection) -> ConnectionLease {
        let new = ConnectionLease(connection, environment)
        lease = new
        return new
    }

    /// Leases a pooled connection, or refuses the statement if there is none.
    func acquireLease(
        for statement: LocalStatement, account: DatabaseAccount?, database: [UInt8]?, preferred: UInt?, then next: @escaping (ConnectionLease) -> Void
    ) {
        var isAnswered = false
        let ticket = environment.pool.acquire(account: account, database: database, preferred: preferred) { [self] result in
            isAnswered = true
            self.poolTicket = nil
            switch result {
            case .success(let connection): next(beginLease(on: connection))
            case .failure(let error): statement.refuseOrWait(error.reply, environment)
            }
        }
        if !isAnswered { (poolTicket, roleChangeCountAtTicket) = (ticket, environment.conditions.roleChangeCount) }
    }

    /// A statement that was routed to the master must not wait for that node's database to return as a slave's. It is routed again.
    func endWaitIfNoLongerMaster() {
        guard let poolTicket, environment.conditions.roleChangeCount != roleChangeCountAtTicket, environment.conditions.notReadyError != nil else {
            return
        }
        environment.pool.failWaitingRequest(poolTicket)
    }

    /// Ends the lease without pinning, releasing or closing its connection.
    @discardableResult func endLease() -> MariaDBConnection? {
        let ended = lease.take()
        ended?.end()
        return ended?.connection
    }

    /// Ends the lease after a statement: pins the connection if it holds state, and releases it otherwise.
    func pinOrReleaseConnection(retainingDiagnostics: Bool = false) {
        guard let connection = endLease() else { return }
        revertForbiddenSettings(connection)
        scope.localState.statementEnded()
        if connection.session.database != nil { hasDeferredDatabase = false }
        if !hasDeferredDatabase { scope.localState.databaseChanged(to: connection.session.database) }
        connection.residue.lastSessionID = scope.identity.clientNumber
        pinOrRelease(connection, retainingDiagnostics: retainingDiagnostics)
    }

    /// Takes `heldConnection` into use without a lease. `beginLease` or `pinOrRelease` follows.
    func useHeldConnection() { if diagnosticsConnection != nil { diagnosticsConnection = nil } }

    /// Whether so little of the pool is in use that a session may keep a connection that it does not need.
    var mayRetainConnection: Bool { environment.pool.inUseCount < environment.pool.limits.connectionsMax / 2 }
    var mayRetainForDirectPath: Bool { mayRetainConnection && !environment.pool.hasSlotShortage }

    func pinOrRelease(_ connection: MariaDBConnection, retainingDiagnostics: @autoclosure () -> Bool) {
        // A connection that broke during the node's own queries is treated as if it had broken just after them. If it held state, it stays
        // pinned, so that the next statement reports the loss.
        scope.localState.recordServerStatus(
            inTransaction: connection.status.contains(.inTransaction), autocommit: connection.status.contains(.autocommit),
            hasCursors: connection.hasOpenCursors, writes: connection.session.transactionWrites)
        guard scope.localPins.isEmpty else {
            if pinnedConnection !== connection || mayHoldNamedLocks || isListedAsLockHolder { pinnedConnection = connection }
            return
        }
        guard connection.isOpen else { return discardWithSessionState(connection) }
        pinnedConnection = nil
        lastPooledConnectionID = connection.connectionID
        connection.closeCursors()
        connection.residue.isReserved = scope.state.isDriverClient || hasReadDiagnostics
        guard scope.connectionHold.isStatementFollowed || retainingDiagnostics() else { return environment.pool.release(connection) }
        // The implicit commit before a privileged statement may have retained another connection.
        releaseDiagnosticsConnection()
        diagnosticsConnection = connection
    }

    /// Ends the lease of a connection that the statement never reached.
    func releaseUnusedConnection() { if let connection = endLease(), connection !== pinnedConnection { environment.pool.release(connection) } }

    /// Closes a leased connection that could not be set up, and holds no state of the session.
    func discardUnusedConnection() { if let connection = endLease() { environment.pool.discard(connection) } }

    func discardWithSessionState(_ connection: MariaDBConnection) {
        endLease()
        pinnedConnection = nil
        scope.localState.connectionLost()
        environment.pool.discard(connection)
    }

    /// Ends the lease and leaves its connection to finish the commit in the background. The session loses its state on that connection.
    func orphanRunningCommit() {
        lease?.replyStream?.discardRemainingResults()
        guard let connection = endLease() else { return }
        pinnedConnection = nil
        scope.localState.connectionLost()
        // The statement may be complete already, with only the node waiting for the quorum.
        if connection.inFlightCount == 0 { return environment.pool.discard(connection) }
        environment.orphanedCommits.add(connection)
        connection.resume()
    }

    /// Fails the statement and orphans its commit if that waits too long for a quorum.
    func enforceCommitTimeout(of statement: LocalStatement, _ lease: ConnectionLease, elapsedMs: Int = 0) {
        lease.scheduleCommitTimeoutCheck(elapsedMs: elapsedMs) { [self] position in
            let error = lease.noQuorumError(position, hadState: !scope.localPins.isEmpty)
            orphanRunningCommit()
            statement.refuse(error)
        }
    }

    /// Gives the connection the session's LAST_INSERT_ID(). Functions, triggers and views may read it even if the SQL does not mention it.
    func restoreInsertID(on connection: MariaDBConnection) {
        let id: UInt64 = scope.localState.lastInsertID
        guard connection.residue.claimInsertID(id, for: scope.identity.clientNumber) else { return }
        // The statement need not wait for this SET, which fails only if the connection does.
        connection.query("SET last_insert_id=\(id)") { _ in }
    }

    /// Returns a probe to send behind the statement, if it will probably need one.
    func makeInsertIDProbe(for statement: Statement) -> InsertIDProbe? {
        guard statement.classification.rowChange == .insert, statement.isPlain else { return nil }
        return environment.insertShapes.reportsID(statement, in: scope.localState.database) ? InsertIDProbe() : nil
    }

    func recordInsertID(_ id: UInt64, of statement: Statement) {
        if statement.classification.rowChange == .insert {
            environment.insertShapes.record(statement, in: scope.localState.database, reportedID: id != 0)
        }
    }

    /// Returns nil unless the statement's reply must wait for the marks of sequences.
    func sequenceUse(by statement: Statement, beganNs: UInt64) -> (SequenceUse, SequenceWatch.Keeper)? {
        let shared: SharedClientState = environment.sharedState
        guard shared.sequences.mayConcern(statement.classification) else { return nil }
        let mode: LexicalMode = lexicalMode
        return inPlace(&scope.localState) { shared.sequences.use(by: statement, beganNs: beganNs, $0, mode: mode) }
    }

    // MARK: Pinning

    private var mayHoldNamedLocks: Bool { !scope.localPins.isDisjoint(with: [.advisoryLocks, .assignedVariables]) }

    /// Lets other sessions translate the connection ID that `IS_USED_LOCK()` returns.
    private func updateLockHolder() {
        let holder = mayHoldNamedLocks ? pinnedConnection.flatMap { connection in scope.clientSessionID.map { (connection.connectionID, $0) } } : nil
        isListedAsLockHolder = holder != nil
        environment.sharedState.sessions.setLockHolder(holder, forClient: scope.identity.clientNumber)
    }

    /// The suspended settings were made on the master, where they give this lexical mode.
    func expectLexicalMode(_ mode: LexicalMode) { suspendedSettingEffects?.mode = mode }

    func pinLoginConnection(to connection: MariaDBConnection) {
        pinnedConnection = connection
        scope.localState.markBoundToLogin()
    }

    /// Pins another connection, or none. Returns the one that was pinned before.
    func swapPinnedConnection(_ other: MariaDBConnection?) -> MariaDBConnection? {
        defer { pinnedConnection = other }
        return pinnedConnection
    }

    /// The caller must have recorded the loss or suspension of the session's state already.
    func closePinnedConnection() { if let connection = pinnedConnection.take() { environment.pool.discard(connection) } }

    /// Gives up the pinned connection, and remembers the effects of its settings until they are replayed.
    func suspendPinnedConnection() {
        suspendedSettingEffects = scope.localState.settingsToReplay == nil ? nil : (lexicalMode, sessionOverrides)
        closePinnedConnection()
    }

    /// Pins the connection on which the settings were replayed. Returns false if the lexical mode differs from before the suspension.
    func pinAfterReplay(on connection: MariaDBConnection) -> Bool {
        scope.localState.settingsReplayed()
        pinnedConnection = connection
        guard lexicalMode == suspendedSettingEffects.take()?.mode else { return false }
        revertForbiddenSettings(connection)
        makeReadOnlyOnSlave(connection)
        return true
    }

    /// If the SET fails, the connection is closed, so that no statement runs under autocommit.
    func switchAutocommitOff() {
        pinnedConnection?.query(Statement.autocommitOffSQL) { [weak pinnedConnection] in if case .failure = $0 { pinnedConnection?.close() } }
    }

    /// The server closes a connection that has been idle for a `wait_timeout` that the session or the server has set.
    func keepAlive() {
        guard lease == nil, let pinnedConnection else { return }
        if pinnedConnection.session.variables["wait_timeout"] != nil || scope.serverIdleLimitMs != nil { pinnedConnection.ping() }
    }

    func releaseDiagnosticsConnection() { if let connection = diagnosticsConnection.take() { environment.pool.release(connection) } }

    /// Leases the connection that holds the last statement's diagnostics, if the statement may still use it.
    func leaseDiagnosticsConnection(for statement: Statement) -> ConnectionLease? {
        guard let connection = diagnosticsConnection else { return nil }
        // Reading diagnostics needs no privilege, so outdated privileges do not matter.
        guard connection.isOpen, statement.readsOnlyWarnings || statement.readsOnlyDiagnosticCount || environment.pool.isCurrent(connection) else {
            releaseDiagnosticsConnection()
            return nil
        }
        diagnosticsConnection = nil
        return beginLease(on: connection)
    }

    // MARK: Enforced settings

    /// A session's READ WRITE setting applies only to its transactions on the master. Its transactions on a slave stay read-only.
    func makeReadOnlyOnSlave(_ connection: MariaDBConnection) {
        guard environment.role == .slave else { return }
        connection.query("SET SESSION TRANSACTION READ ONLY") { _ in }
        // SET TRANSACTION can override the session's setting for the next transaction, so that is reset too.
        if !connection.inTransaction { connection.query("SET TRANSACTION READ ONLY") { _ in } }
    }

    private func revertForbiddenSettings(_ connection: MariaDBConnection) {
        guard !connection.session.variables.isEmpty else { return }
        if Charsets.unreadableCharset(of: connection) != nil {
            connection.query("SET NAMES utf8mb4") { _ in }
        } else if !scope.state.isDriverClient, connection.session.variables[Charsets.resultsVariableName] ?? "utf8mb4" != "utf8mb4" {
            // The text protocol cannot say which character set a reply has.
            connection.query("SET SESSION character_set_results=utf8mb4") { _ in }
        }
        // With `unique_checks` off, the server can lose rows that its binlog has.
        if connection.session.variables[SessionVariables.uniqueChecks] == "OFF" {
            connection.query("SET SESSION \(SessionVariables.uniqueChecks)=1") { _ in }
        }
    }

    // MARK: Ending

    /// Kills the running statement, or ends its wait for a pool connection. Returns false if there is neither.
    func interrupt() -> Bool {
        if let lease {
            lease.interrupt()
            return true
        }
        guard let poolTicket else { return false }
        environment.pool.failWaitingRequest(poolTicket)
        return true
    }

    func reset(keepsLogin: Bool) {
        precondition(lease == nil, "a session is reset between statements")
        if let pinnedConnection, keepsLogin, scope.localState.isBoundToLogin {
            environment.pool.resetSession(pinnedConnection) { [self] in
                if case .failure = $0, self.pinnedConnection === pinnedConnection { discardWithSessionState(pinnedConnection) }
            }
        } else {
            closePinnedConnection()
        }
        lastPooledConnectionID = nil
        suspendedSettingEffects = nil
        hasReadDiagnostics = false
        if !keepsLogin { hasDeferredDatabase = false }
    }

    /// Called when the client has disconnected. As on a direct connection, a read is killed and a write runs to its end.
    func close() {
        if let ticket = poolTicket.take() { environment.pool.cancel(ticket) }
        guard let lease else { return closePinnedConnection() }
        let connection = lease.connection
        let mustNotBeKilled: Bool = environment.commitsWaitForQuorum || connection.transaction != nil || lease.mayDefine
        let mayCommit = lease.mayCommit && !connection.upload.isActive && mustNotBeKilled
        if !mayCommit || lease.replyStream?.isReadQuery == true { environment.pool.kill(connection.connectionID) }
        guard !mayCommit else { return orphanRunningCommit() }
        discardWithSessionState(connection)
        DDLRecorder(environment: environment).connectionEnded(lease)
    }
}

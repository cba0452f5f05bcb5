import Authentication
import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import SchemaCatalog
import SessionMachine
import StatementGate

/// Owns the database connection of a session, from its first statement until it ends or is parked.
final class SessionConnection {
    /// Any use of a table clears the warnings. The subquery does not run, so `FOUND_ROWS()` stays.
    static let clearConditionsSQL: String = "DO 0 AND (SELECT 1 FROM information_schema.ENGINES LIMIT 1)"

    /// It stays after it has broken, if the session had state in it, until a statement reports the loss.
    private(set) var owned: MariaDBConnection? { didSet { if owned !== oldValue { ownedChanged() } } }
    private(set) var ownedSinceMs: Int = 0
    private(set) var lease: ConnectionLease?
    let account: SessionAccount
    /// Whether the session has a database that its connection has not entered yet, because the account's password has
    /// expired.
    var hasDeferredDatabase: Bool = false
    /// Whether a routine or a trigger may have created a temporary table in the connection.
    var hasReachedTemporaryTable: Bool = false
    /// The session's mode while a privileged statement runs on another connection, which gets a copy of the settings.
    var parkedLexicalMode: LexicalMode?
    /// It is valid while the session's state `hasCopiedConditions`.
    private(set) var copiedConditions: CopiedConditions?
    /// Called when the connection has broken between two statements, and the session had state in it.
    var onLostWithState: (() -> Void)?
    private let scope: SessionScope
    private var poolWait: (pool: ConnectionPool, ticket: PoolTicket, roleChangeCount: Int)?
    /// The environment's `databaseGeneration`, and the server's defaults, when the session got its connection.
    private var databaseGeneration: Int = 0
    private var variableDefaults: ServerVariableDefaults = ServerVariableDefaults()
    private var globalsGeneration: UInt64 = 0
    /// Whether the client knows the connection's own ID, which no other session may then have.
    private var isOwnIDKnown: Bool = false
    private var isListedAsLockHolder = false
    private var isCountedAsIdle: Bool = false {
        didSet {
            if isCountedAsIdle != oldValue {
                environment.sharedState.adjustCount(retainedConnections: isCountedAsIdle ? 1 : -1)
            }
        }
    }
    /// The lexical mode and overrides of a suspended session, kept until its settings are replayed.
    private var suspendedSettingEffects: (mode: LexicalMode, shape: SessionOverrides)?
    private var modeCache = LexicalModeCache()

    init(_ scope: SessionScope) {
        self.scope = scope
        account = SessionAccount(scope.environment.sharedState.privilegeGeneration)
    }

    private var environment: SessionEnvironment { scope.environment }
    var currentConnection: MariaDBConnection? { lease?.connection ?? owned }
    var isWaitingForPool: Bool { poolWait != nil }

    /// It is the same for connections that have the same privileges, and have inherited the same global values.
    var origin: UInt64 { account.privilegesHash &+ globalsGeneration }

    /// The connection, if it is open and suits the node's role.
    var usableConnection: MariaDBConnection? {
        owned?.isOpen == true && databaseGeneration == environment.databaseGeneration ? owned : nil
    }

    /// Whether the session is between statements, and the pool could give it an equivalent connection.
    var isReplaceable: Bool {
        lease == nil && poolWait == nil && usableConnection != nil && scope.localState.settingsToReplay == nil
            && !isOwnIDKnown && account.canLogIn
    }

    /// The account and options that the session's connections log in with.
    var loginAccount: DatabaseAccount? {
        scope.state.loginOptions.isAllDefaults
            ? scope.identity.account
            : (scope.identity.account ?? environment.clientAccount)?.with(scope.state.loginOptions)
    }

    var lexicalMode: LexicalMode {
        if let mode = suspendedSettingEffects?.mode { return mode }
        if let owned { return modeCache.mode(of: owned, default: defaultLexicalMode) }
        return parkedLexicalMode ?? defaultLexicalMode
    }

    private var defaultLexicalMode: LexicalMode {
        var mode = scope.state.loginLexicalMode ?? environment.lexicalMode
        if let charset = scope.state.loginCharset { mode.charset = charset }
        return mode
    }

    /// The session's deviations from the server's defaults that affect DDL.
    var sessionOverrides: SessionOverrides {
        if let suspendedSettingEffects { return suspendedSettingEffects.shape }
        let defaults = environment.defaults
        guard let owned else { return SessionOverrides(variables: [], sqlMode: defaults.sqlMode) }
        // A connection keeps the global values of its login.
        let inherited: [String: String] = variableDefaults.values(differingFrom: defaults.variableDefaults)
        let changed = inherited.merging(scope.localPins.isEmpty ? [:] : owned.session.variables) { $1 }.filter {
            !SessionVariables.kinds(affectedBy: $0.key).isEmpty && defaults.variableDefaults.differs($0.key, $0.value)
        }
        return SessionOverrides(variables: changed.keys.sorted(), sqlMode: owned.session.sqlMode ?? defaults.sqlMode)
    }

    // MARK: Taking a connection

    /// Takes a connection of the session's account from the pool.
    func acquire(done: @escaping (Result<MariaDBConnection, PoolError>) -> Void) {
        acquire(from: environment.pool, account: loginAccount) { [self] result in
            if case .success(let connection) = result { adopt(connection) }
            done(result)
        }
    }

    func acquire(
        from pool: ConnectionPool,
        account: DatabaseAccount?,
        done: @escaping (Result<MariaDBConnection, PoolError>) -> Void
    ) {
        var isAnswered = false
        let ticket = pool.acquire(account: account) { [self] result in
            isAnswered = true
            poolWait = nil
            done(result)
        }
        if !isAnswered, let ticket { poolWait = (pool, ticket, environment.conditions.roleChangeCount) }
    }

    func adoptLoginConnection(_ connection: MariaDBConnection) {
        adopt(connection)
        scope.localState.markBoundToLogin()
    }

    private func adopt(_ connection: MariaDBConnection) {
        owned = connection
        account.loggedIn(connection.login, from: scope.identity.account?.clientHost)
        ownedSinceMs = EventLoop.nowMs()
        databaseGeneration = environment.databaseGeneration
        globalsInherited()
        isOwnIDKnown = false
        hasReachedTemporaryTable = false
        connection.onLostWhileIdle = { [weak self, unowned connection] in
            connection.discard()
            if self?.dropIfUnusable() == false { self?.onLostWithState?() }
        }
    }

    private func globalsInherited() {
        variableDefaults = environment.defaults.variableDefaults
        globalsGeneration = environment.globalsGeneration
    }

    private func ownedChanged() {
        isCountedAsIdle = false
        let number: UInt64 = scope.identity.clientNumber
        if owned == nil {
            environment.connectionOwners.remove(number)
        } else {
            environment.connectionOwners.insert(number)
        }
        updateLockHolder()
    }

    /// A statement that was routed to the master must not wait for that node's database to return as a slave's. It is
    /// routed again.
    func endWaitIfNoLongerMaster() {
        guard let poolWait, environment.conditions.roleChangeCount != poolWait.roleChangeCount,
            environment.conditions.notReadyError != nil
        else {
            return
        }
        poolWait.pool.failWaitingRequest(poolWait.ticket)
    }

    // MARK: Leases

    func beginLease(on connection: MariaDBConnection) -> ConnectionLease {
        owned = connection
        beginUse()
        let new = ConnectionLease(connection, environment)
        lease = new
        return new
    }

    /// Takes the connection into use without a lease. `beginLease` or `recordStatus` follows.
    func beginUse() { isCountedAsIdle = false }

    /// Ends the lease, and records nothing.
    @discardableResult func endLease() -> MariaDBConnection? {
        let ended = lease.take()
        ended?.end()
        return ended?.connection
    }

    /// Ends the lease of a connection that no statement of the client has reached.
    func endUse() {
        endLease()
        isCountedAsIdle = owned?.pool === environment.pool && scope.localPins.isEmpty
        dropIfUnusable()
    }

    /// Ends the lease after a statement.
    func statementEnded() {
        guard let connection = endLease() else { return }
        revertForbiddenSettings(connection)
        scope.localState.statementEnded()
        if connection.session.database != nil { hasDeferredDatabase = false }
        if !hasDeferredDatabase { scope.localState.databaseChanged(to: connection.session.database) }
        recordStatus(of: connection)
    }

    /// A connection that broke during the node's own queries is treated as if it had broken just after them.
    func recordStatus(of connection: MariaDBConnection) {
        scope.localState.recordServerStatus(
            inTransaction: connection.status.contains(.inTransaction),
            autocommit: connection.status.contains(.autocommit),
            hasCursors: connection.hasOpenCursors,
            writes: connection.session.transactionWrites
        )
        updateLockHolder()
        endUse()
    }

    /// Gives up a connection that is broken or has the setup of another role, unless a statement must first report the
    /// loss of its state.
    ///
    /// Returns whether it did.
    @discardableResult func dropIfUnusable() -> Bool {
        guard lease == nil, let owned, usableConnection == nil, scope.localPins.isEmpty, owned.inFlightCount == 0 else {
            return false
        }
        discardWithSessionState(owned)
        return true
    }

    func discardWithSessionState(_ connection: MariaDBConnection) {
        endLease()
        owned = nil
        scope.localState.connectionLost()
        connection.discard()
    }

    /// Ends the lease and leaves its connection to finish the commit in the background. The session loses its state on
    /// that connection.
    func orphanRunningCommit() {
        lease?.replyStream?.discardRemainingResults()
        guard let connection = endLease() else { return }
        owned = nil
        scope.localState.connectionLost()
        // The statement may be complete already, with only the node waiting for the quorum.
        if connection.inFlightCount == 0 { return connection.discard() }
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

    /// Gives the connection the session's LAST_INSERT_ID(). Functions, triggers and views may read it even if the SQL
    /// does not mention it.
    func restoreInsertID(on connection: MariaDBConnection) {
        let id: UInt64 = scope.localState.lastInsertID
        guard connection.session.insertID != id else { return }
        connection.session.insertID = id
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

    /// Returns nil if a definition must be read first.
    func reach(of statement: Statement) -> SchemaTraits? {
        environment.reachCache.reach(
            of: statement,
            in: scope.localState.database,
            mode: lexicalMode,
            environment.sharedState.schema
        )
    }

    /// Returns nil unless the statement's reply must wait for the marks of sequences.
    func sequenceUse(by statement: Statement, beganNs: UInt64) -> (SequenceUse, SequenceWatch.Keeper)? {
        let shared: SharedClientState = environment.sharedState
        guard shared.sequences.mayConcern(statement.classification) else { return nil }
        let mode: LexicalMode = lexicalMode
        return inPlace(&scope.localState) { shared.sequences.use(by: statement, beganNs: beganNs, $0, mode: mode) }
    }

    // MARK: State in the connection

    /// Lets other sessions translate the connection ID that `IS_USED_LOCK()` returns.
    private func updateLockHolder() {
        let mayHoldNamedLocks: Bool = !scope.localPins.isDisjoint(with: [.advisoryLocks, .assignedVariables])
        guard mayHoldNamedLocks || isListedAsLockHolder else { return }
        let holder =
            mayHoldNamedLocks
            ? owned.flatMap { connection in scope.clientSessionID.map { (connection.connectionID, $0) } } : nil
        isListedAsLockHolder = holder != nil
        environment.sharedState.sessions.setLockHolder(holder, forClient: scope.identity.clientNumber)
    }

    /// Call this before a query of the node's own that uses a table, and before the session is parked.
    func copyConditions(of connection: MariaDBConnection) {
        guard inPlace(&scope.state, { $0.hasLocalConditions }) else { return }
        let earlier: CopiedConditions? = scope.state.hasCopiedConditions ? copiedConditions : nil
        guard earlier?.isMarked != false else { return }
        copiedConditions = CopiedConditions(of: connection, earlier: earlier)
        scope.state.conditionsCopied()
    }

    /// Call this before each statement of the client.
    func markCopiedConditions(in connection: MariaDBConnection) {
        guard let copiedConditions else { return }
        if scope.state.hasCopiedConditions { copiedConditions.mark(connection) } else { self.copiedConditions = nil }
    }

    /// After a rollback, the server keeps the table maps of unchanged non-transactional tables, even through a reset.
    /// It logs them with the connection's next such write, and the slaves stop if one of those tables is gone by then.
    func recordPossibleWrite(_ kind: Classification, on connection: MariaDBConnection) {
        guard connection.isReusable, kind.mayChangeData else { return }
        connection.isReusable = environment.sharedState.schema.traits.isDisjoint(with: [.sequence, .nonTransactional])
    }

    func ownIDWasRead() {
        isOwnIDKnown = true
        owned?.isReusable = false
    }

    /// The suspended settings were made on the master, where they give this lexical mode.
    func expectLexicalMode(_ mode: LexicalMode) { suspendedSettingEffects?.mode = mode }

    /// Uses another connection, or none, in place of the session's own. Returns the one that was in use before.
    func swapConnection(_ other: MariaDBConnection?) -> MariaDBConnection? {
        defer { owned = other }
        return owned
    }

    /// Returns the connection to the pool. The caller must have recorded the loss or suspension of the session's state
    /// already.
    func release() { if let connection = owned.take() { connection.pool?.release(connection) } }

    /// Gives up the connection, and remembers the effects of its settings until they are replayed.
    func suspend() {
        suspendedSettingEffects = scope.localState.settingsToReplay == nil ? nil : (lexicalMode, sessionOverrides)
        release()
    }

    /// Call this when the connection has received the settings. Returns false if the lexical mode differs from before
    /// the suspension.
    func settingsReplayed(on connection: MariaDBConnection) -> Bool {
        scope.localState.settingsReplayed()
        let expected: LexicalMode? = suspendedSettingEffects.take()?.mode
        guard lexicalMode == expected else { return false }
        revertForbiddenSettings(connection)
        makeReadOnlyOnSlave(connection)
        return true
    }

    func switchAutocommitOff() {
        if let owned { enforce(String(decoding: Statement.autocommitOffSQL, as: UTF8.self), on: owned) }
    }

    /// Call this when the client has sent a ping, which sets `ROW_COUNT()` to 0.
    func pingReceived() {
        scope.localState.saveRowCount(0)
        guard lease == nil, let owned else { return }
        // The server closes a connection that has been idle for a `wait_timeout` that the session or the server has
        // set.
        if owned.session.variables["wait_timeout"] != nil || scope.serverIdleLimitMs != nil { owned.ping() }
    }

    // MARK: Enforced settings

    /// No statement waits for such a SET. If it fails, the connection is closed, so that no later statement commits
    /// without it.
    func enforce(_ sql: String, on connection: MariaDBConnection) {
        connection.query(sql) { [weak connection] in if case .failure = $0 { connection?.fail() } }
    }

    /// A session's READ WRITE setting applies only to its transactions on the master. Its transactions on a slave stay
    /// read-only.
    func makeReadOnlyOnSlave(_ connection: MariaDBConnection) {
        guard environment.role == .slave else { return }
        enforce("SET SESSION TRANSACTION READ ONLY", on: connection)
        // SET TRANSACTION can override the session's setting for the next transaction, so that is reset too.
        if !connection.inTransaction { connection.query("SET TRANSACTION READ ONLY") { _ in } }
    }

    private func revertForbiddenSettings(_ connection: MariaDBConnection) {
        guard !connection.session.variables.isEmpty else { return }
        if Charsets.unreadableCharset(of: connection) != nil {
            enforce("SET NAMES utf8mb4", on: connection)
        } else if !scope.state.isDriverClient,
            let results = connection.session.variables[Charsets.resultsVariableName], results != "utf8mb4"
        {
            // The text protocol cannot say which character set a reply has.
            enforce("SET SESSION character_set_results=utf8mb4", on: connection)
        }
        // With `unique_checks` off, the server can lose rows that its binlog has.
        if connection.session.variables[SessionVariables.uniqueChecks] == "OFF" {
            enforce("SET SESSION \(SessionVariables.uniqueChecks)=1", on: connection)
        }
    }

    // MARK: Ending

    /// Kills the running statement, or ends its wait for a pool connection. Returns false if there is neither.
    func interrupt() -> Bool {
        if let lease {
            lease.interrupt()
            return true
        }
        guard let poolWait else { return false }
        poolWait.pool.interrupt(poolWait.ticket)
        return true
    }

    /// Whether a reset of the connection would leave nothing that the node does not know of. A role outlasts a reset.
    var canBeReset: Bool {
        guard environment.role == .master, let usableConnection, usableConnection.transaction == nil else {
            return false
        }
        let mayHaveRole: Bool =
            scope.localState.mayHaveRoutineState && environment.sharedState.schema.traits.contains(.takesLockOrRole)
        return !mayHaveRole
    }

    /// - Parameter keepsConnection: the connection also stays if the session keeps a login that it cannot repeat.
    func reset(keepsLogin: Bool, keepsConnection: Bool) {
        precondition(lease == nil, "a session is reset between statements")
        if let owned, keepsLogin, keepsConnection || scope.localState.isBoundToLogin || !account.canLogIn {
            environment.pool.resetSession(owned) { [self] in
                if case .failure = $0, self.owned === owned { discardWithSessionState(owned) }
            }
            hasReachedTemporaryTable = false
            globalsInherited()
        } else {
            release()
        }
        suspendedSettingEffects = nil
        guard !keepsLogin else { return }
        hasDeferredDatabase = false
        account.loggedOut()
    }

    /// Calls `done` when the database has reset the connection that the session has kept.
    func awaitReset(done: @escaping () -> Void) {
        guard let connection = owned else { return done() }
        connection.query("DO 0") { [self] _ in
            if owned === connection { recordStatus(of: connection) }
            done()
        }
    }

    /// Called when the client has disconnected. As on a direct connection, a read is killed and a write runs to its
    /// end.
    func close() {
        if let wait = poolWait.take() { wait.pool.cancel(wait.ticket) }
        guard let lease else { return release() }
        let connection = lease.connection
        let mustNotBeKilled: Bool = environment.commitsWaitForQuorum || connection.transaction != nil || lease.mayDefine
        let mayCommit = lease.mayCommit && !connection.upload.isActive && mustNotBeKilled
        if !mayCommit || lease.replyStream?.isReadQuery == true { environment.pool.kill(connection.connectionID) }
        guard !mayCommit else { return orphanRunningCommit() }
        discardWithSessionState(connection)
        DDLRecorder(environment: environment).connectionEnded(lease)
    }
}

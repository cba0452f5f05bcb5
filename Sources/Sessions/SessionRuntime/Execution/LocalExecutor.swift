import Authentication
import ClusterModel
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import SessionMachine
import StatementGate

/// Runs a session's statements on this node's own database: chooses a connection and brings it into the session's state.
final class LocalExecutor: StatementExecutor {
    /// A statement with one of these facts may see state that another session's previous statement left in the connection.
    private static let seesLastStatement: SessionFacts = [.readsDiagnostics, .readsUserVariable, .callsRoutine, .callsFunction, .executesPrepared]
    /// A statement with one of these facts may see sequence values that any earlier statement left, even through a default or a trigger.
    private static let seesSequences: SessionFacts = [.readsLastValue, .advancesSequence]
    /// ER_BAD_DB_ERROR
    private static let unknownDatabase: UInt32 = 1049

    let connection: SessionConnection
    let sharedReads: SharedReads
    private let scope: SessionScope
    /// Created when a statement first needs more privileges than the shared client account has.
    private var privileged: PrivilegedConnections?
    /// The last statement of a text protocol session, if it was a plain read. It is run again if the client asks for diagnostics that are gone.
    private var lastRead: Statement?

    init(_ scope: SessionScope) {
        (self.scope, connection, sharedReads) = (scope, SessionConnection(scope), SharedReads(scope))
        sharedReads.runAlone = { [unowned self] in run($0) }
    }

    private var environment: SessionEnvironment { scope.environment }
    private var runner: StatementRunner { StatementRunner(scope: scope, connections: connection, executor: self) }

    var facts: LocalConnection {
        var facts = LocalConnection()
        (facts.mode, facts.holdsServerLocks) = (connection.mode, privileged?.holdsLocks ?? false)
        guard let pinned = connection.pinned else { return facts }
        (facts.status, facts.hasTransactionID) = (pinned.isOpen ? .pinned : .pinnedButClosed, pinned.transaction != nil)
        facts.findsLastInsertedRow = environment.role == .slave && ["ON", "1"].contains(pinned.variables["sql_auto_is_null"])
        return facts
    }

    // MARK: Choosing a connection

    func execute(_ execution: Execution, done: @escaping (ExecutionOutcome) -> Void) {
        var statement = LocalStatement(execution.statement, replies: scope.replies, done: done)
        (statement.idPlan, statement.unknownTableError, statement.mayBeRerouted) = (execution.idPlan, execution.unknownTableError, true)
        run(statement)
    }

    /// Prepares the text without running it. `done` receives the error of that attempt, if any.
    func checkSyntax(_ sql: [UInt8], done: @escaping (ReplyError?, ExecutionOutcome) -> Void) {
        let replies = DiscardedReplies()
        run(LocalStatement(Statement(sql, .effectless, form: .preparation), replies: replies) { done(replies.error, $0) })
    }

    func run(_ statement: LocalStatement) {
        if !statement.kind.facts.contains(.readsDiagnostics) { connection.releaseRetained() }
        // The node has no privileged accounts in an external database. Pending settings must first be replayed on the session's own connection.
        if scope.identity.account == nil, scope.local.settingsToReplay == nil, environment.settings.database.mode == .private {
            if privileged == nil, statement.kind.office != nil { privileged = PrivilegedConnections(scope, connection, self) }
            if privileged?.handle(statement) == true { return }
        }
        if let lease = connection.leaseRetained(for: statement.statement) { return prepare(lease, for: statement) }
        runOnSessionConnection(statement)
    }

    func runOnSessionConnection(_ statement: LocalStatement) {
        let readsDiagnostics = statement.kind.facts.contains(.readsDiagnostics)
        if !readsDiagnostics {
            lastRead = connection.pinned == nil && !scope.state.isDriver && statement.kind.isPlainRead ? statement.statement : nil
        }
        if let pinned = connection.pinned { return prepare(connection.begin(on: pinned), for: statement) }
        if scope.local.isBoundToLogin { return statement.refuse(.loginLost) }
        if answersInitialUse(statement) { return }
        if readsDiagnostics {
            connection.readsDiagnostics = true
            if let last = sharedReads.last { return repeatSilently(last, before: statement) }
        }
        if !connection.readsDiagnostics, sharedReads.share(statement, login: connection.login) { return }
        sharedReads.last = nil
        // A USE can start from a connection in any database.
        let database = scope.local.database ?? (statement.statement.onlyChangesDatabase && scope.local.settingsToReplay == nil ? [] : nil)
        connection.acquire(for: statement, account: connection.login, database: database, preferred: connection.recentID) { [self] in
            prepare($0, for: statement)
        }
    }

    /// Answers a driver's first USE without the server, if the same account recently used that database. Returns whether it answered.
    private func answersInitialUse(_ statement: LocalStatement) -> Bool {
        guard scope.state.isDriver, !scope.local.hasRunStatement, statement.statement.onlyChangesDatabase, scope.local.settingsToReplay == nil,
            let name = statement.kind.database, environment.pool.wasRecentlyUsed(in: name, connection.login)
        else { return false }
        scope.local.database = name
        statement.replies.ended(ResultEnd())
        statement.done(.succeeded())
        return true
    }

    /// Runs a read again to restore its diagnostics, which were on a connection that other sessions have used since.
    private func repeatSilently(_ read: Statement, before statement: LocalStatement) {
        sharedReads.last = nil
        runOnSessionConnection(
            LocalStatement(read, replies: DiscardedReplies()) { [self] outcome in
                lastRead = nil
                // An error from the database (no code) is itself a diagnostic, so only the node's own errors count as failure.
                if case .failed(.some) = outcome { statement.refuse(.diagnosticsGone) } else { run(statement) }
            })
    }

    // MARK: Preparing the connection

    func prepare(_ lease: ConnectionLease, for statement: LocalStatement) {
        if let settings = scope.local.settingsToReplay { return replay(settings, lease, statement) }
        let (leased, facts, isPinned) = (lease.connection, statement.kind.facts, connection.pinned != nil)
        let wasOthers = !isPinned && leased.lastUser != scope.identity.number
        if facts.contains(.readsDiagnostics) {
            guard !scope.local.hasRunStatement || isPinned || !wasOthers && leased.connectionID == connection.recentID else {
                connection.releaseUnused()
                return lastRead.map { repeatSilently($0, before: statement) } ?? statement.refuse(.diagnosticsGone)
            }
            lastRead = nil
        }
        guard !isPinned, mayRevealLeftovers(leased, to: facts, wasOthers: wasOthers) else { return enterDatabase(lease, statement) }
        lease.renew { [self] in if succeeded($0, statement) { enterDatabase(lease, statement) } }
    }

    private func mayRevealLeftovers(_ leased: MariaDBConnection, to facts: SessionFacts, wasOthers: Bool) -> Bool {
        if wasOthers,
            leased.isTainted || leased.hasDiagnostics || !facts.isDisjoint(with: Self.seesLastStatement) || environment.common.views.mayExist
        {
            return true
        }
        if wasOthers || leased.isMixed, !facts.isDisjoint(with: Self.seesSequences) { return true }
        return facts.contains(.readsLastGTID) && leased.lastGTID != scope.local.lastGTID
    }

    /// Sends USE and waits for its reply, because the statement must not run in the wrong database if the USE fails.
    private func enterDatabase(_ lease: ConnectionLease, _ statement: LocalStatement) {
        guard let database = scope.local.database, lease.connection.database != database, !statement.statement.onlyChangesDatabase else {
            return runner.run(statement, lease)
        }
        lease.query(SQLText.use(database)) { [self] in if succeeded($0, statement) { runner.run(statement, lease) } }
    }

    /// Returns whether a query that sets up the connection succeeded. If it failed, refuses the statement.
    private func succeeded(_ result: Result<SmallResult, DatabaseError>, _ statement: LocalStatement) -> Bool {
        guard case .failure(let error) = result else { return true }
        connection.releaseUnused()
        // As in MariaDB, a session whose current database was dropped has no current database.
        if error.number == Self.unknownDatabase { scope.local.database = nil }
        statement.refuse(error.replyBeforeStatement)
        return false
    }

    /// Replays the session's settings on a cleared connection, pins that connection, and then runs the statement.
    private func replay(_ settings: [[UInt8]], _ lease: ConnectionLease, _ statement: LocalStatement) {
        func proceed(after setting: [UInt8]?, _ result: Result<SmallResult, DatabaseError>, remaining: ArraySlice<[UInt8]>) {
            if case .failure(let error) = result {
                if let setting, !error.lostConnection { scope.local.replayRejected(setting) }
                connection.discardUnused()
                let reply = error.replyBeforeStatement
                return statement.refuse(error.lostConnection ? reply : reply.adding("a setting of this session's; this was not run"))
            }
            if let next = remaining.first { return lease.query(next) { proceed(after: next, $0, remaining: remaining.dropFirst()) } }
            // A replayed setting that refers to a server variable may now give a different lexical mode.
            guard connection.resume(on: lease.connection) else {
                connection.lose(lease.connection)
                return statement.refuse(.localStateLost)
            }
            connection.endLease()
            run(statement)
        }
        lease.renew { proceed(after: nil, $0, remaining: settings[...]) }
    }

    // MARK: Other requests

    func storeCommitID(_ id: TransactionID, done: @escaping (ReplyError?) -> Void) {
        guard let pinned = connection.pinned, connection.lease == nil, pinned.inTransaction, pinned.transaction == nil, scope.state.acceptsCommitID
        else { return done(ReplyError(.badRequest, "no transaction is open here that could get an id")) }
        TransactionIDRecorder(scope: scope, connections: connection, lease: connection.begin(on: pinned)).storeBeforeCommit(id, done: done)
    }

    func interrupt() -> Bool { connection.interrupt() }

    func resume() {
        connection.lease?.connection.resume()
        sharedReads.resume()
    }

    var fileReceiver: (any FileReceiver)? { connection.lease?.connection }

    var canGiveUpConnection: Bool { connection.lease == nil && (connection.retained != nil || scope.state.canSuspend(facts)) }

    func giveUpConnection() {
        if connection.retained != nil { return connection.releaseRetained() }
        scope.state.suspend()
        connection.suspend()
    }

    func closeConnections() {
        connection.closePinned()
        closeSecondaryConnections()
    }

    func reset(keepsLogin: Bool) {
        connection.reset(keepsLogin: keepsLogin)
        closeSecondaryConnections()
        environment.pool.renewIdle(leftBy: scope.identity.number)
        (sharedReads.last, lastRead) = (nil, nil)
    }

    func close() {
        sharedReads.close()
        connection.close()
        closeSecondaryConnections()
        environment.pool.renewIdle(leftBy: scope.identity.number)
    }

    private func closeSecondaryConnections() {
        privileged.take()?.close()
        connection.releaseRetained()
    }
}

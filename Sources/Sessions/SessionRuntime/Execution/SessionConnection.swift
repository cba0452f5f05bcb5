import Authentication
import ClusterModel
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// Owns the database connection that a session uses. A session without state takes any pooled connection for each statement. A session
/// with state stays pinned to one until that state is gone.
final class SessionConnection {
    private(set) var pinned: MariaDBConnection?
    private(set) var lease: ConnectionLease?
    private(set) var recentID: UInt?
    /// Whether the session has ever read a previous statement's warnings or counts. If so, its reads no longer use shared connections.
    var readsDiagnostics = false
    /// The connection that has the last statement's warnings or counts. It is kept until another session needs it.
    private(set) var retained: MariaDBConnection? {
        didSet { environment.common.count(retainedConnections: (retained == nil ? 0 : 1) - (oldValue == nil ? 0 : 1)) }
    }
    private let scope: SessionScope
    private var ticket: PoolTicket?
    /// The lexical mode and overrides of a suspended session, kept until its settings are replayed.
    private var suspended: (mode: LexicalMode, shape: SessionOverrides)?
    private var modeCache = LexicalModeCache()

    init(_ scope: SessionScope) { self.scope = scope }

    private var environment: SessionEnvironment { scope.environment }
    var current: MariaDBConnection? { lease?.connection ?? pinned }
    var lastID: UInt? { pinned?.connectionID ?? recentID }
    var isWaitingForPool: Bool { ticket != nil }

    /// The account and options that the session's connections log in with.
    var login: DatabaseAccount? {
        scope.state.options.isAllDefaults ? scope.identity.account : (scope.identity.account ?? environment.clientAccount)?.with(scope.state.options)
    }

    var mode: LexicalMode { pinned.map { modeCache.mode(of: $0, default: defaultMode) } ?? suspended?.mode ?? defaultMode }

    private var defaultMode: LexicalMode {
        var mode = scope.state.options.sqlMode.map { LexicalMode(sqlMode: $0) } ?? environment.lexicalMode
        if let charset = scope.state.options.charset { mode.charset = Charsets.reading(charset) }
        return mode
    }

    /// The session's deviations from the server's defaults that affect DDL.
    var shape: SessionOverrides {
        if pinned == nil, let suspended { return suspended.shape }
        let defaults = environment.defaults
        let changed = pinned?.variables.filter { !SessionVariables.kinds(affectedBy: $0.key).isEmpty && defaults.values.differs($0.key, $0.value) }
        return SessionOverrides(variables: changed?.keys.sorted() ?? [], sqlMode: pinned?.sqlMode ?? defaults.sqlMode)
    }

    // MARK: Leases

    func begin(on connection: MariaDBConnection) -> ConnectionLease {
        let new = ConnectionLease(connection, environment)
        lease = new
        return new
    }

    /// Leases a pooled connection, or refuses the statement if there is none.
    func acquire(
        for statement: LocalStatement, account: DatabaseAccount?, database: [UInt8]?, preferred: UInt?, then next: @escaping (ConnectionLease) -> Void
    ) {
        var isAnswered = false
        let ticket = environment.pool.acquire(account: account, database: database, preferred: preferred) { [self] result in
            (isAnswered, self.ticket) = (true, nil)
            switch result {
            case .success(let connection): next(begin(on: connection))
            case .failure(let error): statement.refuse(error.reply)
            }
        }
        if !isAnswered { self.ticket = ticket }
    }

    /// Ends the lease without pinning, releasing or closing its connection.
    @discardableResult func endLease() -> MariaDBConnection? {
        let ended = lease.take()
        ended?.end()
        return ended?.connection
    }

    /// Ends the lease after a statement: pins the connection if it holds state, and releases it otherwise.
    func settle(retainingDiagnostics: Bool = false) {
        guard let connection = endLease() else { return }
        enforceSettings(connection)
        scope.local.statementEnded()
        scope.local.database = connection.database
        connection.lastUser = scope.identity.number
        guard connection.isOpen else {
            // A closed connection with state stays pinned, so that the next statement reports the loss.
            return scope.local.pins.isEmpty ? lose(connection) : (pinned = connection)
        }
        scope.local.statusReported(
            inTransaction: connection.inTransaction, autocommit: connection.autocommit, hasCursors: connection.hasOpenCursors,
            hasTransactionID: connection.transaction != nil)
        guard scope.local.pins.isEmpty else { return pinned = connection }
        (pinned, recentID) = (nil, connection.connectionID)
        connection.closeCursors()
        connection.isReserved = scope.state.isDriver || readsDiagnostics
        if retainingDiagnostics { retained = connection } else { environment.pool.release(connection) }
    }

    /// Ends the lease of a connection that the statement never reached.
    func releaseUnused() { if let connection = endLease(), connection !== pinned { environment.pool.release(connection) } }

    /// Closes a leased connection that could not be set up, and holds no state of the session.
    func discardUnused() { if let connection = endLease() { environment.pool.discard(connection) } }

    func lose(_ connection: MariaDBConnection) {
        endLease()
        pinned = nil
        scope.local.connectionLost()
        environment.pool.discard(connection)
    }

    /// Ends the lease and leaves its connection to finish the commit in the background. The session loses its state on that connection.
    func orphan() {
        lease?.stream?.abandon()
        guard let connection = endLease() else { return }
        pinned = nil
        scope.local.connectionLost()
        // The statement may be complete already, with only the node waiting for the quorum.
        if connection.inFlight == 0 { return environment.pool.discard(connection) }
        environment.orphanedCommits.add(connection)
        connection.resume()
    }

    /// Fails the statement and orphans its commit if that waits too long for a quorum.
    func watchCommit(of statement: LocalStatement, _ lease: ConnectionLease) {
        lease.watchCommit { [self] position in
            let error = lease.noQuorum(position, hadState: !scope.local.pins.isEmpty)
            orphan()
            statement.refuse(error)
        }
    }

    // MARK: Pinning

    func bind(to connection: MariaDBConnection) {
        pinned = connection
        scope.local.boundToLogin()
    }

    /// Pins another connection, or none. Returns the one that was pinned before.
    func exchangePinned(_ other: MariaDBConnection?) -> MariaDBConnection? {
        defer { pinned = other }
        return pinned
    }

    /// The caller must have recorded the loss or suspension of the session's state already.
    func closePinned() { if let connection = pinned.take() { environment.pool.discard(connection) } }

    /// Gives up the pinned connection, and remembers the effects of its settings until they are replayed.
    func suspend() {
        suspended = scope.local.settingsToReplay == nil ? nil : (mode, shape)
        closePinned()
    }

    /// Pins the connection on which the settings were replayed. Returns false if the lexical mode differs from before the suspension.
    func resume(on connection: MariaDBConnection) -> Bool {
        scope.local.settingsReplayed()
        pinned = connection
        guard mode == suspended.take()?.mode else { return false }
        enforceSettings(connection)
        makeReadOnlyOnSlave(connection)
        return true
    }

    /// If the SET fails, the connection is closed, so that no statement runs under autocommit.
    func switchAutocommitOff() { pinned?.query(Statement.autocommitOff) { [weak pinned] in if case .failure = $0 { pinned?.close() } } }

    func releaseRetained() { if let connection = retained.take() { environment.pool.release(connection) } }

    /// Leases the connection that holds the last statement's diagnostics, if the statement may still use it.
    func leaseRetained(for statement: Statement) -> ConnectionLease? {
        guard let connection = retained else { return nil }
        // Reading diagnostics needs no privilege, so outdated privileges do not matter.
        guard connection.isOpen, statement.readsOnlyWarnings || statement.readsOnlyCount || environment.pool.isCurrent(connection) else {
            releaseRetained()
            return nil
        }
        retained = nil
        return begin(on: connection)
    }

    // MARK: Enforced settings

    /// A session's READ WRITE setting applies only to its transactions on the master. Its transactions on a slave stay read-only.
    func makeReadOnlyOnSlave(_ connection: MariaDBConnection) {
        guard environment.role == .slave else { return }
        connection.query("SET SESSION TRANSACTION READ ONLY") { _ in }
        // SET TRANSACTION can override the session's setting for the next transaction, so that is reset too.
        if !connection.inTransaction { connection.query("SET TRANSACTION READ ONLY") { _ in } }
    }

    private func enforceSettings(_ connection: MariaDBConnection) {
        guard !connection.variables.isEmpty else { return }
        if Charsets.unreadableCharset(of: connection) != nil {
            connection.query("SET NAMES utf8mb4") { _ in }
        } else if !scope.state.isDriver, connection.variables[Charsets.results] ?? "utf8mb4" != "utf8mb4" {
            // The text protocol cannot say which character set a reply has.
            connection.query("SET SESSION character_set_results=utf8mb4") { _ in }
        }
        // With `unique_checks` off, the server can lose rows that its binlog has.
        if connection.variables[SessionVariables.uniqueChecks] == "OFF" {
            connection.query("SET SESSION \(SessionVariables.uniqueChecks)=1") { _ in }
        }
    }

    // MARK: Ending

    /// Kills the running statement, or ends its wait for a pool connection. Returns false if there is neither.
    func interrupt() -> Bool {
        if let lease {
            environment.lookups.query("KILL SOFT QUERY \(lease.connection.connectionID)") { _ in }
            return true
        }
        guard let ticket else { return false }
        environment.pool.waitedTooLong(ticket)
        return true
    }

    func reset(keepsLogin: Bool) {
        precondition(lease == nil, "a session is reset between statements")
        if let pinned, keepsLogin, scope.local.isBoundToLogin {
            environment.pool.renew(pinned) { [self] in if case .failure = $0, self.pinned === pinned { lose(pinned) } }
        } else {
            closePinned()
        }
        (recentID, suspended, readsDiagnostics) = (nil, nil, false)
    }

    /// Called when the client has disconnected. As on a direct connection, a read is killed and a write runs to its end.
    func close() {
        if let ticket = ticket.take() { environment.pool.cancel(ticket) }
        guard let lease else { return closePinned() }
        let connection = lease.connection
        let mayCommit = lease.mayCommit && !connection.isReadingFile && (environment.commitsWait || connection.transaction != nil)
        if !mayCommit || lease.stream?.isQuery == true { environment.pool.kill(connection.connectionID) }
        if mayCommit { orphan() } else { lose(connection) }
    }
}

import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import SessionMachine
import StatementGate

/// A session's use of a database connection for one statement. When the lease ends, its pending callbacks and timers
/// are dropped.
final class ConnectionLease {
    /// The process list shows these states for a commit that waits for a quorum, or waits behind one that does.
    static let commitWaitStates: Set<String> = [
        "Waiting for semi-sync ACK from slave", "Commit", "Waiting for prior transaction to commit",
    ]
    static let commitSQL: [UInt8] = Array("COMMIT AND NO CHAIN NO RELEASE".utf8)
    /// The number of times that a waiting commit is checked within `replication.ackTimeoutMs`.
    private static let checksPerAckTimeout = 4
    private static let killRepeatMs: Int = 100
    private static let killWaitMsMax: Int = 5000

    let connection: MariaDBConnection
    private(set) var isActive = true
    /// Whether the request in flight may commit, in which case it must not simply be killed.
    var mayCommit = false
    /// The connection's variables before the statement, by which the node sees whether a routine changed any.
    var variablesBefore: [String: String] = [:]
    var sqlModeBefore: String?
    /// The user variables that the statement may assign, as found before it has run, and their values after it.
    var variableNames: UserVariableNames?
    var variableCopy: VariableCopy?
    /// Whether the node has set the lock timeout for this statement.
    var pinsLockWait: Bool = false
    /// Whether a kill has arrived. It may have found the connection idle, because the statement still waited for a
    /// check.
    private(set) var wasInterrupted: Bool = false
    /// The record of the statement that was sent, if it may be DDL.
    var pendingDDL: PendingDDL.Entry? { didSet { pendingDDL?.isInFlight = true } }
    /// Whether the statement may be DDL, which must not be killed at any moment.
    private(set) var mayDefine: Bool = false
    /// The global variables that the statement may assign, as far as the node has been told.
    private(set) var announcedGlobals: [String] = []
    /// Set while DDL waits for its locks outside the server's queue.
    var isWaitingAside: Bool = false
    /// The reply that is being received.
    var replyStream: ReplyStream?
    private(set) var quorumWait: AppliedPosition.WaitHandle?
    private let environment: SessionEnvironment
    private var commitCheckTimer: TimerID?

    init(_ connection: MariaDBConnection, _ environment: SessionEnvironment) {
        self.connection = connection
        self.environment = environment
    }

    /// Whether a variable differs from `variablesBefore`, apart from those that the node sets for single statements.
    var hasChangedVariables: Bool { !changedVariableNames.isEmpty }

    var changedVariableNames: [String] {
        var own: Set<String> = [
            "last_insert_id", "identity", "last_gtid", "timestamp", "insert_id", "rand_seed1", "rand_seed2",
        ]
        if pinsLockWait { own.insert(PinnedValues.lockWaitVariable) }
        return connection.session.variables.compactMap {
            !own.contains($0.key) && variablesBefore[$0.key] != $0.value ? $0.key : nil
        }
    }

    /// Returns the error for a statement that must no longer be sent, after the checks that it has waited for.
    func cancellation(of statement: LocalStatement) -> ReplyError? {
        if wasInterrupted, statement.classification.transactionVerb == nil { return .interrupted }
        return statement.pendingDDL?.isExpired == true
            ? ReplyError(.notReady, "this was not run, because the database has restarted") : nil
    }

    /// Kills the statement, unless its commit already waits for the quorum.
    func interrupt() {
        wasInterrupted = true
        connection.isReusable = false
        let ageMs: Int? = replyStream.map { Int((EventLoop.nowNanoseconds() - $0.beganNs) / 1_000_000) }
        let mayOvertake: Bool = ageMs.map { $0 < Self.killRepeatMs } ?? false
        guard let stream = replyStream else { return sendKill(to: nil, mayOvertake: false) }
        whenKillIsSafe(stream) { [self] in sendKill(to: stream, mayOvertake: mayOvertake) }
    }

    private func whenKillIsSafe(_ stream: ReplyStream, _ kill: @escaping () -> Void) {
        guard mayDefine else { return kill() }
        DDLKill(environment: environment, threadID: connection.connectionID).whenSafe {
            if !stream.isFinished { kill() }
        }
    }

    /// A routine's handler or `DO SLEEP()` absorbs an interruption, but not this. It is SOFT, so a commit keeps waiting
    /// for the quorum.
    func killConnection() {
        let kill: () -> Void = { [self] in
            environment.administratorConnection.query("KILL SOFT \(connection.connectionID)") { _ in }
        }
        if let replyStream { whenKillIsSafe(replyStream, kill) } else { kill() }
    }

    /// A KILL names the connection, and hits whatever that runs when it arrives. The next request therefore waits for
    /// it. The server ignores a KILL that arrives before it has read the whole statement, so such a KILL is repeated.
    private func sendKill(to stream: ReplyStream?, mayOvertake: Bool) {
        let isSending: Bool = connection.hasUnsentBytes
        let release: () -> Void = connection.holdRequests(millisecondsMax: Self.killWaitMsMax)
        environment.administratorConnection.query("KILL SOFT QUERY \(connection.connectionID)") { [self] _ in
            release()
            guard let stream, mayOvertake || isSending else { return }
            environment.loop.after(milliseconds: Self.killRepeatMs) { [self] in
                if connection.isOpen, !stream.isFinished {
                    whenKillIsSafe(stream) { [self] in sendKill(to: stream, mayOvertake: isSending) }
                }
            }
        }
    }

    /// Call this before a statement that may be DDL, or may change an account.
    func definitionWillChange() {
        guard isActive, !exchange(&mayDefine, with: true) else { return }
        environment.sharedState.definitionsClock.changeBegan()
        environment.callDelegate({ $1($0.announceDefinitions()) }, done: { (_: Void) in })
    }

    /// Call this before a statement that may assign these global variables.
    func announceGlobals(_ names: [String], done: @escaping () -> Void) {
        announcedGlobals = names
        environment.callDelegate { [id = connection.connectionID] delegate, reply in
            delegate.announceGlobals(names, on: id) { reply(()) }
        } done: { [self] (_: Void) in
            if isActive { done() }
        }
    }

    func end() {
        if isActive, !announcedGlobals.isEmpty {
            let id: UInt = connection.connectionID
            environment.callDelegate({ $1($0.abandonGlobals(on: id)) }, done: { (_: Void) in })
        }
        if isActive, mayDefine { environment.sharedState.definitionsClock.changeEnded() }
        isActive = false
        replyStream = nil
        cancelCommitTimeoutCheck()
        environment.appliedPosition.cancel(quorumWait.take())
    }

    func query(_ sql: [UInt8], done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        connection.query(sql) { [self] in if isActive { done($0) } }
    }

    func query(_ sql: String, done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        query(Array(sql.utf8), done: done)
    }

    func use(database: [UInt8], done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        connection.use(database: database) { [self] in if isActive { done($0) } }
    }

    // MARK: Commits

    /// Commits the open transaction. `done` is called even after the lease has ended, because the node must still
    /// record the commit.
    func commit(done: @escaping (Result<ResultEnd, DatabaseError>) -> Void) {
        connection.execute(Self.commitSQL, ReplyEnd(done))
    }

    /// Calls `done` with nil once a quorum has the position, or with an error after `replication.ackTimeoutMs` without
    /// progress.
    func awaitQuorum(_ position: Position, done: @escaping (ReplyError?) -> Void) {
        guard environment.commitsWaitForQuorum, environment.appliedPosition.value < position else { return done(nil) }
        let timeoutMs: Int = environment.settings.replication.ackTimeoutMs
        let progress: Int = environment.appliedPosition.quorumProgress
        quorumWait = environment.appliedPosition.wait(for: position, milliseconds: timeoutMs, on: environment.loop) {
            [self] isHeld in
            quorumWait = nil
            if !isHeld, environment.commitsWaitForQuorum,
                let limit = environment.appliedPosition.quorumLimit, limit < position,
                progress != environment.appliedPosition.quorumProgress
            {
                return awaitQuorum(position, done: done)
            }
            done(isHeld ? nil : noQuorumError(position))
        }
    }

    /// Advances the applied position to the end of the master's binlog, and then calls `done` unless the lease has
    /// ended.
    func refreshAppliedPosition(done: @escaping () -> Void) {
        let generation = environment.appliedPosition.generation
        environment.administratorConnection.query("SELECT @@GLOBAL.gtid_binlog_pos AS binlog") { [self] result in
            if case .success(let found) = result, let position = Position(list: found["binlog"] ?? ""),
                environment.role == .master, environment.appliedPosition.generation == generation,
                !environment.commitsWaitForQuorum
            {
                environment.appliedPosition.recordPolledPosition(to: position)
            }
            if isActive { done() }
        }
    }

    func noQuorumError(_ position: Position, hadState: Bool = false) -> ReplyError {
        let timeoutMs = environment.settings.replication.ackTimeoutMs
        let state = "; the session's settings and state are gone, and it was reset"
        let message =
            """
            not on enough nodes after \(timeoutMs) ms, so whether this write stays is not known yet: .wait \(position) \
            tells when it does
            """
        return ReplyError(.noQuorum, message + (hadState ? state : ""))
    }

    /// Calls `timedOut` if one commit of the statement has waited for `replication.ackTimeoutMs` for a quorum that
    /// makes no progress. A statement that merely runs long, or a routine that commits many times, does not time out.
    ///
    /// - Parameter seen: the position that the commit was first seen to wait for, and the number of checks that saw it
    ///   since.
    func scheduleCommitTimeoutCheck(
        elapsedMs: Int = 0,
        seen: (position: Position, checks: Int)? = nil,
        timedOut: @escaping (Position) -> Void
    ) {
        let progress: Int = environment.appliedPosition.quorumProgress
        commitCheckTimer = environment.loop.after(milliseconds: Self.commitCheckIntervalMs(environment) - elapsedMs) {
            [self] in
            let state = "(SELECT state FROM information_schema.processlist WHERE id=\(connection.connectionID))"
            environment.administratorConnection.query("SELECT \(state) AS state, @@GLOBAL.gtid_binlog_pos AS binlog") {
                [self] result in
                guard commitCheckTimer != nil else { return }
                guard case .success(let found) = result, let position = Position(list: found["binlog"] ?? ""),
                    let held = environment.appliedPosition.quorumLimit,
                    Self.commitWaitStates.contains(found["state"] ?? ""), position > held,
                    progress == environment.appliedPosition.quorumProgress
                else { return scheduleCommitTimeoutCheck(timedOut: timedOut) }
                let now = seen.flatMap { held < $0.position ? ($0.position, $0.checks + 1) : nil } ?? (position, 1)
                // The commit's own position is unknown until it completes, so the end of the binlog is reported as an
                // upper bound.
                if now.1 >= Self.checksPerAckTimeout {
                    timedOut(position)
                } else {
                    scheduleCommitTimeoutCheck(seen: now, timedOut: timedOut)
                }
            }
        }
    }

    static func commitCheckIntervalMs(_ environment: SessionEnvironment) -> Int {
        max(1, environment.settings.replication.ackTimeoutMs / checksPerAckTimeout)
    }

    func cancelCommitTimeoutCheck() { environment.loop.cancel(commitCheckTimer.take()) }
}

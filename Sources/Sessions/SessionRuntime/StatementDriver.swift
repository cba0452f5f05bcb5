import Authentication
import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// The queue of requests that a session's statements come from.
protocol StatementPipeline: AnyObject {
    var lastRequest: UInt64 { get }
    /// The next request, if it is a text statement.
    var nextStatement: (sql: [UInt8], number: UInt64)? { get }
    /// Begins `nextStatement` while the current statement is still running.
    func beginNextStatement()
    func requestAnswered()
}

/// Performs the actions of a session's `SessionMachine`, and feeds their results back to it. It makes no decisions itself.
final class StatementDriver {
    let local: LocalExecutor
    /// Created when the session first forwards a request.
    private(set) var forwarder: ForwardingExecutor?
    /// Nil once the session is closed, which also breaks the reference cycle.
    var pipeline: (any StatementPipeline)?
    private let scope: SessionScope
    private var positionWait: AppliedPosition.Wait?

    init(_ scope: SessionScope) {
        self.scope = scope
        local = LocalExecutor(scope)
        local.sharedReads.takeNextRead = { [unowned self] in takeNextRead(if: $0) }
    }

    private var environment: SessionEnvironment { scope.environment }
    private var gate: SessionGate { SessionGate(scope: scope, connection: local.connection) }

    private var context: SessionContext {
        SessionContext(
            node: environment.conditions, connection: local.facts, applied: environment.applied.value, lastRequest: pipeline?.lastRequest ?? 0,
            nowMs: EventLoop.nowMs())
    }

    private func executor(at location: Execution.Location) -> any StatementExecutor {
        switch location {
        case .local: local
        case .master: openForwarder()
        }
    }

    private func openForwarder() -> ForwardingExecutor {
        if let forwarder { return forwarder }
        let new = ForwardingExecutor(scope)
        forwarder = new
        return new
    }

    // MARK: Statements

    func run(_ sql: [UInt8], _ form: StatementForm, number: UInt64) {
        if form.runsText { scope.replies.statement = MeasuredStatement(sql) }
        let hasCursor = if case .fetch(let cursor) = form { local.connection.pinned?.hasCursor(cursor.statement) == true } else { false }
        perform(scope.machine.statementReceived(sql, form, number: number, hasLocalCursor: hasCursor, context))
    }

    private func perform(_ actions: [SessionMachine.Action]) { for action in actions { perform(action) } }

    private func perform(_ action: SessionMachine.Action) {
        switch action {
        case .classify(let sql, let form):
            let (verdict, mode) = gate.verdict(on: sql, form)
            if scope.machine.isFirstAttempt, scope.replies.statement?.shape == 0, let statement = verdict.statement {
                scope.replies.statement?.setClassification(as: statement.kind, in: mode)
            }
            perform(scope.machine.classified(verdict, context))
        case .backOff(let milliseconds):
            environment.loop.after(milliseconds: milliseconds) { [self] in perform(scope.machine.backoffEnded(context)) }
        case .confirmPosition:
            environment.ask({ $0.confirmedPosition($1) }, done: { [self] in perform(scope.machine.positionConfirmed($0, context)) })
        case .awaitPosition(let position, let timeoutMs):
            wait(for: position, milliseconds: timeoutMs) { [self] in perform(scope.machine.waitEnded(isReached: $0, context)) }
        case .measureStaleness: environment.ask({ $1($0.stalenessMs) }, done: { [self] in perform(scope.machine.stalenessMeasured($0, context)) })
        case .explainUnavailability: environment.ask({ $1($0.notReady) }, done: { [self] in perform(scope.machine.unavailabilityExplained($0)) })
        case .checkSyntax(let sql): local.checkSyntax(sql) { [self] in perform(scope.machine.syntaxChecked(serverError: $0, $1, context)) }
        case .execute(let execution):
            scope.replies.willExecute(execution, environment)
            executor(at: execution.location).execute(execution) { [self] in perform(scope.machine.executed($0, context)) }
        case .lookUpCommit(let id, let delayMs):
            let lookUp = { [self] in lookUpCommit(id) { [self] in perform(scope.machine.commitLookedUp($0, context)) } }
            if delayMs == 0 { lookUp() } else { environment.loop.after(milliseconds: delayMs, lookUp) }
        case .adjust(.closeMasterConnection): forwarder?.close()
        case .adjust(.suspendLocalConnection): local.connection.suspend()
        case .adjust(.closeLocalConnections): local.closeConnections()
        case .adjust(.switchAutocommitOff): local.connection.switchAutocommitOff()
        case .reply(let reply): send(reply)
        }
    }

    private func send(_ reply: SessionMachine.Reply) {
        let (replies, tls) = (scope.replies, scope.identity)
        switch reply {
        case .written: break
        case .error(let error): replies.failed(error)
        case .ok(let end): replies.ended(end)
        case .answer(.lastGTID(let column, let gtid)): replies.table([column], [[gtid?.description ?? ""]])
        case .answer(.tlsCipher): replies.table(["Variable_name", "Value"], [["Ssl_cipher", tls.agreement?.cipher]])
        case .answer(.tlsVersion): replies.table(["Variable_name", "Value"], [["Ssl_version", tls.agreement?.version]])
        case .answer(.kill(let target)): return SessionKiller(scope: scope).kill(target, own: local.connection.lastID, done: killEnded)
        }
        pipeline?.requestAnswered()
    }

    func killEnded(_ error: ReplyError?) { send(error.map { .error($0) } ?? .ok(ResultEnd(position: environment.applied.value))) }

    /// Takes the next request off the queue if it is a read that may share a lane with the current one.
    private func takeNextRead(if isSuitable: (Classification) -> Bool) -> LocalStatement? {
        guard let (sql, number) = pipeline?.nextStatement, !environment.conditions.isStopping,
            // The leadership confirmation of the current read must cover the next read too.
            scope.machine.reads.position(forRequest: number, lastWrite: .start, roleChanges: environment.conditions.roleChanges) != nil
        else { return nil }
        let (verdict, mode) = gate.verdict(on: sql, .text)
        guard verdict.refusal == nil, verdict.otherReading == nil, let statement = verdict.statement, isSuitable(statement.kind) else { return nil }
        pipeline?.beginNextStatement()
        var measured = MeasuredStatement(sql)
        measured.setClassification(as: statement.kind, in: mode)
        scope.replies.following.append(measured)
        return LocalStatement(statement, replies: scope.replies) { [self] _ in pipeline?.requestAnswered() }
    }

    // MARK: Transaction outcomes

    /// Calls `done` with the transaction's outcome, or with nil if no node can report it now.
    private func lookUpCommit(_ id: TransactionID, done: @escaping (TransactionOutcome?) -> Void) {
        guard pipeline != nil else { return }
        let lookup = OutcomeLookup(environment)
        guard environment.role == .slave else { return lookup.findOnMaster(id) { done(try? $0.get()) } }
        // A commit counts only once it is applied here, so that the session's next read sees it.
        lookup.findLocally(id) { [self] result in
            guard pipeline != nil else { return }
            if case .success(.committed(let gtid)?) = result { return done(.committed(gtid)) }
            openForwarder().request(.outcome(id, isForClient: false)) {
                done($0 == .succeeded(fields: TransactionOutcome.notCommitted.fields) ? .notCommitted : nil)
            }
        }
    }

    /// Forwards `.outcome`, and answers it with an error if the master cannot.
    func askMasterForOutcome(of id: TransactionID) {
        func unknown(_ reason: String) -> SessionMachine.Reply {
            let message = "the transaction is not applied here, and the master can't be asked (\(reason)): its outcome is not known now"
            return .error(ReplyError(.masterUnreachable, message))
        }
        openForwarder().request(.outcome(id, isForClient: true)) { [self] outcome in
            switch outcome {
            case .succeeded, .failed: send(.written)
            case .rejected(let error): send(.error(error))
            case .masterUnreachable(let reason): send(unknown(reason))
            case .connectionLost, .commitInDoubt, .stateLost: send(unknown("the connection to it broke"))
            }
        }
    }

    /// Gives the open transaction of a forwarded session an ID, by which its slave can resolve a lost COMMIT.
    func storeCommitID(_ id: TransactionID) {
        guard scope.state.isForwarded, environment.role == .master else { return send(.error(ReplyError(.notMaster, "this node is not the master"))) }
        local.storeCommitID(id) { [self] in if let error = $0 { send(.error(error)) } else { acknowledge() } }
    }

    // MARK: Other requests

    func closeCursor(_ statement: UInt32) {
        if let pinned = local.connection.pinned, pinned.hasCursor(statement) {
            pinned.closeCursor(statement)
            return acknowledge()
        }
        guard environment.role == .slave, scope.state.master.session.pins.contains(.cursors) else { return acknowledge() }
        openForwarder().request(.closeCursor(statement)) { [self] outcome in
            switch outcome {
            case .succeeded, .failed: send(.written)
            case .rejected, .masterUnreachable, .connectionLost, .commitInDoubt, .stateLost: acknowledge()
            }
        }
    }

    private func acknowledge() {
        scope.replies.done([])
        pipeline?.requestAnswered()
    }

    /// Waits until the local database has applied the position. A kill or the session's end cancels the wait, without a call of `done`.
    func wait(for position: Position, milliseconds: Int, done: @escaping (_ isReached: Bool) -> Void) {
        let wait = environment.applied.wait(for: position, milliseconds: milliseconds, on: environment.loop) { [self] isReached in
            positionWait = nil
            done(isReached)
        }
        if wait != nil { positionWait = wait }
    }

    func interrupt() {
        if local.interrupt() { return }
        guard let wait = positionWait.take() else { return _ = forwarder?.interrupt() }
        environment.applied.cancel(wait)
        let actions = scope.machine.waitInterrupted()
        // No actions means that the wait belonged to a `.wait` command, which the machine does not track.
        if actions.isEmpty { send(.error(.interrupted)) } else { perform(actions) }
    }

    func resume() {
        local.resume()
        forwarder?.resume()
    }

    var fileReceiver: (any FileReceiver)? { local.fileReceiver ?? forwarder?.fileReceiver }

    /// Rolls back and drops all session state.
    func reset(keepsLogin: Bool) {
        local.reset(keepsLogin: keepsLogin)
        forwarder?.close()
        scope.state.reset(keepsLogin: keepsLogin, environment.conditions)
    }

    func close() {
        pipeline = nil
        scope.machine.clientLeft()
        local.close()
        forwarder?.close()
        environment.applied.cancel(positionWait.take())
    }

    /// The `waiting_for` column of `.sessions`. Nil if the session is idle or the database knows the answer.
    var waitDescription: String? {
        if positionWait != nil { return "this node, to catch up" }
        guard scope.replies.statement != nil else { return nil }
        if local.connection.isWaitingForPool { return "a connection of the pool" }
        if let lease = local.connection.lease { return lease.quorumWait == nil ? nil : "other nodes, to hold its commit" }
        if local.sharedReads.isRunning { return nil }
        if !environment.conditions.knowsMaster || environment.conditions.holdsWrites { return "a new master" }
        return scope.replies.isForwarded ? "the master" : nil
    }
}

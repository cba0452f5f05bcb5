import Authentication
import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import NodeCore
import NodeLogging
import SchemaCatalog
import SessionMachine
import StatementGate
import Telemetry

/// The queue of requests that a session's statements come from.
protocol StatementPipeline: AnyObject {
    var lastRequestNumber: UInt64 { get }
    /// The next request, if it is a text statement.
    var nextStatement: (sql: [UInt8], number: UInt64)? { get }
    /// Begins `nextStatement` while the current statement is still running.
    func beginNextStatement()
    /// Returns a later statement of a request as the front end would have passed it on alone.
    func adapted(_ sql: [UInt8]) -> [UInt8]
    func requestAnswered()
    /// A replay that no request was waiting for has ended.
    func replayEnded()
    /// Somebody has ended the database connection of a forwarded session's transaction.
    func transactionEndedWhileIdle()
    /// The session has named locks to claim, unless a request that is running does so.
    func locksCarried()
    /// The session's named locks are gone, and another client may take them.
    func namedLocksLost()
    func close()
}

/// Performs the actions of a session's `SessionMachine`, and feeds their results back to it.
///
/// It also chooses the direct path, the reads that are pipelined, and where a lost commit is looked up. It runs the
/// statements of a `SplitRequest` one after another.
final class StatementDriver: IterationEndWork, SessionExecutors {
    let localExecutor: LocalExecutor
    /// Created when the session first forwards a request.
    private(set) var forwardingExecutor: ForwardingExecutor?
    /// Nil once the session is closed, which also breaks the reference cycle.
    var pipeline: (any StatementPipeline)?
    private(set) lazy var replayer = TransactionReplayer(scope, self)
    /// The options that a slave has sent for its next statement.
    var nextOptions = RunOptions()
    /// The number of executions that have begun.
    private(set) var executionCount: UInt = 0
    private let scope: SessionScope
    private var directExecution: DirectExecution?
    /// Whether the current statement waits for its admission by flow control.
    private var isThrottled: Bool = false
    /// The gate's verdict on the current statement, if it was needed before the machine has asked for it.
    private var earlyVerdict: GateVerdict?
    private var positionWait: AppliedPosition.WaitHandle?

    init(_ scope: SessionScope) {
        self.scope = scope
        localExecutor = LocalExecutor(scope)
        localExecutor.connection.onLostWithState = { [weak self] in self?.localConnectionLost() }
        localExecutor.pipelinedReads.takeNextRead = { [unowned self] in takeNextRead(if: $0) }
    }

    var questions: MasterQuestions { MasterQuestions(scope: scope, executors: self) }
    var isSessionOpen: Bool { pipeline != nil }
    private var environment: SessionEnvironment { scope.environment }
    private var gate: SessionGate { SessionGate(scope: scope, connection: localExecutor.connection) }

    private var context: SessionContext {
        var context = SessionContext(
            node: environment.conditions,
            connection: localExecutor.connectionFacts,
            applied: environment.appliedPosition.value,
            lastRequest: pipeline?.lastRequestNumber ?? 0,
            nowMs: EventLoop.nowMs()
        )
        // A node that stops lets a running request finish.
        if context.node.isStopping, scope.splitRequest?.isAtFirstStatement == false { context.node.isStopping = false }
        context.hadConditions = scope.replies.hadConditions
        context.hasResultSet = scope.replies.hasResultSet
        if environment.role == .slave {
            context.acknowledgedPosition = environment.sharedState.sessions.acknowledgedPosition
            context.unixTimeMs = WallClock.unixTimeMs()
            context.mayHaveTemporaryIndex = environment.sharedState.mayHaveTemporaryIndex.isSet
        } else {
            if context.node.delaysNewWrites { context.delaysSwitchover = delaysSwitchover }
            if scope.state.isForwarded { context.releasedPosition = environment.appliedPosition.releasedPosition }
            context.lacksLease = !environment.sharedState.leaderLease.isValid(nowMs: context.nowMs)
            context.isThrottling = environment.sharedState.writeGate.isThrottling
            context.isInGracePeriod = environment.sharedState.gracePeriod.isOpen
        }
        return context
    }

    private func executor(at location: Execution.Location) -> any StatementExecutor {
        switch location {
        case .local: localExecutor
        case .master: ensureForwardingExecutor()
        }
    }

    func ensureForwardingExecutor() -> ForwardingExecutor {
        if let forwardingExecutor { return forwardingExecutor }
        let new = ForwardingExecutor(scope) { [weak self] in self?.pipeline?.namedLocksLost() }
        new.onLostWhileIdle = { [weak self] in self?.replayer.connectionLost(isDeliberate: $0) }
        new.onLocksCarried = { [weak self] locks in
            if let locks { self?.adopt(locks) } else { self?.pipeline?.locksCarried() }
        }
        forwardingExecutor = new
        return new
    }

    func adopt(_ locks: CarriedLocks) {
        scope.state.locksCarried(locks)
        replayer.locksCarried()
    }

    /// It ends with `StatementPipeline.replayEnded`, or with the session.
    func claimLocksWhileIdle() { perform(scope.machine.claimLocksWhileIdle(context)) }

    /// A transaction that was ended on a living master has lost its locks, and must not return with a later one.
    private func localConnectionLost() {
        guard environment.role == .master, scope.localState.inTransaction, scope.state.isDriverClient else { return }
        environment.checkWhetherDatabaseIsLost { [self] isDatabaseLost in
            guard !isDatabaseLost, let pipeline else { return }
            if scope.state.isForwarded {
                pipeline.transactionEndedWhileIdle()
            } else {
                replayer.connectionLost(isDeliberate: true)
            }
        }
    }

    // MARK: Statements

    func run(_ sql: [UInt8], _ form: StatementForm, number: UInt64) {
        if form.executesStatement { scope.replies.currentStatement = MeasuredStatement(sql) }
        replayer.statementReceived(sql, form, number: number)
        let options = nextOptions
        if !options.isEmpty { nextOptions = RunOptions() }
        if form.executesStatement, runByStandingDecision(sql, form, number: number, options) { return }
        guard let id = options.commitID else { return submit(sql, form, number: number, options) }
        earlyVerdict = nil
        send(.error(.transactionGone(id)))
    }

    /// Returns false if the statement must take the machine's whole path.
    private func runByStandingDecision(_ sql: [UInt8], _ form: StatementForm, number: UInt64, _ options: RunOptions)
        -> Bool
    {
        guard
            let decision = inPlace(
                &scope.machine,
                { [environment] in $0.standingDecision(forRequest: number, environment.conditions) }
            )
        else {
            return false
        }
        let verdict: GateVerdict = judge(sql, form)
        if verdict.refusal == nil, verdict.resultInMasterMode == nil, let statement = verdict.statement,
            let route = decision.route(statement)
        {
            switch route {
            case .local, .localRead:
                let execution: DirectExecution = directExecution ?? DirectExecution(scope, self)
                directExecution = execution
                if execution.begin(statement, route, number: number, options) { return true }
            case .master:
                let context: SessionContext = context
                guard context.connection.status != .pinnedButClosed else { break }
                scope.state.statementSubmitted()
                scope.replies.markAsDirect()
                execute(scope.machine.forwardByStandingDecision(statement, number: number, context))
                return true
            }
        }
        earlyVerdict = verdict
        return false
    }

    /// Asks the gate, and tells the replay record and the statistics what kind of statement it is.
    private func judge(_ sql: [UInt8], _ form: StatementForm) -> GateVerdict {
        let (verdict, mode) = gate.verdict(on: sql, form)
        replayer.classified(verdict.statement, mode: mode)
        if inPlace(&scope.machine, { $0.isFirstAttempt }), !scope.replies.isMuted,
            scope.replies.currentStatement?.shapeHash == 0, let statement = verdict.statement
        {
            scope.replies.currentStatement?.setClassification(as: statement.classification, in: mode)
        }
        return verdict
    }

    func submit(_ sql: [UInt8], _ form: StatementForm, number: UInt64, _ options: RunOptions) {
        scope.state.statementSubmitted()
        if environment.role == .slave, !scope.state.isBoundToMaster {
            environment.sharedState.hasRecentReaders.set(true)
        }
        scope.isReplaying = options.pinnedValues != nil
        let hasCursor =
            if case .fetch(let cursor) = form {
                localExecutor.connection.owned?.hasCursor(cursor.statementID) == true
            } else { false }
        perform(
            scope.machine.statementReceived(
                sql,
                form,
                number: number,
                hasLocalCursor: hasCursor,
                options: options,
                context
            )
        )
    }

    func apply(_ adjustments: [SessionState.ConnectionAdjustment]) { perform(adjustments.map { .adjust($0) }) }

    private func perform(_ actions: [SessionMachine.Action]) { for action in actions { perform(action) } }

    private func perform(_ action: SessionMachine.Action) {
        switch action {
        case .classify(let sql, let form):
            perform(scope.machine.classified(earlyVerdict.take() ?? judge(sql, form), context))
        case .split(let sql, let number, let options): beginSplitRequest(sql, number: number, options)
        case .backOff(let milliseconds):
            environment.loop.after(milliseconds: milliseconds) { [self] in perform(scope.machine.backoffEnded(context))
            }
        case .awaitGracePeriod:
            guard environment.sharedState.gracePeriod.isOpen else {
                return perform(scope.machine.backoffEnded(context))
            }
            environment.afterGracePeriod { [self] in perform(scope.machine.backoffEnded(context)) }
        case .awaitAdmission:
            isThrottled = true
            perform(scope.machine.admissionScheduled(afterMs: environment.sharedState.writeGate.admit(), context))
        case .confirmPosition:
            environment.callDelegate(
                { $0.confirmedPosition($1) },
                done: { [self] in perform(scope.machine.positionConfirmed($0, context)) }
            )
        case .awaitPosition(let position, let timeoutMs):
            wait(for: position, milliseconds: timeoutMs) { [self] in
                perform(scope.machine.positionWaitEnded(isReached: $0, context))
            }
        case .measureStaleness:
            environment.callDelegate(
                { $1($0.stalenessMs) },
                done: { [self] in perform(scope.machine.stalenessMeasured($0, context)) }
            )
        case .explainUnavailability:
            environment.callDelegate(
                { $1($0.notReady) },
                done: { [self] in perform(scope.machine.unavailabilityExplained($0)) }
            )
        case .checkSyntax(let sql):
            localExecutor.checkSyntax(sql) { [self] in
                perform(scope.machine.syntaxChecked(serverError: $0, $1, context))
            }
        case .execute(let execution): execute(execution)
        case .claimLocks(let locks):
            questions.claim(locks) { [self] in
                perform(scope.machine.lockClaimEnded($0, context))
            }
        case .resumeSession: pipeline?.replayEnded()
        case .endForLostLocks: pipeline?.namedLocksLost()
        case .lookUpCommit(let key, let delayMs):
            let lookUp = { [self] in
                questions.lookUpCommit(key) { [self] in
                    perform(scope.machine.commitLookedUp($0, context))
                }
            }
            if delayMs == 0 { lookUp() } else { environment.loop.after(milliseconds: delayMs, lookUp) }
        case .adjust(.closeMasterConnection): forwardingExecutor?.close()
        case .adjust(.suspendLocalConnection): localExecutor.connection.suspend()
        case .adjust(.expectLexicalMode(let mode)): localExecutor.connection.expectLexicalMode(mode)
        case .adjust(.closeLocalConnections): localExecutor.closeConnections()
        case .adjust(.switchAutocommitOff): localExecutor.connection.switchAutocommitOff()
        case .reply(let reply): send(reply)
        }
    }

    private func execute(_ execution: Execution) {
        scope.replies.willExecute(execution, scope)
        if execution.releasesLastLock { replayer.lastLockReleaseBegan() }
        countExecution()
        let statement: Statement = execution.statement
        guard statement.classification.sessionFacts.contains(.releasesConnection), statement.form.executesStatement,
            scope.state.isDriverClient, !scope.state.isForwarded
        else { return executor(at: execution.location).execute(execution, done: executionEnded) }
        executor(at: execution.location).execute(execution) { [self] outcome in
            if case .succeeded = outcome { scope.endsAfterReply = true }
            executionEnded(outcome)
        }
    }

    private func countExecution() {
        isThrottled = false
        replayer.executionBegan()
        executionCount &+= 1
    }

    func executionEnded(_ outcome: ExecutionOutcome) {
        perform(scope.machine.executionEnded(outcome, capturedRow: scope.replies.takeCapturedRow(), context))
    }

    private func send(_ reply: SessionMachine.Reply) {
        let replies = scope.replies
        let tls = scope.identity
        isThrottled = false
        let heldRows: ResultBuffer? = forwardingExecutor?.takeHeldRows()
        switch reply {
        case .alreadyWritten: break
        case .closeConnection: return pipeline?.close() ?? ()
        case .error(let error): replies.failed(error)
        case .ok(let end):
            if environment.role == .slave, let position = end.position {
                environment.sharedState.sessions.recordAcknowledged(position)
            }
            heldRows?.release(to: replies)
            replies.ended(end)
        case .answerFromNode(.lastGTID(let column, let gtid)): replies.writeTable([column], [[gtid?.description ?? ""]])
        case .answerFromNode(.tlsCipher):
            replies.writeTable(["Variable_name", "Value"], [["Ssl_cipher", tls.negotiatedTLS?.cipher]])
        case .answerFromNode(.tlsVersion):
            replies.writeTable(["Variable_name", "Value"], [["Ssl_version", tls.negotiatedTLS?.version]])
        case .answerFromNode(.kill(let target)):
            return SessionKiller(scope: scope).kill(
                target,
                own: localExecutor.connection.owned?.connectionID,
                done: replyToKill
            )
        }
        if replayer.statementEnded() { statementAnswered() }
    }

    func replyToKill(_ error: ReplyError?) {
        send(error.map { .error($0) } ?? .ok(ResultEnd(position: environment.appliedPosition.value)))
    }

    // MARK: Requests of several statements

    var delaysSwitchover: Bool { scope.splitRequest?.delaysSwitchover == true }

    private func beginSplitRequest(_ sql: [UInt8], number: UInt64, _ options: RunOptions) {
        // A switchover that no longer waits for this session may have passed the point after which nothing must be
        // written.
        let isAwaited: Bool =
            !environment.conditions.delaysNewWrites
            || scope.localState.inTransaction && !scope.state.isHeldForSwitchover
        let delaysSwitchover: Bool = scope.state.isForwarded && isAwaited
        scope.splitRequest = SplitRequest(
            gate.makeSplitter(sql),
            number: number,
            options: options,
            delaysSwitchover: delaysSwitchover
        )
        runNextStatement()
    }

    /// Ends the request, unless it has more statements and this one has succeeded.
    func statementAnswered() {
        let hasFailed: Bool = scope.replies.hasStatementFailed
        if scope.connectionHold.isActive { scope.connectionHold.statementEnded(hasFailed: hasFailed) }
        guard let request = scope.splitRequest else { return pipeline?.requestAnswered() ?? () }
        guard request.hasMoreStatements, !hasFailed, !scope.endsAfterReply else { return endSplitRequest() }
        request.statementSucceeded()
        scope.replies.statementEnded(scope, isAnswered: true)
        scope.isReplaying = request.options.pinnedValues != nil
        // The executor that reported the end is still on the stack.
        environment.loop.runAtIterationEnd(self)
    }

    func loopIterationEnded() { if !scope.replies.isFull { runNextStatement() } }

    private func runNextStatement() {
        guard let pipeline, let request = scope.splitRequest, request.isBetweenStatements, !scope.replies.isClientGone
        else { return }
        let next: [UInt8] = request.beginNextStatement(mode: gate.lexicalMode)
        // The machine would let a COMMIT pass.
        if !request.isAtFirstStatement, scope.machine.isKilled(request: request.number) {
            return send(.error(.interrupted))
        }
        scope.replies.hasMoreStatements = request.hasMoreStatements
        if request.hasMoreStatements { scope.connectionHold.statementWillBeFollowed() }
        nextOptions = request.options
        run(request.isAtFirstStatement ? next : pipeline.adapted(next), .text, number: request.number)
    }

    private func endSplitRequest() {
        scope.splitRequest = nil
        scope.replies.hasMoreStatements = false
        if scope.state.isForwarded { scope.state.splitRequestEnded() }
        pipeline?.requestAnswered()
    }

    // MARK: The direct path

    func executionWillBegin(_ statement: Statement) {
        scope.replies.willExecute(statement, at: .local)
        countExecution()
    }

    func directExecutionSucceeded() {
        // Writing the reply may have found the client gone.
        guard pipeline != nil else { return }
        scope.replies.markAsDirect()
        if replayer.statementEnded() { statementAnswered() }
    }

    func directExecutionWasHandedOver() { directExecution = nil }

    /// Call before looking at the running statement, its lease or the machine's phase, which the direct path does not
    /// keep up to date.
    func leaveDirectPath() { directExecution?.handOver() }

    // MARK: Pipelined reads

    /// Takes the next request off the queue if it is a read that may be sent with the current one.
    private func takeNextRead(if isSuitable: (Classification) -> Bool) -> LocalStatement? {
        guard let (sql, number) = pipeline?.nextStatement, !environment.conditions.isStopping,
            // The leadership confirmation of the current read must cover the next read too.
            scope.machine.readPolicy.requiredPosition(
                forRequest: number,
                lastWrite: .start,
                roleChanges: environment.conditions.roleChangeCount,
                lacksLease: environment.lacksLease
            )
                != nil,
            environment.role == .master
                || environment.sharedState.sessions.acknowledgedPosition <= environment.appliedPosition.value
        else { return nil }
        let (verdict, mode) = gate.verdict(on: sql, .text)
        guard verdict.refusal == nil, verdict.resultInMasterMode == nil, let statement = verdict.statement,
            isSuitable(statement.classification)
        else { return nil }
        pipeline?.beginNextStatement()
        var measured = MeasuredStatement(sql)
        measured.setClassification(as: statement.classification, in: mode)
        scope.replies.batchedReads.append(measured)
        return LocalStatement(statement, replies: scope.replies) { [self] _ in
            scope.state.recordDiagnostics(of: statement, hasResultSet: true, hadConditions: scope.replies.hadConditions)
            pipeline?.requestAnswered()
        }
    }

    // MARK: Transaction outcomes

    /// Forwards `.outcome`, and answers it with an error if the master cannot.
    func askMasterForOutcome(of id: TransactionID) {
        func unknown(_ reason: String) -> SessionMachine.Reply {
            let message =
                """
                the transaction is not applied here, and the master can't be asked (\(reason)): its outcome is not \
                known now
                """
            return .error(ReplyError(.masterUnreachable, message))
        }
        ensureForwardingExecutor().sendStatelessRequest(.outcome(id, isForClient: true)) { [self] outcome in
            switch outcome {
            case .succeeded, .failed: send(.alreadyWritten)
            case .rejected(let error): send(.error(error))
            case .masterUnreachable(let reason): send(unknown(reason))
            case .connectionLost, .commitInDoubt, .stateLost: send(unknown("the connection to it broke"))
            }
        }
    }

    /// Gives the open transaction of a forwarded session an ID, by which its slave can resolve a lost COMMIT.
    func storeCommitID(_ id: TransactionID) {
        guard scope.state.isForwarded, environment.role == .master else {
            return send(.error(ReplyError(.notMaster, "this node is not the master")))
        }
        localExecutor.storeCommitID(id) { [self] in
            if let error = $0 { send(.error(error)) } else { replyWithEmptySuccess() }
        }
    }

    // MARK: Other requests

    func logInAtMaster(_ login: GatewayLogin, database: [UInt8]?, done: @escaping MasterLogin.Completion) {
        MasterLogin(scope: scope, executor: ensureForwardingExecutor(), login: login, database: database).run(
            done: done
        )
    }

    func closeCursor(_ statement: UInt32) {
        if let pinned = localExecutor.connection.owned, pinned.hasCursor(statement) {
            pinned.closeCursor(statement)
            return replyWithEmptySuccess()
        }
        guard environment.role == .slave, scope.state.forwarding.session.pins.contains(.cursors) else {
            return replyWithEmptySuccess()
        }
        ensureForwardingExecutor().sendStatelessRequest(.closeCursor(statement)) { [self] outcome in
            switch outcome {
            case .succeeded, .failed: send(.alreadyWritten)
            case .rejected, .masterUnreachable, .connectionLost, .commitInDoubt, .stateLost: replyWithEmptySuccess()
            }
        }
    }

    private func replyWithEmptySuccess() {
        scope.replies.commandSucceeded([])
        pipeline?.requestAnswered()
    }

    /// Waits until the local database has applied the position. A kill or the session's end cancels the wait, without a
    /// call of `done`.
    func wait(for position: Position, milliseconds: Int, done: @escaping (_ isReached: Bool) -> Void) {
        let wait = environment.appliedPosition.wait(for: position, milliseconds: milliseconds, on: environment.loop) {
            [self] isReached in
            positionWait = nil
            done(isReached)
        }
        if wait != nil { positionWait = wait }
    }

    func interrupt() {
        leaveDirectPath()
        if localExecutor.interrupt() { return }
        guard let wait = positionWait.take() else { return _ = forwardingExecutor?.interrupt() }
        environment.appliedPosition.cancel(wait)
        let actions = scope.machine.positionWaitInterrupted()
        // No actions means that the wait belonged to a `.wait` command, which the machine does not track.
        if actions.isEmpty { send(.error(.interrupted)) } else { perform(actions) }
    }

    /// Stops a running write, which `close` would leave to finish.
    func killBeforeClosing() {
        localExecutor.connection.lease?.killConnection()
        forwardingExecutor?.killBeforeClosing()
    }

    /// Restarts the idle timeouts of the connections that hold the session's state. Call this only between statements.
    func keepAlive() {
        localExecutor.connection.pingReceived()
        forwardingExecutor?.keepAlive()
    }

    func resumeReply() {
        localExecutor.resumeReply()
        forwardingExecutor?.resumeReply()
        if scope.splitRequest?.isBetweenStatements == true { environment.loop.runAtIterationEnd(self) }
    }

    var fileReceiver: (any FileReceiver)? { localExecutor.fileReceiver ?? forwardingExecutor?.fileReceiver }

    /// Rolls back and drops all session state.
    func reset(keepsLogin: Bool) {
        localExecutor.reset(keepsLogin: keepsLogin)
        forgetState(keepsLogin: keepsLogin, isResetOnMaster: false)
    }

    /// Resets a driver's session. As on a server, it keeps its role, and its connection, which a change of password
    /// would not let it open again.
    func resetConnection(done: @escaping () -> Void) {
        let role: SessionSetting? = scope.state.roleSetting
        let database: [UInt8]? = scope.localState.database
        func resetLocally(isResetOnMaster: Bool) {
            let connection: SessionConnection = localExecutor.connection
            localExecutor.reset(keepsLogin: true, keepsConnection: connection.canBeReset)
            forgetState(keepsLogin: true, isResetOnMaster: isResetOnMaster)
            scope.localState.databaseChanged(to: database)
            if let role { scope.state.restore(role: role, hasConnection: connection.owned != nil) }
            guard connection.owned == nil else { return connection.awaitReset(done: done) }
            connection.suspend()
            done()
        }
        let isOnMaster: Bool = scope.gatewayLogin != nil || scope.state.isBoundToMaster
        guard isOnMaster, scope.state.forwarding.canResetOnMaster, let forwardingExecutor else {
            return resetLocally(isResetOnMaster: false)
        }
        if forwardingExecutor.resetWithoutReply() { return resetLocally(isResetOnMaster: true) }
        forwardingExecutor.sendStatelessRequest(.reset) { outcome in
            if case .succeeded = outcome {
                resetLocally(isResetOnMaster: true)
            } else {
                resetLocally(isResetOnMaster: false)
            }
        }
    }

    private func forgetState(keepsLogin: Bool, isResetOnMaster: Bool) {
        replayer.reset()
        if !isResetOnMaster { forwardingExecutor?.close() }
        scope.state.reset(keepsLogin: keepsLogin, isResetOnMaster: isResetOnMaster, environment.conditions)
        scope.replies.parsingTracker = ParsingTracker()
    }

    func close() {
        directExecution.take()?.close()
        pipeline = nil
        scope.splitRequest = nil
        scope.machine.clientDisconnected()
        scope.isReplaying = false
        replayer.reset()
        localExecutor.close()
        forwardingExecutor?.close()
        environment.appliedPosition.cancel(positionWait.take())
    }

    /// The `waiting_for` column of `.sessions`. Nil if the session is idle or the database knows the answer.
    var waitDescription: String? {
        if positionWait != nil { return "this node, to catch up" }
        guard scope.replies.currentStatement != nil else { return nil }
        if localExecutor.connection.isWaitingForPool { return "a connection of the pool" }
        if let lease = localExecutor.connection.lease {
            return lease.quorumWait == nil ? nil : "other nodes, to hold its commit"
        }
        if isThrottled { return "flow control" }
        if !environment.conditions.knowsMaster || environment.conditions.delaysNewWrites { return "a new master" }
        return scope.replies.isForwarded ? "the master" : nil
    }

    /// The connection that runs the current statement, or that holds the session's locks.
    var databaseConnectionID: UInt? { localExecutor.connection.currentConnection?.connectionID }

    /// What the current statement waits for, as far as the node knows. Nil if the master runs it, and so records it.
    var waitCause: WaitCause? {
        if positionWait != nil { return .lag }
        if localExecutor.connection.isWaitingForPool { return .pool }
        if let lease = localExecutor.connection.lease {
            return lease.quorumWait != nil ? .quorum : lease.isWaitingAside ? .metadataLock : .running
        }
        if isThrottled { return .throttle }
        if directExecution?.runningConnection != nil { return .running }
        if !environment.conditions.knowsMaster || environment.conditions.delaysNewWrites { return .master }
        return scope.replies.isForwarded ? nil : .running
    }
}

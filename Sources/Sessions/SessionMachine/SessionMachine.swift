package import ClusterModel
package import MySQLProtocol
import StatementGate

/// Decides what happens to each statement of a session: whether it runs, where, after which wait, and what a failure
/// means.
///
///     idle ─► classifying ─► (confirming ─► awaitingPosition ─► checkingStaleness) ─► executing ─► idle
///                 ▲                                                                     ├─► resolvingCommit ─► idle
///                 └───────────────────── backingOff ◄──────── no master yet ────────────┘
///
/// Each text ends with exactly one `Action.reply` or `Action.split`. An event that does not fit the phase is ignored.
package struct SessionMachine {
    package enum Action {
        /// Classify and check this SQL with the statement gate, then call `classified`.
        case classify([UInt8], StatementForm)
        /// Pass the statements of this request to `statementReceived` one by one. The request itself gets no reply.
        indirect case split([UInt8], number: UInt64, RunOptions)
        /// Call `backoffEnded` after this time.
        case backOff(milliseconds: Int)
        /// Call `backoffEnded` when the master's grace period has ended.
        case awaitGracePeriod
        /// Ask flow control how long the write must wait, then call `admissionScheduled`.
        case awaitAdmission
        /// Ask the master for its commit position, then call `positionConfirmed`.
        case confirmPosition
        /// Wait until the local database has applied the position, then call `positionWaitEnded`.
        case awaitPosition(Position, timeoutMs: Int)
        /// Ask the node how stale its data may be, then call `stalenessMeasured`.
        case measureStaleness
        /// Ask the node why it is not ready, then call `unavailabilityExplained`.
        case explainUnavailability
        /// Have the server parse the text without running it, then call `syntaxChecked`.
        case checkSyntax([UInt8])
        /// Run the statement, then call `executionEnded`.
        indirect case execute(Execution)
        /// Find out after this time whether the transaction committed, then call `commitLookedUp`.
        case lookUpCommit(CommitKey, afterMs: Int)
        /// Acquire the locks on the master, then call `lockClaimEnded`.
        case claimLocks(CarriedLocks)
        /// The claim that `claimLocksWhileIdle` has begun is over.
        case resumeSession
        /// The session ends, because another may have had its named locks.
        case endForLostLocks
        case adjust(SessionState.ConnectionAdjustment)
        case reply(Reply)
    }

    package enum Reply: Equatable {
        /// The executor has already written the reply.
        case alreadyWritten
        case error(ReplyError)
        indirect case ok(ResultEnd)
        case answerFromNode(NodeQuery)
        /// The connection ends without a reply.
        case closeConnection
    }

    private enum Phase {
        case idle, classifying, backingOff, claimingLocks
        case confirmingLeadership(Statement, lastRequest: UInt64, roleChanges: Int)
        case awaitingPosition(Statement, Position, ReadFallback, roleChanges: Int)
        /// The second statement is the client's, and the first runs in order to complete it.
        case evaluating(Statement, Execution.Location, Evaluation, for: Statement)
        indirect case awaitingGTID(Statement, GTIDWait)
        case checkingStaleness(Statement)
        case explainingUnavailability(Statement, ReplyError)
        case checkingSyntax(ReplyError)
        case executing(Statement, Execution.Location)
        indirect case resolvingCommit(Statement, LostCommit)
        case closed
    }

    /// The progress of the current statement, across its attempts.
    private struct Request {
        var sql: [UInt8] = []
        var form = StatementForm.text
        var number: UInt64 = 0
        var transactionID: TransactionID?
        var options = RunOptions()
        var receivedAtMs = 0
        var masterWaitDeadlineMs = 0
        var isFirstAttempt = true
        var hasLocalCursor = false
        /// Whether the statement may write to the local database while this node is master.
        var mayWrite = false
        /// The lexical mode before a SET that must be replayed on the master. Nil for other statements.
        var modeBeforeSetting: LexicalMode?
        var unknownTableError: ReplyError?
        /// The gate's refusal, while the master looks for a syntax error in the text.
        var gateError: ReplyError?
        var hasLocalCounts = false
        /// The time at which flow control admits the write, or nil if it has not been asked.
        var admissionAtMs: Int?
        /// Whether the statement is a read that goes to the master only because this slave lags, or would describe its
        /// schema differently.
        var isDivertedRead = false
        /// Whether the master has failed to run that read.
        var mustReadLocally = false
        /// Whether the request is the node's own, and only claims the session's named locks.
        var isOnlyClaim: Bool = false
        /// Whether the statement is the first write of a local snapshot, which the master must begin again.
        var movesSnapshot: Bool = false
    }

    /// The fallback for a read whose position the local database does not reach in time.
    private enum ReadFallback { case master, localData, error }

    private static let backoffMs = 20, admissionPollMs = 50
    /// The longest time that a read waits for the local database if it has an alternative.
    private static let shortReadWaitMs = 50
    private static let releasedCommitWaitMs = 1000

    package var state: SessionState
    package internal(set) var readPolicy = ReadPolicy()
    private var phase = Phase.idle
    private var request = Request()
    private var killedRequestNumber: UInt64?

    package init(roleChanges: Int) { state = SessionState(roleChanges: roleChanges) }

    package mutating func consistencyChosen(_ level: ReadConsistency) { readPolicy.consistency = level }
    package mutating func maxStalenessChosen(milliseconds: Int?) { readPolicy.maxStalenessMs = milliseconds }
    package mutating func resetReadPolicy() { readPolicy = ReadPolicy() }

    /// Whether the current statement may write on this node, so that a change of master would interrupt it.
    package var isWriting: Bool { request.mayWrite }
    package var isFirstAttempt: Bool { request.isFirstAttempt }
    /// The statement that the local database is running.
    package var runningStatement: Statement? {
        if case .executing(let statement, .local) = phase { statement } else { nil }
    }

    // MARK: Events

    /// - Parameters:
    ///   - number: the request's number in the client's stream.
    ///   - hasLocalCursor: for a fetch, whether the local connection has that cursor.
    package mutating func statementReceived(
        _ sql: [UInt8],
        _ form: StatementForm,
        number: UInt64,
        hasLocalCursor: Bool = false,
        options: RunOptions = RunOptions(),
        _ context: SessionContext
    ) -> [Action] {
        guard case .idle = phase else { return [] }
        beginRequest(sql, form, number: number, options, receivedAtMs: context.nowMs, context.node)
        request.hasLocalCursor = hasLocalCursor
        if form.executesStatement { request.transactionID = state.transactionIDs.takeNextID() ?? options.outcomeID }
        if !context.node.delaysNewWrites {
            state.isHeldForSwitchover = false
            state.isLockGraceOver = false
        }
        return attemptStatement(context)
    }

    package mutating func backoffEnded(_ context: SessionContext) -> [Action] {
        guard case .backingOff = phase else { return [] }
        // A former master must answer soon, because a slave gives up a forwarded write after an election timeout.
        if let atMs = request.admissionAtMs, context.nowMs < atMs, context.node.role == .master,
            killedRequestNumber != request.number
        {
            return [.backOff(milliseconds: min(atMs - context.nowMs, Self.admissionPollMs))]
        }
        return attemptStatement(context)
    }

    package mutating func admissionScheduled(afterMs delayMs: Int, _ context: SessionContext) -> [Action] {
        guard case .backingOff = phase else { return [] }
        request.admissionAtMs = context.nowMs + delayMs
        return backoffEnded(context)
    }

    package mutating func classified(_ verdict: GateVerdict, _ context: SessionContext) -> [Action] {
        guard case .classifying = phase else { return [] }
        if verdict.hasSeveralStatements { return splitRequest() }
        if let sql = verdict.statement?.sql { request.sql = sql }
        if killedRequestNumber == request.number { request.masterWaitDeadlineMs = 0 }
        if request.isFirstAttempt {
            switch state.decideAfterLoss(of: verdict.statement?.classification) {
            case .run: break
            case .refuse(let error): return replyWithError(error)
            case .switchAutocommitOff:
                request.sql = Statement.autocommitOffSQL
                return attemptStatement(context)
            }
        }
        var context = context
        let carried = state.adoptCarriedVariables(&context.connection)
        var change = state.adaptToNodeChanges(
            context.node,
            &context.connection,
            before: verdict.statement?.classification ?? Classification()
        )
        if !carried.isEmpty { change.adjustments = carried + change.adjustments }
        let endsSession: Bool = state.endsWithDatabase && change.error == .localStateLost
        let actions =
            endsSession
            ? reply(.closeConnection) : change.error.map { replyWithError($0) } ?? admitStatement(verdict, context)
        return change.adjustments.isEmpty ? actions : change.adjustments.map(Action.adjust) + actions
    }

    package mutating func positionConfirmed(_ result: Result<Position, ReplyError>, _ context: SessionContext)
        -> [Action]
    {
        guard case .confirmingLeadership(let statement, let lastRequest, let roleChanges) = phase else { return [] }
        guard context.node.roleChangeCount == roleChanges else { return retryStatement(context) }
        switch result {
        // The sender finds the next master, or this one again.
        case .failure where state.isForwarded && readPolicy.consistency == .session:
            return replyWithError(.noLongerMaster)
        case .failure(let error): return backOff(context) ?? replyWithError(error)
        case .success(let position):
            readPolicy.recordConfirmation(position, lastRequest: lastRequest, roleChanges: roleChanges)
            return runConsistentRead(statement, context)
        }
    }

    package mutating func positionWaitEnded(isReached: Bool, _ context: SessionContext) -> [Action] {
        if case .awaitingGTID(let statement, let wait) = phase {
            return runLocally(Statement(wait.resultQuery(isReached: isReached), statement.classification), context)
        }
        guard case .awaitingPosition(let statement, let position, let fallback, let roleChanges) = phase else {
            return []
        }
        guard context.node.roleChangeCount == roleChanges else { return retryStatement(context) }
        if isReached { return readIfFresh(statement, context) }
        switch fallback {
        case .localData: return readIfFresh(statement, context)
        case .error: return replyWithError(readPolicy.timeoutError(waitingFor: position, context))
        case .master:
            request.isDivertedRead = true
            return forwardToMaster(statement, context)
        }
    }

    /// - Parameter milliseconds: the greatest possible age of the local data, or nil if the node has not heard from a
    ///   master yet.
    package mutating func stalenessMeasured(_ milliseconds: Int?, _ context: SessionContext) -> [Action] {
        guard case .checkingStaleness(let statement) = phase else { return [] }
        return readPolicy.stalenessError(milliseconds).map { replyWithError($0) } ?? runLocally(statement, context)
    }

    package mutating func unavailabilityExplained(_ current: ReplyError?) -> [Action] {
        guard case .explainingUnavailability(let statement, let earlier) = phase else { return [] }
        return refuse(statement, current ?? earlier)
    }

    /// Replies with the server's syntax error if it found one, because applications recognize those. Otherwise replies
    /// with the gate's error.
    package mutating func syntaxChecked(
        serverError: ReplyError?,
        _ outcome: ExecutionOutcome,
        _ context: SessionContext
    ) -> [Action] {
        guard case .checkingSyntax(let gateError) = phase else { return [] }
        let code: ReplyError.Code? = if case .failed(let code) = outcome { code } else { nil }
        let adjustments = state.recordLocalFailure(.withoutEffects, refusal: code, role: context.node.role)
        // ER_PARSE_ERROR, ER_ILLEGAL_VALUE_FOR_TYPE
        let replaces = [.database(1064), .database(1367), .node(.connectionLost)].contains(serverError?.code)
        return adjustments.map(Action.adjust) + replyWithError(replaces ? serverError ?? gateError : gateError)
    }

    /// - Parameter capturedRow: the first row of an execution that `capturesResult`.
    package mutating func executionEnded(
        _ outcome: ExecutionOutcome,
        capturedRow: [String?] = [],
        _ context: SessionContext
    ) -> [Action] {
        if case .evaluating(let query, let location, let evaluation, let statement) = phase {
            phase = .executing(query, location)
            if case .succeeded = outcome {
                (request.sql, request.form) = evaluation.applied(
                    capturedRow,
                    to: statement,
                    mode: context.connection.lexicalMode
                )
                request.hasLocalCounts = true
                return retryStatement(context)
            }
        }
        guard case .executing(let statement, let location) = phase else { return [] }
        switch location {
        case .local: return localExecutionEnded(statement, outcome, context)
        case .master: return masterExecutionEnded(statement, outcome, context)
        }
    }

    /// - Parameter outcome: nil if no node could report the transaction's outcome.
    package mutating func commitLookedUp(_ outcome: TransactionOutcome?, _ context: SessionContext) -> [Action] {
        guard case .resolvingCommit(let statement, let commit) = phase else { return [] }
        switch commit.resolution(outcome, nowMs: context.nowMs, isStopping: context.node.isStopping) {
        case .askAgain(let delayMs): return [.lookUpCommit(commit.key, afterMs: delayMs)]
        case .committed(let gtid):
            let position = gtid.map { Position($0) } ?? context.appliedPosition
            state.forwarding.commitRecovered(at: position, lostOtherState: commit.lostOtherState)
            return [.adjust(.closeMasterConnection)] + replyToRecoveredCommit(commit, at: position, context)
        case .rolledBack:
            state.forwarding.commitResolved(lostOtherState: commit.lostOtherState)
            if commit.lostOtherState {
                // The usual error would invite a retry in this session, which lacks its state.
                state.formerMasterLost(before: statement.classification)
                return [.adjust(.closeMasterConnection)] + replyWithError(.masterStateLost)
            }
            guard commit.autocommit?.hasReachedClient == false else { return replyWithError(.commitRolledBack) }
            request.options = repetitionOptions(of: commit, context)
            return context.nowMs < commit.deadlineMs ? retryStatement(context) : replyWithError(.commitRolledBack)
        case .unknown:
            state.recordForwardingLoss(.connectionLost, statement.classification)
            return replyWithError(.masterConnectionLost)
        }
    }

    private func repetitionOptions(of commit: LostCommit, _ context: SessionContext) -> RunOptions {
        guard case .id(let id) = commit.key else { return RunOptions() }
        // The first attempt may still be on its way. Unless another node has answered, and so fenced its ID, only
        // sharing that ID keeps both from committing.
        let isFenced: Bool = state.forwarding.masterLevel != nil
        return RunOptions(isRepetition: true, outcomeID: isFenced ? .makeAutomatic(unixTimeMs: context.unixTimeMs) : id)
    }

    private mutating func replyToRecoveredCommit(_ commit: LostCommit, at position: Position, _ context: SessionContext)
        -> [Action]
    {
        guard let write = commit.autocommit, case .id = commit.key else { return replyWithOK(at: position) }
        guard var result = write.result else { return replyWithError(.committedWithoutResult) }
        result.position = position
        if let variables = write.variables { state.forwarding.variablesRecovered(variables) }
        state.recordRecoveredWrite(result, role: context.node.role)
        return reply(.ok(result))
    }

    /// Claims an idle session's carried locks. It ends with `Action.resumeSession` or `Action.endForLostLocks`.
    package mutating func claimLocksWhileIdle(_ context: SessionContext) -> [Action] {
        guard case .idle = phase else { return [] }
        beginRequest([], .text, number: 0, RunOptions(), receivedAtMs: context.nowMs, context.node)
        request.isOnlyClaim = true
        return attemptStatement(context)
    }

    private mutating func attemptIdleClaim(_ context: SessionContext) -> [Action] {
        var connection: LocalConnection = context.connection
        let carried: [SessionState.ConnectionAdjustment] = state.adoptCarriedVariables(&connection)
        let change = state.adaptToNodeChanges(context.node, &connection, before: Classification())
        guard let locks = state.carriedLocks, change.error == nil, !state.hasLostState else {
            return [.endForLostLocks]
        }
        phase = .claimingLocks
        return (carried + change.adjustments).map(Action.adjust) + [.claimLocks(locks)]
    }

    package mutating func lockClaimEnded(_ result: LockClaimResult, _ context: SessionContext) -> [Action] {
        guard case .claimingLocks = phase else { return [] }
        switch result {
        case .refused: return [.endForLostLocks]
        case .noMaster: return backOff(context) ?? [.endForLostLocks]
        case .accepted:
            state.locksClaimed()
            guard request.isOnlyClaim else { return retryStatement(context) }
            phase = .idle
            request = Request()
            return [.resumeSession]
        }
    }

    /// Records a KILL of the request. If the request has not run yet, it never will.
    package mutating func markKilled(request number: UInt64) { killedRequestNumber = number }
    package func isKilled(request number: UInt64) -> Bool { killedRequestNumber == number }

    /// Called when a KILL has cancelled the wait that `Action.awaitPosition` began.
    package mutating func positionWaitInterrupted() -> [Action] {
        switch phase {
        case .awaitingPosition, .awaitingGTID: replyWithError(.interrupted)
        case .idle, .classifying, .backingOff, .claimingLocks, .confirmingLeadership, .checkingStaleness,
            .explainingUnavailability,
            .checkingSyntax, .executing, .evaluating, .resolvingCommit, .closed:
            []
        }
    }

    package mutating func clientDisconnected() {
        phase = .closed
        request = Request()
    }

    private mutating func beginRequest(
        _ sql: [UInt8],
        _ form: StatementForm,
        number: UInt64,
        _ options: RunOptions,
        receivedAtMs: Int,
        _ node: NodeConditions
    ) {
        request = Request(
            sql: sql,
            form: form,
            number: number,
            options: options,
            receivedAtMs: receivedAtMs,
            masterWaitDeadlineMs: receivedAtMs + node.masterWaitMs
        )
    }

    // MARK: Standing decisions

    /// Returns the decision for the request with this number, if one stands. A statement that it covers need not be
    /// passed to this machine.
    package func standingDecision(forRequest number: UInt64, _ node: borrowing NodeConditions) -> StandingDecision? {
        guard case .idle = phase, killedRequestNumber != number else { return nil }
        return StandingDecision(state, readPolicy, node)
    }

    /// Forwards a statement whose standing route is the master. `executionEnded` follows.
    package mutating func forwardByStandingDecision(_ statement: Statement, number: UInt64, _ context: SessionContext)
        -> Execution
    {
        beginRequest(
            statement.sql,
            statement.form,
            number: number,
            RunOptions(),
            receivedAtMs: context.nowMs,
            context.node
        )
        return makeForwardedExecution(statement, context)
    }

    /// Takes over a statement that runs locally by a standing decision, because something unusual has happened.
    /// `executionEnded` follows.
    package mutating func takeOver(
        _ statement: Statement,
        number: UInt64,
        _ options: RunOptions,
        receivedAtMs: Int,
        _ node: NodeConditions
    ) {
        guard case .idle = phase else { return }
        beginRequest(statement.sql, statement.form, number: number, options, receivedAtMs: receivedAtMs, node)
        request.transactionID = options.outcomeID
        request.mayWrite = statement.classification.writesOrControlsTransaction
        phase = .executing(statement, .local)
    }

    // MARK: Admission

    private mutating func attemptStatement(_ context: SessionContext) -> [Action] {
        if request.isOnlyClaim { return attemptIdleClaim(context) }
        if case .fetch(let cursor) = request.form { return fetchFromCursor(cursor, context) }
        if let refusal = context.node.dataRefusal { return replyWithError(refusal) }
        if case .fieldList = request.form {
            let statement = Statement(request.sql, .withoutEffects, form: .fieldList)
            let isForMaster =
                state.forwarding.session.isPinnedToMaster || state.isBoundToMaster && context.node.role == .slave
            return isForMaster ? forwardToMaster(statement, context) : runConsistentRead(statement, context)
        }
        if context.node.isStopping { return replyWithError(state.isForwarded ? .noLongerMaster : .shuttingDown) }
        phase = .classifying
        return [.classify(request.sql, request.form)]
    }

    private mutating func splitRequest() -> [Action] {
        if let id = request.transactionID {
            return replyWithError(TransactionIDPlan.refusal(of: id, because: "this is more than one statement"))
        }
        let action: Action = .split(request.sql, number: request.number, request.options)
        phase = .idle
        request = Request()
        return [action]
    }

    private mutating func retryStatement(_ context: SessionContext) -> [Action] {
        request.isFirstAttempt = false
        request.modeBeforeSetting = nil
        return attemptStatement(context)
    }

    /// Schedules another attempt while the statement waits for a master. Returns nil if it may not wait any longer.
    ///
    /// A forwarded session waits only during a switchover or after the local database refused it. Otherwise its slave
    /// finds the new master.
    private mutating func backOff(_ context: SessionContext, wasRefusedLocally: Bool = false) -> [Action]? {
        let node = context.node
        guard context.nowMs < request.masterWaitDeadlineMs, !node.isStopping, node.hasEverBeenReady,
            !state.isForwarded || node.delaysNewWrites || wasRefusedLocally
        else { return nil }
        phase = .backingOff
        request.isFirstAttempt = false
        request.modeBeforeSetting = nil
        return [.backOff(milliseconds: Self.backoffMs)]
    }

    private mutating func fetchFromCursor(_ cursor: StatementCursor, _ context: SessionContext) -> [Action] {
        let statement = Statement([], .withoutEffects, form: request.form)
        if state.local.pins.contains(.cursors), request.hasLocalCursor { return runLocally(statement, context) }
        return context.node.role == .slave && state.forwarding.session.pins.contains(.cursors)
            ? forwardToMaster(statement, context) : replyWithError(.noCursor(cursor.statementID))
    }

    private mutating func admitStatement(_ verdict: GateVerdict, _ context: SessionContext) -> [Action] {
        if let locks = state.carriedLocks {
            phase = .claimingLocks
            return [.claimLocks(locks)]
        }
        if let actions = dropTemporaryTables(verdict, context) { return actions }
        if let error = verdict.refusal {
            // No master is known, so this node may soon be elected and then accept the statement.
            if context.node.role == .slave, !context.node.knowsMaster, verdict.isAllowedOnMaster,
                let wait = backOff(context)
            {
                return wait
            }
            return state.wantsSyntaxCheck(of: request.sql, request.form, verdict)
                ? checkSyntax(refusedWith: error, context) : replyWithError(error)
        }
        guard var statement = verdict.statement else {
            preconditionFailure("the gate refuses a text that it cannot classify")
        }
        switch verdict.resultInMasterMode {
        case .failure(let error)?: return replyWithError(error)
        case .success(let other)?: if other.classification.isWrite { statement = other }
        case nil: break
        }
        if let query = state.nodeQuery(statement) { return reply(.answerFromNode(query)) }
        if request.isFirstAttempt,
            let error = state.checkTransactionID(
                request.transactionID,
                statement.classification,
                role: context.node.role
            )
        {
            return replyWithError(error)
        }
        // Check for a kill only after recording the ID. The rest of a killed statement's transaction is then refused,
        // not run without the ID.
        if isKilled(statement) { return replyWithError(.interrupted) }
        if !request.hasLocalCounts, state.lacksDiagnostics(for: statement, context) {
            return replyWithError(.diagnosticsLost)
        }
        let adjustments = state.applyDefaultAutocommit(before: statement, context)
        let actions = dispatch(statement, context)
        return adjustments.isEmpty ? actions : adjustments.map(Action.adjust) + actions
    }

    /// Has the session's database prepare a text that the gate has refused, which runs nothing.
    private mutating func checkSyntax(refusedWith error: ReplyError, _ context: SessionContext) -> [Action] {
        guard state.runsOnMaster, context.node.role == .slave else {
            phase = .checkingSyntax(error)
            return [.checkSyntax(request.sql)]
        }
        guard context.node.knowsMaster else { return replyWithError(error) }
        request.gateError = error
        request.transactionID = nil
        request.options = RunOptions()
        var execution: Execution = makeForwardedExecution(
            Statement(request.sql, .withoutEffects, form: .preparation),
            context
        )
        execution.capturesResult = true
        return [.execute(execution)]
    }

    /// A slave's client may drop its own temporary tables, which are on the master. The master runs the statement as
    /// DROP TEMPORARY TABLE, which can drop no other table.
    private mutating func dropTemporaryTables(_ verdict: GateVerdict, _ context: SessionContext) -> [Action]? {
        guard let statement = verdict.statement, let names = statement.classification.droppedTablesRange else {
            return nil
        }
        switch context.node.role {
        case .slave:
            let mayHaveThem =
                !state.isForwarded && !state.local.inTransaction && state.forwarding.session.pins.mayHaveTemporaryTables
            return mayHaveThem ? forwardToMaster(statement, context) : nil
        case .master:
            guard state.isForwarded, state.local.pins.mayHaveTemporaryTables, let refusal = verdict.refusal else {
                return nil
            }
            request.unknownTableError = ReplyError(
                .dropRefused,
                "\(refusal.messageText); this session has no temporary table of that name"
            )
            request.sql = Array("DROP TEMPORARY TABLE ".utf8) + statement.sql[names]
            return retryStatement(context)
        }
    }

    /// A kill does not cancel transaction control statements, because the statements after them depend on their effect.
    private func isKilled(_ statement: Statement) -> Bool {
        killedRequestNumber == request.number && statement.classification.transactionVerb == nil
    }

    private mutating func dispatch(_ statement: Statement, _ context: SessionContext) -> [Action] {
        if let target = statement.classification.killTargetRange, !statement.form.isPreparation {
            guard target.isEmpty else { return kill(Array(statement.sql[target]), statement, context) }
            if state.isDriverClient,
                let (evaluation, query) = Evaluation.killTarget(
                    statement.sql[target.lowerBound...],
                    form: statement.form
                )
            {
                return evaluate(
                    evaluation,
                    query,
                    onMaster: context.node.role == .slave && state.runsOnMaster,
                    for: statement,
                    context
                )
            }
            if state.isBoundToMaster, context.node.role == .slave { return forwardToMaster(statement, context) }
            // Only the session's connection can evaluate a target that is an expression.
            let sql = Array("KILL SOFT ".utf8) + statement.sql[target.lowerBound...]
            return runLocally(Statement(sql, statement.classification, form: statement.form), context)
        }
        let waitsForGrace: Bool = context.isInGracePeriod && request.options.pinnedValues == nil
        switch StatementRouter(session: state, consistency: readPolicy.consistency, context: context).route(statement) {
        case .local where waitsForGrace, .consistentRead where waitsForGrace:
            phase = .backingOff
            request.isFirstAttempt = false
            return [.awaitGracePeriod]
        case .local where context.isThrottling && needsAdmission(statement),
            .consistentRead where context.isThrottling && needsAdmission(statement):
            phase = .backingOff
            request.isFirstAttempt = false
            return [.awaitAdmission]
        case .local:
            request.mayWrite = context.node.role == .master && statement.classification.writesOrControlsTransaction
            guard request.options.followsSlaveRead, context.appliedPosition < context.releasedPosition else {
                return runLocally(statement, context)
            }
            phase = .awaitingPosition(
                statement,
                context.releasedPosition,
                .error,
                roleChanges: context.node.roleChangeCount
            )
            // A user who turns off the wait for a lagging slave must not get errors from this wait, which lasts for one
            // commit.
            return [
                .awaitPosition(
                    context.releasedPosition,
                    timeoutMs: max(context.node.readYourWritesWaitMs, Self.releasedCommitWaitMs)
                )
            ]
        case .consistentRead:
            request.mayWrite = context.node.role == .master && statement.classification.writesOrControlsTransaction
            return runConsistentRead(statement, context)
        case .localAndReplayedOnMaster:
            request.modeBeforeSetting = context.connection.lexicalMode
            // Only a subquery or a stored function can read data.
            let mayReadData = statement.sql.contains(UInt8(ascii: "("))
            return mayReadData ? runConsistentRead(statement, context) : runLocally(statement, context)
        case .master: return forwardToMaster(statement, context)
        case .masterWithLocalCounts: return forwardWithLocalCounts(statement, context)
        case .afterLocalTransaction:
            state.abandonLocalTransaction()
            return [.adjust(.suspendLocalConnection)] + retryStatement(context)
        case .outOfSnapshot:
            guard let position = state.abandonSnapshot() else {
                return [.adjust(.suspendLocalConnection)] + loseSnapshot(statement)
            }
            request.movesSnapshot = true
            return [.adjust(.suspendLocalConnection)]
                + forwardToMaster(statement, after: [.beginSnapshot(position)], context)
        case .afterSwitchover: return backOff(context) ?? refuse(statement, .switchoverInProgress)
        case .afterPosition(let wait):
            phase = .awaitingGTID(statement, wait)
            return [.awaitPosition(wait.position, timeoutMs: wait.timeoutMs)]
        case .lostWithFormerMaster:
            state.formerMasterLost(before: statement.classification)
            return [.adjust(.closeMasterConnection)] + replyWithError(.masterStateLost)
        case .backToSlave:
            state.transactionIDs.clearMissingID()
            return replyWithError(.noLongerMaster)
        case .refused(let error): return replyWithError(error)
        }
    }

    /// Reads the counts locally, and writes them into the text. That reaches only the start of a compound statement, so
    /// any other read is refused.
    private mutating func forwardWithLocalCounts(_ statement: Statement, _ context: SessionContext) -> [Action] {
        let counts: EarlierCounts = EarlierValues(
            statement.sql,
            statement.classification,
            mode: context.connection.lexicalMode
        ).counts
        if counts.isEmpty { return forwardToMaster(statement, context) }
        guard request.hasLocalCounts else {
            return evaluate(.counts, Evaluation.countsQuery, onMaster: false, for: statement, context)
        }
        return counts == .conditions && !context.hadConditions
            ? forwardToMaster(statement, context) : replyWithError(.diagnosticsLost)
    }

    private mutating func loseSnapshot(_ statement: Statement) -> [Action] {
        state.snapshotLost(before: statement.classification)
        return replyWithError(.snapshotOnSlave)
    }

    /// A transaction waits before its first write, when it has no row locks that others would wait for.
    private func needsAdmission(_ statement: Statement) -> Bool {
        request.admissionAtMs == nil && statement.classification.mayChangeData && statement.form.executesStatement
            && !state.local.hasWritten
    }

    /// The node finds a session by its ID. Any other number names a connection of the database that runs the session's
    /// statements. A gateway cannot check privileges, so its master performs every kill.
    private mutating func kill(_ target: [UInt8], _ statement: Statement, _ context: SessionContext) -> [Action] {
        let isForMaster =
            state.isBoundToMaster && context.node.role == .slave
            && (context.node.isGateway || !NodeQuery.namesSession(target))
        return isForMaster ? forwardToMaster(statement, context) : reply(.answerFromNode(.kill(target)))
    }

    private mutating func evaluate(
        _ evaluation: Evaluation,
        _ query: Statement,
        onMaster: Bool,
        for statement: Statement,
        _ context: SessionContext
    ) -> [Action] {
        let actions = onMaster ? forwardToMaster(query, context) : runLocally(query, context)
        guard case .execute(var execution)? = actions.last else { return actions }
        execution.capturesResult = true
        phase = .evaluating(query, execution.location, evaluation, for: statement)
        return actions.dropLast() + [.execute(execution)]
    }

    // MARK: Execution

    /// Runs a statement locally once the local data is as recent as the session's consistency level requires.
    private mutating func runConsistentRead(_ statement: Statement, _ context: SessionContext) -> [Action] {
        if statement.classification.readsMetadata, needsMastersMetadata(statement, context) {
            request.isDivertedRead = true
            return forwardToMaster(statement, context)
        }
        let roleChanges = context.node.roleChangeCount
        guard
            let position = readPolicy.requiredPosition(
                forRequest: request.number,
                lastWrite: state.forwarding.session.lastWritePosition,
                roleChanges: roleChanges,
                lacksLease: context.lacksLease
            )
        else {
            phase = .confirmingLeadership(statement, lastRequest: context.lastRequestNumber, roleChanges: roleChanges)
            return [.confirmPosition]
        }
        let seesOtherSessions =
            readPolicy.consistency != .local && context.node.role == .slave && !state.isInLocalSnapshot
        let wanted = seesOtherSessions ? max(position, context.acknowledgedPosition) : position
        guard context.appliedPosition < wanted else { return readIfFresh(statement, context) }

        let fallback = readFallback(statement, isOwnPositionApplied: position <= context.appliedPosition, context)
        // A dump belongs on the slave, even if it must wait for it.
        let isPatient = fallback == .error || statement.classification.sessionFacts.contains(.beginsSnapshot)
        phase = .awaitingPosition(statement, wanted, fallback, roleChanges: roleChanges)
        return [
            .awaitPosition(
                wanted,
                timeoutMs: min(context.node.readYourWritesWaitMs, isPatient ? .max : Self.shortReadWaitMs)
            )
        ]
    }

    private func readFallback(_ statement: Statement, isOwnPositionApplied: Bool, _ context: SessionContext)
        -> ReadFallback
    {
        // A local transaction cannot move, and its own metadata locks may be what keeps the slave from applying.
        // The master would describe its own binlog.
        if state.local.inTransaction || statement.classification.sessionFacts.contains(.describesBinlog) {
            return isOwnPositionApplied ? .localData : .error
        }
        return canDivert(statement, context)
            ? .master : statement.readsOnlyDiagnostics(mode: context.connection.lexicalMode) ? .localData : .error
    }

    /// The master's connection would answer a statement that reads diagnostics with those of another statement.
    private func canDivert(_ read: Statement, _ context: SessionContext) -> Bool {
        context.node.role == .slave && context.node.knowsMaster && !state.local.isBoundToLogin && !state.isForwarded
            && !request.mustReadLocally && !read.classification.sessionFacts.contains(.readsDiagnostics)
    }

    /// Whether this slave would describe its schema differently from the master, so that a dump of it would be wrong.
    private func needsMastersMetadata(_ statement: Statement, _ context: SessionContext) -> Bool {
        let kind = statement.classification
        guard canDivert(statement, context), kind.classes == StatementClasses(.read), !statement.form.isPreparation
        else { return false }
        let topics = MetadataTopics(of: statement.sql, kind, mode: context.connection.lexicalMode)
        return topics.contains(.events) && state.isDriverClient
            || topics.contains(.indexes) && context.mayHaveTemporaryIndex
    }

    private mutating func readIfFresh(_ statement: Statement, _ context: SessionContext) -> [Action] {
        guard readPolicy.maxStalenessMs != nil, !state.local.inTransaction else {
            return runLocally(statement, context)
        }
        phase = .checkingStaleness(statement)
        return [.measureStaleness]
    }

    private mutating func runLocally(_ statement: Statement, _ context: SessionContext) -> [Action] {
        if isKilled(statement) { return replyWithError(.interrupted) }
        if let error = context.node.notReadyError {
            if let wait = backOff(context) { return wait }
            phase = .explainingUnavailability(statement, error)
            return [.explainUnavailability]
        }
        let statement =
            statement.form.isPreparation ? Statement(statement.sql, .withoutEffects, form: .preparation) : statement
        var execution = Execution(
            statement: statement,
            location: .local,
            unknownTableError: request.unknownTableError.take()
        )
        execution.options = request.options
        do throws(ReplyError) {
            execution.transactionIDPlan = try state.prepareLocalExecution(
                statement.classification,
                id: request.transactionID,
                role: context.node.role,
                applied: context.appliedPosition
            )
        } catch {
            return replyWithError(error)
        }
        phase = .executing(statement, .local)
        return [.execute(execution)]
    }

    private mutating func forwardToMaster(
        _ statement: Statement,
        after steps: [ForwardingStep] = [],
        _ context: SessionContext
    ) -> [Action] {
        var execution = makeForwardedExecution(statement, context)
        execution.precedingSteps.insert(contentsOf: steps, at: 0)
        // A read that the slave could have run has no effect on the master either.
        if request.isDivertedRead, !statement.classification.sessionFacts.contains(.callsFunction) {
            execution.isIdempotent = true
        }
        return [.execute(execution)]
    }

    private mutating func makeForwardedExecution(_ statement: Statement, _ context: SessionContext) -> Execution {
        phase = .executing(statement, .master)
        return state.makeForwardedExecution(
            statement,
            id: request.transactionID,
            options: request.options,
            consistency: readPolicy.consistency,
            context
        )
    }

    private mutating func localExecutionEnded(
        _ statement: Statement,
        _ outcome: ExecutionOutcome,
        _ context: SessionContext
    ) -> [Action] {
        let (refusal, ending): (ReplyError.Code?, Reply)
        switch outcome {
        case .succeeded:
            state.recordDiagnostics(
                of: statement,
                hasResultSet: context.hasResultSet,
                hadConditions: context.hadConditions
            )
            state.transactionIDs.clearMissingID()
            if let before = request.modeBeforeSetting, context.connection.lexicalMode != before {
                state.forwarding.lexicalModeChanged(to: context.connection.lexicalMode)
            }
            return reply(.alreadyWritten)
        case .failed(let code):
            if code == nil {
                state.recordDiagnostics(
                    of: statement,
                    hasResultSet: context.hasResultSet,
                    hadConditions: context.hadConditions
                )
            }
            refusal = code
            ending = .alreadyWritten
        case .rejected(let error):
            // The database refused a write as read-only. A retry can help only if this node is master or its role has
            // just changed.
            let mayHaveChanged =
                context.node.role == .master || context.node.roleChangeCount != state.seenRoleChangeCount
            if mayHaveChanged, let wait = backOff(context, wasRefusedLocally: true) { return wait }
            refusal = error.code
            ending = .error(error)
        case .connectionLost:
            // The forwarding node knows which requests may be repeated, and has the next master check that.
            if state.isForwarded { return reply(.closeConnection) }
            request.options.isRepetition = true
            if let wait = backOff(context) { return wait }
            refusal = .node(.connectionLost)
            ending = .error(.masterConnectionLost)
        case .masterUnreachable, .stateLost, .commitInDoubt: preconditionFailure("only forwarding ends like this")
        }
        let adjustments = state.recordLocalFailure(statement.classification, refusal: refusal, role: context.node.role)
        if context.connection.hasTransactionID
            || !statement.classification.beginsWriteTransaction && !state.local.inTransaction
        {
            state.transactionIDs.clearMissingID()
        }
        return adjustments.map(Action.adjust) + reply(ending)
    }

    private mutating func masterExecutionEnded(
        _ statement: Statement,
        _ outcome: ExecutionOutcome,
        _ context: SessionContext
    ) -> [Action] {
        let adjustments = state.recordForwardedAttempt(statement, id: request.transactionID, outcome)
        let actions = concludeForwarding(statement, outcome, context)
        return adjustments.isEmpty ? actions : adjustments.map(Action.adjust) + actions
    }

    private mutating func concludeForwarding(
        _ statement: Statement,
        _ outcome: ExecutionOutcome,
        _ context: SessionContext
    ) -> [Action] {
        let gateError: ReplyError? = request.gateError.take()
        if case .succeeded = outcome, let gateError { return replyWithError(gateError) }
        switch outcome {
        // Another attempt would run the write under autocommit.
        case .masterUnreachable where request.movesSnapshot: return loseSnapshot(statement)
        case .masterUnreachable where request.isDivertedRead, .rejected where request.isDivertedRead:
            request.isDivertedRead = false
            request.mustReadLocally = true
            return retryStatement(context)
        case .masterUnreachable:
            // A view can hide a write in a query.
            if state.forwarding.mayHaveRunLostStatement, statement.classification.isRepeatableRead {
                request.options.isRepetition = true
            }
            if let wait = backOff(context) { return wait }
        case .commitInDoubt(let key, let lostOtherState, let write):
            let commit = LostCommit(
                key: key,
                lostAtMs: context.nowMs,
                lostOtherState: lostOtherState,
                deadlineMs: request.options.outcomeID == nil
                    ? context.nowMs + context.node.masterWaitMs : request.masterWaitDeadlineMs,
                expiresAtMs: request.receivedAtMs + TransactionID.automaticLifetimeMs / 2,
                autocommit: write
            )
            request.masterWaitDeadlineMs = commit.deadlineMs
            phase = .resolvingCommit(statement, commit)
            return [.lookUpCommit(key, afterMs: 0)]
        case .succeeded, .failed(.database?):
            state.recordDiagnostics(
                of: statement,
                hasResultSet: context.hasResultSet,
                hadConditions: context.hadConditions
            )
        case .failed, .rejected, .connectionLost, .stateLost: break
        }
        state.recordForwardingLoss(outcome, statement.classification)
        return switch outcome {
        case .succeeded, .failed: reply(.alreadyWritten)
        case .rejected(let error): replyWithError(error)
        case .masterUnreachable(let reason):
            replyWithError(.masterUnreachable(reason, servesReads: context.node.servesReads))
        case .connectionLost, .commitInDoubt:
            state.completeRollback(statement.classification)
                ? replyWithOK(at: context.appliedPosition) : replyWithError(.masterConnectionLost)
        case .stateLost:
            state.completeRollback(statement.classification)
                ? replyWithOK(at: context.appliedPosition) : replyWithError(.masterStateLost)
        }
    }

    // MARK: Replies

    /// Refuses a statement. If the statement would have begun a transaction, the rest of that transaction is refused
    /// too.
    private mutating func refuse(_ statement: Statement, _ error: ReplyError) -> [Action] {
        state.recordLocalRefusal(statement.classification, error.code)
        return replyWithError(error)
    }

    private mutating func replyWithError(_ error: ReplyError) -> [Action] {
        var error = error
        if error.code == .node(.connectionLost), state.stateLoss?.isCleanRollback == true { error.isRolledBack = true }
        return reply(.error(error))
    }

    private mutating func replyWithOK(at position: Position) -> [Action] {
        reply(.ok(ResultEnd(status: state.forwarding.session.isAutocommitOff ? [] : .autocommit, position: position)))
    }

    private mutating func reply(_ reply: Reply) -> [Action] {
        phase = .idle
        request = Request()
        return [.reply(reply)]
    }
}

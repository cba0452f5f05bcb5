package import ClusterModel
package import MySQLProtocol
package import StatementGate

/// Records a driver's open transaction, and replays it if it is lost with its master.
///
/// It acts as a client of `SessionMachine` that retries: it runs the recorded statements again, and accepts the result
/// only if every reply is the one that the real client received.
///
///     idle ─► running ─► awaitingChange ─► replaying ─► claiming ─► running or idle
///       └────────── lost while idle ─────────►┘
///
/// An error that promises a complete rollback reaches the client only after `LastingWrites` has confirmed that promise.
package struct ReplayMachine {
    package struct Request: Equatable {
        package let sql: [UInt8]
        package let form: StatementForm
        package let number: UInt64

        package init(_ sql: [UInt8], _ form: StatementForm, number: UInt64) {
            self.sql = sql
            self.form = form
            self.number = number
        }
    }

    package enum Action: Equatable {
        /// Call `delayEnded` after this time.
        case delay(milliseconds: Int)
        /// Drop the session's connections, and return its state to the checkpoint.
        case rewind(SessionCheckpoint)
        /// Run a recorded statement without sending its reply to the client, then call `statementEnded`.
        case replay(TransactionRecord.Entry)
        /// Ask the master whether the replay has got the locks of that term back in time, then call `claimAnswered`.
        case claim(MasterTerm)
        /// Run the client's statement again, then call `statementEnded`.
        case resume(Request, isRepetition: Bool)
        /// The transaction is lost. The session's next statement must get this error.
        case abandon(ReplyError)
        /// The session ends, because the failure takes its named locks.
        case endForLostLocks
        case recordResult(isCompleted: Bool)
        /// After this time, ask the master whether one of the identifiers leads to a non-transactional table. Then call
        /// `namesChecked`.
        case checkNames(Set<String>, afterMs: Int)
        case send(ReplyError)
        /// The session can take its next request.
        case finish(hasAnswered: Bool)
    }

    private enum Phase {
        case idle, running
        /// Only a change of master justifies a replay. Any other lost connection may have been ended on purpose.
        case awaitingChange(ReplyError, deadlineMs: Int)
        case replaying(index: Int)
        /// The term is the one in which the replay has run.
        case claiming(in: MasterTerm?)
        case confirmingRollback(ReplyError, names: Set<String>)
    }

    /// A connection that ends this long before a change of master has not ended because of it.
    package static let changeWaitMs: Int = 1000
    private static let pollIntervalMs: Int = 10
    private static let attemptsMax: Int = 3
    private static let endedGeneration: Int = -1

    private var phase = Phase.idle
    private var record: TransactionRecord?
    private var request: Request?
    private var statement: Statement?
    private var hasExecuted = false
    private var hasClientID = false
    /// An error does not say whether its statement has begun a transaction, so no record may begin right after one.
    private var hasLastStatementFailed = false
    /// The number of replays since the last reply to the client.
    private var attemptCount = 0
    private var lexicalMode: LexicalMode = .standard
    private var chain: TransactionChain = TransactionChain()
    private var lastingWrites: LastingWrites = LastingWrites()
    /// The time at which the current request first lost its connection.
    private var lostAtMs: Int?

    package init() {}

    /// Whether the session's transaction could be replayed now.
    package var isRecording: Bool { if case nil = record { false } else { true } }

    /// Whether `statementEnded` needs the summary of the current reply.
    package var needsSummary: Bool { isRecording || chain.isBeginningAnother }

    /// Whether the transaction could be replayed if its master were replaced at this moment.
    package var canSurviveSwitchover: Bool {
        guard let record, record.durationMs < handoverReplayMsMax else { return false }
        return !record.holdsNamedLocks && (request == nil || !hasExecuted || isRequestRepeatable)
    }

    /// Whether the transaction has locks on a former master, for which the new master's grace period should wait.
    package func hasUnsettledClaim(_ node: NodeConditions) -> Bool {
        guard let record, record.claimedTerm != nil else { return false }
        return switch phase {
        case .idle, .running: record.masterGeneration != node.masterGeneration
        case .awaitingChange, .replaying, .claiming: true
        case .confirmingRollback: false
        }
    }

    private var isRequestRepeatable: Bool {
        guard let request, let kind = statement?.classification else { return false }
        return request.form.isPreparation || !kind.mayCommitTransaction
            || kind.beginsTransaction && record?.mayHaveWritten == false
    }

    // MARK: Recording

    /// - Parameter hasID: whether the client gave the transaction an ID, which means that it retries by itself.
    package mutating func statementReceived(_ new: Request, hasID: Bool) {
        phase = .running
        request = new
        statement = nil
        hasExecuted = false
        hasClientID = hasID
        attemptCount = 0
        lostAtMs = nil
        chain.requestBegan()
        if hasID { record = nil }
    }

    /// Begins a record if the statement may begin a transaction.
    package mutating func classified(
        _ statement: Statement,
        _ state: borrowing SessionState,
        mode: LexicalMode,
        _ node: NodeConditions
    ) {
        guard case .running = phase else { return }
        self.statement = statement
        lexicalMode = mode
        chain.classified(statement, isInTransaction: state.inTransaction)
        let kind: Classification = statement.classification
        // After SET TRANSACTION alone, any other statement is a transaction of its own, which commits.
        if record?.hasBegun == false, !kind.beginsTransaction, !kind.setsOnlyNextTransaction { record = nil }
        if hasLastStatementFailed, state.isAutocommitOff { return }
        guard record == nil, !hasClientID, node.replaysTransactions,
            kind.beginsTransaction || kind.setsOnlyNextTransaction || state.isAutocommitOff,
            let checkpoint = state.checkpoint(mode: mode)
        else { return }
        record = TransactionRecord(checkpoint, masterGeneration: node.masterGeneration)
    }

    package mutating func executionBegan(masterGeneration: Int, isBeginDeferred: Bool = false) {
        hasExecuted = true
        if case .running = phase, isBeginDeferred || record?.isNew == true {
            record?.masterGeneration = masterGeneration
        }
        if case .replaying(index: 0) = phase { record?.masterGeneration = masterGeneration }
    }

    /// Call this before `statementEnded`. A replay does not repeat the wait for a named lock.
    package mutating func statementTook(milliseconds: Int) {
        guard case .running = phase, statement?.classification.sessionFacts.contains(.advisoryLock) == false else {
            return
        }
        record?.durationMs += milliseconds
    }

    package mutating func lastLockReleaseBegan() { if case .running = phase { record?.holdsNamedLocks = false } }

    /// The master has stepped down, and has handed over the session's named locks.
    package mutating func locksCarried() {
        record?.hasCarriedLocks = true
        record?.masterGeneration = Self.endedGeneration
    }

    /// Returns nil if the reply is complete, and there is nothing else to do.
    package mutating func statementEnded(
        _ reply: ReplySummary,
        _ values: PinnedValues,
        _ state: borrowing SessionState,
        _ node: NodeConditions,
        nowMs: Int
    ) -> [Action]? {
        switch phase {
        case .idle, .awaitingChange, .claiming, .confirmingRollback: return nil
        case .replaying(let index):
            if reply.heldError != nil { return awaitChange(.replayFailed, node, nowMs: nowMs) }
            let isSame: Bool =
                record?.entries[index].checksum.map { $0 == reply.checksum } ?? (isRecording && reply.error == nil)
            guard isSame, !reply.isIncomplete, !state.transactionWrites.contains(.nonTransactional)
            else { return fail() }
            record?.entryReplayed(index, in: state.term(node))
            guard index + 1 == record?.entries.count, let claimed = record?.claimedTerm else {
                return replay(from: index + 1)
            }
            phase = .claiming(in: state.term(node))
            return [.claim(claimed)]
        case .running:
            guard let error = reply.heldError else {
                if hasExecuted, request?.form.isPreparation == false { hasLastStatementFailed = reply.error != nil }
                if hasExecuted, let statement { lastingWrites.statementEnded(statement, state, mode: lexicalMode) }
                extendRecord(reply, values, state, node)
                if chain.isBeginningAnother, !isRecording, hasExecuted, reply.error == nil, !hasClientID,
                    node.replaysTransactions
                {
                    record = state.checkpoint(mode: lexicalMode, with: .transaction).map {
                        TransactionRecord(continuing: $0, masterGeneration: node.masterGeneration)
                    }
                }
                chain.statementEnded(state)
                phase = .idle
                request = nil
                return nil
            }
            lostAtMs = lostAtMs ?? nowMs
            // A lost read counts as not run, although a view may have written.
            let mayHaveRun: Bool = state.stateLoss?.mayHaveRun != false || state.forwarding.mayHaveRunLostStatement
            if hasExecuted, mayHaveRun, let statement { lastingWrites.add(statement, state, mode: lexicalMode) }
            guard isRecording, !reply.hasReachedClient else { return giveUp(error) }
            // A transaction that has not written has nothing to commit.
            let commitsNothing: Bool = record?.mayHaveWritten == false && statement?.onlyCommits == true
            // A ROLLBACK needs the replay only if it begins another transaction with the same characteristics.
            guard isRequestRepeatable || error.isRolledBack || commitsNothing, !state.isForwarded,
                let kind = statement?.classification, kind.transactionVerb != .rollback(chain: false),
                record?.hasItsNamedLocks == true
            else { return giveUp(error) }
            return awaitChange(error, node, nowMs: nowMs)
        }
    }

    private mutating func extendRecord(
        _ reply: ReplySummary,
        _ values: PinnedValues,
        _ state: borrowing SessionState,
        _ node: NodeConditions
    ) {
        guard isRecording, let request else { return }
        guard state.hasReplayableTransaction else { return record = nil }
        if record?.checkpoint.holdsNamedLocks == false { record?.holdsNamedLocks = state.mayHoldNamedLocks }
        if state.carriedLocks == nil { record?.hasCarriedLocks = false }
        guard hasExecuted, !request.form.isPreparation, let kind = statement?.classification else { return }
        record?.lastInsertID = state.local.lastInsertID
        if state.forwarding.session.settings.hasUserVariables { record?.settings = state.forwarding.session.settings }
        record?.term = state.term(node)
        if record?.entries.count == 1 || record?.entries.isEmpty == true, state.mayBeSerializable(node) {
            record?.isSerializable = true
        }
        var values = values
        if kind.rowChange == .insert, !kind.sessionFacts.contains(.setsLastInsertID) {
            // A result set has no insert ID.
            values.insertID = kind.hasReturningClause ? state.local.lastInsertID : reply.insertID
            values.term = state.term(node)
        }
        // Pinning would overwrite the counts that the statement reads.
        if kind.transactionVerb != nil || kind.sessionFacts.contains(.readsDiagnostics) { values = PinnedValues() }
        let maySkip: Bool = state.ownerLevel >= .splitRequests
        if record?.append(request, kind, reply, values, state.transactionWrites, maySkipLastingWrites: maySkip) == false
        {
            record = nil
        }
    }

    // MARK: Replaying

    /// Begins a replay at once if an idle session's transaction is lost, before other transactions take its locks and
    /// its insert IDs.
    package mutating func masterChanged(isTransactionLost: Bool, _ node: NodeConditions) -> [Action] {
        guard case .idle = phase, isTransactionLost, let record, record.masterGeneration != node.masterGeneration,
            record.hasItsNamedLocks
        else { return [] }
        attemptCount = 0
        return beginReplay()
    }

    package mutating func delayEnded(_ node: NodeConditions, nowMs: Int) -> [Action] {
        guard case .awaitingChange(let error, let deadlineMs) = phase else { return [] }
        if record?.masterGeneration != node.masterGeneration { return beginReplay() }
        guard nowMs < deadlineMs, !node.isStopping else { return attemptCount == 0 ? giveUp(error) : fail() }
        return [.delay(milliseconds: Self.pollIntervalMs)]
    }

    package mutating func claimAnswered(isAccepted: Bool, _ state: borrowing SessionState, _ node: NodeConditions)
        -> [Action]
    {
        guard case .claiming(let term) = phase, let entryCount = record?.entries.count else { return [] }
        guard isAccepted, !state.hasLostState, state.term(node) == term else { return fail() }
        record?.term = term
        return replay(from: entryCount)
    }

    /// The transaction may have lost its locks on a master that went on, so no later master may restore it.
    package mutating func locksForfeited() { record?.isForfeited = true }

    package mutating func sessionEnded() { self = ReplayMachine() }

    private mutating func awaitChange(_ error: ReplyError, _ node: NodeConditions, nowMs: Int) -> [Action] {
        phase = .awaitingChange(error, deadlineMs: nowMs + Self.changeWaitMs)
        return delayEnded(node, nowMs: nowMs)
    }

    private mutating func beginReplay() -> [Action] {
        guard let record, !record.isForfeited, attemptCount < Self.attemptsMax, record.hasItsNamedLocks else {
            return fail()
        }
        attemptCount += 1
        // The locks are claimed once, and another attempt would drop them.
        self.record?.hasCarriedLocks = false
        if record.hasSkippedWrites { lastingWrites.writesSkipped() }
        return [.rewind(record.checkpoint)] + replay(from: 0)
    }

    private mutating func replay(from index: Int) -> [Action] {
        guard let entries = record?.entries, index < entries.count else {
            // DDL gets here only if it is known to have had no effect.
            let isDDL: Bool = statement?.classification.sessionFacts.contains(.implicitlyCommits) == true
            return [.recordResult(isCompleted: true)] + resume(isRepetition: !isDDL)
        }
        phase = .replaying(index: index)
        return [.replay(entries[index])]
    }

    private mutating func fail() -> [Action] {
        if record?.checkpoint.holdsNamedLocks == true { return [.recordResult(isCompleted: false), .endForLostLocks] }
        let rewind = record.take().map { [Action.rewind($0.stateAfterRollback)] } ?? []
        return rewind + [.abandon(.replayFailed), .recordResult(isCompleted: false)] + resume(isRepetition: false)
    }

    private mutating func resume(isRepetition: Bool) -> [Action] {
        phase = request == nil ? .idle : .running
        hasExecuted = false
        return [request.map { .resume($0, isRepetition: isRepetition) } ?? .finish(hasAnswered: false)]
    }

    // MARK: Reporting the loss

    /// Lets the error through. The session has recorded the loss already.
    private mutating func giveUp(_ error: ReplyError) -> [Action] {
        record = nil
        guard error.isRolledBack else { return send(error) }
        switch lastingWrites.verdict {
        case .none: return send(error)
        case .possible: return send(.partlyRolledBack)
        case .onlyThrough(let names):
            phase = .confirmingRollback(error, names: names)
            return [.checkNames(names, afterMs: 0)]
        }
    }

    /// - Parameter mayLast: whether a name leads to a non-transactional table, or nil if no master has answered.
    package mutating func namesChecked(mayLast: Bool?, _ node: NodeConditions, nowMs: Int) -> [Action] {
        guard case .confirmingRollback(let error, let names) = phase else { return [] }
        let waitedMs: Int = nowMs - (lostAtMs ?? 0)
        if mayLast == nil, waitedMs < node.masterWaitMs, !node.isStopping {
            return [.checkNames(names, afterMs: Self.pollIntervalMs)]
        }
        return send(mayLast == false ? error : .partlyRolledBack)
    }

    private mutating func send(_ error: ReplyError) -> [Action] {
        phase = .idle
        request = nil
        lastingWrites = LastingWrites()
        return [.send(error), .finish(hasAnswered: true)]
    }
}

import ClusterModel
import EventLoop
import MySQLProtocol
import NodeLogging
import SessionMachine
import StatementGate

/// Performs the actions of a session's `ReplayMachine`.
final class TransactionReplayer {
    private let scope: SessionScope
    private unowned let driver: StatementDriver
    private var machine = ReplayMachine()
    private var timer: TimerID?
    private var executionBeganAtMs: Int?
    /// The statement at which a replay has arrived, which explains its failure.
    private var lastReplayed: MeasuredStatement?

    init(_ scope: SessionScope, _ driver: StatementDriver) {
        self.scope = scope
        self.driver = driver
    }

    private var environment: SessionEnvironment { scope.environment }
    var isRecording: Bool { machine.isRecording }
    var canSurviveSwitchover: Bool {
        machine.canSurviveSwitchover && (!scope.state.isForwarded || scope.forwardedID != nil)
    }

    func statementReceived(_ sql: [UInt8], _ form: StatementForm, number: UInt64) {
        guard scope.state.isDriverClient else { return }
        scope.replies.holdsRollbacks = !scope.state.isForwarded
        machine.statementReceived(
            ReplayMachine.Request(sql, form, number: number),
            hasID: scope.state.transactionIDs.nextID != nil
        )
    }

    func classified(_ statement: Statement?, mode: LexicalMode) {
        guard scope.state.isDriverClient else { return }
        if let statement {
            inPlace(&scope.state) { machine.classified(statement, $0, mode: mode, environment.conditions) }
        }
        if lastReplayed != nil, let statement {
            lastReplayed?.setClassification(as: statement.classification, in: mode)
        }
        guard inPlace(&machine, { $0.needsSummary }) else { return }
        if !scope.replies.isSummarizing { scope.replies.beginSummary() }
        guard let statement, statement.classification.sessionFacts.contains(.advisoryLock), statement.form.isText,
            case .acquire(_, .time)? = PlainLockCall(statement.sql, statement.classification, mode: mode)
        else { return }
        scope.replies.checksOnlyForNull = true
    }

    func lastLockReleaseBegan() { machine.lastLockReleaseBegan() }

    func executionBegan() {
        executionBeganAtMs = isRecording ? EventLoop.nowMs() : nil
        machine.executionBegan(
            masterGeneration: environment.conditions.masterGeneration,
            isBeginDeferred: isBeginDeferred
        )
    }

    private var isBeginDeferred: Bool { inPlace(&scope.state) { $0.forwarding.session.isBeginDeferred } }

    /// Returns true if the statement's reply is complete. Otherwise the replayer answers the request later.
    func statementEnded() -> Bool {
        let summary = scope.replies.takeSummary()
        scope.replies.isMuted = false
        if let beganAtMs = executionBeganAtMs.take() {
            machine.statementTook(milliseconds: EventLoop.nowMs() - beganAtMs)
        }
        let actions = inPlace(&scope.state) {
            machine.statementEnded(summary, $0.lastPinnedValues, $0, environment.conditions, nowMs: EventLoop.nowMs())
        }
        guard let actions else {
            lastReplayed = nil
            return true
        }
        // The executor that reported the end is still on the stack.
        perform(after: 0) { _ in actions }
        return false
    }

    /// Returns whether a replay has begun. It ends with `StatementPipeline.replayEnded`.
    func replayIfLost() -> Bool {
        guard machine.isRecording, !scope.state.isForwarded, scope.state.transactionIDs.nextID == nil else {
            return false
        }
        let isLost = scope.state.isTransactionLost(environment.conditions, driver.localExecutor.connectionFacts)
        let actions = machine.masterChanged(isTransactionLost: isLost, environment.conditions)
        if !actions.isEmpty { perform(after: 0) { _ in actions } }
        return !actions.isEmpty
    }

    var hasUnsettledClaim: Bool { machine.hasUnsettledClaim(environment.conditions) }
    func forfeitLocks() { machine.locksForfeited() }
    func locksCarried() { machine.locksCarried() }

    /// The transaction's connection has ended between two statements. Only a change of master excuses that.
    ///
    /// - Parameter isDeliberate: whether the master is known to have outlived it.
    func connectionLost(isDeliberate: Bool) {
        guard machine.isRecording, !isBeginDeferred else { return }
        guard !isDeliberate else { return forfeitLocks() }
        let generation: Int = environment.conditions.masterGeneration
        environment.loop.after(milliseconds: ReplayMachine.changeWaitMs) {
            [weak driver, executionCount = driver.executionCount] in
            guard let driver, driver.executionCount == executionCount,
                driver.replayer.environment.conditions.masterGeneration == generation
            else { return }
            driver.replayer.forfeitLocks()
        }
    }

    func reset() {
        machine.sessionEnded()
        environment.loop.cancel(timer.take())
        _ = scope.replies.takeSummary()
        scope.replies.isMuted = false
    }

    private func perform(after milliseconds: Int, _ actions: @escaping (TransactionReplayer) -> [ReplayMachine.Action])
    {
        timer = environment.loop.after(milliseconds: milliseconds) { [self, driver] in
            timer = nil
            for action in actions(self) where driver.pipeline != nil { perform(action) }
        }
    }

    private func perform(_ action: ReplayMachine.Action) {
        switch action {
        case .delay(let milliseconds):
            perform(after: milliseconds) { $0.machine.delayEnded($0.environment.conditions, nowMs: EventLoop.nowMs()) }
        case .rewind(let checkpoint): driver.apply(scope.state.rewind(to: checkpoint, environment.conditions))
        case .replay(let entry):
            scope.replies.beginSummary()
            scope.replies.isMuted = true
            lastReplayed = MeasuredStatement(entry.sql)
            if entry.hidesCounts { scope.state.diagnosticsOverwritten() }
            driver.submit(
                entry.sql,
                entry.form,
                number: 0,
                RunOptions(pinnedValues: entry.values, isRepetition: !entry.isConfirmed)
            )
        case .claim(let term):
            driver.questions.claimRowLocks(from: term) { [self] isAccepted in
                if !isAccepted {
                    environment.log.notice(
                        "a replay came too late to keep its locks",
                        ["session": "\(scope.id.rawValue)"]
                    )
                }
                perform(after: 0) { this in
                    inPlace(&this.scope.state) {
                        this.machine.claimAnswered(isAccepted: isAccepted, $0, this.environment.conditions)
                    }
                }
            }
        case .resume(let request, let isRepetition):
            lastReplayed = MeasuredStatement(request.sql)
            scope.replies.holdsRollbacks = true
            driver.submit(request.sql, request.form, number: request.number, RunOptions(isRepetition: isRepetition))
        case .endForLostLocks: driver.pipeline?.namedLocksLost()
        case .abandon(let error): scope.state.transactionAbandoned(with: error)
        case .recordResult(let isCompleted):
            environment.meter.addReplay(isCompleted: isCompleted)
            if isCompleted {
                return environment.log.info("a transaction was replayed", ["session": "\(scope.id.rawValue)"])
            }
            environment.log.notice(
                "a transaction could not be replayed",
                ["session": "\(scope.id.rawValue)", "statement": lastReplayed?.digestText() ?? "-"]
            )
        case .checkNames(let names, let delayMs):
            timer = environment.loop.after(milliseconds: delayMs) { [self, driver] in
                driver.questions.mayReachNonTransactionalTable(names) { [self] mayLast in
                    perform(after: 0) {
                        $0.machine.namesChecked(mayLast: mayLast, $0.environment.conditions, nowMs: EventLoop.nowMs())
                    }
                }
            }
        case .send(let error): scope.replies.failed(error)
        case .finish(let hasAnswered):
            lastReplayed = nil
            if hasAnswered { driver.statementAnswered() } else { driver.pipeline?.replayEnded() }
        }
    }
}

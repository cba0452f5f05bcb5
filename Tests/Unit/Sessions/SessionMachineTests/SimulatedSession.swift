import ClusterModel
import MySQLProtocol
import StatementGate
import Testing

@testable import SessionMachine

/// Drives a `SessionMachine` as `StatementDriver` does, against a model of the local database and of the master.
struct SimulatedSession {
    /// What goes wrong with the next statement that reaches a database.
    enum Fault: CaseIterable {
        case lostBeforeSending, lostBeforeRunning, lostAfterRunning, lostAfterReplying, unreachable
    }

    /// One database connection.
    struct Connection {
        /// The number of the request that began the open transaction.
        var transaction: UInt64?
        var hasVariables = false
        var writes: TransactionWrites = []

        var pins: PinReasons {
            (transaction == nil ? PinReasons() : .transaction).union(hasVariables ? .variables : [])
        }
    }

    struct Run: Equatable {
        let request: UInt64
        let location: Execution.Location
        /// The transaction that the statement ran in, or nil if it ran under autocommit.
        let transaction: UInt64?
    }

    var machine = SessionMachine(roleChanges: 0)
    var node = NodeConditions()
    var fault: Fault?
    /// Whether the master has stepped down, and refuses a commit's ID although it still reports the transaction.
    var refusesCommitID = false
    private var sendsCommitID = false
    /// The writes that the server reports for each statement, besides those that its text shows.
    var hiddenWrites: TransactionWrites = []
    /// Whether the master reports more than release 0.1.0 does.
    var reportsDetails = false
    /// A write of another session, which this node never applies.
    var acknowledgedPosition = Position.start
    /// A commit that this master has released, and that its database never shows.
    var releasedPosition = Position.start
    /// The time for which flow control delays each write, or nil if it is off.
    var admissionDelayMs: Int?
    /// The role changes during the first backoff that reaches this time.
    var roleChangeAtMs: Int?
    /// The position in the master's replies.
    var masterPosition = Position.start
    var masterTerm: MasterTerm?
    /// The answers to successive claims of named locks. After the last one, there is no master.
    var lockClaims: [LockClaimResult] = []
    /// Whether the master's announcement of DDL arrives before the fault.
    var announcesDDL = false
    /// The answers to successive lookups of a lost COMMIT. After the last one, no node can say.
    var outcomes: [TransactionOutcome?] = []
    /// Called with the machine between two steps, to deliver events that do not fit its phase.
    var meddle: (inout SessionMachine, _ pending: SessionMachine.Action, SessionContext) -> Void = { _, _, _ in }
    private(set) var runs: [Run] = []
    private(set) var replies: [SessionMachine.Reply] = []
    private(set) var request: UInt64 = 0
    private(set) var nowMs = 0
    private(set) var lastOptions = RunOptions()
    private var local: Connection?
    private var remote: Connection?

    init(_ role: Role, isDriver: Bool = false) {
        node.role = role
        node.knowsMaster = true
        node.hasEverBeenReady = true
        node.masterWaitMs = 200
        node.readYourWritesWaitMs = 100
        machine.state.sessionBegan(LoginOptions(), isDriver: isDriver, node)
    }

    var context: SessionContext {
        var connection = LocalConnection()
        if local != nil { connection.status = .pinned }
        var context = SessionContext(
            node: node,
            connection: connection,
            applied: .start,
            lastRequest: request,
            nowMs: nowMs
        )
        context.acknowledgedPosition = acknowledgedPosition
        context.releasedPosition = releasedPosition
        context.isThrottling = admissionDelayMs != nil && node.role == .master
        return context
    }

    mutating func changeRole() {
        node.role = node.role == .master ? .slave : .master
        node.roleChangeCount = node.roleChangeCount + 1
    }

    /// Breaks the connection to the master between two statements.
    mutating func loseMaster() {
        if remote != nil { _ = forward(machine.state.forwarding.connectionLost(reason: "test")) }
    }

    /// Sends a statement. It starts a new turn unless it is `pipelined` behind the previous one.
    @discardableResult mutating func send(_ sql: String, pipelined: Bool = false, options: RunOptions = RunOptions())
        -> [SessionMachine.Reply]
    {
        if !pipelined { machine.state.clientTurnBegan() }
        let before = replies.count
        request += 1
        var pending = machine.statementReceived(Array(sql.utf8), .text, number: request, options: options, context)
        for _ in 0..<1000 where !pending.isEmpty { pending += perform(pending.removeFirst()) }
        fault = nil
        return Array(replies[before...])
    }

    private mutating func perform(_ action: SessionMachine.Action) -> [SessionMachine.Action] {
        let before = context
        meddle(&machine, action, before)
        switch action {
        case .classify(let sql, let form):
            let kind = try? sql.withUnsafeBytes { classify($0, mode: .standard, prepared: PreparedStatements()) }.get()
            let refusal = kind == nil ? ReplyError(.unknownStatement, "test") : nil
            return machine.classified(
                GateVerdict(kind.map { Statement(sql, $0, form: form) }, refusal: refusal),
                before
            )
        case .split: preconditionFailure("no simulated text has several statements")
        case .claimLocks:
            return machine.lockClaimEnded(lockClaims.isEmpty ? .noMaster : lockClaims.removeFirst(), context)
        case .resumeSession: break
        case .endForLostLocks: replies.append(.closeConnection)
        case .awaitGracePeriod: return machine.backoffEnded(context)
        case .awaitAdmission: return machine.admissionScheduled(afterMs: admissionDelayMs ?? 0, context)
        case .backOff(let milliseconds):
            nowMs += milliseconds
            if let atMs = roleChangeAtMs, nowMs >= atMs {
                roleChangeAtMs = nil
                changeRole()
            }
            return machine.backoffEnded(context)
        case .confirmPosition: return machine.positionConfirmed(.success(.start), before)
        case .awaitPosition(_, let timeoutMs):
            nowMs += timeoutMs
            return machine.positionWaitEnded(isReached: false, context)
        case .measureStaleness: return machine.stalenessMeasured(0, before)
        case .explainUnavailability: return machine.unavailabilityExplained(nil)
        case .checkSyntax: return machine.syntaxChecked(serverError: nil, .succeeded(), before)
        case .execute(let execution):
            lastOptions = execution.options
            let client = ForwardingMachine.ClientSettings(machine.state, hasAccount: false)
            let outcome =
                execution.location == .local
                ? runLocally(execution.statement) : forward(machine.state.forwarding.execute(execution, for: client))
            return outcome.map { machine.executionEnded($0, context) } ?? []
        case .lookUpCommit(_, let afterMs):
            nowMs += afterMs
            return machine.commitLookedUp(outcomes.isEmpty ? nil : outcomes.removeFirst(), context)
        case .adjust(.closeMasterConnection): remote = nil
        case .adjust(.suspendLocalConnection), .adjust(.closeLocalConnections): local = nil
        case .adjust(.switchAutocommitOff), .adjust(.expectLexicalMode): break
        case .reply(let reply): replies.append(reply)
        }
        return []
    }

    private mutating func run(_ kind: Classification, on connection: Connection, at location: Execution.Location)
        -> Connection
    {
        var connection = connection
        runs.append(Run(request: request, location: location, transaction: connection.transaction))
        if case .begin? = kind.transactionVerb { connection.transaction = request }
        if kind.endsTransaction { connection.transaction = nil }
        connection.writes =
            connection.transaction == nil
            ? [] : connection.writes.union(hiddenWrites).union(kind.isWrite ? .transactional : [])
        if !kind.sessionFacts.isDisjoint(with: [.setsSessionVariable, .setsUserVariable]) {
            connection.hasVariables = true
        }
        return connection
    }

    private mutating func runLocally(_ statement: Statement) -> ExecutionOutcome {
        var connection = local ?? Connection()
        if machine.state.local.settingsToReplay != nil {
            machine.state.local.settingsReplayed()
            connection.hasVariables = true
        }
        if let fault = fault.take() {
            if fault == .lostAfterRunning { _ = run(statement.classification, on: connection, at: .local) }
            local = nil
            machine.state.local.connectionLost()
            return .failed(.node(.connectionLost))
        }
        connection = run(statement.classification, on: connection, at: .local)
        machine.state.local.recordExecution(statement.classification)
        if statement.classification.changesSettings {
            machine.state.record([SessionSetting(statement.classification.assignments.names, statement.sql)])
        }
        machine.state.local.recordSuccess(statement.classification, changedSession: false)
        machine.state.local.recordServerStatus(
            inTransaction: connection.transaction != nil,
            autocommit: true,
            hasCursors: false,
            writes: connection.writes
        )
        local = machine.state.local.pins.isEmpty ? nil : connection
        return .succeeded()
    }

    /// Performs the actions of the forwarding machine until it has an outcome or nothing more to do.
    private mutating func forward(_ actions: [ForwardingMachine.Action]) -> ExecutionOutcome? {
        var pending = actions
        while !pending.isEmpty {
            switch pending.removeFirst() {
            case .finish(let outcome): return outcome
            case .disconnect: remote = nil
            case .sendOptions(let options):
                if case .send(.greeting)? = pending.first { Issue.record("options precede the greeting") }
                sendsCommitID = options.commitID != nil
            case .traceDDL where announcesDDL:
                _ = machine.state.forwarding.ddlAnnounced(
                    DDLMark(writer: 1, threadID: 7, after: .start, title: "ALTER TABLE t")
                )
            case .sendInterrupt, .closeIdleConnections, .traceDDL, .permitDDL: break
            case .answer, .sendDeferredBegin: Issue.record("a shortcut is taken without a grant")
            case .connect where fault == .unreachable || !node.knowsMaster:
                pending += machine.state.forwarding.connectionLost(reason: "test")
            case .connect:
                remote = Connection()
                pending += machine.state.forwarding.connected()
            case .send(.greeting):
                pending += machine.state.forwarding.greetingAccepted(level: .current, term: masterTerm) ?? []
            case .send(let step): pending += answer(step)
            }
        }
        return nil
    }

    private mutating func answer(_ step: ForwardingStep) -> [ForwardingMachine.Action] {
        var failure: Fault?
        let isRefused = refusesCommitID && sendsCommitID
        sendsCommitID = false
        if case .statement(let statement) = step, !isRefused {
            failure = fault.take()
            let runs = failure == nil || failure == .lostAfterRunning || failure == .lostAfterReplying
            if runs { remote = run(statement.classification, on: remote ?? Connection(), at: .master) }
        } else if fault == .lostBeforeSending {
            failure = fault.take()
        }
        if isRefused {
            _ = machine.state.forwarding.replyPartReceived(.error(ReplyError(.idGone, "test")))
        } else if case .commitID = step, refusesCommitID {
            _ = machine.state.forwarding.replyPartReceived(.error(ReplyError(.notMaster, "test")))
        } else if failure == nil || failure == .lostAfterReplying {
            _ = machine.state.forwarding.replyPartReceived(.result(ResultEnd(position: masterPosition)))
        }
        guard failure == nil else { return machine.state.forwarding.connectionLost(reason: "test") }
        var report = MasterSessionReport(pins: remote?.pins ?? [], lexicalMode: .standard)
        if reportsDetails {
            report.details = MasterSessionReport.Details(
                hasUncopiedVariables: remote?.hasVariables == true,
                lastInsertID: 0,
                settings: []
            )
            report.details?.writes = remote?.writes
        }
        return machine.state.forwarding.sessionStateReported(report) ?? []
    }
}

extension SessionMachine.Reply {
    var error: ReplyError? { if case .error(let error) = self { error } else { nil } }
}

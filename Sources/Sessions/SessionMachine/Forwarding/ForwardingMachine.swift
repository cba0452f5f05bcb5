package import ClusterModel
package import MySQLProtocol
import StatementGate

/// A slave session's side of the forwarding protocol. It sends the steps that open a session together and all others
/// one at a time, and decides what a broken connection means for the statement in flight.
package struct ForwardingMachine {
    package enum Action {
        /// Get a connection to the master, then call `connected` or `connectionLost`.
        case connect
        /// The connections that other sessions have left are probably broken.
        case closeIdleConnections
        case send(ForwardingStep)
        /// Send these ahead of the statement that follows. They have no reply.
        indirect case sendOptions(RunOptions)
        /// Tell the master to announce the statement that follows, and to run it only after `.permitDDL`.
        case traceDDL
        case permitDDL
        /// Tell the master to run the statement that follows only after a BEGIN.
        case sendDeferredBegin
        /// Give the client a plain OK, for which no master is asked.
        case answer
        /// Ask the master to kill the running statement.
        case sendInterrupt
        case disconnect
        case finish(ExecutionOutcome)
    }

    /// The last part of a reply.
    package enum ReplyEnd {
        case result(ResultEnd)
        case fields([ReplyField])
        case error(ReplyError)
    }

    package enum ReplyDisposition { case relay, discard, protocolViolation }

    /// The session's settings that its connection to the master must have too.
    package struct ClientSettings {
        let hasAccount: Bool
        let isOnGateway: Bool
        let options: LoginOptions
        let isDriver: Bool
        let database: [UInt8]?
        /// Whether the request may use the master's `ShortcutGrant`.
        package var takesShortcuts: Bool = false

        package init(_ session: borrowing SessionState, hasAccount: Bool, isOnGateway: Bool = false) {
            self.hasAccount = hasAccount
            self.isOnGateway = isOnGateway
            options = session.loginOptions
            isDriver = session.isDriverClient
            database = session.local.database
        }
    }

    /// The part of a `ReplyEnd` that the machine needs.
    private enum StepEnd {
        case result(insertID: UInt64, Position?)
        case fields([ReplyField])
        case error(ReplyError)

        init(_ end: ReplyEnd) {
            switch end {
            case .result(let result): self = .result(insertID: result.insertID, result.position)
            case .fields(let fields): self = .fields(fields)
            case .error(let error): self = .error(error)
            }
        }
    }

    private enum ConnectionPhase { case closed, connecting, open }

    /// One request of the session, with the steps that precede it.
    private struct Exchange {
        /// The steps that have not completed. The first one is in flight once the connection is open.
        var steps: [ForwardingStep]
        /// False for a request that does not depend on the session's transaction, such as `.outcome`.
        var isStatement = false
        /// The number of steps behind the first that have been sent too.
        var sentAheadCount: Int = 0
        /// Whether an earlier session has used the connection.
        var isConnectionReused: Bool = false
        var isIdempotent = false
        /// Whether the session can run nothing without its login on the master.
        var endsWithLogin: Bool = false
        var commitID: TransactionID?
        var options = RunOptions()
        /// Whether the statement is DDL that the master runs only after this node has its mark.
        var isTracedDDL: Bool = false
        var ddlMark: DDLMark?
        var isInterrupted = false
        /// Whether a deferred BEGIN travels with the statement.
        var carriesBegin: Bool = false
        /// Nil unless the request is the login of a gateway's client. It receives the master's reply.
        var loginFields: [ReplyField]?
        /// The end of the first step's reply, if it has arrived.
        var replyEnd: StepEnd?
        /// Whether the client has received part of the first step's reply.
        var hasRelayedReply = false

        var error: ReplyError? { if case .error(let error)? = replyEnd { error } else { nil } }

        /// The master could not store the write's ID, and has not run the write.
        var isOutcomeIDRefused: Bool {
            options.outcomeID != nil && !options.isRepetition && error?.code == .node(.idGone)
        }

        /// The master could not store the ID with the COMMIT, and has not run the COMMIT.
        var isCommitIDRefused: Bool { options.commitID != nil && error?.code == .node(.idGone) }

        /// The master lost its database during a commit whose outcome can be looked up.
        var isCommitInDoubt: Bool {
            commitKey != nil && !options.isRepetition && error?.code == .node(.connectionLost)
        }
        var commitKey: CommitKey? { (commitID ?? options.outcomeID).map { .id($0) } ?? ddlMark.map { .ddl($0) } }

        /// The master has not run the step, because its database is down. It will restart that, or give way to another
        /// master.
        var isDatabaseDown: Bool { !hasRelayedReply && error?.code == .node(.databaseDown) }

        /// Whether the reply is an error that the client must not see. After `notMaster` the statement is sent to the
        /// next master.
        var hidesError: Bool {
            guard !hasRelayedReply, case .error(let error)? = replyEnd else { return false }
            return error.code == .node(.notMaster) || isDatabaseDown || isOutcomeIDRefused || isCommitIDRefused
                || isCommitInDoubt
        }
    }

    package private(set) var session = ForwardedState()
    private var connectionPhase = ConnectionPhase.closed
    private var replayProgress = ReplayProgress()
    /// It is not optional, because the compiler copies an optional struct to look into it.
    private var exchange: Exchange = Exchange(steps: [])
    /// The result of the exchange's autocommit write, which the master announces before it commits.
    private var announcedResult: ResultEnd?
    private var announcedVariables: SessionSetting?
    package private(set) var isIdle: Bool = true
    /// The session state that was lost with a connection, until `SessionState` records the loss.
    private var unrecordedLostPins: PinReasons = []
    /// The details of the last report, until `statementEnded` applies them.
    private var reportedDetails: MasterSessionReport.Details?
    private var hasLostNamedLocks = false
    /// Nil until a master has accepted the connection.
    package private(set) var masterLevel: ForwardingLevel?
    /// The term in which the master has accepted the connection.
    private(set) var masterTerm: MasterTerm?
    /// A master that has refused an ID with its COMMIT will probably do so again, so the connection then does without.
    private var sendsIDWithCommit: Bool = false
    /// Whether the master has sent user variables that the session's local connection lacks.
    private(set) var hasCarriedVariables: Bool = false
    /// Whether the last statement was lost on its way, so that it may have run.
    private(set) var mayHaveRunLostStatement: Bool = false

    /// The state that the client believes it has on the master, including any whose loss it has yet to learn of.
    var believedPins: PinReasons { session.isLossUnreported ? session.pins.union(unrecordedLostPins) : session.pins }
    /// Whether the master may be running the client's request.
    package var isRequestInFlight: Bool { connectionPhase == .open && exchange.steps.first?.isReplyRelayed == true }

    /// Whether the statement in flight can run again, as long as its client has none of its rows.
    ///
    /// - Parameter isRecorded: whether the session's transaction is recorded for a replay.
    package func mayRepeatStatement(isRecorded: Bool) -> Bool {
        guard !exchange.hasRelayedReply, isRequestInFlight, case .statement(let statement)? = exchange.steps.first
        else { return false }
        return exchange.options.outcomeID != nil || exchange.isIdempotent
            || isRecorded && !statement.classification.mayCommitTransaction
    }

    // MARK: Requests

    package mutating func execute(_ execution: Execution, for client: ClientSettings) -> [Action] {
        mayHaveRunLostStatement = false
        if session.isLossUnreported {
            session.isLossUnreported = false
            return [.finish(.stateLost)]
        }
        // A ROLLBACK needs no master for a transaction that none has begun.
        if connectionPhase == .closed, execution.statement.classification.transactionVerb == .rollback(chain: false),
            abandonDeferredBegin()
        {
            return [.answer, .finish(.succeeded())]
        }
        var new: Exchange = Exchange(
            steps: replayProgress.openingSteps(hasAccount: client.hasAccount),
            isStatement: true,
            isIdempotent: execution.isIdempotent,
            commitID: execution.commitID,
            options: execution.options
        )
        new.endsWithLogin = client.isOnGateway
        new.isTracedDDL = execution.isTracedDDL
        replayProgress.appendMissingSteps(to: &new.steps, client, session, execution.consistency)
        let isAlone: Bool = new.steps.isEmpty && execution.precedingSteps.isEmpty && !execution.isTracedDDL
        let mayDefer: Bool = client.takesShortcuts && isAlone && session.grant?.allowsDeferral == true
        if session.isBeginDeferred {
            if mayDefer { new.carriesBegin = true } else { new.steps.append(.begin) }
        } else if mayDefer, execution.options.isEmpty, execution.statement.isBareBegin {
            session.isBeginDeferred = true
            session.pins.insert(.transaction)
            return [.answer, .finish(.succeeded())]
        }
        if case .commitID(let id)? = execution.precedingSteps.first, sendsIDWithCommit, !execution.options.isRepetition
        {
            new.commitID = id
            new.options.commitID = id
        } else if !execution.precedingSteps.isEmpty {
            new.steps += execution.precedingSteps
        }
        new.steps.append(.statement(execution.statement))
        return beginExchange(new)
    }

    package mutating func sendStatelessRequest(_ step: ForwardingStep, hasAccount: Bool) -> [Action] {
        var new = Exchange(steps: replayProgress.openingSteps(hasAccount: hasAccount) + [step])
        // A replay follows if the transaction did not commit.
        if case .outcome(_, isForClient: false) = step { new.options.pinnedValues = PinnedValues() }
        return beginExchange(new)
    }

    /// The locks need the database connection that the session's options choose.
    package mutating func claim(_ locks: CarriedLocks, for client: ClientSettings) -> [Action] {
        let options: [ForwardingStep] = replayProgress.missingOptions(client).map { [$0] } ?? []
        let opening: [ForwardingStep] = replayProgress.openingSteps(hasAccount: client.hasAccount)
        return beginExchange(Exchange(steps: opening + options + [.locks(locks)]))
    }

    /// Opens the session's connection in order to check its login. It succeeds with the fields of the master's reply.
    package mutating func logIn(_ options: LoginOptions, database: [UInt8]?) -> [Action] {
        var new: Exchange = Exchange(
            steps: replayProgress.openingSteps(hasAccount: true) + [.options(options, isDriver: true)]
        )
        if let database { new.steps.append(.database(database)) }
        new.loginFields = []
        return beginExchange(new)
    }

    /// Kills the current request. A request that has not been sent yet is dropped.
    package mutating func interruptRequest() -> [Action] {
        guard let first = exchange.steps.first else { return [] }
        if connectionPhase == .open, first.isReplyRelayed { return [.sendInterrupt] }
        // Once the master has the transaction ID, the statement must follow, or the next one would get that ID.
        if first.belongsToRequest {
            exchange.isInterrupted = true
        } else {
            exchange.steps.removeAll(where: \.belongsToRequest)
        }
        return []
    }

    private mutating func beginExchange(_ new: consuming Exchange) -> [Action] {
        exchange = new
        isIdle = false
        guard connectionPhase == .closed else { return sendNextStep() }
        connectionPhase = .connecting
        return [.connect]
    }

    private mutating func sendNextStep() -> [Action] {
        guard let step = exchange.steps.first else {
            return finishExchange(exchange.loginFields.map { .succeeded(fields: $0) } ?? .rejected(.interrupted))
        }
        exchange.replyEnd = nil
        exchange.hasRelayedReply = false
        guard exchange.sentAheadCount == 0 else {
            exchange.sentAheadCount -= 1
            return []
        }
        if case .locks = step, !masterSplitsRequests { return finishExchange(.stateLost) }
        if case .dump = step, !masterSplitsRequests { return finishExchange(.rejected(.masterCannotDump)) }
        if case .ddlOutcome = step, !masterSplitsRequests {
            return finishExchange(.succeeded(fields: TransactionOutcome.untraceable.replyFields))
        }
        var actions: [Action] =
            step.isReplyRelayed && exchange.isInterrupted ? [.send(step), .sendInterrupt] : [.send(step)]
        if case .greeting = step { return actions }
        if exchange.carriesBegin { actions.insert(.sendDeferredBegin, at: 0) }
        if exchange.isTracedDDL, step.isReplyRelayed {
            if masterSplitsRequests { actions.insert(.traceDDL, at: 0) } else { exchange.isTracedDDL = false }
        }
        guard !exchange.options.isEmpty else { return actions }
        guard case .statement = step else { return announcement + actions }
        return [.sendOptions(exchange.options)] + actions
    }

    /// The master delays other sessions' inserts during every step of a replay.
    private var announcement: [Action] {
        exchange.options.pinnedValues != nil ? [.sendOptions(RunOptions(pinnedValues: PinnedValues()))] : []
    }

    /// Call this when the first step of a new session has been sent. The client's own request waits for the replies to
    /// all these steps.
    private mutating func sendAhead() -> [Action] {
        let steps: ArraySlice<ForwardingStep> = exchange.steps.dropFirst().prefix(ForwardingStep.sentAheadCountMax - 1)
            .prefix(while: \.maySendAhead)
        exchange.sentAheadCount = steps.count
        return steps.flatMap { announcement + [.send($0)] }
    }

    private mutating func finishExchange(_ outcome: ExecutionOutcome) -> [Action] {
        dropExchange()
        return [.finish(outcome)]
    }

    private mutating func dropExchange() {
        exchange = Exchange(steps: [])
        announcedResult = nil
        announcedVariables = nil
        isIdle = true
    }

    // MARK: Replies

    /// - Parameter knownLevel: the master's level, if an earlier session has used the connection.
    package mutating func connected(knownLevel: ForwardingLevel? = nil) -> [Action] {
        connectionPhase = .open
        guard let knownLevel else { return sendNextStep() }
        exchange.isConnectionReused = true
        adopt(knownLevel)
        return [.send(.greeting)] + sendAhead()
    }

    /// Returns nil if no greeting was sent, which is a protocol violation.
    package mutating func greetingAccepted(level: ForwardingLevel, term: MasterTerm? = nil) -> [Action]? {
        guard case .greeting? = exchange.steps.first else { return nil }
        if !exchange.isConnectionReused { adopt(level) }
        replayProgress.recordSuccess(.greeting)
        masterTerm = term
        exchange.steps.removeFirst()
        return exchange.isConnectionReused ? sendNextStep() : sendNextStep() + sendAhead()
    }

    private mutating func adopt(_ level: ForwardingLevel) {
        masterLevel = level
        sendsIDWithCommit = true
        // A login resets the session on the master, so the identity follows it.
        let index = if case .login? = exchange.steps.dropFirst().first { 2 } else { 1 }
        exchange.steps.insert(.identity, at: index)
    }

    /// Decides what to do with one part of a reply. `end` is nil if more parts follow.
    package mutating func replyPartReceived(_ end: ReplyEnd?) -> ReplyDisposition {
        // This is the fast path for result rows.
        if end == nil, exchange.hasRelayedReply { return .relay }
        guard let step = exchange.steps.first else { return .protocolViolation }
        if case .greeting = step { return .protocolViolation }
        if let end { exchange.replyEnd = StepEnd(end) }
        guard step.isReplyRelayed, !exchange.hidesError else { return .discard }
        exchange.hasRelayedReply = true
        return .relay
    }

    package mutating func resultAnnounced(_ result: ResultEnd) { if !isIdle { announcedResult = result } }
    package mutating func variablesAnnounced(_ setting: SessionSetting) { if !isIdle { announcedVariables = setting } }

    package mutating func ddlAnnounced(_ mark: DDLMark) -> [Action] {
        exchange.ddlMark = mark
        return [.permitDDL]
    }

    /// The write whose reply was lost has assigned these values.
    mutating func variablesRecovered(_ setting: SessionSetting) {
        record([setting], in: nil)
        hasCarriedVariables = true
    }

    /// The end of the connection no longer takes the session's named locks.
    mutating func locksCarried() { session.pins.remove(.advisoryLocks) }

    /// Handles the end of a connection whose master has said that it has not begun the request, if there is one.
    package mutating func masterSteppedDown() -> [Action] {
        abandonConnection(reason: "the node there is no longer master")
    }

    /// Before a switchover, the master has turned the session's user variables into settings. No request causes this
    /// report.
    package mutating func variablesCarried(_ report: MasterSessionReport) {
        guard let details = report.details, !details.hasUncopiedVariables else { return }
        recordMastersSettings(details.settings)
        session.pins = report.pins.union(session.deferredPins)
        session.hasMasterOnlySettings = false
        hasCarriedVariables = true
        session.diagnosticsLossCount += 1
    }

    mutating func takeCarriedVariables() -> Bool {
        defer { hasCarriedVariables = false }
        return hasCarriedVariables
    }

    /// Completes a step when the master reports the session's state, as it does after every reply. Returns nil if no
    /// reply came first.
    package mutating func sessionStateReported(_ report: MasterSessionReport) -> [Action]? {
        guard let step = exchange.steps.first, let end = exchange.replyEnd else { return nil }
        if step.isReplyRelayed, exchange.hidesError, exchange.isCommitInDoubt {
            return connectionLost(reason: "the master lost its database")
        }
        // The report is ignored, because it may lack state that the client still counts on.
        if exchange.isDatabaseDown { return abandonConnection(reason: "its database is down") }
        if exchange.hidesError, exchange.isOutcomeIDRefused {
            exchange.options.outcomeID = nil
            return sendNextStep()
        }
        if exchange.hidesError, exchange.isCommitIDRefused, let id = exchange.commitID {
            sendsIDWithCommit = false
            exchange.commitID = nil
            exchange.options.commitID = nil
            exchange.steps.insert(.commitID(id), at: 0)
            return sendNextStep()
        }
        if hasBegunDeferredTransaction(step, report) { session.isBeginDeferred = false }
        let pins: PinReasons = report.pins.union(session.deferredPins)
        // An error from the master's node may mean that the session's database connection there was lost, although this
        // connection is intact.
        if case .node? = exchange.error?.code { unrecordedLostPins.formUnion(session.masterOnlyPins.subtracting(pins)) }
        session.pins = pins
        session.lexicalMode = report.lexicalMode
        session.grant = report.details?.grant
        reportedDetails = report.details
        session.transactionWrites = report.details?.writes ?? (pins.contains(.transaction) ? .unreported : [])
        if exchange.error?.code == .node(.connectionLost), report.pins.isEmpty {
            session.diagnosticsLossCount += 1
            replayProgress.databaseStateLost()
            session.isAutocommitOff = false
            session.preparedStatements = PreparedStatements()
            session.hasMasterOnlySettings = false
        }
        if step.isReplyRelayed {
            guard exchange.hasRelayedReply else {
                return abandonConnection(reason: "the node there is no longer master")
            }
            if case .result(_, let position?) = end {
                session.lastWritePosition = max(session.lastWritePosition, position)
            }
            return finishExchange(Self.outcome(end))
        }
        exchange.steps.removeFirst()
        if case .commitID(let id) = step { return commitIDStored(id, error: exchange.error) }
        if let error = exchange.error {
            // The steps that were sent ahead have run without this one, so their session must end. It has no other
            // state yet.
            let endsSession: Bool = exchange.sentAheadCount > 0 || exchange.loginFields != nil
            let actions: [Action] = precedingStepRejected(step, error)
            guard endsSession, connectionPhase == .open else { return actions }
            resetConnectionState()
            return [.disconnect] + actions
        }
        if case .login = step, case .fields(let fields) = end, exchange.loginFields != nil {
            exchange.loginFields = fields
        }
        if step.isQuestion { return finishExchange(Self.outcome(end)) }
        if case .beginSnapshot(let position) = step, case .result(_, let began) = end, began != position {
            // Another transaction has committed since the client began its snapshot.
            return abandonConnection(reason: "the snapshot cannot move")
        }
        if case .login = step { session.isLoginRefused = false }
        replayProgress.recordSuccess(step)
        if case .reset = step { return finishExchange(.succeeded()) }
        return sendNextStep()
    }

    /// After a hidden error, the statement goes to another master, and the transaction has had no other.
    private func hasBegunDeferredTransaction(_ step: ForwardingStep, _ report: MasterSessionReport) -> Bool {
        if case .begin = step { return exchange.error == nil }
        return exchange.carriesBegin && exchange.hasRelayedReply && report.details?.hasRefusedBegin == false
    }

    private static func outcome(_ end: StepEnd) -> ExecutionOutcome {
        switch end {
        case .result(let insertID, _): .succeeded(insertID: insertID)
        case .fields(let fields): .succeeded(fields: fields)
        case .error(let error): .failed(error.code)
        }
    }

    /// If the ID could not be stored, the COMMIT goes ahead without it, unless the failure ended the transaction.
    private mutating func commitIDStored(_ id: TransactionID, error: ReplyError?) -> [Action] {
        if error == nil { exchange.commitID = id }
        // The COMMIT would fail there, and its outcome would then be unknown without need.
        if error?.code == .node(.notMaster) { return abandonConnection(reason: "the node there is no longer master") }
        guard var error, !session.pins.contains(.transaction) else { return sendNextStep() }
        if error.code == .node(.connectionLost) { return finishExchange(.stateLost) }
        unrecordedLostPins = []
        error.isRolledBack = true
        return finishExchange(.rejected(error))
    }

    /// The master refused a step that precedes the request, which then fails with that error.
    private mutating func precedingStepRejected(_ step: ForwardingStep, _ error: ReplyError) -> [Action] {
        // A step that broke off with the master's database can be sent again, to whichever node is master then.
        let isRetryable =
            error.code == .node(.notMaster)
            || error.code == .node(.connectionLost) && unrecordedLostPins.subtracting(.autocommitOff).isEmpty
        switch isRetryable ? .greeting : step {
        case .greeting, .identity, .options, .autocommitOff, .consistency, .transactionID, .statement, .closeCursor,
            .reset:
            return abandonConnection(reason: "the master answered \(error.codeAndMessage)")
        case .login:
            resetConnectionState()
            session.isLoginRefused = error.deniesLogin
            if exchange.endsWithLogin, error.deniesLogin {
                let message: String =
                    """
                    the new master refuses this session's login (\(error.messageText)); this was not run: connect again
                    """
                return [.disconnect] + finishExchange(.rejected(ReplyError(.connectionLost, message)))
            }
            let denied = ReplyError(
                .auth,
                "the master does not let this account in (\(error.messageText)); this was not run"
            )
            return [.disconnect]
                + finishExchange(.rejected(error.code == .node(.auth) && exchange.loginFields == nil ? denied : error))
        case .outcome, .checkNames, .claim, .locks, .ddlOutcome, .dump, .commitID, .beginSnapshot, .begin:
            return finishExchange(.rejected(error))
        case .database where exchange.loginFields != nil: return finishExchange(.rejected(error))
        case .database:
            return finishExchange(
                .rejected(error.addingContext("the master's answer to this session's USE; this was not run"))
            )
        case .setting(let sql, let version):
            let text = String(decoding: sql.prefix(80).filter { $0 >= 0x20 }, as: UTF8.self)
            guard error.isPermanent else {
                return finishExchange(
                    .rejected(error.addingContext("the master's answer to this session's \(text); this was not run"))
                )
            }
            // The refused setting is dropped. Otherwise it would be replayed before every later statement and make each
            // one fail.
            session.settings.remove(version: version)
            let note =
                """
                the master's answer to this session's \(text), which does not count there from now on; this was not run
                """
            return finishExchange(.rejected(error.addingContext(note)))
        }
    }

    // MARK: Loss of the connection

    /// Handles a connection that broke, could not be opened, or was abandoned.
    package mutating func connectionLost(reason: String) -> [Action] {
        if exchange.isConnectionReused, case .greeting? = exchange.steps.first { return replaceStaleConnection() }
        let current: Exchange = exchange
        guard isRequestInFlight else {
            return abandonConnection(reason: current.error.map { "the master answered \($0.codeAndMessage)" } ?? reason)
        }
        if current.hasRelayedReply, let end = current.replyEnd {
            // The client has the whole reply, but the state that the request left is unknown, so a transaction counts
            // as lost.
            let mayHaveState = current.isStatement || session.isLossUnreported || session.hasUnreplayableState
            if current.isStatement {
                session.isAutocommitOff = false
                session.isBeginDeferred = false
            }
            unrecordedLostPins = abandonState().union(mayHaveState ? .transaction : [])
            // Only the report would have shown that a trigger has changed a user variable.
            if case .statement(let sent)? = current.steps.first,
                !sent.classification.leavesOnlyTransaction(succeeded: current.error == nil)
                    || session.settings.hasUserVariables
            {
                unrecordedLostPins.insert(.unknownState)
            }
            session.isLossUnreported = mayHaveState
            return [.disconnect] + finishExchange(Self.outcome(end))
        }
        // Any other hidden error means that the statement did not run.
        let isUnpermitted: Bool = current.isTracedDDL && current.ddlMark == nil
        let didNotRun: Bool =
            !current.hasRelayedReply && !current.isCommitInDoubt
            && (current.replyEnd != nil || current.isIdempotent || isUnpermitted)
        guard current.isStatement, !didNotRun else {
            mayHaveRunLostStatement = current.isStatement && current.replyEnd == nil
            return abandonConnection(reason: current.error.map { "the master answered \($0.codeAndMessage)" } ?? reason)
        }
        session.isBeginDeferred = false
        let wasAutocommitOff = session.isAutocommitOff
        let isAutocommitWrite: Bool = current.commitID == nil && !session.pins.contains(.transaction)
        // The characteristics of SET TRANSACTION end with the transaction.
        let unaffected: PinReasons =
            wasAutocommitOff ? [.transaction, .nextTransaction, .autocommitOff] : [.transaction, .nextTransaction]
        let lostOtherState: Bool = !session.masterOnlyPins.isSubset(of: unaffected)
        // With autocommit off, the statement may have begun a transaction.
        session.isAutocommitOff = false
        unrecordedLostPins = abandonState()
        guard let key = current.commitKey else {
            return [.disconnect] + finishExchange(.connectionLost)
        }
        session.isAutocommitOff = wasAutocommitOff
        let write: LostWrite? =
            isAutocommitWrite
            ? LostWrite(
                result: announcedResult,
                hasReachedClient: current.hasRelayedReply,
                variables: announcedVariables
            ) : nil
        return [.disconnect] + finishExchange(.commitInDoubt(key, lostOtherState: lostOtherState, autocommit: write))
    }

    /// The master has not begun this session, and may have closed the connection before the session took it.
    private mutating func replaceStaleConnection() -> [Action] {
        exchange.steps.removeAll { if case .identity = $0 { true } else { false } }
        exchange.isConnectionReused = false
        exchange.sentAheadCount = 0
        connectionPhase = .connecting
        masterLevel = nil
        sendsIDWithCommit = false
        return [.disconnect, .closeIdleConnections, .connect]
    }

    /// Closes the connection when no statement can have run. Lost state is reported to the current statement, or else
    /// to the next one.
    private mutating func abandonConnection(reason: String) -> [Action] {
        let hadState = session.isLossUnreported || session.hasUnreplayableState
        unrecordedLostPins = abandonState()
        // The next connection receives this setting, so it is not lost. A later error would otherwise bring it back.
        if !hadState, session.isAutocommitOff { unrecordedLostPins.remove(.autocommitOff) }
        session.isLossUnreported = hadState && !exchange.isStatement
        guard !isIdle else { return [.disconnect] }
        return [.disconnect] + finishExchange(hadState ? .stateLost : .masterUnreachable(reason))
    }

    /// Returns true once after the session has lost named locks on the master.
    package mutating func takeLossOfNamedLocks() -> Bool {
        defer { hasLostNamedLocks = false }
        return hasLostNamedLocks
    }

    private mutating func resetConnectionState() {
        if session.pins.contains(.advisoryLocks) { hasLostNamedLocks = true }
        connectionPhase = .closed
        replayProgress = ReplayProgress()
        reportedDetails = nil
        masterLevel = nil
        sendsIDWithCommit = false
        session.connectionClosed()
    }

    // MARK: Events from the session

    /// Gives up the connection, which the caller closes. Returns the state that the session loses with it.
    mutating func abandonState() -> PinReasons {
        if session.hasUnreplayableState {
            unrecordedLostPins.formUnion(session.masterOnlyPins)
            session.isAutocommitOff = false
            session.isBeginDeferred = false
        }
        resetConnectionState()
        session.isLossUnreported = false
        return takeLostPins()
    }

    /// Gives up a transaction that no master has begun. Returns whether there was one.
    mutating func abandonDeferredBegin() -> Bool {
        session.pins.subtract(session.deferredPins)
        defer { session.isBeginDeferred = false }
        return session.isBeginDeferred
    }

    mutating func takeLostPins() -> PinReasons {
        defer { unrecordedLostPins = [] }
        return unrecordedLostPins
    }

    /// Drops the connection and the recorded settings. The last write position is kept, so that the session's reads
    /// still see its writes.
    mutating func forgetSettings() {
        session.isBeginDeferred = false
        resetConnectionState()
        session.isAutocommitOff = false
        session.isLossUnreported = false
        session.settings.removeAll()
    }

    package var masterSplitsRequests: Bool {
        guard let masterLevel else { return false }
        return masterLevel >= .splitRequests
    }

    /// Whether the session has a connection to a master that knows the step `reset`.
    package var canResetOnMaster: Bool { connectionPhase == .open && masterSplitsRequests }

    package var shortcutGrant: ShortcutGrant? { session.grant }

    /// Returns whether the master needs only to be told of a reset, which the caller then does.
    package mutating func resetWithoutReply() -> Bool {
        guard session.grant?.allowsDeferral == true else { return false }
        replayProgress.recordSuccess(.reset)
        return true
    }

    /// Returns a new machine that has this one's connection. Call this when the master has been reset.
    func afterReset() -> ForwardingMachine {
        var new: ForwardingMachine = ForwardingMachine()
        new.connectionPhase = connectionPhase
        new.replayProgress = replayProgress
        new.masterLevel = masterLevel
        new.masterTerm = masterTerm
        new.sendsIDWithCommit = sendsIDWithCommit
        new.session.grant = session.grant
        // The reset has given the master's connection the present defaults.
        new.session.grant?.privileges = nil
        return new
    }

    /// Drops the connection and all state but the settings and the last write position.
    mutating func rewind(to settings: SessionSettings) {
        forgetSettings()
        session.settings = settings
        unrecordedLostPins = []
        // Any lock is the replay's own, or else the replay ends the session.
        hasLostNamedLocks = false
        dropExchange()
    }

    /// Called when the outcome of a lost COMMIT is known. If other state was lost too, the next statement reports that.
    mutating func commitResolved(lostOtherState: Bool) {
        unrecordedLostPins = lostOtherState ? .unknownState : []
        session.isLossUnreported = lostOtherState
    }

    /// Gives up the connection that has asked for the outcome, because it has a copy of the session from before that
    /// commit. The caller closes it.
    mutating func commitRecovered(at position: Position, lostOtherState: Bool) {
        resetConnectionState()
        session.lastWritePosition = max(session.lastWritePosition, position)
        commitResolved(lostOtherState: lostOtherState)
    }

    mutating func willUseLocks(_ call: PlainLockCall?) -> Bool { session.willUseLocks(call) }

    mutating func autocommitChanged(isOff: Bool) { session.isAutocommitOff = isOff }

    /// Records settings that a local statement made. The master receives them before the next forwarded statement.
    ///
    /// - Parameter database: the one in which they were made.
    mutating func record(_ settings: [SessionSetting], in database: [UInt8]?) {
        for setting in settings { session.settings.add(setting, in: database) }
    }

    /// Records settings that the master's side of the session has already.
    private mutating func recordMastersSettings(_ settings: [SessionSetting]) {
        let hadAllSettings = replayProgress.settingsVersion == session.settings.version
        record(settings, in: replayProgress.database)
        if hadAllSettings { replayProgress.settingsVersion = session.settings.version }
    }

    /// A local SET changed the lexical mode, which the master's side will have once it receives that setting.
    mutating func lexicalModeChanged(to mode: LexicalMode) {
        if session.lexicalMode != nil { session.lexicalMode = mode }
    }

    /// Records the effects of a statement that ran on the master. Returns the details that the master reported with its
    /// reply.
    ///
    /// - Parameter canCopySettings: whether the local connection can be replaced by one with new settings.
    mutating func statementEnded(_ statement: Statement, succeeded: Bool, canCopySettings: Bool) -> MasterSessionReport
        .Details?
    {
        let details = reportedDetails.take()
        // A plain statement that succeeds can change the session only through a trigger, and the report shows that.
        if succeeded, statement.isPlain, let details, details.settings.isEmpty, !details.hasUncopiedVariables,
            details.partialEffects == nil
        {
            return details
        }
        let kind = statement.classification
        if let details {
            recordMastersSettings(details.settings)
            if details.hasUncopiedVariables || !details.settings.isEmpty && !canCopySettings {
                session.hasMasterOnlySettings = true
            }
        }
        if let effects = details?.partialEffects {
            session.lastWritePosition = max(session.lastWritePosition, effects.lastWrite)
            if kind.database != nil, let database = effects.database {
                replayProgress.recordSuccess(.database(database))
            }
        }
        // Any statement of the request or of its routines may have switched autocommit, even if a later one has failed.
        if succeeded || details?.partialEffects != nil, kind.changesSettings || kind.mayRunProgram {
            session.isAutocommitOff =
                session.pins.contains(.autocommitOff) && (details != nil || statement.setsOnlyAutocommit)
            replayProgress.isAutocommitOff = session.isAutocommitOff
        }
        guard succeeded else {
            session.preparedStatements.recordFailure(kind)
            return details
        }
        session.preparedStatements.recordPreparations(kind)
        if let database = kind.database, details?.partialEffects == nil {
            replayProgress.recordSuccess(.database(database))
        }
        if details == nil,
            kind.changesSettings && !statement.setsOnlyAutocommit || kind.sessionFacts.contains(.setsUserVariable)
        {
            session.hasMasterOnlySettings = true
        }
        return details
    }
}

extension ReplyError {
    fileprivate static let masterCannotDump: ReplyError = ReplyError(
        number: 1236,
        state: "HY000",
        message: Array("the master runs release 0.4.0, whose binlog can be read only at its own port".utf8)
    )

    /// ER_DBACCESS_DENIED_ERROR, ER_ACCESS_DENIED_ERROR, ER_ACCESS_DENIED_NO_PASSWORD_ERROR, ER_ACCOUNT_HAS_BEEN_LOCKED
    fileprivate var deniesLogin: Bool {
        [.node(.auth), .database(1044), .database(1045), .database(1698), .database(4151)].contains(code)
    }
}

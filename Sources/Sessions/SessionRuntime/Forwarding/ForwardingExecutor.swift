import Authentication
import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import SessionMachine
import StatementGate
import TLS
import Telemetry

/// Runs a slave session's statements on the master: performs the actions of its `ForwardingMachine`, and relays the
/// replies.
final class ForwardingExecutor: StatementExecutor, ForwardedConnectionOwner {
    private let scope: SessionScope
    private var connectionRequest: MasterConnections.Request?
    private var connection: ForwardedConnection?
    private var dialedMasterAddress: NodeAddress?
    private var onOutcome: ((ExecutionOutcome) -> Void)?
    private var largeRow = ForwardedRow()
    private var pendingColumns: [ColumnDefinition] = []
    private var columnCount = 0
    private var hasTextRows = true
    /// The rows of a statement that may have to run again. They outlive its connection, because an autocommit write may
    /// have committed.
    private var heldRows: ResultBuffer?
    /// The rows of a plain read are never held. After those of other statements, the master may commit or read the
    /// session's state.
    private var isPlainRead: Bool = false

    /// Whether the current request may commit, so that its reply acknowledges a write.
    private var mayCommit = false
    /// It is set while the request is a dump of the binlog.
    private weak var dumpReceiver: (any DumpReceiver)?
    private var preparation: PreparationShortcut = PreparationShortcut()
    private let onNamedLocksLost: () -> Void
    /// Called when the master has ended the connection between two requests, with whether it has given a reason.
    var onLostWhileIdle: ((_ isDeliberate: Bool) -> Void)?
    /// Called with the locks that a master hands over, before the end of its connection is handled, and then with nil.
    var onLocksCarried: ((CarriedLocks?) -> Void)?

    init(_ scope: SessionScope, onNamedLocksLost: @escaping () -> Void) {
        self.scope = scope
        self.onNamedLocksLost = onNamedLocksLost
    }

    private var environment: SessionEnvironment { scope.environment }

    func execute(_ execution: Execution, done: @escaping (ExecutionOutcome) -> Void) {
        if isLoginLost { return done(.rejected(.loginConnectionLost)) }
        self.onOutcome = done
        heldRows = nil
        hasTextRows = execution.statement.form.isText
        mayCommit = execution.statement.classification.mayCommit
        isPlainRead = execution.statement.classification.isPlainRead
        var client: ForwardingMachine.ClientSettings = clientSettings
        client.takesShortcuts = takesShortcuts
        let leaving: [ForwardingMachine.Action] = leaveReplacedMaster()
        if execution.statement.form.isPreparation, leaving.isEmpty, answerPreparation(execution) { return }
        perform(leaving + scope.state.forwarding.execute(execution, for: client))
    }

    /// The master is told of each statement of a request, and holds the session's connection for the next.
    private var takesShortcuts: Bool {
        scope.gatewayLogin != nil && scope.splitRequest == nil && environment.conditions.savesRoundTrips
    }

    /// Returns whether the client has got an earlier answer.
    private func answerPreparation(_ execution: Execution) -> Bool {
        preparation = PreparationShortcut()
        guard takesShortcuts, !execution.capturesResult, let user = scope.gatewayLogin?.request.user,
            let statement = preparation.answer(execution.statement, user: user, scope)
        else { return false }
        environment.meter.addSavedRoundTrip(.prepare)
        scope.replies.prepared(statement)
        perform([.answer, .finish(.succeeded())])
        return true
    }

    /// Returns whether the master has been told of a reset, whose end the client need not wait for.
    func resetWithoutReply() -> Bool {
        guard takesShortcuts, let connection, scope.state.forwarding.resetWithoutReply() else { return false }
        environment.meter.addSavedRoundTrip(.reset)
        connection.send(.deferredReset)
        return true
    }

    private var clientSettings: ForwardingMachine.ClientSettings {
        let hasAccount: Bool = hasLogin
        let isOnGateway: Bool = scope.gatewayLogin != nil
        return inPlace(&scope.state) {
            ForwardingMachine.ClientSettings($0, hasAccount: hasAccount, isOnGateway: isOnGateway)
        }
    }

    func claim(_ locks: CarriedLocks, done: @escaping (ExecutionOutcome) -> Void) {
        if isLoginLost { return done(.rejected(.loginConnectionLost)) }
        onOutcome = done
        let client: ForwardingMachine.ClientSettings = clientSettings
        perform(scope.state.forwarding.claim(locks, for: client))
    }

    /// Whether the session has named locks on a former master, which may yet hand them over.
    var awaitsCarriedLocks: Bool {
        connection != nil && holdsNamedLocks && dialedMasterAddress != environment.node.masterAddress
    }

    private var holdsNamedLocks: Bool { inPlace(&scope.state) { $0.forwarding.session.pins.contains(.advisoryLocks) } }

    /// A connection outlives the news of a successor if it had a request in flight, or until that successor serves.
    private func leaveReplacedMaster() -> [ForwardingMachine.Action] {
        guard connection != nil, !holdsNamedLocks else { return [] }
        let isReplaced: Bool =
            environment.node.masterAddress.map { $0 != dialedMasterAddress }
            ?? (environment.node.gateway?.isFormerMasterReplaced == true)
        return isReplaced ? scope.state.forwarding.connectionLost(reason: "the master is another node now") : []
    }

    func sendStatelessRequest(_ step: ForwardingStep, done: @escaping (ExecutionOutcome) -> Void) {
        if isLoginLost { return done(.rejected(.loginConnectionLost)) }
        self.onOutcome = done
        perform(leaveReplacedMaster() + scope.state.forwarding.sendStatelessRequest(step, hasAccount: hasLogin))
    }

    func dump(_ request: ReaderRequest, for receiver: any DumpReceiver) {
        dumpReceiver = receiver
        sendStatelessRequest(.dump(request)) { [weak receiver] outcome in
            if case .rejected(let error) = outcome { receiver?.dumpEnded(error) } else { receiver?.dumpEnded(nil) }
        }
    }

    func logIn(_ options: LoginOptions, database: [UInt8]?, done: @escaping (ExecutionOutcome) -> Void) {
        self.onOutcome = done
        perform(scope.state.forwarding.logIn(options, database: database))
    }

    var isLoginLost: Bool { connection == nil && scope.gatewayLogin?.isRepeatable == false }
    private var hasLogin: Bool { scope.gatewayLogin != nil || scope.identity.hasAccount }

    func interrupt() -> Bool {
        perform(scope.state.forwarding.interruptRequest())
        return onOutcome != nil
    }

    func killBeforeClosing() { if onOutcome != nil { connection.take()?.killAndClose() } }

    func keepAlive() {
        if onOutcome == nil, scope.state.forwarding.masterLevel != nil { connection?.send(.keepAlive) }
    }

    func resumeReply() { connection?.resumeReading() }
    var fileReceiver: (any FileReceiver)? { connection }

    func close() {
        if onOutcome == nil, let unused = connection.take() { environment.masterConnections.release(unused) }
        disconnect()
        onOutcome = nil
    }

    /// Gives up a connection to a node that is no longer the master.
    func masterChanged() {
        let reason = "the master is another node now"
        guard dialedMasterAddress != environment.node.masterAddress else { return }
        guard scope.state.forwarding.isRequestInFlight || holdsNamedLocks, let waiting = connection else {
            return abandonConnectionIfAny(reason: reason)
        }
        // The former master may still report the statement's result or hand over the locks, unless it has been silent
        // for an election timeout.
        let graceMs =
            environment.node.formerMasterHeardMs + environment.settings.failover.electionTimeoutMs - EventLoop.nowMs()
        environment.loop.after(milliseconds: max(0, graceMs)) { [weak self] in
            if let self, connection === waiting, dialedMasterAddress != environment.node.masterAddress {
                abandonConnectionIfAny(reason: reason)
            }
        }
    }

    func abandonConnectionIfAny(reason: String) {
        if connection != nil || connectionRequest != nil { reportConnectionLoss(reason) }
    }

    // MARK: Actions

    private func perform(_ actions: [ForwardingMachine.Action]) {
        defer { closeIfNamedLocksLost() }
        for action in actions {
            switch action {
            case .connect: connect()
            case .closeIdleConnections: environment.masterConnections.closeIdle()
            case .send(let step): if let connection { send(step, on: connection) }
            case .sendOptions(let options): connection?.send(.runOptions(options))
            case .traceDDL: connection?.send(.traceDDL)
            case .permitDDL: connection?.send(.permitDDL)
            case .sendDeferredBegin:
                environment.meter.addSavedRoundTrip(.begin)
                connection?.send(.deferredBegin)
            case .answer: scope.replies.ended(ResultEnd())
            case .sendInterrupt: connection?.send(.interruption)
            case .disconnect: disconnect()
            case .finish(let outcome): onOutcome.take()?(outcome)
            }
        }
    }

    private func closeIfNamedLocksLost() { if scope.state.forwarding.takeLossOfNamedLocks() { onNamedLocksLost() } }

    private func reportConnectionLoss(_ reason: String) {
        perform(scope.state.forwarding.connectionLost(reason: reason))
    }

    private func connect() {
        guard let master = environment.node.masterAddress else {
            return reportConnectionLoss(environment.node.noMasterReason)
        }
        dialedMasterAddress = master
        let request: MasterConnections.Request = MasterConnections.Request(to: master) { [self] outcome in
            connectionRequest = nil
            switch outcome {
            case .failed(let reason): reportConnectionLoss(reason)
            case .open(let open):
                connection = open
                open.owner = self
                perform(scope.state.forwarding.connected(knownLevel: open.level))
            }
        }
        connectionRequest = request
        environment.masterConnections.submit(request, isUrgent: scope.isReplaying)
    }

    private func disconnect() {
        if let request = connectionRequest.take() { environment.masterConnections.cancel(request) }
        connection.take()?.close()
        largeRow = ForwardedRow()
        pendingColumns = []
        preparation = PreparationShortcut()
    }

    private func send(_ step: ForwardingStep, on connection: ForwardedConnection) {
        func run(_ sql: [UInt8]) { connection.send(.statement(sql, .text)) }
        switch step {
        case .statement(let statement):
            if scope.replies.hasMoreStatements, scope.state.forwarding.masterSplitsRequests {
                connection.send(.moreStatements)
            }
            connection.send(.statement(statement.sql, statement.form))
        case .greeting:
            if connection.level == nil {
                connection.greet(as: environment.node)
            } else {
                connection.send(.beginSession)
            }
        case .login:
            if let login = scope.gatewayLogin { return connection.send(.relayedLogin(login.request)) }
            let secret = environment.sharedState.encryption.secret(
                to: environment.node.masterAddress?.description ?? ""
            )
            if let account = scope.identity.account {
                connection.send(.login(ForwardedLogin(account, by: secret).encodedBytes))
            }
        case .options(let options, let isDriver): connection.send(.loginOptions(options, isDriver: isDriver))
        // The master would read the name in a USE in the session's character set.
        case .database(let name) where name.contains { $0 > 0x7F }: connection.send(.database(name))
        case .database(let name): run(SQLText.useStatement(name))
        case .identity:
            let identity = ForwardedIdentity(
                id: scope.id,
                isBoundToMaster: scope.state.isBoundToMaster,
                lastInsertID: scope.localState.lastInsertID,
                mayHaveLostSequenceValues: scope.localState.sequenceValues.mayExist
            )
            connection.send(.identity(identity))
        case .begin: run(Statement.beginSQL)
        case .beginSnapshot: run(Array("START TRANSACTION WITH CONSISTENT SNAPSHOT".utf8))
        case .setting(let sql, _): run(sql)
        case .autocommitOff: run(Statement.autocommitOffSQL)
        case .consistency(let level): connection.send(.consistency(level))
        case .transactionID(let id): connection.send(.transactionID(id))
        case .commitID(let id): connection.send(.commitID(id))
        case .closeCursor(let statement): connection.send(.closeCursor(statement))
        case .reset: connection.send(.reset)
        case .outcome(let id, _): connection.send(.outcome(id))
        case .checkNames(let names): connection.send(.checkNames(names))
        case .claim(let term): connection.send(.claim(term))
        case .locks(let locks): connection.send(.locks(locks))
        case .ddlOutcome(let mark): connection.send(.ddlOutcome(mark))
        case .dump(let request): connection.send(.dump(request))
        }
    }

    // MARK: Replies

    func receivedGreetingReply(_ line: [UInt8]) {
        guard let connection else { return }
        if let problem = ForwardingGreeting.rejectionReason(
            in: line,
            from: dialedMasterAddress?.description ?? "-",
            environment.node.memberSet
        ) {
            return reportConnectionLoss(problem)
        }
        connection.level = ForwardingGreeting.level(line)
        sessionBegan(in: ForwardingGreeting.term(line))
    }

    private func sessionBegan(in term: MasterTerm?) {
        guard let level = connection?.level,
            let actions = scope.state.forwarding.greetingAccepted(level: level, term: term)
        else { return protocolViolated() }
        perform(actions)
    }

    func received(_ part: ForwardedReply) {
        let end: ForwardingMachine.ReplyEnd?
        switch part {
        case .sessionState(let report):
            if report.details?.mayHaveSequenceValues == true {
                scope.localState.sequenceValues.recordPossibleDraw(at: .anotherNode)
            }
            preparation.reportReceived(report.details?.grant, environment.sharedState.preparedAnswers)
            guard let actions = scope.state.forwarding.sessionStateReported(report) else { return protocolViolated() }
            return perform(actions)
        case .sessionBegan(let term): return sessionBegan(in: term)
        case .carriedVariables(let report): return scope.state.forwarding.variablesCarried(report)
        case .authChallenge(let challenge):
            guard let login = scope.gatewayLogin else { return protocolViolated() }
            return login.answer(challenge) { [weak connection] in connection?.send(.authResponse($0)) }
        case .announcedResult(let result): return scope.state.forwarding.resultAnnounced(result)
        case .announcedVariables(let setting): return scope.state.forwarding.variablesAnnounced(setting)
        case .announcedDDL(let mark): return perform(scope.state.forwarding.ddlAnnounced(mark))
        case .carriedLocks(let locks, let hasBegunRequest): return locksCarried(locks, hasBegunRequest: hasBegunRequest)
        case .rowPiece(let piece) where dumpReceiver != nil:
            if dumpReceiver?.received(piece) == false { connection?.pauseReading() }
            return
        // A report of progress does not keep DDL from running again.
        case .progress(let report): return scope.replies.progress(report)
        // The master closes a session that has been idle for too long.
        case .failed(let error) where scope.state.forwarding.isIdle:
            onLostWhileIdle?(true)
            return reportConnectionLoss("the master ended it: \(error.codeAndMessage)")
        case .failed(let error): end = .error(error)
        case .ended(let result): end = result.hasMoreResults ? nil : .result(result)
        case .done(let fields): end = .fields(fields)
        case .column, .row, .rows:
            end = nil
            guard !isPlainRead, scope.state.forwarding.mayRepeatStatement(isRecorded: scope.replies.isSummarizing),
                heldRows?.isFull != true
            else { break }
            let buffer: ResultBuffer = heldRows ?? ResultBuffer()
            heldRows = buffer
            return relay(part, to: buffer) ? () : protocolViolated()
        case .rowPiece, .prepared, .wantsFile: end = nil
        }
        switch scope.state.forwarding.replyPartReceived(end) {
        case .discard: break
        case .protocolViolation: protocolViolated()
        case .relay:
            takeHeldRows()?.release(to: scope.replies)
            guard relay(part, to: scope.replies) else { return protocolViolated() }
            if scope.replies.isFull { connection?.pauseReading() }
        }
    }

    private func locksCarried(_ locks: CarriedLocks, hasBegunRequest: Bool) {
        onLocksCarried?(locks)
        if hasBegunRequest {
            reportConnectionLoss("the node there is no longer master")
        } else {
            perform(scope.state.forwarding.masterSteppedDown())
        }
        onLocksCarried?(nil)
    }

    func takeHeldRows() -> ResultBuffer? { heldRows.take() }

    func connectionEnded(isMalformed: Bool) {
        if scope.state.forwarding.isIdle { onLostWhileIdle?(false) }
        if isMalformed { protocolViolated() } else { reportConnectionLoss("the connection to it ended") }
    }

    /// Returns false for a malformed row.
    private func relay(_ part: ForwardedReply, to replies: some ResultSink<ReplyError>) -> Bool {
        switch part {
        case .column(let column, let isLast):
            pendingColumns.append(column)
            guard isLast else { break }
            let all = pendingColumns
            pendingColumns = []
            columnCount = all.count
            replies.columns(all)
        case .row(let payload):
            guard !hasTextRows || RowFields.hasExactFieldCount(payload, count: columnCount) else { return false }
            replies.row(ResultRow(payload: payload))
        case .rows(let bytes):
            guard let rows = RowPackets(leading: bytes, hasTextRows ? .text(columnCount: columnCount) : .binary),
                rows.bytes.count == bytes.count
            else {
                return false
            }
            replies.rows(rows)
        case .rowPiece(let piece):
            // Work on a copy, because writing to the client may detect a disconnect, which resets `largeRow`.
            var row = largeRow
            row.relayChunk(piece, into: scope.replies)
            if connection != nil { largeRow = row }
        case .prepared(let statement):
            preparation.answerReceived(statement)
            replies.prepared(statement)
        case .wantsFile(let name): replies.wantsFile(name)
        case .ended(let end):
            // Other sessions must know of the write before this client does.
            if mayCommit, !scope.replies.isMuted, let position = end.position {
                environment.sharedState.sessions.recordAcknowledged(position)
            }
            replies.ended(end)
        case .failed(let error): replies.failed(error)
        case .done(let fields): scope.replies.commandSucceeded(fields)
        case .sessionState, .announcedResult, .announcedVariables, .announcedDDL, .carriedVariables, .carriedLocks,
            .authChallenge, .sessionBegan, .progress:
            break
        }
        return true
    }

    /// Drops the connection, because the session's state on the master is unknown after a protocol violation.
    private func protocolViolated() {
        let reason =
            "the peer at \(environment.node.masterDescription) does not follow the forwarding protocol of this version"
        environment.log.warning("a session's connection to the master was dropped", ["why": reason])
        reportConnectionLoss(reason)
    }
}

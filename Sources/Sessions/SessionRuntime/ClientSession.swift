import AdminAPI
import AdminService
package import Authentication
package import ClusterModel
import EventLoop
import LocalDatabase
package import MariaDBConnector
package import MySQLProtocol
import NodeConfig
import NodeCore
import NodeLogging
package import PeerProtocol
import SessionMachine
package import StatementGate
import TLS
import Telemetry
import TextProtocol

/// One client's session, whatever protocol it speaks. It answers the client's requests in order: statements through
/// `StatementDriver`, everything else through `SessionCommands`.
package final class ClientSession: IterationEndWork {
    private static let requestBytesMaxBeforeLogin = 4096

    /// Nil once the client has disconnected.
    private(set) var client: (any FrontEnd)?
    /// The slave that forwards this session, if one does.
    private(set) var forwardingSlave: NodeID?
    private(set) var lastActiveAtMs = EventLoop.nowMs()
    private var binlogFeed: BinlogFeed?
    private(set) lazy var upkeep: ConnectionUpkeep = ConnectionUpkeep(scope, statementDriver.localExecutor, self)
    private let connectedAtMs = EventLoop.nowMs()
    private let scope: SessionScope
    private let statementDriver: StatementDriver
    private let onEnd: (UInt64) -> Void
    private var pipeline: RequestPipeline
    /// Nil unless a slave or a gateway forwards this session.
    private(set) var forwarded: ForwardedSession?
    /// The number of requests that have begun and have no reply yet. It exceeds one only for a batch of reads (see
    /// `PipelinedReads`).
    private var unansweredRequestCount = 0
    private var gatewayHandshake: ClientHandshake?
    private var isVerifying = false
    private var inputHasEnded = false
    private var isReadingPaused = false
    /// It is false only while the front end is known to hold no further request.
    private var mayHaveMoreRequests: Bool = true
    private var waitTimeoutTimer: TimerID?
    private var isKilled: Bool = false
    private lazy var drain: SessionDrain = SessionDrain(scope, statementDriver) { [weak self] in
        if let forwarded = self?.forwarded { forwarded.replies.send(.carriedVariables(forwarded.makeReport())) }
    }

    init(
        _ environment: SessionEnvironment,
        _ client: any FrontEnd,
        _ replies: any ReplySink,
        onEnd: @escaping (UInt64) -> Void
    ) {
        self.client = client
        self.onEnd = onEnd
        pipeline = RequestPipeline(environment)
        scope = SessionScope(environment, ClientIdentity(environment.authenticator, client), MeasuredReplies(replies))
        statementDriver = StatementDriver(scope)
        statementDriver.pipeline = self
    }

    private var environment: SessionEnvironment { scope.environment }
    package var identity: ClientIdentity { scope.identity }
    package var connectionID: UInt32 { scope.id.rawValue }
    package var database: [UInt8]? { scope.localState.database }
    package var lexicalMode: LexicalMode {
        let local = statementDriver.localExecutor.connection.lexicalMode
        return inPlace(&scope.state) { $0.lexicalModes(local: local).primary }
    }
    package var isDriver: Bool { scope.state.isDriverClient }
    var gateway: AdmittedGateway? { scope.gateway }
    var report: SessionReport { SessionReport(scope: scope) }
    var lastingWork: LastingWork? {
        report.lastingWork(holdsServerLocks: statementDriver.localExecutor.connectionFacts.holdsServerLocks)
    }
    var readsBinlog: Bool { binlogFeed != nil }
    var isInTransaction: Bool { scope.state.inTransaction }
    var isIdle: Bool { unansweredRequestCount == 0 && pipeline.isEmpty }

    /// Returns the status flags for a reply. `reported` are those that a database sent with it, if any.
    package func statusFlags(reported: ServerStatus?) -> ServerStatus {
        if reported != nil, let adopted = inPlace(&scope.state, { $0.adoptedStatusFlags(reported) }) { return adopted }
        let mode: LexicalMode = lexicalMode
        return inPlace(&scope.state) { $0.statusFlags(reported: reported, mode: mode) }
    }

    /// Makes this a session of the master port.
    package func bindToMaster() { scope.state.portChosen(isMasterPort: true) }

    package func allowMultipleStatements(_ isAllowed: Bool) { scope.state.multipleStatementsChosen(isAllowed) }

    // MARK: Events from the front end

    /// - Parameter isInStep: whether the client had received all replies, and had sent no part of another request, when
    ///   it sent this data.
    package func received(isInStep: Bool) {
        lastActiveAtMs = EventLoop.nowMs()
        if isIdle, isInStep { scope.state.clientTurnBegan() }
        readRequests()
        beginNextRequests()
    }

    /// Whether a request of this size may skip the queue, because no other is queued or running and no limit applies to
    /// it.
    package func canBeginAtOnce(bytes: Int) -> Bool {
        bytes <= RequestPipeline.budgetExemptBytes && isIdle && !upkeep.isOutdated && !inputHasEnded
            && identity.maySendRequests && !scope.replies.isFull && !scope.replies.isClientGone
    }

    /// Begins a statement under the condition of `canBeginAtOnce`. If the front end holds more input, it must call
    /// `received` afterwards.
    package func beginAtOnce(_ sql: [UInt8], _ form: StatementForm) {
        lastActiveAtMs = EventLoop.nowMs()
        scope.state.clientTurnBegan()
        mayHaveMoreRequests = false
        unansweredRequestCount = 1
        run(sql, form, number: pipeline.beginUnqueuedRequest())
    }

    private func run(_ sql: [UInt8], _ form: StatementForm, number: UInt64) {
        forwarded?.run(sql, form, number: number) ?? statementDriver.run(sql, form, number: number)
    }

    package func inputEnded() {
        readRequests()
        inputHasEnded = true
        beginNextRequests()
    }

    /// Called when the client has read enough of its replies for more to be sent.
    package func sendBufferDrained() {
        statementDriver.resumeReply()
        binlogFeed?.resume()
        beginNextRequests()
    }

    /// Called when the connection has closed, or has turned out to come from another node.
    package func connectionEnded() {
        guard client.take() != nil else { return }
        statementDriver.leaveDirectPath()
        scope.replies.statementEnded(scope, isAnswered: false)
        if isKilled { statementDriver.killBeforeClosing() }
        statementDriver.close()
        binlogFeed.take()?.close()
        if isVerifying { environment.admin.cancel(for: identity) }
        gatewayHandshake.take()?.abort()
        identity.disconnected()
        environment.loop.cancel(waitTimeoutTimer.take())
        environment.sharedState.sessions.release(number: scope.number)
        pipeline.dropAll()
        onEnd(identity.clientNumber)
    }

    /// Passes on the next part of a LOAD DATA LOCAL file. The client is read no faster than the database takes the
    /// file.
    package func received(file bytes: [UInt8]) {
        guard let receiver = statementDriver.fileReceiver else { return }
        receiver.send(file: bytes)
        guard receiver.isSendBufferFull else { return }
        client?.pauseReading()
        receiver.onSendBufferDrained = { [weak self] in if let self, !isReadingPaused { client?.resumeReading() } }
    }

    /// Kills the current request. In a forwarded session this is the last one received, because the kill may arrive
    /// before it has begun.
    package func interrupt() {
        scope.machine.markKilled(
            request: scope.state.isForwarded ? pipeline.lastReceivedNumber : pipeline.lastBegunNumber
        )
        if !readsBinlog { statementDriver.interrupt() }
    }

    /// Logs in a client of MariaDB's protocol. After a failed change of user, the former account may still be logged
    /// in.
    package func logIn(
        user: [UInt8],
        _ options: LoginOptions,
        _ relay: any LoginRelay,
        done: @escaping (ReplyError?) -> Void
    ) {
        identity.logIn(user: user, options, relay) { [self] error in
            if error == nil, let connection = identity.boundConnection {
                statementDriver.localExecutor.connection.adoptLoginConnection(connection)
            }
            done(error)
        }
    }

    /// On a gateway: has the master check the login. On success, `done` receives the proof of the gateway's
    /// certificate, if there is one.
    ///
    /// - Parameter database: a database that the session enters with its login, which fails if it cannot.
    package func logInAtMaster(
        user: [UInt8],
        _ options: LoginOptions,
        database: [UInt8]?,
        saltSeed: [UInt8],
        _ relay: any LoginRelay,
        done: @escaping (Result<String?, ReplyError>) -> Void
    ) {
        let login: GatewayLogin = GatewayLogin(
            user: user,
            options,
            saltSeed: saltSeed,
            certificateHash: identity.serverCertificateHash,
            relay
        )
        statementDriver.logInAtMaster(login, database: database, done: done)
    }

    private func check(_ login: RelayedLogin) {
        guard gateway != nil, let slaveReplies = forwarded?.replies else {
            return answer(ReplyError(.badRequest, "only a gateway may send this request"))
        }
        guard !identity.isLoginOverdue else { return disconnect(with: .loginTimedOut) }
        guard environment.settings.authentication == .accounts else {
            return answer(login.answer?.isEmpty == false ? .unexpectedPassword : nil, or: [])
        }
        logOut()
        let check: GatewayLoginCheck = GatewayLoginCheck(login, slaveReplies)
        gatewayHandshake = check.handshake
        logIn(user: login.user, environment.defaults.collations.adopting(login.options), check.handshake) {
            [self] error in
            gatewayHandshake = nil
            if let error { answer(error) } else { answer(check.acceptance(of: identity)) }
        }
    }

    func admit(_ origin: ForwardingOrigin, version offered: Int, over channel: Channel) throws(ReplyError) {
        switch origin {
        case .slave(let id):
            guard environment.sharedState.encryption.allowsNodeConnection(channel) else { throw .authRequired }
            try ForwardingGreeting.admit(id, version: offered, environment.node)
            forwardingSlave = id
        case .gateway(let instance):
            let admission: AdmittedGateway? = environment.sharedState.admission(of: instance)
            scope.gateway = try ForwardingGreeting.admit(
                admission,
                keyID: channel.transport?.gatewayKeyID,
                version: offered,
                environment.node
            )
            identity.belongsToGateway(at: admission?.address)
        }
    }

    /// - Parameter frontEnd: the one that replaces the present one, if any.
    func beginForwarding(to replies: ForwardedReplies, through frontEnd: (any FrontEnd)? = nil) {
        if let frontEnd { client = frontEnd }
        forwarded = ForwardedSession(scope, statementDriver, replies)
        scope.replies.clientSink = replies
        scope.replies.checksRows = false
        scope.state.becameForwarded()
        // Each step may have its options before it, and the response to a challenge comes behind them all.
        pipeline.queuedCountMin = 2 * ForwardingStep.sentAheadCountMax + 1
    }

    /// Returns the slave's request for the queue, or performs it now if it belongs to the running statement.
    ///
    /// - Parameter request: nil if it was malformed.
    package func accept(_ request: ForwardedRequest?) -> ClientRequest? {
        if case .filePart(let part)? = request { received(file: part) }
        if case .interruption? = request { interrupt() }
        if case .moreStatements? = request { scope.connectionHold.statementWillBeFollowed() }
        if case .kill? = request { isKilled = true }
        if case .permitDDL? = request { scope.ddlPermit.takeWaiter()?() }
        if case .keepAlive? = request, isIdle { statementDriver.keepAlive() }
        if case .authResponse(let response)? = request { gatewayHandshake?.responseReceived(response, sequence: 0) }
        return ClientRequest(request)
    }

    func setNextOptions(_ options: RunOptions) {
        statementDriver.nextOptions = options
        scope.isReplaying = options.pinnedValues != nil
    }

    // MARK: Readers of the binlog

    /// A dump takes its parameters from user variables, which a client may have set in any way.
    private func readVariables(for request: ReaderRequest) {
        let sink: any ReplySink = scope.replies.clientSink
        scope.replies.clientSink = CapturedRow(insteadOf: sink) { [self] result in
            scope.replies.clientSink = sink
            environment.loop.after(milliseconds: 0) { [self] in
                var complete: ReaderRequest = request
                complete.adoptVariables((try? result.get()) ?? [])
                if let error = result.failure { disconnect(with: error) } else { feedBinlog(complete) }
            }
        }
        statementDriver.run(Array(ReaderRequest.variablesSQL.utf8), .text, number: pipeline.lastBegunNumber)
    }

    /// The session counts as idle from now on, so that no switchover waits for it.
    private func feedBinlog(_ request: ReaderRequest) {
        guard client != nil else { return }
        unansweredRequestCount = 0
        statementDriver.leaveDirectPath()
        binlogFeed = BinlogFeed(scope, statementDriver, request) { [self] error in
            if let error { answer(error) }
            client?.closeWhenSent()
        }
        binlogFeed?.start()
    }

    // MARK: Requests

    private func readRequests() {
        mayHaveMoreRequests = true
        let lineBytes = environment.settings.limits.requestBytesMax
        let bytesMax =
            !identity.maySendRequests
            ? min(lineBytes, Self.requestBytesMaxBeforeLogin)
            : scope.state.isForwarded ? environment.forwardedRequestBytesMax : lineBytes
        var isExhausted = false
        while !isExhausted, !pipeline.isFull {
            if let request = client?.nextRequest(bytesMax: bytesMax) {
                pipeline.append(request)
            } else {
                isExhausted = true
            }
        }
        pipeline.updateMemoryUsage(unreadBytes: client?.unreadBytes ?? 0)
        if isExhausted, pipeline.isOverBudget, client?.dropIncompleteRequest() == true {
            pipeline.appendMemoryError()
            pipeline.updateMemoryUsage(unreadBytes: client?.unreadBytes ?? 0)
        }
        guard pipeline.isFull != isReadingPaused else { return }
        isReadingPaused.toggle()
        if isReadingPaused { client?.pauseReading() } else { client?.resumeReading() }
    }

    /// A large request pauses reading while it is queued. Once it runs, it may need more input: a local file, the
    /// permit for its DDL, or a kill.
    package func resumeReadingForRunningRequest() {
        if isReadingPaused, !pipeline.isFull { readRequests() }
    }

    /// Begins the next request when the previous one is answered and the client reads its replies.
    private func beginNextRequests() {
        while unansweredRequestCount == 0, client != nil, !scope.endsAfterReply, !scope.replies.isClientGone,
            !scope.replies.isFull
        {
            if upkeep.renewIfOutdated() { return }
            if pipeline.isEmpty { readRequests() }
            if pipeline.isEmpty, inputHasEnded, let last = client?.requestAtEndOfInput() { pipeline.append(last) }
            guard let request = pipeline.beginNextRequest() else { break }
            unansweredRequestCount = 1
            perform(request)
        }
        if isReadingPaused, forwarded != nil { resumeReadingForRunningRequest() }
        if isIdle, inputHasEnded { client?.closeWhenSent() }
        if isIdle, environment.conditions.isStopping { closeForStop() }
    }

    package func loopIterationEnded() {
        if client != nil { environment.onConnectionUnused?(identity.clientNumber) }
        beginNextRequests()
    }

    private func perform(_ request: ClientRequest) {
        switch request {
        case .statement where environment.conditions.isGateway && !isDriver:
            answer(ReplyError(.adminRefused, "a gateway runs SQL only for the clients of its MySQL port and socket"))
        case .statement(let sql, let form):
            identity.maySendRequests
                ? run(sql, form, number: pipeline.lastBegunNumber) : answer(.authRequired)
        case .command(let command):
            if case .admin(.verify) = command { isVerifying = true }
            SessionCommands(scope: scope, statementDriver: statementDriver, session: self).perform(command)
        case .begin(let options, let isDriver):
            let options: LoginOptions =
                scope.state.isForwarded ? environment.defaults.collations.adopting(options) : options
            scope.state.sessionBegan(options, isDriver: isDriver, environment.conditions)
            scope.state.transportNegotiated(usesTLS: identity.negotiatedTLS != nil)
            if isDriver { statementDriver.localExecutor.connectEarly { [self] in answer([]) } } else { answer([]) }
        case .identity(let forwarded):
            guard scope.state.isForwarded else {
                return answer(ReplyError(.badRequest, "only another node may send this request"))
            }
            guard forwarded.id.gatewaySlot == gateway?.slot else {
                return answer(ReplyError(.badRequest, "this session's ID is not the sender's"))
            }
            scope.forwardedIdentity = forwarded
            scope.state.ownerIdentified(level: forwarded.level)
            scope.state.portChosen(isMasterPort: forwarded.isBoundToMaster || gateway != nil)
            scope.localState.insertIDReported(forwarded.lastInsertID)
            if forwarded.mayHaveLostSequenceValues {
                scope.localState.sequenceValues.recordPossibleDraw(at: .anotherNode)
                scope.localState.sequenceValues.recordLoss()
            }
            answer([])
        case .runOptions(let options):
            setNextOptions(options)
            unansweredRequestCount = 0
        case .deferredBegin:
            forwarded?.beginAnnounced()
            unansweredRequestCount = 0
        case .traceDDL:
            scope.ddlPermit = .required
            unansweredRequestCount = 0
        case .database(let name):
            guard scope.state.isForwarded else {
                return answer(ReplyError(.badRequest, "only another node may send this request"))
            }
            scope.localState.databaseChanged(to: name)
            answer([])
        case .checkNames, .claim, .locks, .ddlOutcome:
            statementDriver.questions.answer(request) { [self] result in
                if client != nil { answer(result.failure, or: (try? result.get()) ?? []) }
            }
        case .dump(let request):
            guard identity.maySendRequests else { return disconnect(with: .authRequired) }
            if scope.state.isForwarded { feedBinlog(request) } else { readVariables(for: request) }
        case .resetConnection(let hasReply):
            guard identity.maySendRequests else { return answer(.authRequired) }
            statementDriver.resetConnection { [self] in
                scope.machine.resetReadPolicy()
                if client != nil { hasReply ? answer([]) : setPaused(false) }
            }
        case .validate:
            statementDriver.keepAlive()
            let isUsable: Bool = !scope.state.isStuck && statementDriver.forwardingExecutor?.isLoginLost != true
            answer(
                isUsable
                    ? nil
                    : ReplyError(.connectionLost, "this session has lost its state, and cannot go on; connect again"),
                or: []
            )
        case .closeCursor(let statement): statementDriver.closeCursor(statement)
        case .commitID(let id): statementDriver.storeCommitID(id)
        case .relayedLogin(let login): check(login)
        case .logIn(let login):
            guard gateway == nil else { return answer(ReplyError(.badRequest, "only a slave may send this request")) }
            guard !identity.isLoginOverdue else { return disconnect(with: .loginTimedOut) }
            logOut()
            identity.logIn(login, secrets: environment.sharedState.encryption.validSecrets) { [self] in
                answer($0, or: [.text("user", login.account.user)])
            }
        case .logInAgain:
            logOut(mayReturn: true)
            client?.beginChangeOfUser()
        case .malformed(let error):
            // The error stands for a statement, whose options must not reach the next one.
            scope.connectionHold.statementEnded(hasFailed: true)
            setNextOptions(RunOptions())
            answer(error)
        case .fatal(let error):
            answer(error)
            client?.closeWhenSent()
        }
    }

    func reset() {
        statementDriver.reset(keepsLogin: true)
        scope.machine.resetReadPolicy()
    }

    func logOut(mayReturn: Bool = false) {
        identity.logOut(mayReturn: mayReturn)
        statementDriver.reset(keepsLogin: false)
    }

    // MARK: Replies

    package func answer(_ error: ReplyError) {
        scope.replies.failed(error)
        requestAnswered()
    }

    package func answer(_ fields: [ReplyField]) {
        scope.replies.commandSucceeded(fields)
        requestAnswered()
    }

    func answer(_ error: ReplyError?, or fields: [ReplyField]) {
        if let error { answer(error) } else { answer(fields) }
    }

    /// Call this when a driver loses its connection with this error.
    package func recordDisconnection(with error: ReplyError) {
        let isLoginLost: Bool = statementDriver.forwardingExecutor?.isLoginLost == true
        report.recordEnd(with: error, isLoginLost: isLoginLost)
    }

    /// Closes an idle session with an error.
    func disconnect(with error: ReplyError) {
        scope.replies.failed(error)
        client?.closeWhenSent()
    }

    func close() { client?.close() }

    /// Closes an idle session, because this process stops.
    func closeForStop() { if let binlogFeed { binlogFeed.stop() } else { client?.closeWhenSent() } }

    /// Ends the session together with its running statement. `close` alone would let a write run to its end.
    func kill() {
        isKilled = true
        close()
    }

    // MARK: Events from the node

    func masterChanged() {
        statementDriver.localExecutor.connection.endWaitIfNoLongerMaster()
        statementDriver.forwardingExecutor?.masterChanged()
        if holdsNamedLocks, environment.role == .slave { handOverNamedLocks() }
        closeIfNamedLocksLost()
        recoverIfIdle()
    }

    private func recoverIfIdle() {
        guard unansweredRequestCount == 0, client != nil else { return }
        if statementDriver.replayer.replayIfLost() {
            unansweredRequestCount = 1
        } else if scope.state.carriedLocks != nil {
            unansweredRequestCount = 1
            statementDriver.claimLocksWhileIdle()
        }
    }

    private func handOverNamedLocks() {
        statementDriver.leaveDirectPath()
        guard let locks = drain.locksAtStepDown() else { return }
        guard let slaveReplies = forwarded?.replies else { return statementDriver.adopt(locks) }
        slaveReplies.send(.carriedLocks(locks, hasBegunRequest: scope.machine.runningStatement != nil))
        client?.closeWhenSent()
        connectionEnded()
    }

    /// Begins to claim the locks that the session has had on a former master. Returns whether that is still under way.
    func continueClaim() -> Bool {
        if statementDriver.forwardingExecutor?.awaitsCarriedLocks == true { return true }
        guard statementDriver.replayer.hasUnsettledClaim || scope.state.carriedLocks != nil else { return false }
        if unansweredRequestCount == 0 { masterChanged() }
        return unansweredRequestCount > 0 && client != nil
    }

    func forfeitLocks() { statementDriver.replayer.forfeitLocks() }

    private var holdsNamedLocks: Bool { scope.localPins.contains(.advisoryLocks) }

    /// A named lock lasts as long as its holder's connection, so a client that is still connected would believe that it
    /// has the lock.
    func closeIfNamedLocksLost() {
        guard holdsNamedLocks else { return }
        if environment.role == .slave || statementDriver.localExecutor.connection.owned?.isOpen == false {
            namedLocksLost()
        }
    }
    func closeMasterConnection() {
        statementDriver.forwardingExecutor?.abandonConnectionIfAny(reason: "this node was removed from the cluster")
    }

    func preserveSQLMode(sqlMode: String) { scope.state.defaultSQLModeChanged(from: sqlMode) }

    /// See `SessionDrain`.
    func activeWork(endingReaderAfterMs graceMs: Int, holdsReplayable: Bool) -> ActiveWork? {
        let idleMs: Int? = isIdle ? EventLoop.nowMs() - lastActiveAtMs : nil
        return drain.activeWork(idleMs: idleMs, graceMs: graceMs, holdsMovable: holdsReplayable)
    }

    /// The session in the process list. Nil for one that has not logged in, and for the master's idle half of a slave's
    /// session.
    var process: ProcessList.Session? {
        statementDriver.leaveDirectPath()
        let statement = scope.replies.currentStatement
        guard identity.maySendRequests, let id = scope.clientSessionID,
            statement != nil || !scope.state.isForwarded || gateway != nil
        else {
            return nil
        }
        return ProcessList.Session(
            id: id,
            user: (identity.account ?? environment.clientAccount)?.user ?? "",
            host: identity.account?.clientHost ?? identity.remoteAddress ?? "localhost",
            database: database.map { String(decoding: $0, as: UTF8.self) },
            isForwarded: scope.state.isForwarded,
            connectionID: statementDriver.localExecutor.connection.currentConnection?.connectionID,
            statement: statement?.sql,
            elapsedMs: statement.map { $0.elapsedMicroseconds / 1000 } ?? EventLoop.nowMs() - lastActiveAtMs,
            isWaitingAside: statementDriver.localExecutor.connection.lease?.isWaitingAside == true
        )
    }

    var isRunningStatement: Bool { scope.replies.currentStatement != nil && !readsBinlog }

    /// Returns nil unless the session runs a statement on this node, or may hold locks.
    ///
    /// - Parameter weightMs: the time that the sample stands for in the history.
    func sample(weightMs: Int) -> ActiveSession? {
        let cause: WaitCause? = isRunningStatement ? statementDriver.waitCause : nil
        guard
            cause != nil
                || scope.mayHoldLocks && statementDriver.localExecutor.connection.currentConnection?.isOpen == true
        else { return nil }
        var row: SessionActivity = SessionActivity()
        let statement: MeasuredStatement? = cause == nil ? nil : scope.replies.currentStatement
        row.session = (scope.clientSessionID ?? scope.id).rawValue
        row.connection = statementDriver.databaseConnectionID
        row.user = identity.account?.user ?? ""
        row.client = identity.account?.clientHost ?? identity.remoteAddress ?? "local"
        row.database = database.map { String(decoding: $0, as: UTF8.self) }
        row.hasTableLocks = scope.localPins.contains(.tableLocks) ? true : nil
        row.cause = cause == .running && client?.repliesUnreadSinceMs != nil && scope.replies.isFull ? .client : cause
        row.elapsedMs = statement.map { $0.elapsedMicroseconds / 1000 } ?? EventLoop.nowMs() - lastActiveAtMs
        row.transactionMs =
            scope.mayHoldLocks
            ? scope.replies.heldStatements.firstBeganNs.map { Int((EventLoop.nowNanoseconds() - $0) / 1_000_000) } : nil
        row.isInAttempts = statementDriver.localExecutor.connection.lease?.isWaitingAside == true
        if cause != nil, row.elapsedMs >= ActivitySample.waitMsMin {
            row.sampledMs = weightMs
            scope.replies.sampled(weightMs: weightMs)
        }
        return ActiveSession(
            activity: row,
            running: statement,
            held: scope.mayHoldLocks ? scope.replies.heldStatements : HeldStatements(),
            mayHaveTemporaryTables: scope.localPins.mayHaveTemporaryTables
        )
    }

    /// The session's row in the output of `.sessions`.
    var sessionRow: SessionRow {
        statementDriver.leaveDirectPath()
        let nowMs = EventLoop.nowMs()
        let statement = scope.replies.currentStatement
        let address = identity.account?.clientHost ?? identity.remoteAddress ?? "local"
        let state: SessionRow.State =
            !identity.maySendRequests
            ? .loggingIn
            : readsBinlog ? .replica : !isIdle ? .running : scope.state.inTransaction ? .inTransaction : .idle
        let wait =
            client?.repliesUnreadSinceMs != nil
            ? "its client, to read the reply" : isVerifying ? "its verification" : statementDriver.waitDescription
        return SessionRow(
            sessionID: (gateway == nil ? nil : scope.forwardedID?.rawValue) ?? connectionID,
            user: identity.account?.user,
            clientAddress: forwardingSlave.map { "\(address) through node \($0)" } ?? gateway.map {
                "\(address), gateway \($0.name)"
            } ?? address,
            database: database.map { String(decoding: $0, as: UTF8.self) },
            connectedForMs: nowMs - connectedAtMs,
            state: state,
            timeInStateMs: statement.map { $0.elapsedMicroseconds / 1000 } ?? nowMs - lastActiveAtMs,
            databaseConnectionID: statementDriver.localExecutor.connection.currentConnection?.connectionID,
            waitingFor: wait,
            statement: statement
        )
    }
}

extension ClientSession: PausableSession {
    var isBetweenRequests: Bool { unansweredRequestCount == 0 }

    func setPaused(_ isPaused: Bool) {
        unansweredRequestCount = isPaused ? 1 : 0
        if !isPaused { environment.loop.runAtIterationEnd(self) }
    }
}

extension ClientSession: StatementPipeline {
    var lastRequestNumber: UInt64 { pipeline.lastReceivedNumber }
    var nextStatement: (sql: [UInt8], number: UInt64)? {
        pipeline.nextStatement.map { ($0, pipeline.lastBegunNumber + 1) }
    }

    func adapted(_ sql: [UInt8]) -> [UInt8] { client?.adapted(laterStatement: sql) ?? sql }

    func beginNextStatement() {
        _ = pipeline.beginNextRequest()
        unansweredRequestCount += 1
    }

    func requestAnswered() {
        let hasFailed: Bool = scope.replies.hasStatementFailed
        scope.replies.statementEnded(scope, isAnswered: true)
        guard forwarded?.requestEnded(hasFailed: hasFailed) != false else { return }
        scope.ddlPermit = .notRequired
        if scope.isReplaying {
            scope.isReplaying = false
            statementDriver.nextOptions = RunOptions()
        }
        unansweredRequestCount = max(0, unansweredRequestCount - 1)
        guard unansweredRequestCount == 0 else { return }
        pipeline.allBegunRequestsAnswered(unreadBytes: client?.unreadBytes ?? 0)
        isVerifying = false
        lastActiveAtMs = EventLoop.nowMs()
        if scope.endsAfterReply { return client?.closeWhenSent() ?? () }
        environment.loop.cancel(waitTimeoutTimer.take())
        if let timeoutMs = inPlace(&scope.state, { $0.waitTimeoutMs }), client != nil {
            waitTimeoutTimer = environment.loop.after(milliseconds: timeoutMs) { [self] in
                if isIdle, !readsBinlog, client?.repliesUnreadSinceMs == nil { client?.closeWhenSent() }
            }
        }
        // The next request begins at the end of the loop's turn. Beginning it here would recurse deeply if many
        // requests finish at once.
        if mayHaveMoreRequests || environment.conditions.isStopping || environment.onConnectionUnused != nil {
            environment.loop.runAtIterationEnd(self)
        }
    }

    /// Whether a driver has been idle for longer than the server's `wait_timeout`. One that has set its own has a
    /// timer.
    var hasExceededServerIdleLimit: Bool {
        guard let limitMs = scope.serverIdleLimitMs, isDriver, waitTimeoutTimer == nil, !scope.state.isForwarded,
            identity.maySendRequests
        else {
            return false
        }
        return isIdle && !readsBinlog && EventLoop.nowMs() - lastActiveAtMs > limitMs
    }

    func replayEnded() {
        unansweredRequestCount = 0
        scope.isReplaying = false
        environment.loop.runAtIterationEnd(self)
    }

    func transactionEndedWhileIdle() { if isIdle { disconnect(with: .localStateLost) } }

    func locksCarried() { recoverIfIdle() }

    func namedLocksLost() {
        guard client != nil else { return }
        report.recordEnd(losing: [.namedLocks], "its named locks are lost")
        close()
    }
}

import AdminAPI
import AdminService
package import Authentication
package import ClusterModel
import Digests
package import EventLoop
import LocalDatabase
package import MariaDBConnector
package import MySQLProtocol
import NodeConfig
import NodeCore
import SessionMachine
package import StatementGate
import TLS
import TextProtocol

/// One client's session, whatever protocol it speaks. It answers the client's requests in order: statements through `StatementDriver`,
/// everything else through `SessionCommands`.
package final class ClientSession: TurnEndWork {
    private static let requestBytesMaxBeforeLogin = 4096

    /// Nil once the client has disconnected.
    private(set) var client: (any FrontEnd)?
    /// The slave that forwards this session, if one does.
    private(set) var forwardingSlave: NodeID?
    private(set) var lastActiveMs = EventLoop.nowMs()
    private(set) var readsBinlog = false
    private let connectedMs = EventLoop.nowMs()
    private let scope: SessionScope
    private let statements: StatementDriver
    private let onEnd: (UInt64) -> Void
    private var pipeline: RequestPipeline
    private var slaveReplies: ForwardedReplies?
    /// The number of requests that have begun and have no reply yet. It exceeds one only for a batch of reads (see `SharedReads`).
    private var unanswered = 0
    private var isVerifying = false
    private var inputHasEnded = false
    private var isReadingPaused = false

    init(_ environment: SessionEnvironment, _ client: any FrontEnd, _ replies: any ReplySink, onEnd: @escaping (UInt64) -> Void) {
        (self.client, self.onEnd, pipeline) = (client, onEnd, RequestPipeline(environment))
        scope = SessionScope(environment, ClientIdentity(environment.authenticator, client), MeasuredReplies(replies))
        statements = StatementDriver(scope)
        statements.pipeline = self
    }

    private var environment: SessionEnvironment { scope.environment }
    package var identity: ClientIdentity { scope.identity }
    package var connectionID: UInt32 { environment.connectionID(session: identity.number) }
    package var database: [UInt8]? { scope.local.database }
    package var lexicalMode: LexicalMode { scope.state.modes(local: statements.local.connection.mode).primary }
    /// The database's hash of the password that the client logged in with, if it is known.
    package var verifiedCredential: [UInt8]? { identity.account?.passwordHash.map(Digests.sha1) ?? identity.boundConnection?.verifiedCredential }
    var isDriver: Bool { scope.state.isDriver }
    var isIdle: Bool { unanswered == 0 && pipeline.isEmpty }

    /// Returns the status flags for a reply. `reported` are those that a database sent with it, if any.
    package func status(reported: ServerStatus?) -> ServerStatus { scope.state.status(reported: reported, mode: lexicalMode) }

    package func allowMultipleStatements(_ isAllowed: Bool) { scope.state.allowsMultipleStatements = isAllowed }

    // MARK: Events from the front end

    /// - Parameter isInStep: whether the client had received all replies, and had sent no part of another request, when it sent this data.
    package func received(isInStep: Bool) {
        lastActiveMs = EventLoop.nowMs()
        if isIdle, isInStep { scope.state.turnBegan() }
        readRequests()
        proceed()
    }

    package func inputEnded() {
        readRequests()
        inputHasEnded = true
        proceed()
    }

    /// Called when the client has read enough of its replies for more to be sent.
    package func drained() {
        statements.resume()
        proceed()
    }

    /// Called when the connection has closed, or has turned out to come from another node.
    package func ended() {
        guard client.take() != nil else { return }
        scope.replies.statementEnded(scope, isAnswered: false)
        statements.close()
        if readsBinlog { environment.common.replicas.leave(identity.number) }
        if isVerifying { environment.admin.cancel(for: identity) }
        identity.disconnected()
        pipeline.dropAll()
        onEnd(identity.number)
    }

    /// Passes on the next part of a LOAD DATA LOCAL file. The client is read no faster than the database takes the file.
    package func received(file bytes: [UInt8]) {
        guard let receiver = statements.fileReceiver else { return }
        receiver.send(file: bytes)
        guard receiver.isFull else { return }
        client?.pauseReading()
        receiver.onSendBufferDrained = { [weak self] in if let self, !isReadingPaused { client?.resumeReading() } }
    }

    /// Kills the current request. In a forwarded session this is the last one received, because the kill may arrive before it has begun.
    package func interrupt() {
        scope.machine.killed(request: scope.state.isForwarded ? pipeline.received : pipeline.begun)
        if !readsBinlog { statements.interrupt() }
    }

    /// Logs in a client of MariaDB's protocol. After a failed change of user, the former account may still be logged in.
    package func logIn(user: String, _ options: LoginOptions, _ relay: any LoginRelay, done: @escaping (ReplyError?) -> Void) {
        identity.logIn(user: user, options, relay) { [self] error in
            if error == nil, let connection = identity.boundConnection { statements.local.connection.bind(to: connection) }
            done(error)
        }
    }

    /// Answers a slave's `.forwarded` greeting. If the session is accepted, all later replies use the forwarding protocol.
    package func acceptForwarding(from slave: NodeID, version: Int, over channel: Channel) -> Bool {
        if let error = ForwardingGreeting.refusal(of: slave, version: version, environment.node) {
            answer(error)
            return false
        }
        answer(ForwardingGreeting.reply(environment.node))
        let replies = ForwardedReplies(channel)
        (forwardingSlave, slaveReplies, scope.replies.client) = (slave, replies, replies)
        scope.state.becameForwarded()
        return true
    }

    // MARK: MariaDB replicas that read the binlog

    /// The database target from which the client can read the local binlog, or nil if it may not read the binlog now.
    package var binlogTarget: DatabaseTarget? {
        guard identity.isAllowed, environment.node.dataRefusal == nil, var target = environment.database?.target else { return nil }
        target.account = identity.account ?? target.account
        return target
    }

    package func becameReplica(serverID: UInt32) {
        environment.common.replicas.enter(identity.number, StockReplica(serverID: serverID, address: identity.remoteAddress ?? "127.0.0.1"))
        readsBinlog = true
    }

    /// Returns whether a quorum has stored the transaction. If not, `later` is called once a quorum has.
    package func maySend(_ transaction: GTID, later: @escaping () -> Void) -> Bool {
        let position = Position(transaction)
        // A slave's database has only committed transactions.
        guard environment.role == .master, environment.commitsWait, environment.applied.value < position else {
            environment.common.replicas.sent(position, to: identity.number)
            return true
        }
        statements.wait(for: position, milliseconds: 3_600_000) { [self] in if $0 { later() } else { close() } }
        return false
    }

    // MARK: Requests

    private func readRequests() {
        let lineBytes = environment.settings.limits.lineBytes
        let bytesMax =
            !identity.isAllowed
            ? min(lineBytes, Self.requestBytesMaxBeforeLogin) : scope.state.isForwarded ? environment.forwardedBytesMax : lineBytes
        var isExhausted = false
        while !isExhausted, !pipeline.isFull {
            if let request = client?.nextRequest(bytesMax: bytesMax) { pipeline.append(request) } else { isExhausted = true }
        }
        pipeline.recount(unreadBytes: client?.unreadBytes ?? 0)
        if isExhausted, pipeline.isOverBudget, client?.dropUnfinished() == true {
            pipeline.appendMemoryError()
            pipeline.recount(unreadBytes: client?.unreadBytes ?? 0)
        }
        guard pipeline.isFull != isReadingPaused else { return }
        isReadingPaused.toggle()
        if isReadingPaused { client?.pauseReading() } else { client?.resumeReading() }
    }

    /// Begins the next request when the previous one is answered and the client reads its replies.
    private func proceed() {
        while unanswered == 0, client != nil, !scope.replies.isOver, !scope.replies.isFull {
            if pipeline.isEmpty { readRequests() }
            if pipeline.isEmpty, inputHasEnded, let last = client?.lastRequest() { pipeline.append(last) }
            guard let request = pipeline.beginNext() else { break }
            unanswered = 1
            perform(request)
        }
        if isIdle, inputHasEnded || environment.conditions.isStopping { client?.closeWhenSent() }
    }

    package func turnEnded() { proceed() }

    private func perform(_ request: ClientRequest) {
        switch request {
        case .statement(let sql, let form): identity.isAllowed ? statements.run(sql, form, number: pipeline.begun) : answer(.authRequired)
        case .command(let command):
            if case .admin(.verify) = command { isVerifying = true }
            SessionCommands(scope: scope, statements: statements, session: self).perform(command)
        case .begin(let options, let isDriver):
            scope.state.began(options, isDriver: isDriver, environment.conditions)
            scope.state.usesTLS = identity.agreement != nil
            answer([])
        case .closeCursor(let statement): statements.closeCursor(statement)
        case .commitID(let id): statements.storeCommitID(id)
        case .logIn(let login):
            guard !identity.isOverdue else { return disconnect(with: .loginTimedOut) }
            logOut()
            identity.logIn(login, secrets: environment.common.encryption.secrets) { [self] in answer($0, or: [.text("user", login.account.user)]) }
        case .logInAgain:
            logOut(mayReturn: true)
            client?.logInAgain()
        case .filePart, .interruption: answer(ReplyError(.badRequest, "this request belongs to a running statement, and none is running"))
        case .malformed(let error): answer(error)
        case .fatal(let error):
            answer(error)
            client?.closeWhenSent()
        }
    }

    func logOut(mayReturn: Bool = false) {
        identity.logOut(mayReturn: mayReturn)
        statements.reset(keepsLogin: false)
    }

    // MARK: Replies

    package func answer(_ error: ReplyError) {
        scope.replies.failed(error)
        requestAnswered()
    }

    package func answer(_ fields: [ReplyField]) {
        scope.replies.done(fields)
        requestAnswered()
    }

    func answer(_ error: ReplyError?, or fields: [ReplyField]) { if let error { answer(error) } else { answer(fields) } }

    /// Closes an idle session with an error.
    func disconnect(with error: ReplyError) {
        scope.replies.failed(error)
        client?.closeWhenSent()
    }

    func close() { client?.close() }

    // MARK: Events from the node

    func masterChanged() { statements.forwarder?.masterChanged() }
    func closeMasterConnection() { statements.forwarder?.giveUp(reason: "this node was removed from the cluster") }

    /// An existing session keeps its `sql_mode` when the default for new ones changes.
    func keep(sqlMode: String) { if scope.state.options.sqlMode == nil { scope.state.options.sqlMode = sqlMode } }

    /// Returns the ID of the database connection whose work a switchover would break off, or nil if there is no such work.
    ///
    /// A transaction that has only read and has been idle for `idleMs` is ended first, because the client can begin it again.
    func activeConnection(endingReaderAfterMs idleMs: Int) -> UInt? {
        let connection = statements.local.connection
        var isActive: Bool { scope.machine.isWriting || scope.local.inTransaction && connection.current?.isOpen == true }
        if isActive, isIdle, EventLoop.nowMs() - lastActiveMs >= idleMs, !scope.local.hasWritten, connection.pinned?.isTainted == false {
            connection.pinned?.close()
        }
        return isActive ? connection.current?.connectionID ?? 0 : nil
    }

    var canGiveUpConnection: Bool { isIdle && statements.local.canGiveUpConnection }
    func giveUpConnection() { statements.local.giveUpConnection() }

    /// The session's row in the output of `.sessions`.
    var row: SessionRow {
        let (nowMs, statement) = (EventLoop.nowMs(), scope.replies.statement)
        let address = identity.account?.host ?? identity.remoteAddress ?? "local"
        let state: SessionRow.State =
            !identity.isAllowed ? .loggingIn : readsBinlog ? .replica : !isIdle ? .running : scope.state.inTransaction ? .inTransaction : .idle
        let wait = client?.stuckSinceMs != nil ? "its client, to read the reply" : isVerifying ? "its verification" : statements.waitDescription
        return SessionRow(
            number: connectionID, user: identity.account?.user, from: forwardingSlave.map { "\(address) through node \($0)" } ?? address,
            database: database.map { String(decoding: $0, as: UTF8.self) }, connectedMs: nowMs - connectedMs, state: state,
            sinceMs: statement.map { $0.microseconds / 1000 } ?? nowMs - lastActiveMs,
            connection: statements.local.connection.current?.connectionID, waitingFor: wait, statement: statement)
    }
}

extension ClientSession: StatementPipeline {
    var lastRequest: UInt64 { pipeline.received }
    var nextStatement: (sql: [UInt8], number: UInt64)? { pipeline.nextStatement.map { ($0, pipeline.begun + 1) } }

    func beginNextStatement() {
        _ = pipeline.beginNext()
        unanswered += 1
    }

    func requestAnswered() {
        scope.replies.statementEnded(scope, isAnswered: true)
        slaveReplies?.settled(scope.state.reportedPins, mode: statements.local.connection.mode)
        unanswered = max(0, unanswered - 1)
        guard unanswered == 0 else { return }
        pipeline.answered(unreadBytes: client?.unreadBytes ?? 0)
        (isVerifying, lastActiveMs) = (false, EventLoop.nowMs())
        // The next request begins at the end of the loop's turn. Beginning it here would recurse deeply if many requests finish at once.
        environment.loop.atTurnEnd(self)
    }
}

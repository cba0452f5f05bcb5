import Authentication
import ClusterModel
import Digests
import EventLoop
import MySQLProtocol
import NodeConfig
import NodeLogging
import SessionRuntime
import TLS
import TextProtocol

/// One client connection of the MariaDB protocol. It decodes packets into requests.
final class MySQLFrontEnd: ChannelHandler, FrontEnd {
    enum State {
        case awaitingHandshake
        /// The database is authenticating the client.
        case loggingIn(ClientHandshake)
        case serving
        /// The node is streaming the binlog to the client, and ignores the client's further input.
        case streamingBinlog
        case closing
    }

    let service: ClientService
    let channel: Channel
    let replies: MySQLReplies
    /// The salts that the client has received: the greeting's, then any from the database.
    var salts: [[UInt8]]
    let saltSeed: [UInt8]
    /// On a gateway: the proof of its certificate, which the master has computed for the last login.
    var mastersCertificateProof: String?
    var packetReader: PacketReader
    var state = State.awaitingHandshake
    var statements = ClientStatements()
    /// The total size of the COM_STMT_SEND_LONG_DATA values that await an execution.
    private var longDataBytes = 0
    var pendingUserChanges: [(change: ClientCommand.ChangeUser, options: LoginOptions)] = []
    var failedUserChangeCount = 0
    private var replicaRegistration: [UInt8] = []
    private var replySequence: UInt8 = 1
    var queuedRequests: [(request: ClientRequest, shape: ReplyEncoding)] = []
    /// The prepared statement that the last queued request prepares or executes, if any.
    private var lastQueuedStatement: ClientStatement?
    /// A command that waits for the replies to all earlier ones.
    private var deferredCommand: ClientCommand?
    /// Whether the command that is being handled may skip the queues.
    private var mayBeginAtOnce: Bool = false
    private var loginTimer: TimerID?
    private(set) lazy var session = service.newSession(self, replies)

    init(_ service: ClientService, _ channel: Channel) throws(Digests.RandomSourceError) {
        self.service = service
        self.channel = channel
        replies = MySQLReplies(channel, service.environment)
        packetReader = PacketReader(payloadBytesMax: service.environment.packetBytesMax)
        saltSeed = try Digests.randomBytes(Greeting.saltBytes)
        salts = [LoginProofs.salt(fromSeed: saltSeed)]
        channel.highWaterBytes = service.environment.outputBufferBytes
        channel.outputBudget = service.environment.sharedState.outputBudget
    }

    func sendGreeting() {
        replies.session = session
        let greeting = Greeting(
            serverVersion: service.environment.serverVersion,
            connectionID: session.connectionID,
            salt: salts[0],
            capabilities: service.environment.sharedState.encryption.offersClientTLS
                ? ServerCapabilities.capabilities.union(.tls) : ServerCapabilities.capabilities,
            collation: service.environment.handshakeDefaults.collation,
            status: service.environment.handshakeDefaults.status
        )
        replies.send(greeting.payload, sequence: 0)
        guard channel.isOpen else { return replies.session = nil }
        loginTimer = service.environment.loop.after(milliseconds: Authenticator.loginTimeoutMs) { [self] in
            // The login deadline applies even if part of the handshake response has arrived.
            if case .awaitingHandshake = state { channel.close() }
        }
    }

    // MARK: The channel

    func received(_ bytes: UnsafeRawBufferPointer) {
        if case .serving = state, beginLoneStatement(bytes) { return }
        if case .closing = state { return }
        // A replica sends only acknowledgements or COM_QUIT, after which it closes the connection anyway.
        if case .streamingBinlog = state { return }
        let isInStep = replies.hasNoPendingReplies
        packetReader.payloadBytesMax = service.environment.packetBytesMax
        if let compression = replies.compression {
            guard
                compression.decompress(
                    bytes,
                    bytesMax: service.environment.availableRequestBytes,
                    { packetReader.append($0) }
                )
            else {
                service.environment.log.warning(
                    "disconnected a client whose compressed requests are corrupt or exceed limits.allRequestBytes"
                )
                return channel.close()
            }
        } else {
            packetReader.append(bytes)
        }
        if replies.awaitsLocalFile { forwardLocalFilePackets() }
        switch state {
        case .awaitingHandshake: readHandshakeResponse()
        case .loggingIn(let handshake): readAuthResponse(handshake)
        case .serving, .streamingBinlog, .closing: break
        }
        session.received(isInStep: isInStep)
    }

    /// Handles the usual case without buffering: the bytes are one statement, and the client has all earlier replies.
    private func beginLoneStatement(_ bytes: UnsafeRawBufferPointer) -> Bool {
        guard replies.hasNoPendingReplies, replies.compression == nil, packetReader.isEmpty, queuedRequests.isEmpty,
            longDataBytes == 0, case nil = deferredCommand, let payload = Packet.leadingPayload(in: bytes),
            Packet.headerBytes + payload.count == bytes.count, ClientCommand.runsStatement(code: payload[0]),
            session.canBeginAtOnce(bytes: payload.count)
        else { return false }
        replySequence = bytes[Packet.headerBytes - 1] &+ 1
        mayBeginAtOnce = true
        if let (id, values) = ClientCommand.execution(in: payload) {
            execute(id, "EXECUTE") { $0.executionValues(values) }
        } else {
            handleCommand(ClientCommand(payload: payload, capabilities: replies.capabilities))
        }
        guard mayBeginAtOnce else { return true }
        mayBeginAtOnce = false
        session.received(isInStep: true)
        return true
    }

    func inputEnded() {
        session.inputEnded()
        if channel.isOpen { channel.closeWhenPeerIsGone() }
    }

    func outputDrained() { session.sendBufferDrained() }
    func channelClosed(_ end: ChannelCloseReason) {
        if case .loggingIn(let handshake) = state { handshake.abort() }
        session.connectionEnded()
        replies.session = nil
        service.environment.loop.cancel(loginTimer.take())
    }

    /// Passes the packets of a LOAD DATA LOCAL file to the session.
    private func forwardLocalFilePackets() {
        do throws(PacketError) {
            while replies.awaitsLocalFile, let (part, sequence) = try packetReader.next({ ([UInt8]($0), $1) }) {
                replies.filePartReceived(isLast: part.isEmpty, sequence: sequence)
                session.received(file: part)
            }
        } catch {
            channel.close()
        }
    }

    // MARK: Requests

    func nextRequest(bytesMax: Int) -> ClientRequest? {
        while true {
            if !queuedRequests.isEmpty {
                let next = queuedRequests.removeFirst()
                replies.expectReply(next.shape)
                return next.request
            }
            guard case .serving = state, !replies.awaitsLocalFile else { return nil }
            if let command = deferredCommand {
                guard replies.hasNoPendingReplies else { return nil }
                deferredCommand = nil
                handleCommand(command)
                continue
            }
            do throws(PacketError) {
                let capabilities = replies.capabilities
                guard
                    let (command, sequence) = try packetReader.next({
                        (ClientCommand(payload: $0, capabilities: capabilities), $1)
                    })
                else {
                    return nil
                }
                replySequence = sequence &+ 1
                handleCommand(command)
            } catch {
                state = .closing
                replies.expectReply(.result)
                return .fatal(ReplyError(.lineTooLong, "\(error)"))
            }
        }
    }

    func enqueue(_ request: ClientRequest, _ shape: ReplyEncoding = .result) {
        queuedRequests.append((request, shape.withFirstSequence(at: replySequence)))
        lastQueuedStatement = if case .preparation(let statement) = shape.kind { statement } else { shape.statement }
    }

    private func submit(_ sql: [UInt8], _ form: StatementForm, _ shape: ReplyEncoding) {
        guard mayBeginAtOnce else { return enqueue(.statement(sql, form), shape) }
        mayBeginAtOnce = false
        lastQueuedStatement = shape.statement
        replies.expectReply(shape.withFirstSequence(at: replySequence))
        session.beginAtOnce(sql, form)
    }

    private func enqueue(_ sql: String, _ kind: ReplyEncoding.Kind = .result) {
        enqueue(.sql(Array(sql.utf8)), ReplyEncoding(kind: kind))
    }
    func refuse(_ number: UInt16, _ state: String, _ message: String) {
        enqueue(.malformed(ReplyError(number: number, state: state, message: Array(message.utf8))))
    }

    private func handleCommand(_ command: ClientCommand) {
        switch command {
        case .quit: enqueue(.command(.quit), .noReply)
        case .ping: enqueue(.validate, .okPacket)
        case .query(let sql):
            if answerSemiSyncQuery(sql) || replies.answerWarningsQuery(to: sql) { return }
            let sql = replies.sessionTracking.extractSettings(from: sql, session.lexicalMode)
            if sql.first == UInt8(ascii: "."), let request = DotCommand.parse(sql) {
                return enqueue(request, ReplyEncoding(kind: .result, isCommand: true))
            }
            submit(sql, .text, ReplyEncoding(kind: .result, isCall: ReplyEncoding.isCall(sql)))
        case .enterDatabase(let name): enqueue(.sql(SQLText.useStatement(name)))
        case .listFields(let table, let pattern):
            enqueue(.statement(table + [0] + pattern, .fieldList), ReplyEncoding(kind: .fieldList))
        case .refresh(let what): enqueueFlush(what)
        case .statistics: enqueue(ServerCapabilities.statisticsQuery, .bareString)
        case .listProcesses: enqueue("SHOW PROCESSLIST")
        case .kill(let id): enqueue("KILL \(id)")
        case .setMultiStatements(let isOn):
            session.allowMultipleStatements(isOn)
            enqueue(.command(.ping), ReplyEncoding(kind: .eofPacket))
        case .resetConnection: resetSession()
        case .changeUser(let change): changeUser(change)
        case .prepare(let sql): prepare(sql)
        case .execute(let id, _) where mustAwaitPreparation(of: id),
            .executeBulk(let id, _) where mustAwaitPreparation(of: id):
            deferredCommand = command
        case .execute(let id, let payload): execute(id, "EXECUTE") { payload.withUnsafeBytes($0.executionValues) }
        case .executeBulk(let id, let payload): execute(id, "EXECUTE") { $0.bulkValues(payload) }
        case .sendLongData(let id, let parameter, let bytes):
            guard let statement = statements[id], statement.longDataBytes <= service.environment.packetBytesMax else {
                return
            }
            longDataBytes += bytes.count
            statement.appendLongData(bytes, to: parameter)
        case .closeStatement(let id):
            guard let statement = statements.close(id) else { return }
            longDataBytes -= statement.longDataBytes
            if statement.hasCursor { enqueue(.closeCursor(statement.id), .noReply) }
        case .resetStatement(let id):
            guard let statement = statements[id] else { return refuseUnknownStatement(id, "RESET") }
            longDataBytes -= statement.longDataBytes
            statement.discardLongData()
            enqueue(statement.hasCursor ? .closeCursor(statement.id) : .command(.ping), .okPacket)
        case .fetch(let id, let rows):
            guard let statement = statements[id] else { return refuseUnknownStatement(id, "FETCH") }
            enqueue(
                .statement([], .fetch(StatementCursor(statement: statement.id, rows: rows))),
                ReplyEncoding(kind: .fetchedRows)
            )
        case .registerReplica(let command):
            replicaRegistration = command
            enqueue(.command(.ping), .okPacket)
        case .dumpBinlog(let command):
            state = .streamingBinlog
            enqueue(.dump(ReaderRequest(command: command, registration: replicaRegistration)))
        case .unknown(let code): refuse(1047, "08S01", "Unknown command \(code)")
        }
    }

    func adapted(laterStatement sql: [UInt8]) -> [UInt8] {
        var tracking: SessionTracking = replies.sessionTracking
        let rewritten: [UInt8] = tracking.extractSettings(from: sql, session.lexicalMode)
        // A request that begins with SET has the node's values already, and they are not the client's choice.
        if rewritten != sql { replies.sessionTracking = tracking }
        return rewritten
    }

    private func enqueueFlush(_ what: UInt8) {
        let names = ServerCapabilities.flushOptions(what)
        guard let last = names.last else { return refuse(1047, "08S01", "Unknown command: FLUSH by bits \(what)") }
        for name in names.dropLast() { enqueue("FLUSH \(name)", .noReply) }
        enqueue("FLUSH \(last)")
    }

    private func resetSession() {
        replies.sessionTracking = SessionTracking()
        closeStatements()
        enqueue(.resetConnection(hasReply: true), .okPacket)
    }

    // MARK: Replicas

    /// No commit waits for a replica, so it is told that the node does not use semi-synchronous replication.
    private func answerSemiSyncQuery(_ sql: [UInt8]) -> Bool {
        guard replies.hasNoPendingReplies, queuedRequests.isEmpty, let column = ReaderRequest.semiSyncColumn(in: sql)
        else { return false }
        replies.expectReply(.result)
        replies.writeTable([column], [["0"]])
        return true
    }

    // MARK: Prepared statements

    private func prepare(_ sql: [UInt8]) {
        let sql = replies.sessionTracking.extractSettings(from: sql, session.lexicalMode)
        guard !statements.isFull else {
            return refuse(
                1461,
                "42000",
                """
                Can't create more than max_prepared_stmt_count statements (current value: \(ClientStatements.countMax))
                """
            )
        }
        enqueue(.statement(sql, .preparation), ReplyEncoding(kind: .preparation(statements.add(sql))))
    }

    /// Whether a request in between may change the database or the settings of the statement's preparation, which only
    /// its reply tells.
    private func mustAwaitPreparation(of id: UInt32) -> Bool {
        guard !replies.hasNoPendingReplies, let statement = statements[id], statement.prepared == nil else {
            return false
        }
        return statement !== lastQueuedStatement
    }

    private func execute(_ id: UInt32, _ verb: String, _ readValues: (ClientStatement) -> StatementValues) {
        guard let statement = statements[id] else { return refuseUnknownStatement(id, verb) }
        longDataBytes -= statement.longDataBytes
        guard statement.longDataBytes == 0 || statement.longDataBytes <= service.environment.packetBytesMax else {
            statement.discardLongData()
            return refuse(
                1105,
                "HY000",
                """
                Parameter of prepared statement which is set through mysql_send_long_data() is longer than \
                'max_long_data_size' bytes
                """
            )
        }
        let values: StatementValues = readValues(statement)
        submit(
            statement.sql,
            .execution(values),
            ReplyEncoding(kind: .result, statement: statement, hasCursor: statement.hasCursor, isCall: statement.isCall)
        )
    }

    func closeStatements() {
        statements.closeAll()
        longDataBytes = 0
    }

    private func refuseUnknownStatement(_ id: UInt32, _ verb: String) {
        refuse(1243, "HY000", "Unknown prepared statement handler (\(id)) given to \(verb)")
    }

    // MARK: Control

    func requestAtEndOfInput() -> ClientRequest? { nil }
    var unreadBytes: Int {
        packetReader.allocatedBytes + longDataBytes + (replies.compression?.bufferedInputBytes ?? 0)
    }
    /// Discards a partly received request. The client gets an error and is disconnected, because it cannot tell which
    /// request was dropped.
    func dropIncompleteRequest() -> Bool {
        guard case .serving = state else { return false }
        state = .closing
        packetReader = PacketReader(payloadBytesMax: 0)
        closeStatements()
        var last = ReplyEncoding.result
        last.closesOnError = true
        replies.expectReply(last)
        return true
    }
    func perform(_ command: Command) {
        session.answer(ReplyError(.badRequest, "this command is not available over this protocol"))
    }
    func pauseReading() { channel.pauseReading() }
    func resumeReading() { channel.resumeReading() }
    var host: PeerHost { PeerHost(of: channel.descriptor) }
    var remoteAddress: String? { PeerHost.remoteAddress(of: channel.descriptor) }
    var transport: (any Transport)? { channel.transport }
    var repliesUnreadSinceMs: Int? { channel.outputStalledSinceMs }
    func closeWhenSent() { replies.closeWhenSent() }
    func close() { channel.close() }
}

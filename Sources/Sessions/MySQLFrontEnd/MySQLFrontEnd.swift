import Authentication
import ClusterModel
import Digests
import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import NodeLogging
import SessionRuntime
import SystemIO
import TLS
import TextProtocol

/// One client connection of the MariaDB protocol. It decodes packets into requests.
final class MySQLFrontEnd: ChannelHandler, FrontEnd {
    enum State {
        case greeted
        /// The database is authenticating the client.
        case loggingIn(ClientHandshake)
        case serving
        /// The node is streaming the binlog to the client, and ignores the client's further input.
        case feeding(ReplicaFeed)
        case over
    }

    let service: ClientService
    let channel: Channel
    let replies: MySQLReplies
    /// The salts that the client has received: the greeting's, then any from the database.
    var salts: [[UInt8]]
    var packets: PacketReader
    var state = State.greeted
    var statements = ClientStatements()
    /// The total size of the COM_STMT_SEND_LONG_DATA values that await an execution.
    private var longBytes = 0
    var changes: [ClientCommand.ChangeUser] = []
    var failedChanges = 0
    private var replicaVariables = ReplicaVariables()
    private var registration: (command: [UInt8], serverID: UInt32)?
    private var replySequence: UInt8 = 1
    var ahead: [(request: ClientRequest, shape: ReplyEncoding)] = []
    private(set) lazy var session = service.newSession(self, replies)

    init(_ service: ClientService, _ channel: Channel) throws(Digests.NoRandomness) {
        self.service = service
        self.channel = channel
        replies = MySQLReplies(channel)
        packets = PacketReader(payloadBytesMax: service.environment.packetBytesMax)
        salts = [try Digests.random(Greeting.saltBytes).map { $0 % 126 + 1 }]
        channel.highWater = service.environment.settings.limits.outputBufferBytes
        channel.budget = service.environment.common.output
        replies.sessionStatus = { [weak self] in self?.session.status(reported: $0) ?? [] }
    }

    func greet() {
        let greeting = Greeting(
            serverVersion: service.environment.serverVersion, connectionID: session.connectionID, salt: salts[0],
            capabilities: service.environment.common.encryption.servesClients
                ? ServerCapabilities.capabilities.union(.tls) : ServerCapabilities.capabilities,
            collation: service.environment.greeting.collation, status: service.environment.greeting.status)
        replies.send(greeting.payload, sequence: 0)
        service.environment.loop.after(milliseconds: Authenticator.loginMs) { [weak self] in
            // The login deadline applies even if part of the handshake response has arrived.
            if let self, case .greeted = self.state { self.channel.close() }
        }
    }

    // MARK: The channel

    func received(_ bytes: UnsafeRawBufferPointer) {
        if case .over = state { return }
        // A replica sends only acknowledgements or COM_QUIT, after which it closes the connection anyway.
        if case .feeding = state { return }
        let isInStep = replies.isInStep
        packets.payloadBytesMax = service.environment.packetBytesMax
        if let compression = replies.compression {
            guard compression.take(bytes, bytesMax: service.environment.requestRoomBytes, { packets.append($0) }) else {
                service.environment.log.warning("disconnected a client whose compressed requests are corrupt or exceed limits.allRequestBytes")
                return channel.close()
            }
        } else {
            packets.append(bytes)
        }
        if replies.awaitsFile { readFile() }
        switch state {
        case .greeted: readLogin()
        case .loggingIn(let handshake): readAnswer(handshake)
        case .serving, .feeding, .over: break
        }
        session.received(isInStep: isInStep)
    }

    func inputEnded() {
        session.inputEnded()
        if channel.isOpen { channel.watchPeer() }
    }

    func drained() { if case .feeding(let feed) = state { feed.drained() } else { session.drained() } }
    func ended(_ end: ChannelEnd) {
        if case .loggingIn(let handshake) = state { handshake.leave() }
        if case .feeding(let feed) = state { feed.close() }
        session.ended()
    }

    /// Passes the packets of a LOAD DATA LOCAL file to the session.
    private func readFile() {
        do throws(PacketError) {
            while replies.awaitsFile, let (part, sequence) = try packets.next({ ([UInt8]($0), $1) }) {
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
            if !ahead.isEmpty {
                let next = ahead.removeFirst()
                replies.expect(next.shape)
                return next.request
            }
            guard case .serving = state, !replies.awaitsFile else { return nil }
            do throws(PacketError) {
                let capabilities = replies.capabilities
                guard let (command, sequence) = try packets.next({ (ClientCommand(payload: $0, capabilities: capabilities), $1) }) else {
                    return nil
                }
                replySequence = sequence &+ 1
                take(command)
            } catch {
                state = .over
                replies.expect(.result)
                return .fatal(ReplyError(.lineTooLong, "\(error)"))
            }
        }
    }

    func ask(_ request: ClientRequest, _ shape: ReplyEncoding = .result) { ahead.append((request, shape.beginning(at: replySequence))) }
    private func ask(_ sql: String, _ kind: ReplyEncoding.Kind = .result) { ask(.sql(Array(sql.utf8)), ReplyEncoding(kind: kind)) }
    func refuse(_ number: UInt16, _ state: String, _ message: String) {
        ask(.malformed(ReplyError(number: number, state: state, message: Array(message.utf8))))
    }

    private func take(_ command: ClientCommand) {
        switch command {
        case .quit: ask(.command(.quit), .nothing)
        case .ping: ask(.command(.ping), .done)
        case .query(let sql):
            if answerReplica(sql) || replies.answersWarningsQuery(to: sql) { return }
            let sql = replies.tracking.taken(from: sql, session.lexicalMode)
            ask(DotCommand.request(sql) ?? .sql(sql), ReplyEncoding(kind: .result, isCall: ReplyEncoding.isCall(sql)))
        case .enterDatabase(let name): ask(.sql(SQLText.use(name)))
        case .listFields(let table, let pattern): ask(.statement(table + [0] + pattern, .fieldList), ReplyEncoding(kind: .fields))
        case .refresh(let what): refresh(what)
        case .statistics: ask(ServerCapabilities.statistics, .text)
        case .listProcesses: ask("SHOW PROCESSLIST")
        case .kill(let id): ask("KILL \(id)")
        case .setMultiStatements(let isOn):
            session.allowMultipleStatements(isOn)
            ask(.command(.ping), ReplyEncoding(kind: .end))
        case .resetConnection: reset(then: ReplyEncoding.done, database: session.database)
        case .changeUser(let change): changeUser(change)
        case .prepare(let sql): prepare(sql)
        case .execute(let id, let payload): execute(id, "EXECUTE") { .execution($0.values(payload)) }
        case .executeBulk(let id, let payload): execute(id, "EXECUTE") { .execution($0.bulkValues(payload)) }
        case .sendLongData(let id, let parameter, let bytes):
            guard let statement = statements[id], statement.longBytes <= service.environment.packetBytesMax else { return }
            longBytes += bytes.count
            statement.add(bytes, to: parameter)
        case .closeStatement(let id):
            guard let statement = statements.close(id) else { return }
            longBytes -= statement.longBytes
            if statement.hasCursor { ask(.closeCursor(statement.id), .nothing) }
        case .resetStatement(let id):
            guard let statement = statements[id] else { return refuseUnknown(id, "RESET") }
            longBytes -= statement.longBytes
            statement.dropLong()
            ask(statement.hasCursor ? .closeCursor(statement.id) : .command(.ping), .done)
        case .fetch(let id, let rows):
            guard let statement = statements[id] else { return refuseUnknown(id, "FETCH") }
            ask(.statement([], .fetch(StatementCursor(statement: statement.id, rows: rows))), ReplyEncoding(kind: .fetched))
        case .registerReplica(let command, let serverID):
            registration = (command, serverID)
            ask(.command(.ping), .done)
        case .dumpBinlog(let command): feed(command)
        case .unknown(let code): refuse(1047, "08S01", "Unknown command \(code)")
        }
    }

    private func refresh(_ what: UInt8) {
        let names = ServerCapabilities.refreshed(what)
        guard let last = names.last else { return refuse(1047, "08S01", "Unknown command: FLUSH by bits \(what)") }
        for name in names.dropLast() { ask("FLUSH \(name)", .nothing) }
        ask("FLUSH \(last)")
    }

    /// Resets the session's state, but keeps its current database.
    private func reset(then shape: ReplyEncoding, database: [UInt8]?) {
        replies.tracking = SessionTracking()
        closeStatements()
        ask(.command(.reset), database == nil ? shape : .nothing)
        if let database { ask(.sql(SQLText.use(database)), shape) }
    }

    // MARK: Replicas

    /// Answers a replica's setup queries. The variables that it sets are saved for the connection that will stream the binlog.
    private func answerReplica(_ sql: [UInt8]) -> Bool {
        guard replies.isInStep, ahead.isEmpty, let answer = replicaVariables.answer(to: sql) else { return false }
        replies.expect(.result)
        switch answer {
        case .ok: replies.ended(ResultEnd())
        case .value(let column, let value): replies.table([column], [[value]])
        }
        return true
    }

    private func feed(_ dump: [UInt8]) {
        guard replies.isInStep, let feed = ReplicaFeed(channel, session, replicaVariables, registration: registration?.command, dump: dump) else {
            return refuse(1236, "HY000", "this node's binlog can't be read now; try again shortly")
        }
        state = .feeding(feed)
        session.becameReplica(serverID: registration?.serverID ?? 0)
    }

    // MARK: Prepared statements

    private func prepare(_ sql: [UInt8]) {
        let sql = replies.tracking.taken(from: sql, session.lexicalMode)
        guard !statements.isFull else {
            return refuse(1461, "42000", "Can't create more than max_prepared_stmt_count statements (current value: \(ClientStatements.countMax))")
        }
        ask(.statement(sql, .preparation), ReplyEncoding(kind: .preparation(statements.add(sql))))
    }

    private func execute(_ id: UInt32, _ verb: String, _ form: (ClientStatement) -> StatementForm) {
        guard let statement = statements[id] else { return refuseUnknown(id, verb) }
        longBytes -= statement.longBytes
        guard statement.longBytes <= service.environment.packetBytesMax else {
            statement.dropLong()
            return refuse(
                1105, "HY000", "Parameter of prepared statement which is set through mysql_send_long_data() is longer than 'max_long_data_size' bytes"
            )
        }
        let (form, isCall) = (form(statement), ReplyEncoding.isCall(statement.sql))
        ask(.statement(statement.sql, form), ReplyEncoding(kind: .result, statement: statement, hasCursor: statement.hasCursor, isCall: isCall))
    }

    func closeStatements() {
        statements.closeAll()
        longBytes = 0
    }

    private func refuseUnknown(_ id: UInt32, _ verb: String) {
        refuse(1243, "HY000", "Unknown prepared statement handler (\(id)) given to \(verb)")
    }

    // MARK: Control

    func lastRequest() -> ClientRequest? { nil }
    var unreadBytes: Int { packets.heldBytes + longBytes + (replies.compression?.heldBytes ?? 0) }
    /// Discards a partly received request. The client gets an error and is disconnected, because it cannot tell which request was dropped.
    func dropUnfinished() -> Bool {
        guard case .serving = state else { return false }
        state = .over
        packets = PacketReader(payloadBytesMax: 0)
        closeStatements()
        var last = ReplyEncoding.result
        last.closesOnError = true
        replies.expect(last)
        return true
    }
    func perform(_ command: Command) { session.answer(ReplyError(.badRequest, "this command is not available over this protocol")) }
    func pauseReading() { channel.pauseReading() }
    func resumeReading() { channel.resumeReading() }
    var host: PeerHost { PeerHost(of: channel.descriptor) }
    var remoteAddress: String? { PeerHost.remoteAddress(of: channel.descriptor) }
    var transport: (any Transport)? { channel.transport }
    var stuckSinceMs: Int? { channel.stuckSinceMs }
    func closeWhenSent() { replies.closeWhenSent() }
    func close() { channel.close() }
}

package import ClusterModel
package import EventLoop
package import MySQLProtocol
import SystemIO

/// A connection to MariaDB on an event loop. After login, the node reads and writes the protocol's packets itself,
/// without libmariadb.
///
/// Requests can be pipelined. The server replies to them in order.
package final class MariaDBConnection: ChannelHandler {
    /// Larger rows are delivered in pieces so that they do not block other work on the loop.
    package static let wholeRowBytesMax = 1 << 20

    package let loop: EventLoop
    package internal(set) var target: DatabaseTarget
    package internal(set) var login: LoginFacts = LoginFacts()
    package let session: ReportedSession = ReportedSession()
    package var upload: FileUpload = FileUpload()
    let channel: Channel
    private var packets = PacketReader(payloadBytesMax: StatementReply.payloadBytesMax)
    private var replyParser = StatementReply()
    /// The pieces of a large payload, buffered for a sink that needs it whole.
    private var bufferedPayload: [UInt8] = []
    private var requests: RequestQueue = RequestQueue()
    var statementCache = PreparedStatementCache()
    /// The status flags of the last reply. They remain after the connection closes, so they show whether a transaction
    /// was lost.
    package private(set) var status: ServerStatus
    private var isPaused = false
    private var isDelivering = false

    /// The server's ID for this connection, as used by `KILL`.
    package let connectionID: UInt
    package let serverVersion: String
    /// The open transaction, if a client assigned it an ID.
    package var transaction: IdentifiedTransaction?
    /// The number of times that the session was reset.
    package private(set) var resetCount: UInt = 0
    /// The pool in which the connection has a slot, while a caller holds it.
    package internal(set) weak var pool: (any ConnectionLender)?
    /// It is false after anything that a reset may not undo, such as a kill that has yet to arrive.
    package var isReusable: Bool = true
    /// Called at most once.
    package var onLostWhileIdle: (() -> Void)?

    init(_ loop: EventLoop, _ target: DatabaseTarget, _ socket: AuthenticatedSocket) throws(SystemError) {
        self.loop = loop
        self.target = target
        connectionID = socket.connectionID
        serverVersion = socket.serverVersion
        status = socket.status
        channel = Channel(loop, socket.connection)
        // TCP keepalive detects a remote server that lost power. Without it the node would wait forever.
        if case .tcp = target.endpoint { KeepAlive.forOutgoing.set(on: socket.connection.descriptor) }
        try channel.start(self)
    }

    /// True until either side closes the connection.
    package var isOpen: Bool { channel.isOpen }
    package var isIdle: Bool { isOpen && inFlightCount == 0 }
    /// Unlike `isOpen`, this asks the system, and so is true from the moment at which the server closes the socket.
    package var isClosedByServer: Bool { channel.hasPeerClosed }
    /// The number of requests that the server has not answered yet.
    package var inFlightCount: Int { requests.count }
    package var inTransaction: Bool { isOpen && status.contains(.inTransaction) }
    package var allowsMultiStatements: Bool { target.allowsMultiStatements }
    package var autocommit: Bool { isOpen && status.contains(.autocommit) }

    // MARK: Requests

    /// Sends one request. The sink receives the complete reply.
    package func execute(_ sql: [UInt8], as form: StatementForm = .text, _ sink: any ResultSink<DatabaseError>) {
        switch form {
        case .text: sql.withUnsafeBytes { send(Command.query, $0, sink) }
        case .preparation: prepare(sql, sink)
        case .execution(let values): execute(sql, with: values, sink)
        case .fetch(let cursor): fetch(cursor, sink)
        case .fieldList: send(Command.fieldList, sql, .fieldList, sink)
        }
    }

    /// Sends COM_PING, and ignores its reply.
    package func ping() { send(Command.ping, UnsafeRawBufferPointer(start: nil, count: 0), CollectedRows { _ in }) }

    /// Resets the session (COM_RESET_CONNECTION) and reruns the target's setup. The default database, the role and
    /// `FOUND_ROWS()` stay.
    package func resetSession(done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        forgetSession(keepsDatabase: true)
        let first: OnceCallback = OnceCallback(done)
        send(
            Command.reset,
            UnsafeRawBufferPointer(start: nil, count: 0),
            CollectedRows { if case .failure = $0 { first.call($0) } }
        )
        run(
            (login.statementSecondsMax.map { ["SET SESSION max_statement_time=\($0)"] } ?? [])
                + target.allSetupStatements,
            first
        )
    }

    /// Makes the connection equal to a new one, by COM_CHANGE_USER. Unlike a reset, that also leaves the default
    /// database.
    func logInAgain(done: @escaping (_ isLikeNew: Bool) -> Void) {
        forgetSession(keepsDatabase: false)
        let loggedIn: CollectedRows = CollectedRows { [self] result in
            guard case .success = result else { return done(false) }
            // The server keeps the profiles, the name of a role, and FOUND_ROWS(). A query without a row sets that to
            // 0.
            var hasNoProfiles: Bool = false
            query("SHOW PROFILES") { hasNoProfiles = (try? $0.get())?.rows.isEmpty == true }
            let role: String = login.role.map { SQLText.hexLiteral(Array($0.utf8), in: "binary") } ?? "NULL"
            var hasFirstRole: Bool = false
            query("SELECT 1 FROM DUAL WHERE NOT (CAST(CURRENT_ROLE() AS BINARY) <=> \(role)) LIMIT 1") {
                hasFirstRole = (try? $0.get())?.rows.isEmpty == true
            }
            run(
                target.allSetupStatements,
                OnceCallback { done(hasNoProfiles && hasFirstRole && (try? $0.get()) != nil) }
            )
        }
        send(Command.changeUser, LoginExchange.changeUserPayload(user: target.account.user), .changeUser, loggedIn)
    }

    /// Gives `FOUND_ROWS()` and `ROW_COUNT()` the values of a new connection.
    func clearCounts() { for sql in ["SELECT 1 LIMIT 0", "DO 0"] { query(sql) { _ in } } }

    private func forgetSession(keepsDatabase: Bool) {
        resetCount += 1
        session.connectionWasReset(keepsDatabase: keepsDatabase)
        statementCache = PreparedStatementCache()
    }

    /// Pipelines the statements. `first` receives the first failure, or else the last result.
    private func run(_ statements: [String], _ first: OnceCallback) {
        for statement in statements.dropLast() { query(statement) { if case .failure = $0 { first.call($0) } } }
        query(statements.last ?? "DO 0") { first.call($0) }
    }

    private func answer(_ challenge: AuthSwitch) {
        guard challenge.plugin == NativePassword.plugin else { return closeWithError(.cannotRepeatLogin) }
        let response: [UInt8] = NativePassword.challengeResponse(
            target.account.passwordSHA1,
            salt: Array(challenge.data.prefix(Greeting.saltBytes))
        )
        channel.write(PacketWriter.framed(response, sequence: 2))
    }

    private func send(_ command: UInt8, _ payload: UnsafeRawBufferPointer, _ sink: any ResultSink<DatabaseError>) {
        guard isOpen else { return sink.failed(.closed) }
        requests.append(RequestQueue.Request(sink: sink, streamOffset: channel.totalBytesWritten))
        writeCommand(command, payload)
    }

    /// Sends a request whose reply has the format given by `kind`, such as a prepared statement command.
    ///
    /// - Parameter statementID: precedes the payload, if it is given.
    func send(
        _ command: UInt8,
        statementID: UInt32? = nil,
        _ payload: [UInt8],
        _ kind: RequestKind,
        _ sink: any ResultSink<DatabaseError>
    ) {
        guard isOpen else { return sink.failed(.closed) }
        requests.append(RequestQueue.Request(sink: sink, streamOffset: channel.totalBytesWritten, kind: kind))
        if inFlightCount == 1 { expectNextReply() }
        channel.write { output in
            payload.withUnsafeBytes {
                PacketWriter.frame(command: command, statementID: statementID, $0, into: &output)
            }
        }
    }

    /// Writes a command without registering a sink for a reply.
    func writeCommand(_ command: UInt8, _ payload: UnsafeRawBufferPointer) {
        channel.write { PacketWriter.frame(command: command, statementID: nil, payload, into: &$0) }
    }

    /// Called once when the send buffer has room again. See `isSendBufferFull`.
    package var onSendBufferDrained: (() -> Void)?

    /// Prepares the parser for the reply to the oldest request in flight.
    private func expectNextReply() {
        switch requests.firstKind {
        case .query, .changeUser: replyParser.expect(.query)
        case .preparation: replyParser.expect(.preparation)
        case .execution(let statement): replyParser.expect(.execution(statement.columns))
        case .fetch: replyParser.expect(.fetch)
        case .fieldList: replyParser.expect(.fieldList)
        }
    }

    /// Runs a small internal statement and returns its rows as text, up to `CollectedRows.bytesMax`.
    package func query(_ sql: String, done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        query(Array(sql.utf8), done: done)
    }

    package func query(_ sql: [UInt8], done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        execute(sql, CollectedRows(done))
    }

    /// Enters a database by the name that the server reports, which is in UTF-8 whatever the session's character set
    /// is.
    package func use(database: [UInt8], done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        let sql: [UInt8] = SQLText.useStatement(database)
        guard database.contains(where: { $0 >= 0x80 }),
            let charset = session.clientCharset ?? target.account.options.charset, charset != "utf8mb4"
        else { return query(sql, done: done) }
        var entered: Result<SmallResult, DatabaseError> = .failure(.closed)
        query("SET character_set_client=utf8mb4") { _ in }
        query(sql) { entered = $0 }
        query("SET character_set_client=\(charset)") { done($0.flatMap { _ in entered }) }
    }

    /// Sends the next chunk of the file that LOAD DATA LOCAL reads. An empty chunk marks the end.
    package func send(file bytes: [UInt8]) {
        guard upload.isActive else { return }
        if bytes.isEmpty { upload.fileEnded() }
        channel.write { upload.frame(bytes, into: &$0) }
    }

    /// `onSendBufferDrained` is called when there is room again.
    package var isSendBufferFull: Bool { channel.isOutputFull }
    package var hasUnsentBytes: Bool { channel.unsentBytes > 0 }

    /// Sends nothing more until the returned function is called, or the time is over.
    package func holdRequests(millisecondsMax: Int) -> () -> Void {
        channel.outputHoldCount += 1
        var heldChannel: Channel? = channel
        let release: () -> Void = { heldChannel.take()?.outputHoldCount -= 1 }
        loop.after(milliseconds: millisecondsMax, release)
        return release
    }

    // MARK: Replies

    package func received(_ bytes: UnsafeRawBufferPointer) {
        var rest: UnsafeRawBufferPointer = bytes
        if !isDelivering, packets.isEmpty {
            isDelivering = true
            while !rest.isEmpty, !isPaused, isOpen {
                let count: Int = deliverLeadingPackets(of: rest)
                guard count > 0 else { break }
                rest = UnsafeRawBufferPointer(rebasing: rest[count...])
            }
            isDelivering = false
            guard !rest.isEmpty else { return requests.removeAnswered() }
        }
        packets.append(rest)
        deliverBufferedPackets()
    }

    /// Delivers the first packet, or a run of rows, without a copy. Returns the number of bytes, which is 0 if the
    /// packet is incomplete.
    private func deliverLeadingPackets(of bytes: UnsafeRawBufferPointer) -> Int {
        if let format = rowRunFormat, let rows = RowPackets(leading: bytes, format) {
            deliver(rows)
            return rows.bytes.count
        }
        guard let payload = Packet.leadingPayload(in: bytes) else { return 0 }
        process(payload)
        return Packet.headerBytes + payload.count
    }

    /// The format of the rows that come next, if their sink takes them in runs.
    private var rowRunFormat: RowPackets.Format? {
        replyParser.rowFormat.flatMap { requests.firstSink?.acceptsPieces == true ? $0 : nil }
    }

    private func deliver(_ rows: RowPackets) {
        guard let sink = requests.firstSink else { return }
        sink.rows(rows)
        if sink.isFull { pause() }
    }

    /// Delivers buffered packets until a sink pauses. The channel limits how much is buffered at a time.
    private func deliverBufferedPackets() {
        guard !isDelivering else { return }
        isDelivering = true
        defer { isDelivering = false }
        do throws(PacketError) {
            while !isPaused, isOpen, try processNextPacket() {}
        } catch {
            closeWithError(DatabaseError.malformedReply)
        }
        requests.removeAnswered()
    }

    private func processNextPacket() throws(PacketError) -> Bool {
        if let format = rowRunFormat, packets.deliverRows(format, { deliver($0) }) { return true }
        return try packets.deliverNextChunk(wholeBytesMax: Self.wholeRowBytesMax) { piece in
            if piece.isFirst, piece.isLast { self.process(piece.bytes) } else { self.process(piece) }
        }
    }

    private func process(_ piece: PayloadChunk) {
        guard let sink = requests.firstSink else { return closeWithError(DatabaseError.closed) }
        if sink.acceptsPieces, replyParser.isReadingRows {
            sink.piece(piece)
            if sink.isFull { pause() }
            return
        }
        bufferedPayload.append(contentsOf: piece.bytes)
        guard piece.isLast else { return }
        let whole = bufferedPayload
        bufferedPayload = []
        whole.withUnsafeBytes { process($0) }
    }

    private func process(_ payload: UnsafeRawBufferPointer) {
        // A packet on an idle connection means that the server is shutting down or the session was killed.
        guard let sink = requests.firstSink else { return closeWithError(DatabaseError.closed) }
        if case .changeUser = requests.firstKind, let challenge = AuthSwitch(payload: payload) {
            return answer(challenge)
        }
        switch replyParser.received(payload) {
        case .partial: break
        case .columns(let columns):
            if case .execution(let statement) = requests.firstKind { statement.columns = columns }
            sink.columns(columns)
        case .prepared(let statement): handlePrepared(statement, sink)
        case .wantsFile(let name):
            guard target.account.options.allowsLocalInfile else { return closeWithError(DatabaseError.malformedReply) }
            guard !upload.isClientGone else { return closeWithError(DatabaseError.connectionLost) }
            upload.serverRequestedFile()
            sink.wantsFile(name)
        case .row:
            sink.row(ResultRow(payload: payload))
            if sink.isFull { pause() }
        case .ended(let end): ended(end, sink)
        case .failed(let error):
            let cause = causeOfFailure(DatabaseError(error))
            session.statementFailed()
            finishRequest()
            reportFailure(cause, sink)
        case .progress: sink.progress([UInt8](payload))
        case .unintelligible: closeWithError(DatabaseError.malformedReply)
        }
    }

    private func ended(_ end: StatementEnd, _ sink: any ResultSink<DatabaseError>) {
        status = end.status
        var result: ResultEnd = ResultEnd(
            affected: end.affectedRows,
            insertID: end.insertID,
            warnings: UInt64(end.warnings),
            status: end.status,
            info: end.info,
            more: end.status.contains(.moreResults)
        )
        if end.hasSessionChange {
            record(end.sessionChange, in: &result)
        } else {
            session.statementEndedWithoutChange(inTransaction: status.contains(.inTransaction))
        }
        switch requests.firstKind {
        case .execution(let statement): statement.hasCursor = end.status.contains(.cursorExists)
        case .fetch(let statement): if end.status.contains(.lastRowSent) { statement.hasCursor = false }
        case .query, .preparation, .fieldList, .changeUser: break
        }
        if !result.hasMoreResults { finishRequest() }
        sink.ended(result)
    }

    private func record(_ change: SessionChange, in result: inout ResultEnd) {
        let isAmbiguous: Bool = session.isAmbiguous(change)
        result.position = session.statementEnded(with: change, inTransaction: status.contains(.inTransaction)).map {
            Position($0)
        }
        result.sessionTrackingData =
            session.hidesTransaction(in: change) ? change.stateInfoWithoutTransaction : change.rawStateInfo
        result.hasSessionChanged = change.hasStateChange && !isAmbiguous
    }

    private func finishRequest() {
        requests.firstWasAnswered()
        expectNextReply()
    }

    private func handlePrepared(_ statement: PreparedStatement, _ sink: any ResultSink<DatabaseError>) {
        if case .preparation(let here) = requests.firstKind {
            here.id = statement.id
            here.columns = statement.columns
            cacheStatement(here)
        }
        finishRequest()
        var statement = statement
        statement.database = session.database
        sink.prepared(statement)
        sink.ended(ResultEnd(warnings: UInt64(statement.warnings), status: status))
    }

    /// If PREPARE failed, the pipelined EXECUTE fails too. Returns the error of the PREPARE, which names the cause.
    private func causeOfFailure(_ error: DatabaseError) -> DatabaseError {
        switch requests.firstKind {
        case .query, .fetch, .fieldList, .changeUser: return error
        case .preparation(let statement):
            statement.prepareError = statement.prepareError ?? error
            return error
        case .execution(let statement): return statement.prepareError ?? error
        }
    }

    private func reportFailure(_ error: DatabaseError, _ sink: any ResultSink<DatabaseError>) {
        // The server closes the connection after these errors and answers no further pipelined request.
        if error.lostConnection { closeWithError(DatabaseError.connectionLost) }
        sink.failed(error)
    }

    // MARK: Flow control

    private func pause() {
        isPaused = true
        channel.pauseReading()
    }

    /// Resumes delivery after a sink paused it.
    package func resume() {
        guard isPaused else { return }
        isPaused = false
        deliverBufferedPackets()
        if !isPaused { channel.resumeReading() }
    }

    // MARK: Closing

    package func outputDrained() {
        let callback = onSendBufferDrained
        onSendBufferDrained = nil
        callback?()
    }

    package func inputEnded() { closeWithError(DatabaseError.connectionLost) }

    package func channelClosed(_ end: ChannelCloseReason) {
        outputDrained()
        guard end != .closedLocally else { return }
        failAll(DatabaseError.connectionLost)
    }

    /// Ends the connection as if it had broken, so that the sinks of its requests learn of it.
    package func fail() { if isOpen { closeWithError(DatabaseError.connectionLost) } }

    private func closeWithError(_ error: DatabaseError) {
        channel.close()
        failAll(error)
    }

    private func failAll(_ error: DatabaseError) {
        transaction?.connectionEnded()
        let left = requests.takeAll()
        requests.removeAnswered()
        let sent = channel.totalBytesSent
        // A request that was at least partly sent may have run. The server never saw the others.
        for run in left { run.sink.failed(run.streamOffset < sent ? error : DatabaseError.closed) }
        guard left.isEmpty else { return }
        let lost = onLostWhileIdle
        onLostWhileIdle = nil
        lost?()
    }

    /// Closes immediately and drops the requests in flight without notifying their sinks. The server rolls back the
    /// open transaction.
    package func close() {
        guard isOpen else { return }
        transaction?.connectionEnded()
        if isIdle { channel.sendBestEffort(PacketWriter.framed([Command.quit], sequence: 0)) }
        requests.takeAll()
        channel.close()
        // Break the reference cycle with sinks that retain the connection.
        requests.removeAnswered()
    }
}

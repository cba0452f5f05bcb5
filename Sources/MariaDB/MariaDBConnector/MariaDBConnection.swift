package import ClusterModel
package import EventLoop
package import MySQLProtocol
import SystemIO

/// A connection to MariaDB on an event loop. After login, the node reads and writes the protocol's packets itself, without libmariadb.
///
/// Requests can be pipelined. The server replies to them in order.
package final class MariaDBConnection: ChannelHandler {
    /// A request in flight and the sink for its reply.
    private struct Request {
        var sink: any ResultSink<DatabaseError>
        /// The number of bytes written to the channel before this request.
        let offset: UInt64
        var kind = RequestKind.query
    }

    /// Larger rows are delivered in pieces so that they do not block other work on the loop.
    package static let wholeRowBytesMax = 1 << 20

    package let loop: EventLoop
    package internal(set) var target: DatabaseTarget
    /// The challenge and response of the client's relayed login.
    var relayed: RelayedAnswer?
    /// Whether the account's password has expired and must be changed before any other statement.
    package internal(set) var isExpired = false
    /// See `VerifiedLogin.requiresOnlyPassword`.
    var isByPasswordAlone = false
    let channel: Channel
    private var packets = PacketReader(payloadBytesMax: StatementReply.payloadBytesMax)
    private var reply = StatementReply()
    /// The pieces of a large payload, buffered for a sink that needs it whole.
    private var bufferedPayload: [UInt8] = []
    /// The requests in order. The server's next packet belongs to the first unanswered one.
    private var requests: [Request] = []
    private var answered = 0
    var preparedHere = PreparedStatementCache()
    var fileSequence: UInt8 = 0
    /// Whether the current statement is waiting for more LOAD DATA LOCAL data.
    package internal(set) var isReadingFile = false
    /// Whether the client has disconnected. A statement that then requests a file would wait forever, so it is aborted.
    package var isOrphaned = false
    private var status: ServerStatus
    private var isPaused = false
    private var isDelivering = false

    /// The server's ID for this connection, as used by `KILL`.
    package let connectionID: UInt
    package let serverVersion: String
    /// The `sql_mode` that the server last reported through session tracking.
    package private(set) var sqlMode: String?
    /// The values of the tracked session variables other than `sql_mode`. A variable is missing until it has been set or read.
    package private(set) var variables: [String: String] = [:]
    package private(set) var database: [UInt8]?
    /// The session that ran the last statement, whose diagnostics the connection still holds.
    package var lastUser: UInt64 = 0 {
        didSet { if oldValue != 0, oldValue != lastUser { isMixed = true } }
    }
    /// Whether several sessions have run statements since the connection was opened or reset.
    package private(set) var isMixed = false
    /// The last `@@last_gtid` that the server reported.
    package private(set) var lastGTID: GTID?
    /// The session whose `LAST_INSERT_ID()` the connection holds, or nil if unknown.
    package var insertIDOwner: UInt64?
    /// The `LAST_INSERT_ID()` value of `insertIDOwner`.
    package var insertID: UInt64 = 0
    /// Whether `insertID` is known to equal the connection's `LAST_INSERT_ID()`, regardless of its owner.
    package var isInsertIDCertain = true
    /// Whether the connection is reserved for the session that used it last. Other sessions get other connections while the pool has free slots.
    package var isReserved = false
    /// Whether a statement left warnings or an error. `SHOW WARNINGS` returns them to any session until a statement uses a table.
    package var hasDiagnostics = false
    /// Whether a session may have left untracked state. The next user must reset the connection.
    package var isTainted = false
    /// The open transaction, if a client assigned it an ID.
    package var transaction: IdentifiedTransaction?

    /// The account's stored `ed25519` or `parsec` credential. The client can derive the same value from its password, which the node does not know.
    package var verifiedCredential: [UInt8]?
    /// The pool's privilege generation at the time the connection was opened.
    var privilegeGeneration: UInt64 = 0
    /// Called at most once.
    package var lostWhileIdle: (() -> Void)?

    init(_ loop: EventLoop, _ target: DatabaseTarget, _ login: AuthenticatedSocket) throws(SystemError) {
        self.loop = loop
        self.target = target
        connectionID = login.connectionID
        serverVersion = login.serverVersion
        status = login.status
        channel = Channel(loop, login.connection)
        // TCP keepalive detects a remote server that lost power. Without it the node would wait forever.
        if case .tcp = target.endpoint { KeepAlive.toServer.set(on: login.connection.descriptor) }
        try channel.start(self)
    }

    /// True until either side closes the connection.
    package var isOpen: Bool { channel.isOpen }
    package var isIdle: Bool { isOpen && inFlight == 0 }
    /// The number of requests that the server has not answered yet.
    package var inFlight: Int { requests.count - answered }
    package var inTransaction: Bool { isOpen && status.contains(.inTransaction) }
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

    /// Queries the named session variables, whose changes the server may not report, and stores their values in `sessionVariables`.
    package func read(variables names: [String], done: @escaping () -> Void) {
        let rows = names.map { "CONCAT(@@SESSION.\($0))" }.joined(separator: ", ")
        query("SELECT \(rows) LIMIT 1") { [self] result in
            for (name, value) in zip(names, (try? result.get())?.rows.first ?? []) { variables[name] = value }
            done()
        }
    }

    /// Resets the session (COM_RESET_CONNECTION) and reruns the target's setup. The default database does not change.
    package func renew(done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        sqlMode = nil
        variables = [:]
        (isTainted, hasDiagnostics) = (false, false)
        preparedHere = PreparedStatementCache()
        insertIDOwner = nil
        isInsertIDCertain = false
        lastGTID = nil
        lastUser = 0
        isMixed = false
        let first = OnceCallback(done)
        send(Command.reset, UnsafeRawBufferPointer(start: nil, count: 0), CollectedRows { if case .failure = $0 { first.heard($0) } })
        // This query clears FOUND_ROWS(), which a reset leaves unchanged.
        query("SELECT 1 LIMIT 0") { if case .failure = $0 { first.heard($0) } }
        let setup = target.fullSetup
        for statement in setup.dropLast() { query(statement) { if case .failure = $0 { first.heard($0) } } }
        query(setup.last ?? "DO 0") { first.heard($0) }
    }

    private func send(_ command: UInt8, _ payload: UnsafeRawBufferPointer, _ sink: any ResultSink<DatabaseError>) {
        guard isOpen else { return sink.failed(.closed) }
        requests.append(Request(sink: sink, offset: channel.writtenTotal))
        tell(command, payload)
    }

    /// Sends a request whose reply has the format given by `kind`, such as a prepared statement command.
    func send(_ command: UInt8, _ payload: [UInt8], _ kind: RequestKind, _ sink: any ResultSink<DatabaseError>) {
        guard isOpen else { return sink.failed(.closed) }
        requests.append(Request(sink: sink, offset: channel.writtenTotal, kind: kind))
        if inFlight == 1 { expect() }
        payload.withUnsafeBytes { tell(command, $0) }
    }

    /// Writes a command without registering a sink for a reply.
    func tell(_ command: UInt8, _ payload: UnsafeRawBufferPointer) {
        channel.write {
            var sequence: UInt8 = 0
            PacketWriter.frame(lead: command, payload, sequence: &sequence, into: &$0)
        }
    }

    /// Called once when the send buffer has room again. See `isSendBufferFull`.
    package var onSendBufferDrained: (() -> Void)?

    /// Prepares the parser for the reply to the oldest request in flight.
    private func expect() {
        guard answered < requests.count else { return reply.expect(.query) }
        switch requests[answered].kind {
        case .query: reply.expect(.query)
        case .preparation: reply.expect(.preparation)
        case .execution(let statement): reply.expect(.execution(statement.columns))
        case .fetch: reply.expect(.fetch)
        case .fieldList: reply.expect(.fieldList)
        }
    }

    /// Runs a small internal statement and returns its rows as text, up to `CollectedRows.bytesMax`.
    package func query(_ sql: String, done: @escaping (Result<SmallResult, DatabaseError>) -> Void) { query(Array(sql.utf8), done: done) }

    package func query(_ sql: [UInt8], done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        execute(sql, CollectedRows(done))
    }

    /// Returns the sink of the running request and the other sinks queued behind it. The queued sinks' replies go to a `replacement` instead.
    func redirectQueuedReplies(_ replacement: () -> any ResultSink<DatabaseError>) -> (
        first: (any ResultSink<DatabaseError>)?, others: [any ResultSink<DatabaseError>]
    ) {
        let first = answered < requests.count ? requests[answered].sink : nil
        var others: [any ResultSink<DatabaseError>] = []
        for index in requests.indices.dropFirst(answered) where requests[index].sink !== first {
            others.append(requests[index].sink)
            requests[index].sink = replacement()
        }
        return (first, others)
    }

    // MARK: Replies

    package func received(_ bytes: UnsafeRawBufferPointer) {
        packets.append(bytes)
        deliver()
    }

    /// Delivers buffered packets until a sink pauses. The channel limits how much is buffered at a time.
    private func deliver() {
        guard !isDelivering else { return }
        isDelivering = true
        defer { isDelivering = false }
        do throws(PacketError) {
            while !isPaused, isOpen, try processNextPacket() {}
        } catch {
            lose(DatabaseError.malformed)
        }
        compact()
    }

    private func processNextPacket() throws(PacketError) -> Bool {
        try packets.deliverNextChunk(wholeBytesMax: Self.wholeRowBytesMax) { piece in
            if piece.isFirst, piece.isLast { self.process(piece.bytes) } else { self.process(piece) }
        }
    }

    private func process(_ piece: PayloadChunk) {
        guard answered < requests.count else { return lose(DatabaseError.closed) }
        let sink = requests[answered].sink
        if sink.acceptsPieces, reply.isInRows {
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
        guard answered < requests.count else { return lose(DatabaseError.closed) }
        let sink = requests[answered].sink
        switch reply.received(payload) {
        case .partial: break
        case .columns(let columns):
            if case .execution(let statement) = requests[answered].kind { statement.columns = columns }
            sink.columns(columns)
        case .prepared(let statement): prepared(statement, sink)
        case .wantsFile(let name):
            guard target.account.options.sendsFiles else { return lose(DatabaseError.malformed) }
            guard !isOrphaned else { return lose(DatabaseError.lost) }
            // The file's packets follow the server's request, which had sequence number 1.
            (fileSequence, isReadingFile) = (2, true)
            sink.wantsFile(name)
        case .row:
            sink.row(ResultRow(payload: payload))
            if sink.isFull { pause() }
        case .ended(let end): ended(end, sink)
        case .failed(let error):
            let cause = causeOfFailure(DatabaseError(error))
            finishRequest()
            failed(cause, sink)
        case .progress: sink.progress([UInt8](payload))
        case .unintelligible: lose(DatabaseError.malformed)
        }
    }

    private func ended(_ end: StatementEnd, _ sink: any ResultSink<DatabaseError>) {
        status = end.status
        // After a call to another database's routine, the server reports a change to the same schema. That report hides any other state change.
        let isAmbiguous = end.session.schema.map { $0 == database ?? [] } ?? false
        if isAmbiguous { isTainted = true }
        if end.status.contains(.sessionChanged) { applySessionChange(end.session) }
        // MariaDB 11.8 repeats the last GTID when a statement sets a variable such as `timestamp`.
        let gtid = end.session.gtid == lastGTID ? nil : end.session.gtid
        if let gtid { lastGTID = gtid }
        let more = end.status.contains(.moreResults)
        switch requests[answered].kind {
        case .execution(let statement): statement.hasCursor = end.status.contains(.cursorExists)
        case .fetch(let statement): if end.status.contains(.lastRowSent) { statement.hasCursor = false }
        case .query, .preparation, .fieldList: break
        }
        if !more { finishRequest() }
        sink.ended(
            ResultEnd(
                affected: end.affected, insertID: end.insertID, warnings: UInt64(end.warnings), status: end.status, info: end.info,
                position: gtid.map { Position($0) }, session: end.session.told, changedSession: end.session.hasStateChange && !isAmbiguous, more: more
            ))
    }

    private func finishRequest() {
        answered += 1
        expect()
    }

    private func prepared(_ statement: PreparedStatement, _ sink: any ResultSink<DatabaseError>) {
        if case .preparation(let here) = requests[answered].kind {
            (here.id, here.columns) = (statement.id, statement.columns)
            keep(here)
        }
        finishRequest()
        var statement = statement
        statement.database = database
        sink.prepared(statement)
        sink.ended(ResultEnd(warnings: UInt64(statement.warnings), status: status))
    }

    /// If PREPARE failed, the pipelined EXECUTE fails too. Returns the error of the PREPARE, which names the cause.
    private func causeOfFailure(_ error: DatabaseError) -> DatabaseError {
        switch requests[answered].kind {
        case .query, .fetch, .fieldList: return error
        case .preparation(let statement):
            statement.failure = error
            return error
        case .execution(let statement): return statement.failure ?? error
        }
    }

    private func applySessionChange(_ change: SessionChange) {
        if let mode = change.sqlMode { sqlMode = mode }
        for (name, value) in change.variables { variables[name] = value }
        if let schema = change.schema { database = schema.isEmpty ? nil : schema }
    }

    private func failed(_ error: DatabaseError, _ sink: any ResultSink<DatabaseError>) {
        // The server closes the connection after these errors and answers no further pipelined request.
        if error.lostConnection { lose(DatabaseError.lost) }
        sink.failed(error)
    }

    /// Removes answered requests in batches, because many are answered at once.
    private func compact() {
        if answered == requests.count {
            requests.removeAll(keepingCapacity: requests.capacity <= 64)
        } else if answered >= 64 {
            requests.removeSubrange(..<answered)
        } else {
            return
        }
        answered = 0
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
        deliver()
        if !isPaused { channel.resumeReading() }
    }

    // MARK: Closing

    package func drained() {
        let callback = onSendBufferDrained
        onSendBufferDrained = nil
        callback?()
    }

    package func inputEnded() { lose(DatabaseError.lost) }

    package func ended(_ end: ChannelEnd) {
        drained()
        guard end != .closedHere else { return }
        failAll(DatabaseError.lost)
    }

    private func lose(_ error: DatabaseError) {
        channel.close()
        failAll(error)
    }

    private func failAll(_ error: DatabaseError) {
        transaction?.connectionEnded()
        let left = requests[answered...]
        answered = requests.count
        compact()
        let sent = channel.sentTotal
        // A request that was at least partly sent may have run. The server never saw the others.
        for run in left { run.sink.failed(run.offset < sent ? error : DatabaseError.closed) }
        guard left.isEmpty else { return }
        let lost = lostWhileIdle
        lostWhileIdle = nil
        lost?()
    }

    /// Closes immediately and drops the requests in flight without notifying their sinks. The server rolls back the open transaction.
    package func close() {
        guard isOpen else { return }
        transaction?.connectionEnded()
        if isIdle { channel.sendAtOnce(PacketWriter.framed([Command.quit], sequence: 0)) }
        answered = requests.count
        channel.close()
        // Break the reference cycle with sinks that retain the connection.
        compact()
    }
}

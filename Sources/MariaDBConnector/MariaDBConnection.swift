package import ClusterModel
package import EventLoop
import MySQLProtocol
import SystemIO

/// One connection to MariaDB, on the event loop: requests are written as packets of our own to a socket that libmariadb has logged in on.
///
/// Requests may be sent without waiting for the replies of those before; the server answers them in order.
package final class MariaDBConnection: ChannelHandler {
    /// A request on its way, and who hears of it.
    private struct Run {
        var sink: any ResultSink
        /// How much had been written to the channel before it.
        let offset: UInt64
        var kind = RequestKind.query
    }

    /// A larger row is handed over in parts, so that it holds nobody else up.
    package static let wholeRowBytesMax = 1 << 20

    package let loop: EventLoop
    package internal(set) var target: DatabaseTarget
    /// What its client's login showed.
    var relayed: RelayedAnswer?
    /// Its account's password is to be set before anything else runs.
    package internal(set) var isExpired = false
    /// See `ProvenLogin`.
    var isByPasswordAlone = false
    let channel: Channel
    private var packets = PacketReader(payloadBytesMax: StatementReply.payloadBytesMax)
    private var reply = StatementReply()
    /// What came of a large payload for a sink that wants it whole.
    private var gathered: [UInt8] = []
    /// The first is the one that the server's next packet belongs to.
    private var runs: [Run] = []
    private var answered = 0
    var preparedHere = PreparedHere()
    var fileSequence: UInt8 = 0
    /// Its statement waits for more of a file.
    package internal(set) var isReadingFile = false
    /// Its client is gone: a statement that asks for a file would wait for ever, and is broken off.
    package var isOrphaned = false
    private var status: ServerStatus
    private var isPaused = false
    private var isDelivering = false

    /// The server's number of this connection, for `KILL`.
    package let connectionID: UInt
    package let serverVersion: String
    /// As the server last told it, over its session tracking.
    package private(set) var sqlMode: String?
    /// Other variables that its setup has the server tell of, those that were set.
    package private(set) var variables: [String: String] = [:]
    package private(set) var database: [UInt8]?
    /// Which session ran the last statement: its diagnostics are still there.
    package var lastUser: UInt64 = 0 {
        didSet { if oldValue != 0, oldValue != lastUser { isMixed = true } }
    }
    /// Several sessions have run statements since it was opened or renewed.
    package private(set) var isMixed = false
    /// What `@@last_gtid` is, as far as the server has told.
    package private(set) var lastGTID: GTID?
    /// Whose `LAST_INSERT_ID()` the connection holds; nil where that is not known.
    package var insertIDOwner: UInt64?
    /// What that is.
    package var insertID: UInt64 = 0
    /// Whoever's it is, `insertID` is what `LAST_INSERT_ID()` gives there.
    package var isInsertIDCertain = true
    /// Its last user is to find it as it is: while there is room, others take other ones.
    package var isReserved = false
    /// A statement left warnings or an error: `SHOW WARNINGS` gives them until one that uses a table, whoever asks.
    package var hasMessages = false
    /// A session may have left something that nobody kept track of: whoever comes next renews it.
    package var isTainted = false
    /// The transaction that is open on it, where a client gave that an id.
    package var transaction: IdentifiedTransaction?

    /// What the server and the client both can make of a password that the node does not know.
    package var provenHash: [UInt8]?
    /// Which rights of its account it has: the pool counts their changes.
    var rightsAge: UInt64 = 0
    /// Told once, when the connection is lost while no statement runs.
    package var lostWhileIdle: (() -> Void)?

    init(_ loop: EventLoop, _ target: DatabaseTarget, _ login: LoggedIn) throws(SystemError) {
        self.loop = loop
        self.target = target
        connectionID = login.connectionID
        serverVersion = login.serverVersion
        status = login.status
        channel = Channel(loop, login.connection)
        // Probes a server on another machine: one that lost its power would be waited for without end.
        if case .tcp = target.endpoint { KeepAlive.toServer.set(on: login.connection.descriptor) }
        try channel.start(self)
    }

    /// True until it was closed or the server went away.
    package var isOpen: Bool { channel.isOpen }
    package var isIdle: Bool { isOpen && inFlight == 0 }
    /// Requests that are not answered.
    package var inFlight: Int { runs.count - answered }
    package var inTransaction: Bool { isOpen && status.contains(.inTransaction) }
    package var autocommit: Bool { isOpen && status.contains(.autocommit) }

    // MARK: Requests

    /// Sends one request; the sink hears everything of it.
    package func execute(_ sql: [UInt8], as form: StatementForm = .text, _ sink: any ResultSink) {
        switch form {
        case .text: sql.withUnsafeBytes { send(Command.query, $0, sink) }
        case .preparation: prepare(sql, sink)
        case .execution(let values): execute(sql, with: values, sink)
        case .fetch(let cursor): fetch(cursor, sink)
        case .fieldList: send(Command.fieldList, sql, .fieldList, sink)
        }
    }

    /// Updates `variables` with the values of session variables whose changes the server may not report.
    package func read(variables names: [String], done: @escaping () -> Void) {
        let rows = names.map { "CONCAT(@@SESSION.\($0))" }.joined(separator: ", ")
        query("SELECT \(rows) LIMIT 1") { [self] result in
            for (name, value) in zip(names, (try? result.get())?.rows.first ?? []) { variables[name] = value }
            done()
        }
    }

    /// Makes the session as a new one that has run the target's setup; the database it is in stays. `done` hears when that is through.
    package func renew(done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        sqlMode = nil
        variables = [:]
        (isTainted, hasMessages) = (false, false)
        preparedHere = PreparedHere()
        insertIDOwner = nil
        isInsertIDCertain = false
        lastGTID = nil
        lastUser = 0
        isMixed = false
        let first = FirstAnswer(done)
        send(Command.reset, UnsafeRawBufferPointer(start: nil, count: 0), CollectedRows { if case .failure = $0 { first.heard($0) } })
        // A reset leaves FOUND_ROWS() as it was.
        query("SELECT 1 LIMIT 0") { if case .failure = $0 { first.heard($0) } }
        let setup = target.wholeSetup
        for statement in setup.dropLast() { query(statement) { if case .failure = $0 { first.heard($0) } } }
        query(setup.last ?? "DO 0") { first.heard($0) }
    }

    private func send(_ command: UInt8, _ payload: UnsafeRawBufferPointer, _ sink: any ResultSink) {
        guard isOpen else { return sink.failed(.closed) }
        runs.append(Run(sink: sink, offset: channel.writtenTotal))
        tell(command, payload)
    }

    /// The same for what belongs to a statement that is prepared on the server.
    func send(_ command: UInt8, _ payload: [UInt8], _ kind: RequestKind, _ sink: any ResultSink) {
        guard isOpen else { return sink.failed(.closed) }
        runs.append(Run(sink: sink, offset: channel.writtenTotal, kind: kind))
        if inFlight == 1 { expect() }
        payload.withUnsafeBytes { tell(command, $0) }
    }

    /// A command whose answer is not waited for, or that has none.
    func tell(_ command: UInt8, _ payload: UnsafeRawBufferPointer) {
        channel.write {
            var sequence: UInt8 = 0
            PacketWriter.frame(lead: command, payload, sequence: &sequence, into: &$0)
        }
    }

    /// Hears once that there is room again: see `isFull`.
    package var drainedAgain: (() -> Void)?

    /// What comes next answers the first request that is under way.
    private func expect() {
        guard answered < runs.count else { return reply.expect(.query) }
        switch runs[answered].kind {
        case .query: reply.expect(.query)
        case .preparation: reply.expect(.preparation)
        case .execution(let statement): reply.expect(.execution(statement.columns))
        case .fetch: reply.expect(.fetch)
        case .fieldList: reply.expect(.fieldList)
        }
    }

    /// Runs a small statement of the node's own and gives its rows back as text, up to `CollectedRows.bytesMax`.
    package func query(_ sql: String, done: @escaping (Result<SmallResult, DatabaseError>) -> Void) { query(Array(sql.utf8), done: done) }

    package func query(_ sql: [UInt8], done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        execute(sql, CollectedRows(done))
    }

    /// Gives the sink that is at work, and those behind it that are others: these hear nothing any more, `replacement` hears in their place.
    func disown(_ replacement: () -> any ResultSink) -> (first: (any ResultSink)?, others: [any ResultSink]) {
        let first = answered < runs.count ? runs[answered].sink : nil
        var others: [any ResultSink] = []
        for index in runs.indices.dropFirst(answered) where runs[index].sink !== first {
            others.append(runs[index].sink)
            runs[index].sink = replacement()
        }
        return (first, others)
    }

    // MARK: Replies

    package func received(_ bytes: UnsafeRawBufferPointer) {
        packets.append(bytes)
        deliver()
    }

    /// Forwards what is at hand while the sinks want it. How much that is at a time, the channel bounds.
    private func deliver() {
        guard !isDelivering else { return }
        isDelivering = true
        defer { isDelivering = false }
        do throws(PacketError) {
            while !isPaused, isOpen, try takeNext() {}
        } catch {
            lose(DatabaseError.malformed)
        }
        compact()
    }

    private func takeNext() throws(PacketError) -> Bool {
        try packets.handOutPiece(wholeBytesMax: Self.wholeRowBytesMax) { piece in
            if piece.isFirst, piece.isLast { self.take(piece.bytes) } else { self.take(piece) }
        }
    }

    private func take(_ piece: PayloadPiece) {
        guard answered < runs.count else { return lose(DatabaseError.closed) }
        let sink = runs[answered].sink
        if sink.takesPieces, reply.isInRows {
            if !sink.piece(piece) { pause() }
            return
        }
        gathered.append(contentsOf: piece.bytes)
        guard piece.isLast else { return }
        let whole = gathered
        gathered = []
        whole.withUnsafeBytes { take($0) }
    }

    private func take(_ payload: UnsafeRawBufferPointer) {
        // What an idle connection says is its end: the server shuts down, or was told to end this session.
        guard answered < runs.count else { return lose(DatabaseError.closed) }
        let sink = runs[answered].sink
        switch reply.received(payload) {
        case .partial: break
        case .columns(let columns):
            if case .execution(let statement) = runs[answered].kind { statement.columns = columns }
            sink.columns(columns)
        case .prepared(let statement): prepared(statement, sink)
        case .wantsFile(let name):
            guard target.account.options.sendsFiles else { return lose(DatabaseError.malformed) }
            guard !isOrphaned else { return lose(DatabaseError.lost) }
            // Behind the question's packet, which was the reply's first.
            (fileSequence, isReadingFile) = (2, true)
            sink.wantsFile(name)
        case .row:
            if !sink.row(ResultRow(payload: payload)) { pause() }
        case .ended(let end): ended(end, sink)
        case .failed(let error):
            let cause = causeOfFailure(DatabaseError(error))
            isThrough()
            failed(cause, sink)
        case .progress: sink.progress([UInt8](payload))
        case .unintelligible: lose(DatabaseError.malformed)
        }
    }

    private func ended(_ end: StatementEnd, _ sink: any ResultSink) {
        status = end.status
        // A routine of another database leaves that and comes back, which is told as a change whatever else it did.
        let isAmbiguous = end.session.schema.map { $0 == database ?? [] } ?? false
        if isAmbiguous { isTainted = true }
        if end.status.contains(.sessionChanged) { note(end.session) }
        // MariaDB 11.8 repeats the last GTID when a statement sets a variable such as `timestamp`.
        let gtid = end.session.gtid == lastGTID ? nil : end.session.gtid
        if let gtid { lastGTID = gtid }
        let more = end.status.contains(.moreResults)
        switch runs[answered].kind {
        case .execution(let statement): statement.hasCursor = end.status.contains(.cursorExists)
        case .fetch(let statement): if end.status.contains(.lastRowSent) { statement.hasCursor = false }
        case .query, .preparation, .fieldList: break
        }
        if !more { isThrough() }
        sink.ended(
            ResultSummary(
                affected: end.affected, insertID: end.insertID, warnings: UInt32(end.warnings), status: end.status, info: end.info,
                gtid: gtid, changedSession: end.session.isAny && !isAmbiguous, session: end.session.told, more: more))
    }

    /// A request is answered.
    private func isThrough() {
        answered += 1
        expect()
    }

    private func prepared(_ statement: PreparedStatement, _ sink: any ResultSink) {
        if case .preparation(let here) = runs[answered].kind {
            (here.id, here.columns) = (statement.id, statement.columns)
            keep(here)
        }
        isThrough()
        var statement = statement
        statement.database = database
        sink.prepared(statement)
        sink.ended(ResultSummary(warnings: UInt32(statement.warnings), status: status))
    }

    /// What could not be prepared can't be executed, either, and why is told with the first.
    private func causeOfFailure(_ error: DatabaseError) -> DatabaseError {
        switch runs[answered].kind {
        case .query, .fetch, .fieldList: return error
        case .preparation(let statement):
            statement.failure = error
            return error
        case .execution(let statement): return statement.failure ?? error
        }
    }

    private func note(_ change: SessionChange) {
        if let mode = change.sqlMode { sqlMode = mode }
        for (name, value) in change.variables { variables[name] = value }
        if let schema = change.schema { database = schema.isEmpty ? nil : schema }
    }

    private func failed(_ error: DatabaseError, _ sink: any ResultSink) {
        // The server closes after these; nothing that was sent behind is answered.
        if error.lostConnection { lose(DatabaseError.lost) }
        sink.failed(error)
    }

    /// Drops what is answered, not at every reply: many are answered in one go.
    private func compact() {
        if answered == runs.count {
            runs.removeAll(keepingCapacity: runs.capacity <= 64)
        } else if answered >= 64 {
            runs.removeSubrange(..<answered)
        } else {
            return
        }
        answered = 0
    }

    // MARK: Pauses

    private func pause() {
        isPaused = true
        channel.pauseReading()
    }

    /// Goes on after a sink's pause.
    package func resume() {
        guard isPaused else { return }
        isPaused = false
        deliver()
        if !isPaused { channel.resumeReading() }
    }

    // MARK: Ending

    package func drained() {
        let heard = drainedAgain
        drainedAgain = nil
        heard?()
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
        let left = runs[answered...]
        answered = runs.count
        compact()
        let sent = channel.sentTotal
        // The server had it, at least in part, or never saw it.
        for run in left { run.sink.failed(run.offset < sent ? error : DatabaseError.closed) }
        guard left.isEmpty else { return }
        let lost = lostWhileIdle
        lostWhileIdle = nil
        lost?()
    }

    /// Closes at once. What is under way is given up without a word to its sinks; the server rolls its transaction back.
    package func close() {
        guard isOpen else { return }
        transaction?.connectionEnded()
        if isIdle { channel.sendAtOnce(PacketWriter.framed([Command.quit], sequence: 0)) }
        answered = runs.count
        channel.close()
        // Sinks may hold the connection.
        compact()
    }
}

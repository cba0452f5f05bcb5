import ClusterModel
import DequeModule
import EventLoop
import MariaDBConnector
import MySQLProtocol
import SessionRuntime

/// Encodes replies as MariaDB packets. Rows pass through unchanged; all other packets are encoded for the client's capabilities.
final class MySQLReplies: ReplySink {
    private let channel: Channel
    var capabilities: Capabilities = []
    var tracking = SessionTracking()
    /// The reply encodings of the unanswered requests, in order.
    private var shapes: Deque<ReplyEncoding> = []
    /// The sequence number of the next packet.
    private var sequence: UInt8 = 0
    private var hasBegun = false
    /// Whether the client has received a result set's columns but not its end.
    private var isInRows = false
    private var owesEOF = false
    /// Whether further rows can be sent directly, because no other packet must precede them.
    private var passesRows = false
    /// The EOF packet before the first row must flag a procedure's OUT parameters. That flag arrives only at the result's end, so the row waits.
    private var firstRow: [UInt8]?
    /// Whether the client has received only part of a row.
    private var isWithinRow = false
    /// The first value of the result, for a reply that consists only of that value.
    private var text: [UInt8] = []
    /// The latest status flags, such as whether a transaction is open.
    private var status: ServerStatus = .autocommit
    /// Returns the session's status flags for a reply, given those that a database sent with it, if any.
    var sessionStatus: (ServerStatus?) -> ServerStatus = { $0 ?? .autocommit }
    /// The session state changes that wait for the next packet that can carry them.
    private var untold: [UInt8] = []
    /// The error of the last request, if the node raised it rather than the database.
    private var refusal: ERRPacket?

    init(_ channel: Channel) { self.channel = channel }

    /// Set after the login, if the client requested compression.
    private(set) var compression: CompressedStream?

    private func write(_ fill: (inout [UInt8]) -> Void) { if let compression { compression.write(fill) } else { channel.write(fill) } }

    func closeWhenSent() {
        compression?.flush()
        channel.closeWhenSent()
    }

    var isFull: Bool { channel.isFull }
    var isOver: Bool { !channel.acceptsWrites }
    var writtenBytes: UInt64 { channel.writtenTotal }

    /// Queues the encoding for the next request's reply.
    func expect(_ shape: ReplyEncoding) { shapes.append(shape) }
    var isInStep: Bool { shapes.isEmpty }

    // MARK: Packets

    /// Begins the current reply if necessary, and returns its encoding. Returns nil if no request is pending.
    private func begin() -> ReplyEncoding? {
        guard let shape = shapes.first else { return nil }
        if !hasBegun { (hasBegun, sequence) = (true, shape.sequence) }
        return shape
    }

    private func end() {
        passesRows = false
        (hasBegun, isInRows, isWithinRow, owesEOF, firstRow, text, refusal) = (false, false, false, false, nil, [], nil)
        guard !shapes.isEmpty else { return }
        if shapes.removeFirst().closesOnError, compression == nil, capabilities.contains(.compression) { compression = CompressedStream(channel) }
    }

    func send(_ payload: [UInt8]) { payload.withUnsafeBytes { send($0) } }

    private func send(_ payload: UnsafeRawBufferPointer) { write { PacketWriter.frame(payload, sequence: &sequence, into: &$0) } }

    /// Sends a packet of the login phase, which belongs to no request.
    func send(_ payload: [UInt8], sequence: UInt8) {
        self.sequence = sequence
        send(payload)
    }

    private var isExtended: Bool { capabilities.contains(.extendedMetadata) }

    /// Sends the EOF packet between columns and rows, if the client needs one. It is not sent with the columns, because a cursor's reply has one EOF.
    private func endColumns(warnings: UInt64 = 0) {
        guard owesEOF else { return }
        owesEOF = false
        if shapes.first?.isCall ?? false { status.insert(.moreResults) }
        sendEOF(warnings: warnings)
        guard let row = firstRow else { return }
        firstRow = nil
        send(row)
    }

    private static let heldBytesMax = 4096

    private func sendEOF(warnings: UInt64) {
        write {
            PacketWriter.head(bytes: 5, sequence: &sequence, into: &$0)
            $0.append(0xfe)
            $0.append(littleEndian: UInt16(clamping: warnings))
            $0.append(littleEndian: status.rawValue)
        }
    }

    private func sendOK(_ end: ResultEnd, first: UInt8 = 0) {
        var payload: [UInt8] = []
        payload.reserveCapacity(64)
        payload.append(first)
        payload.append(lengthEncoded: end.affected)
        payload.append(lengthEncoded: end.insertID)
        // An info field that starts with 1 is the TLS certificate proof. The client reads it to the end of the packet, so nothing may follow.
        let isProof = end.info.first == 1
        let told = capabilities.contains(.sessionTracking) && !isProof ? untold + end.session : []
        let session = told.isEmpty ? [] : tracking.wanted(of: told)
        if !isProof { untold = [] }
        payload.append(littleEndian: session.isEmpty ? status.rawValue : status.union(.sessionChanged).rawValue)
        payload.append(littleEndian: UInt16(clamping: end.warnings))
        if !end.info.isEmpty || !session.isEmpty { payload.append(lengthEncoded: end.info) }
        if !session.isEmpty { payload.append(lengthEncoded: session) }
        send(payload)
    }

    // MARK: Results

    func columns(_ columns: [ColumnDefinition]) {
        guard let shape = begin() else { return }
        (isInRows, passesRows) = (true, false)
        // Update the status now, because the EOF packet after the columns may be sent before the database reports its status flags.
        if !capabilities.contains(.deprecateEOF) { status = status(at: ResultEnd()).union(status.intersection(.moreResults)) }
        switch shape.kind {
        case .result, .preparation, .fetched: break
        case .nothing, .done, .end, .text: return
        case .fields: return
        }
        var count: [UInt8] = []
        count.append(lengthEncoded: UInt64(columns.count))
        var isKnown = false
        if capabilities.contains(.cachedMetadata) {
            isKnown = shape.statement.map { $0.described == columns } ?? false
            count.append(isKnown ? 0 : 1)
            shape.statement?.described = columns
        }
        send(count)
        if !isKnown { for column in columns { send(column.payload(isExtended: isExtended)) } }
        owesEOF = !capabilities.contains(.deprecateEOF)
    }

    func row(_ row: borrowing ResultRow) {
        if passesRows { return send(row.payload) }
        guard let shape = shapes.first else { return }
        switch shape.kind {
        case .result, .fetched:
            if owesEOF, firstRow == nil, row.payload.count < Self.heldBytesMax {
                firstRow = [UInt8](row.payload)
                return
            }
            if owesEOF { endColumns() }
            _ = begin()
            passesRows = true
            send(row.payload)
        case .fields:
            _ = begin()
            if let column = ColumnDefinition.listed(row.payload, isExtended: isExtended) { send(column) }
        case .text: if text.isEmpty { row.forEachField { if text.isEmpty, let field = $0 { text = [UInt8](field) } } }
        case .preparation, .nothing, .done, .end: break
        }
    }

    func piece(_ piece: PayloadChunk) {
        switch begin()?.kind {
        case .result?, .fetched?: endColumns()
        case .preparation?, .nothing?, .done?, .end?, .fields?, .text?, nil: return
        }
        isWithinRow = !piece.isLast
        write { out in
            if let bytes = piece.packetBytes {
                PacketWriter.head(bytes: bytes, sequence: &sequence, into: &out)
            }
            out.append(contentsOf: piece.bytes)
        }
    }

    func prepared(_ statement: PreparedStatement) {
        guard case .preparation(let own)? = begin()?.kind else { return }
        own.prepared = statement
        own.described = statement.columns
        status = status(at: ResultEnd())
        var payload: [UInt8] = [0]
        payload.append(littleEndian: own.id)
        payload.append(littleEndian: UInt16(clamping: statement.columns.count))
        payload.append(littleEndian: UInt16(clamping: statement.parameters.count))
        payload.append(0)
        payload.append(littleEndian: statement.warnings)
        send(payload)
        for columns in [statement.parameters, statement.columns] where !columns.isEmpty {
            for column in columns { send(column.payload(isExtended: isExtended)) }
            if !capabilities.contains(.deprecateEOF) { sendEOF(warnings: UInt64(statement.warnings)) }
        }
    }

    /// Whether the client's next packets are a LOAD DATA LOCAL file.
    private(set) var awaitsFile = false

    func wantsFile(_ name: [UInt8]) {
        _ = begin()
        send([0xfb] + name)
        awaitsFile = true
    }

    func progress(_ report: [UInt8]) {
        guard capabilities.contains(.progress), case .result? = begin()?.kind else { return }
        send(report)
    }

    /// Records that a part of the file arrived with this sequence number.
    func filePartReceived(isLast: Bool, sequence: UInt8) {
        awaitsFile = !isLast
        self.sequence = sequence &+ 1
    }

    /// Returns the status flags for a reply. If no database sent flags, the transaction's read-only flag is kept from the previous reply.
    private func status(at end: ResultEnd) -> ServerStatus {
        var new = sessionStatus(end.status).subtracting([.sessionChanged, .moreResults])
        if end.status == nil, new.contains(.inTransaction) { new.formUnion(status.intersection(.inReadOnlyTransaction)) }
        return new.union(end.more ? .moreResults : [])
    }

    func ended(_ end: ResultEnd) {
        guard let shape = begin() else { return }
        let final = status(at: end)
        status = final
        switch shape.kind {
        case .result, .fields, .fetched:
            if status.contains(.cursorExists), shape.hasCursor, !shape.isCall { owesEOF = false }
            endColumns(warnings: end.warnings)
            status = final
            if !isInRows, !isRows(shape) {
                sendOK(end)
            } else if capabilities.contains(.deprecateEOF) {
                sendOK(end, first: 0xfe)
            } else {
                // An EOF packet cannot carry session state changes, so they wait for the next OK packet.
                if untold.count < Self.heldBytesMax { untold += end.session }
                sendEOF(warnings: end.warnings)
            }
            isInRows = false
        case .preparation, .nothing: break
        case .done:
            guard !end.more else { break }
            var done = ResultEnd()
            done.info = shape.info
            sendOK(done)
        case .end: if !end.more { sendEOF(warnings: 0) }
        case .text: if !end.more { send(text) }
        }
        if !end.more { self.end() }
    }

    private func isRows(_ shape: ReplyEncoding) -> Bool {
        switch shape.kind {
        case .fetched, .fields: true
        case .result, .nothing, .done, .end, .preparation, .text: false
        }
    }

    func failed(_ error: ReplyError) {
        // The client would read an error packet as part of the unfinished row.
        if isWithinRow { return closeWhenSent() }
        let shape = begin()
        // This request is an internal step of a client command, and a later step sends the reply.
        if case .nothing? = shape?.kind { return end() }
        // A cursor that fails to open has no EOF packet after its columns.
        if shape?.hasCursor ?? false, firstRow == nil { owesEOF = false }
        endColumns()
        let told = MySQLError(error)
        send(told.packet.payload)
        end()
        if case .node = error.code { refusal = told.packet }
        if told.endsConnection || shape?.closesOnError ?? false { closeWhenSent() }
    }

    /// Answers SHOW WARNINGS or SHOW ERRORS after one of the node's own errors, which the database does not know. Returns false otherwise.
    func answersWarningsQuery(to sql: [UInt8]) -> Bool {
        guard let refusal, isInStep, !sql.dropLast().contains(UInt8(ascii: ";")),
            ["SHOW WARNINGS", "SHOW ERRORS"].contains(SQLText.firstWords(2, of: sql))
        else { return false }
        expect(.result)
        table(["Level", "Code", "Message"], [["Error", "\(refusal.code)", refusal.message]])
        self.refusal = refusal
        return true
    }

    /// Sends a command's reply as one row, with a column for each field.
    func done(_ fields: [ReplyField]) {
        guard let shape = begin() else { return }
        guard case .result = shape.kind, !fields.isEmpty else { return ended(ResultEnd()) }
        table(fields.map(\.name), [fields.map(\.value)])
    }
}

extension ReplyField {
    fileprivate var name: String {
        switch self {
        case .word(let word): word
        case .text(let name, _), .number(let name, _): name
        }
    }

    fileprivate var value: String? {
        switch self {
        case .word(let word): word
        case .text(_, let value): value
        case .number(_, let value): "\(value)"
        }
    }
}

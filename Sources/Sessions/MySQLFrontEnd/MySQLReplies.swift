import ClusterModel
import DequeModule
import EventLoop
import MariaDBConnector
import MySQLProtocol
import SessionRuntime

/// Writes replies as MariaDB's packets. What the database gave goes through as it is; around it stands what this client can read.
final class MySQLReplies: ReplySink {
    private let channel: Channel
    var capabilities: Capabilities = []
    var tracking = SessionTracking()
    /// Those of the requests that are not answered, in their order.
    private var shapes: Deque<ReplyEncoding> = []
    /// Of the next packet.
    private var sequence: UInt8 = 0
    private var hasBegun = false
    /// The client has the columns of a result set, and not its end.
    private var isInRows = false
    private var owesEOF = false
    /// Nothing is due before the rest of these rows.
    private var passesRows = false
    /// A procedure's OUT parameters are a result set of one row, and the packet before that says so: known only when its end has come.
    private var firstRow: [UInt8]?
    /// A part of a row.
    private var isWithinRow = false
    /// The first value, where that is the whole reply.
    private var text: [UInt8] = []
    /// As the database told it last: whether a transaction is open, and more.
    private var status: ServerStatus = .autocommit
    /// Gives the session's flags for a reply, from those that a database sent with it, if any.
    var sessionStatus: (ServerStatus?) -> ServerStatus = { $0 ?? .autocommit }
    /// Of the session's changes, until the next packet that can tell them.
    private var untold: [UInt8] = []
    /// What the last request was refused with, where that was by the node.
    private var refusal: ERRPacket?

    init(_ channel: Channel) { self.channel = channel }

    /// From the login's end on, for clients that ask for it.
    private(set) var compression: CompressedStream?

    private func write(_ fill: (inout [UInt8]) -> Void) { if let compression { compression.write(fill) } else { channel.write(fill) } }

    func closeWhenSent() {
        compression?.flush()
        channel.closeWhenSent()
    }

    var isFull: Bool { channel.isFull }
    var isOver: Bool { !channel.acceptsWrites }
    var writtenBytes: UInt64 { channel.writtenTotal }

    /// The next request's reply is written like that.
    func expect(_ shape: ReplyEncoding) { shapes.append(shape) }
    var isInStep: Bool { shapes.isEmpty }

    // MARK: Packets

    /// Nil: nobody has asked for anything.
    private func begin() -> ReplyEncoding? {
        guard let shape = shapes.first else { return nil }
        if !hasBegun { (hasBegun, sequence) = (true, shape.sequence) }
        return shape
    }

    private func end() {
        passesRows = false
        (hasBegun, isInRows, isWithinRow, owesEOF, firstRow, text, refusal) = (false, false, false, false, nil, [], nil)
        guard !shapes.isEmpty else { return }
        if shapes.removeFirst().endsWithFailure, compression == nil, capabilities.contains(.compression) { compression = CompressedStream(channel) }
    }

    func send(_ payload: [UInt8]) { payload.withUnsafeBytes { send($0) } }

    private func send(_ payload: UnsafeRawBufferPointer) { write { PacketWriter.frame(payload, sequence: &sequence, into: &$0) } }

    /// Of an own login: what comes before there is any request.
    func send(_ payload: [UInt8], sequence: UInt8) {
        self.sequence = sequence
        send(payload)
    }

    private var isExtended: Bool { capabilities.contains(.extendedMetadata) }

    /// For clients that want a packet between columns and rows. It waits for what follows: where that is a cursor, there is one end, and no rows.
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
        // A proof of the node's certificate is read to the packet's end.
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
        // The EOF packet after the columns may be sent before the database reports the flags.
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

    /// The client's next packets are a file.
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

    /// A part of it came, with that number.
    func fileCame(isLast: Bool, sequence: UInt8) {
        awaitsFile = !isLast
        self.sequence = sequence &+ 1
    }

    /// Only a database knows whether the open transaction is read-only.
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
                // This end has no room for it.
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
        // Whatever came now would be read as a part of the row.
        if isWithinRow { return closeWhenSent() }
        let shape = begin()
        // Another request answers for it.
        if case .nothing? = shape?.kind { return end() }
        // A cursor that can't be opened has no end of its columns.
        if shape?.hasCursor ?? false, firstRow == nil { owesEOF = false }
        endColumns()
        let told = MySQLError(error)
        send(told.packet.payload)
        end()
        if case .node = error.code { refusal = told.packet }
        if told.endsConnection || shape?.endsWithFailure ?? false { closeWhenSent() }
    }

    /// Answers who asks for the warnings of what the node itself refused, of which the database knows nothing.
    func answersWarningsQuery(to sql: [UInt8]) -> Bool {
        guard let refusal, isInStep, !sql.dropLast().contains(UInt8(ascii: ";")),
            ["SHOW WARNINGS", "SHOW ERRORS"].contains(SQLText.firstWords(2, of: sql))
        else { return false }
        expect(.result)
        table(["Level", "Code", "Message"], [["Error", "\(refusal.code)", refusal.message]])
        self.refusal = refusal
        return true
    }

    /// A command's answer is a row of its fields.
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

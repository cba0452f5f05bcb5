import ClusterModel
import DequeModule
import EventLoop
import MariaDBConnector
import MySQLProtocol
import SessionRuntime

/// Encodes replies as MariaDB packets. Rows pass through unchanged; all other packets are encoded for the client's
/// capabilities.
final class MySQLReplies: ReplySink {
    private let channel: Channel
    private let environment: SessionEnvironment
    var capabilities: Capabilities = []
    var sessionTracking = SessionTracking()
    /// The encoding of the reply to the first unanswered request.
    private var encoding: ReplyEncoding? { didSet { hasNoPendingReplies = encoding == nil } }
    /// The encodings for the other unanswered requests, in order.
    private var laterEncodings: Deque<ReplyEncoding> = []
    /// The sequence number of the next packet.
    private var sequence: UInt8 = 0
    private var hasBegunReply = false
    /// Whether the client has received a result set's columns but not its end.
    private var isInResultSet = false
    private var needsColumnsEOF = false
    /// Whether further rows can be sent directly, because no other packet must precede them.
    private var sendsRowsDirectly = false
    /// The EOF packet before the first row must flag a procedure's OUT parameters. That flag arrives only at the
    /// result's end, so the row waits. It is empty if no row waits.
    private var heldFirstRow: [UInt8] = []
    /// Whether the client has received only part of a row.
    private var isWithinRow = false
    /// The first value of the result, for a reply that consists only of that value.
    private var firstValue: [UInt8] = []
    /// The latest status flags, such as whether a transaction is open.
    private var status: ServerStatus = .autocommit
    /// The source of the replies' status flags. The front end clears it when the connection closes, which breaks the
    /// reference cycle.
    var session: ClientSession?
    /// The session state changes that wait for the next packet that can carry them.
    private var unsentStateChanges: [UInt8] = []
    /// The error of the last request, if the node raised it rather than the database.
    private var lastNodeError: ERRPacket?

    init(_ channel: Channel, _ environment: SessionEnvironment) {
        self.channel = channel
        self.environment = environment
    }

    /// Set after the login, if the client requested compression.
    private(set) var compression: CompressedStream?

    private func write(_ fill: (inout [UInt8]) -> Void) {
        if let compression { compression.write(fill) } else { channel.write(fill) }
    }

    func closeWhenSent() {
        compression?.flush()
        channel.closeWhenSent()
    }

    var isFull: Bool { channel.isOutputFull }
    var isClientGone: Bool { !channel.acceptsWrites }
    var writtenBytes: UInt64 { channel.totalBytesWritten }

    /// Queues the encoding for the next request's reply.
    func expectReply(_ shape: ReplyEncoding) {
        if hasNoPendingReplies { encoding = shape } else { laterEncodings.append(shape) }
    }
    private(set) var hasNoPendingReplies: Bool = true

    // MARK: Packets

    /// Begins the current reply if necessary, and returns its encoding. Returns nil if no request is pending.
    private func beginReply() -> ReplyEncoding? {
        guard let shape = encoding else { return nil }
        if !hasBegunReply {
            hasBegunReply = true
            sequence = shape.firstSequence
        }
        return shape
    }

    private func endReply() {
        sendsRowsDirectly = false
        hasBegunReply = false
        isInResultSet = false
        isWithinRow = false
        needsColumnsEOF = false
        if !heldFirstRow.isEmpty { heldFirstRow = [] }
        if !firstValue.isEmpty { firstValue = [] }
        lastNodeError = nil
        let wasLogin: Bool = encoding?.closesOnError ?? false
        encoding = laterEncodings.isEmpty ? nil : laterEncodings.removeFirst()
        if wasLogin, compression == nil, capabilities.contains(.compression) {
            compression = CompressedStream(channel)
        }
    }

    func send(_ payload: [UInt8]) { payload.withUnsafeBytes { send($0) } }

    private func send(_ payload: UnsafeRawBufferPointer) {
        write { PacketWriter.frame(payload, sequence: &sequence, into: &$0) }
    }

    /// Sends the payload that `fill` appends to its argument.
    private func send(_ fill: (inout [UInt8]) -> Void) {
        write { PacketWriter.frame(sequence: &sequence, into: &$0, fill) }
    }

    /// Sends a packet of the login phase, which belongs to no request.
    func send(_ payload: [UInt8], sequence: UInt8) {
        self.sequence = sequence
        send(payload)
    }

    private var usesExtendedMetadata: Bool { capabilities.contains(.extendedMetadata) }

    /// Sends the EOF packet between columns and rows, if the client needs one. It is not sent with the columns, because
    /// a cursor's reply has one EOF.
    private func endColumns(warnings: UInt64 = 0) {
        guard needsColumnsEOF else { return }
        needsColumnsEOF = false
        if encoding?.isCall ?? false { status.insert(.moreResults) }
        sendEOF(warnings: warnings)
        guard !heldFirstRow.isEmpty else { return }
        send(heldFirstRow)
        heldFirstRow.removeAll(keepingCapacity: heldFirstRow.capacity <= Self.retainedBytesMax)
    }

    private static let heldBytesMax = 4096
    private static let retainedBytesMax: Int = 512

    private func sendEOF(warnings: UInt64) {
        let payload: UInt64 = 0xfe | UInt64(UInt16(clamping: warnings)) << 8 | UInt64(status.rawValue) << 24
        withUnsafeBytes(of: payload.littleEndian) { send(UnsafeRawBufferPointer(rebasing: $0[..<5])) }
    }

    private func sendOK(_ end: ResultEnd, first: UInt8 = 0) {
        // An info field that starts with 1 is the TLS certificate proof. The client reads it to the end of the packet,
        // so nothing may follow.
        let isProof = end.infoMessage.first == 1
        var changes: [UInt8] = []
        if !isProof, !unsentStateChanges.isEmpty || !end.sessionTrackingData.isEmpty {
            if capabilities.contains(.sessionTracking) {
                changes = sessionTracking.trackedChanges(
                    of: unsentStateChanges + end.sessionTrackingData,
                    status: status
                )
            }
            unsentStateChanges = []
        }
        let status: ServerStatus = changes.isEmpty ? status : status.union(.sessionChanged)
        send { payload in
            payload.append(first)
            payload.append(lengthEncoded: end.affectedRows)
            payload.append(lengthEncoded: end.insertID)
            payload.append(littleEndian: status.rawValue)
            payload.append(littleEndian: UInt16(clamping: end.warningCount))
            if !end.infoMessage.isEmpty || !changes.isEmpty { payload.append(lengthEncoded: end.infoMessage) }
            if !changes.isEmpty { payload.append(lengthEncoded: changes) }
        }
    }

    // MARK: Results

    func columns(_ columns: [ColumnDefinition]) {
        guard let shape = beginReply() else { return }
        isInResultSet = true
        sendsRowsDirectly = false
        // Update the status now, because the EOF packet after the columns may be sent before the database reports its
        // status flags.
        if !capabilities.contains(.deprecateEOF) {
            status = status(at: ResultEnd()).union(status.intersection(.moreResults))
        }
        switch shape.kind {
        case .result, .preparation, .fetchedRows: break
        case .noReply, .okPacket, .eofPacket, .bareString: return
        case .fieldList: return
        }
        let cachesMetadata: Bool = capabilities.contains(.cachedMetadata)
        let isKnown: Bool = cachesMetadata && shape.statement?.lastSentColumns == columns
        if cachesMetadata { shape.statement?.lastSentColumns = columns }
        send { payload in
            payload.append(lengthEncoded: UInt64(columns.count))
            if cachesMetadata { payload.append(isKnown ? 0 : 1) }
        }
        if !isKnown { for column in columns { send(column.payload(isExtended: usesExtendedMetadata)) } }
        needsColumnsEOF = !capabilities.contains(.deprecateEOF)
    }

    func row(_ row: borrowing ResultRow) {
        if sendsRowsDirectly { return send(row.payload) }
        guard let shape = encoding else { return }
        switch shape.kind {
        case .result, .fetchedRows:
            if needsColumnsEOF, heldFirstRow.isEmpty, row.payload.count < Self.heldBytesMax {
                return heldFirstRow.append(bytes: row.payload)
            }
            if needsColumnsEOF { endColumns() }
            _ = beginReply()
            sendsRowsDirectly = true
            send(row.payload)
        case .fieldList:
            _ = beginReply()
            if let column = ColumnDefinition.fieldListPayload(row.payload, isExtended: usesExtendedMetadata) {
                send(column)
            }
        case .bareString:
            if firstValue.isEmpty {
                row.forEachField { if firstValue.isEmpty, let field = $0 { firstValue = [UInt8](field) } }
            }
        case .preparation, .noReply, .okPacket, .eofPacket: break
        }
    }

    func rows(_ rows: RowPackets) {
        if !sendsRowsDirectly, rows.count > 1, case .result? = beginReply()?.kind {
            endColumns()
            sendsRowsDirectly = true
        }
        guard sendsRowsDirectly else { return rows.forEach { row(ResultRow(payload: $0)) } }
        write { rows.append(to: &$0, sequence: &sequence) }
    }

    func piece(_ piece: PayloadChunk) {
        switch beginReply()?.kind {
        case .result?, .fetchedRows?: endColumns()
        case .preparation?, .noReply?, .okPacket?, .eofPacket?, .fieldList?, .bareString?, nil: return
        }
        isWithinRow = !piece.isLast
        write { out in
            if let bytes = piece.packetBytes {
                PacketWriter.appendHeader(bytes: bytes, sequence: &sequence, into: &out)
            }
            out.append(contentsOf: piece.bytes)
        }
    }

    func prepared(_ statement: PreparedStatement) {
        guard case .preparation(let own)? = beginReply()?.kind else { return }
        own.prepared = statement
        own.lastSentColumns = statement.columns
        status = status(at: ResultEnd())
        var payload: [UInt8] = [0]
        payload.append(littleEndian: own.id)
        payload.append(littleEndian: UInt16(clamping: statement.columns.count))
        payload.append(littleEndian: UInt16(clamping: statement.parameters.count))
        payload.append(0)
        payload.append(littleEndian: statement.warnings)
        send(payload)
        for columns in [statement.parameters, statement.columns] where !columns.isEmpty {
            for column in columns { send(column.payload(isExtended: usesExtendedMetadata)) }
            if !capabilities.contains(.deprecateEOF) { sendEOF(warnings: UInt64(statement.warnings)) }
        }
    }

    /// Whether the client's next packets are a LOAD DATA LOCAL file.
    private(set) var awaitsLocalFile = false

    func wantsFile(_ name: [UInt8]) {
        _ = beginReply()
        send([0xfb] + name)
        awaitsLocalFile = true
        session?.resumeReadingForRunningRequest()
    }

    func progress(_ report: [UInt8]) {
        guard capabilities.contains(.progress), case .result? = beginReply()?.kind else { return }
        send(report)
    }

    /// Records that a part of the file arrived with this sequence number.
    func filePartReceived(isLast: Bool, sequence: UInt8) {
        awaitsLocalFile = !isLast
        self.sequence = sequence &+ 1
    }

    /// Returns the status flags for a reply. If no database sent flags, the transaction's read-only flag is kept from
    /// the previous reply.
    private func status(at end: ResultEnd) -> ServerStatus {
        var new = (session?.statusFlags(reported: end.status) ?? []).subtracting([.sessionChanged, .moreResults])
        if end.status == nil, new.contains(.inTransaction) {
            new.formUnion(status.intersection(.inReadOnlyTransaction))
        }
        return new.union(end.hasMoreResults ? .moreResults : [])
    }

    func ended(_ end: ResultEnd) {
        guard let shape = beginReply() else { return }
        let final = status(at: end)
        status = final
        switch shape.kind {
        case .result, .fieldList, .fetchedRows:
            if status.contains(.cursorExists), shape.hasCursor, !shape.isCall { needsColumnsEOF = false }
            endColumns(warnings: end.warningCount)
            status = final
            if !isInResultSet, !hasRowsWithoutHeader(shape) {
                sendOK(end)
            } else if capabilities.contains(.deprecateEOF) {
                sendOK(end, first: 0xfe)
            } else {
                // An EOF packet cannot carry session state changes, so they wait for the next OK packet.
                if unsentStateChanges.count < Self.heldBytesMax { unsentStateChanges += end.sessionTrackingData }
                sendEOF(warnings: end.warningCount)
            }
            isInResultSet = false
        case .preparation, .noReply: break
        case .okPacket:
            guard !end.hasMoreResults else { break }
            var done = ResultEnd()
            done.infoMessage = shape.okPacketInfo
            sendOK(done)
        case .eofPacket: if !end.hasMoreResults { sendEOF(warnings: 0) }
        case .bareString: if !end.hasMoreResults { send(firstValue) }
        }
        if !end.hasMoreResults { self.endReply() }
    }

    private func hasRowsWithoutHeader(_ shape: ReplyEncoding) -> Bool {
        switch shape.kind {
        case .fetchedRows, .fieldList: true
        case .result, .noReply, .okPacket, .eofPacket, .preparation, .bareString: false
        }
    }

    func failed(_ error: ReplyError) {
        // The client would read an error packet as part of the unfinished row.
        if isWithinRow { return closeWhenSent() }
        let shape = beginReply()
        // A driver would read the packet as the start of its next reply, with the wrong sequence number.
        if shape == nil, session?.isDriver == true { return closeWhenSent() }
        // This request is an internal step of a client command, and a later step sends the reply.
        if case .noReply? = shape?.kind { return endReply() }
        if shape?.isCommand == false, environment.disconnects(session, insteadOf: error) {
            endReply()
            return closeWhenSent()
        }
        // A cursor that fails to open has no EOF packet after its columns.
        if shape?.hasCursor ?? false, heldFirstRow.isEmpty { needsColumnsEOF = false }
        endColumns()
        let told = MySQLError(error)
        send(told.packet.payload)
        endReply()
        if case .node = error.code { lastNodeError = told.packet }
        if told.endsConnection { session?.recordDisconnection(with: error) }
        if told.endsConnection || shape?.closesOnError ?? false { closeWhenSent() }
    }

    /// Answers SHOW WARNINGS or SHOW ERRORS after one of the node's own errors, which the database does not know.
    /// Returns false otherwise.
    func answerWarningsQuery(to sql: [UInt8]) -> Bool {
        guard let lastNodeError, hasNoPendingReplies, !sql.dropLast().contains(UInt8(ascii: ";")),
            ["SHOW WARNINGS", "SHOW ERRORS"].contains(SQLText.firstWords(2, of: sql))
        else { return false }
        expectReply(.result)
        writeTable(["Level", "Code", "Message"], [["Error", "\(lastNodeError.code)", lastNodeError.message]])
        self.lastNodeError = lastNodeError
        return true
    }

    /// Sends a command's reply as one row, with a column for each field.
    func commandSucceeded(_ fields: [ReplyField]) {
        guard let shape = beginReply() else { return }
        guard case .result = shape.kind, !fields.isEmpty else { return ended(ResultEnd()) }
        writeTable(fields.map(\.name), [fields.map(\.value)])
    }
}

extension ReplyField {
    fileprivate var name: String {
        switch self {
        case .bareKey(let word): word
        case .text(let name, _), .number(let name, _): name
        }
    }

    fileprivate var value: String? {
        switch self {
        case .bareKey(let word): word
        case .text(_, let value): value
        case .number(_, let value): "\(value)"
        }
    }
}

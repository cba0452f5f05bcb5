import BinlogFormat
import BlockingClient

/// Turns the source's binlog stream into the steps that the cluster applies, and tracks the position. It does no I/O.
struct BinlogTranslator {
    enum Step: Equatable {
        /// The format description, which the database needs before other events.
        case format([UInt8])
        /// A table map and one row event, which form a complete statement.
        case rows([UInt8])
        case savepoint(String)
        case definition(SourceStatement)
        /// The text describes a change that is not imported.
        case leftOut(String)
        /// The steps since the last boundary are a committed transaction, and `position` is after it.
        case boundary
        /// The steps since the last boundary were rolled back, or were cut off by a crash of the source.
        case discard
        /// The source has sent all that it has.
        case idle
    }

    private static let rowsFlagsOffset: Int = EventHeader.byteCount + 6
    private static let statementEndFlag: UInt8 = 1

    /// The position after the last boundary.
    private(set) var position: SourcePosition
    /// The creation time of the position's file, or nil if it is not known yet.
    private(set) var fileCreated: UInt32?
    /// The source's time at the last transaction.
    private(set) var timestamp: UInt32 = 0
    /// The flags of the transaction that is being read.
    private var groupFlags: UInt8?
    private var tableMaps: [[UInt8]: (event: [UInt8], database: String, table: String)] = [:]
    private var trailerBytes: Int = 0
    private let checksum: Checksum

    init(at position: SourcePosition, fileCreated: UInt32?, checksum: @escaping Checksum) {
        self.position = position
        self.fileCreated = fileCreated
        self.checksum = checksum
    }

    var isInTransaction: Bool { groupFlags != nil }

    private func hasValidChecksum(_ event: [UInt8]) -> Bool {
        event.withUnsafeBytes { verifyChecksum(event: $0, checksum) }
    }
    private var damaged: OperationFailure { .transient("the source's binlog has a damaged event after \(position)") }

    private func unsupported(_ what: String, _ advice: String) -> OperationFailure {
        OperationFailure(
            "the source's binlog has \(what) after \(position), which cannot be imported; \(advice), run ddbnode import abort, and start again"
        )
    }

    mutating func translate(_ event: [UInt8]) throws(OperationFailure) -> [Step] {
        guard let header = event.withUnsafeBytes({ EventHeader($0) }), header.eventBytes == event.count else {
            throw damaged
        }
        switch header.type {
        case .heartbeat: return isInTransaction ? [] : [.idle]
        case .rotate: return try rotate(event)
        case .formatDescription: return try describeFormat(event, header)
        default: guard trailerBytes == 0 || hasValidChecksum(event) else { throw damaged }
        }
        let body = Array(event.dropFirst(EventHeader.byteCount).dropLast(trailerBytes))
        switch header.type {
        case .gtid:
            guard body.count > 12 else { throw damaged }
            guard body[12] & (GTIDEvent.preparedXAFlag | GTIDEvent.completedXAFlag) == 0 else {
                throw unsupported("an XA transaction", "stop the applications that use XA")
            }
            groupFlags = body[12]
            timestamp = header.timestamp
            tableMaps = [:]
            return []
        case .tableMap:
            let names = Self.names(in: body.dropFirst(8))
            guard names.count == 2 else { throw damaged }
            tableMaps[Array(body.prefix(6))] = (event, names[0], names[1])
            return []
        case _ where header.type.carriesRows: return try rows(event, tableID: Array(body.prefix(6)))
        case .xid: return boundary(header)
        case .query: return try statement(event, header)
        case .queryCompressed: throw unsupported("a compressed statement", "set log_bin_compress=OFF")
        case .incident: throw unsupported("a gap", "see the source's error log")
        case .intvar, .rand, .userVar, .beginLoadQuery: throw statementFormat
        default: return isInTransaction ? [] : boundary(header)
        }
    }

    private var statementFormat: OperationFailure {
        unsupported(
            "a write in statement format",
            "set binlog_format=ROW in its my.cnf and in every session, reconnect the applications")
    }

    private mutating func boundary(_ header: EventHeader) -> [Step] {
        groupFlags = nil
        if header.endPosition > position.offset { position.offset = header.endPosition }
        return [.boundary]
    }

    /// The first rotation of a stream precedes the format description, so only its content shows whether it has a
    /// checksum.
    private mutating func rotate(_ event: [UInt8]) throws(OperationFailure) -> [Step] {
        let name = event.dropFirst(EventHeader.byteCount + 8).dropLast(hasValidChecksum(event) ? checksumBytes : 0)
        guard !name.isEmpty else { throw damaged }
        let file = String(decoding: name, as: UTF8.self)
        guard file != position.file else { return [] }
        defer { groupFlags = nil }
        position = SourcePosition(file: file, offset: 4)
        fileCreated = nil
        return isInTransaction ? [.discard, .boundary] : [.boundary]
    }

    private mutating func describeFormat(_ event: [UInt8], _ header: EventHeader) throws(OperationFailure) -> [Step] {
        guard fileCreated ?? header.timestamp == header.timestamp else {
            throw OperationFailure(
                "the source's binlog file \(position.file) has been replaced, as by RESET MASTER; run ddbnode import abort, and start again"
            )
        }
        fileCreated = header.timestamp
        trailerBytes = event[event.count - checksumBytes - 1] == 1 ? checksumBytes : 0
        return [.format(event)] + boundary(header)
    }

    /// Reads the two names of a table map, each of which has a length before it and a NUL after it.
    private static func names(in bytes: ArraySlice<UInt8>) -> [String] {
        var rest: ArraySlice<UInt8> = bytes
        var names: [String] = []
        while names.count < 2, let count = rest.popFirst().map(Int.init), rest.count > count {
            names.append(String(decoding: rest.prefix(count), as: UTF8.self))
            rest = rest.dropFirst(count + 1)
        }
        return names
    }

    /// Each row event becomes a statement of its own, so that a statement of any size can be sent in parts.
    private func rows(_ event: [UInt8], tableID: [UInt8]) throws(OperationFailure) -> [Step] {
        guard let map = tableMaps[tableID], event.count > Self.rowsFlagsOffset + trailerBytes else { throw damaged }
        guard SourceStatement.isImported(database: map.database, table: map.table) else {
            return [.leftOut("Changes to the rows of \(map.database).\(map.table) were left out.")]
        }
        var ending = Array(event.dropLast(trailerBytes))
        ending[Self.rowsFlagsOffset] |= Self.statementEndFlag
        if trailerBytes > 0 {
            ending += withUnsafeBytes(of: ending.withUnsafeBytes { checksum(0, $0) }.littleEndian, Array.init)
        }
        return [.rows(map.event + ending)]
    }

    private mutating func statement(_ event: [UInt8], _ header: EventHeader) throws(OperationFailure) -> [Step] {
        guard let statement = SourceStatement(event: event, hasChecksum: trailerBytes > 0) else { throw damaged }
        let steps: [Step]
        switch statement.treatment {
        case .commit: return boundary(header)
        case .rollback: return [.discard] + boundary(header)
        case .savepoint: return [.savepoint(statement.text)]
        case .unsupported: throw statementFormat
        case .ignored: steps = []
        case .leftOut:
            steps = [
                .leftOut(
                    "A \(statement.summary) statement about the source's own accounts or system tables was left out.")
            ]
        case .definition, .account: steps = [.definition(statement)]
        }
        return steps + (groupFlags.map { $0 & GTIDEvent.standaloneFlag != 0 } ?? true ? boundary(header) : [])
    }
}

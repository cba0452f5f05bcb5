import AdminAPI
import BinlogFormat
import BlockingClient
import Digests

/// Turns the source's binlog stream into the steps that the cluster applies, and tracks the position. It does no I/O.
struct BinlogTranslator {
    enum Step: Equatable {
        /// The format description, which the database needs before other events.
        case format([UInt8])
        case rows(RowChange)
        case savepoint(String)
        case definition(SourceStatement)
        case accountsChanged
        /// A write in statement format, which cannot be applied.
        case write(SourceStatement)
        /// The text describes a change that is not imported.
        case leftOut(String)
        /// The steps since the last boundary are a committed transaction, and `position` is after it.
        case boundary
        /// The steps since the last boundary were rolled back, or were cut off by a crash of the source.
        case discard
        /// The source has sent all that it has.
        case idle

        /// Whether it changes something that an import copies.
        var isChange: Bool {
            switch self {
            case .rows, .definition, .accountsChanged, .write: true
            case .format, .savepoint, .leftOut, .boundary, .discard, .idle: false
            }
        }
    }

    /// These events change nothing. The last three only prepare the statement that follows them.
    private static let passedTypes: Set<EventType> = [
        .stop, .annotateRows, .binlogCheckpoint, .gtidList, .startEncryption, .intvar, .rand, .userVar,
    ]
    private static let plainTypes: [EventType: EventType] = [
        .queryCompressed: .query, .writeRowsCompressedV1: .writeRowsV1, .updateRowsCompressedV1: .updateRowsV1,
        .deleteRowsCompressedV1: .deleteRowsV1,
    ]
    private static let commitIDFlag: UInt8 = 2
    /// The extra flags of a GTID event for the start, the commit and the rollback of an ALTER TABLE.
    private static let alterPhaseFlags: UInt8 = 2 | 4 | 8

    /// The position after the last boundary.
    private(set) var position: SourcePosition
    /// The creation time of the position's file, or nil if it is not known yet.
    private(set) var fileCreated: UInt32?
    /// The source's time at the last transaction.
    private(set) var timestamp: UInt32 = 0
    /// The flags of the transaction that is being read.
    private var groupFlags: UInt8?
    private var isAlterPhase: Bool = false
    private var tableMaps: [[UInt8]: (event: [UInt8], database: String, table: String)] = [:]
    private var trailerBytes: Int = 0

    init(at position: SourcePosition, fileCreated: UInt32?) {
        self.position = position
        self.fileCreated = fileCreated
    }

    var isInTransaction: Bool { groupFlags != nil }

    private var isStandalone: Bool { groupFlags.map { $0 & GTIDEvent.standaloneFlag != 0 } ?? true }

    private func hasValidChecksum(_ event: [UInt8]) -> Bool {
        event.withUnsafeBytes { verifyChecksum(event: $0, Digests.crc32) }
    }
    private var damaged: OperationFailure { .transient("the source's binlog has a damaged event after \(position)") }

    private func unsupported(_ what: String, _ advice: String) -> OperationFailure {
        OperationFailure(
            """
            the source's binlog has \(what) after \(position), which cannot be imported; \(advice), run ddbnode import \
            abort, and start again
            """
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
            isAlterPhase =
                (body.dropFirst(body[12] & Self.commitIDFlag == 0 ? 13 : 21).first ?? 0) & Self.alterPhaseFlags != 0
            timestamp = header.timestamp
            tableMaps = [:]
            return []
        case .tableMap:
            let names = Self.names(in: body.dropFirst(8))
            guard names.count == 2 else { throw damaged }
            tableMaps[Array(body.prefix(6))] = (event, names[0], names[1])
            return []
        case .writeRowsV1, .updateRowsV1, .deleteRowsV1: return try rows(event, tableID: Array(body.prefix(6)))
        case .xid: return boundary(header)
        case .query: return try statement(event, header)
        case .incident: throw unsupported("a gap", "see the source's error log")
        case .beginLoadQuery:
            throw unsupported("LOAD DATA in statement format", "set binlog_format=ROW in every session")
        case _ where Self.passedTypes.contains(header.type): return isInTransaction ? [] : boundary(header)
        default:
            guard let type = Self.plainTypes[header.type] else {
                throw unsupported(
                    "an event of the unknown type \(header.type.rawValue)",
                    "find its origin with mariadb-binlog"
                )
            }
            return try translate(inflated(event, body, as: type))
        }
    }

    /// Returns the event that the source would have written without `log_bin_compress`.
    ///
    /// Source: https://mariadb.com/kb/en/compressing-events-to-reduce-size-of-the-binary-log/
    private func inflated(_ event: [UInt8], _ body: [UInt8], as type: EventType) throws(OperationFailure) -> [UInt8] {
        guard body.count > 13 else { throw damaged }
        let columnCount: Int = body[8] == 0xFC ? Int(body[9]) | Int(body[10]) << 8 : Int(body[8])
        let start: Int =
            type == .query
            ? 13 + (Int(body[11]) | Int(body[12]) << 8) + Int(body[8]) + 1
            : (body[8] == 0xFC ? 11 : 9) + (columnCount + 7) / 8 * (type == .updateRowsV1 ? 2 : 1)
        guard let plain = Compression.inflatedEventPart(Array(body.dropFirst(start))) else { throw damaged }
        var result: [UInt8] = event.prefix(EventHeader.byteCount + start) + plain
        result[4] = type.rawValue
        result.replaceSubrange(
            9..<13,
            with: withUnsafeBytes(of: UInt32(result.count + trailerBytes).littleEndian, Array.init)
        )
        return trailerBytes == 0 ? result : RowChange.appendingChecksum(to: result)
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
        if let fileCreated, fileCreated != header.timestamp {
            throw OperationFailure(
                """
                the source's binlog file \(position.file) has been replaced, as by RESET MASTER; run ddbnode import \
                abort, and start again
                """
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

    private func rows(_ event: [UInt8], tableID: [UInt8]) throws(OperationFailure) -> [Step] {
        guard let map = tableMaps[tableID], event.count > RowChange.flagsOffset + trailerBytes else { throw damaged }
        guard SourceStatement.isImported(database: map.database, table: map.table) else {
            return [.leftOut("Changes to the rows of \(map.database).\(map.table) were left out.")]
        }
        let table: QualifiedName = QualifiedName(database: map.database, table: map.table)
        return [
            .rows(
                RowChange(
                    table: table,
                    map: map.event,
                    event: Array(event.dropLast(trailerBytes)),
                    hasChecksum: trailerBytes > 0
                )
            )
        ]
    }

    private mutating func statement(_ event: [UInt8], _ header: EventHeader) throws(OperationFailure) -> [Step] {
        guard var statement = SourceStatement(event: event, hasChecksum: trailerBytes > 0) else { throw damaged }
        statement.isIncomplete = isAlterPhase || !isStandalone
        let steps: [Step]
        switch statement.treatment {
        case .commit: return boundary(header)
        case .rollback: return [.discard] + boundary(header)
        case .savepoint: return [.savepoint(statement.text)]
        case .write: steps = [.write(statement)]
        case .ignored: steps = []
        case .leftOut:
            steps = [.leftOut("\(statement.summary) statements for the source's system tables were left out.")]
        case .account: steps = [.accountsChanged]
        case .definition: steps = [.definition(statement)]
        }
        return steps + (isStandalone ? boundary(header) : [])
    }
}

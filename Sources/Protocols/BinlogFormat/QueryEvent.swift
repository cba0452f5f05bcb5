/// A statement in the binlog, with the part of its session's context that determines how its text is read.
///
/// Source: https://mariadb.com/kb/en/query_event/
package struct QueryEvent: Equatable, Sendable {
    private static let databaseLengthOffset = EventHeader.byteCount + 8
    private static let errorNumberOffset: Int = EventHeader.byteCount + 9
    private static let statusLengthOffset = EventHeader.byteCount + 11
    private static let fixedBytes = EventHeader.byteCount + 13

    package let database: String
    package let sql: [UInt8]
    /// The error with which the statement has failed, or 0.
    package let errorNumber: UInt16
    /// The bits of the session's `sql_mode`, or 0 if the event has none.
    package private(set) var sqlMode: UInt64 = 0
    /// The ID of a collation of `character_set_client`, or nil if the event has none.
    package private(set) var clientCollationID: UInt16?
    /// The IDs of `collation_connection` and `collation_server`, or nil if the event has none.
    package private(set) var connectionCollationID: UInt16?, serverCollationID: UInt16?

    /// Returns nil if the event is malformed.
    ///
    /// - Parameter hasChecksum: false only for a server outside the cluster.
    package init?(_ event: UnsafeRawBufferPointer, hasChecksum: Bool = true) {
        guard let header = EventHeader(event), header.eventBytes <= event.count,
            let text = try? Self.textRange(header, head: event, trailerBytes: hasChecksum ? checksumBytes : 0)
        else { return nil }
        let databaseStart: Int = text.lowerBound - 1 - Int(event[Self.databaseLengthOffset])
        database = String(decoding: event[databaseStart..<text.lowerBound - 1], as: UTF8.self)
        sql = Array(event[text])
        errorNumber = event.littleEndian(at: Self.errorNumberOffset, as: UInt16.self) ?? 0
        readStatusVariables(UnsafeRawBufferPointer(rebasing: event[Self.fixedBytes..<databaseStart]))
    }

    /// Returns the `CONNECTION_ID()` of the statement's session. A compressed event has it in the same place.
    package static func threadID(in event: UnsafeRawBufferPointer) -> UInt32? {
        event.littleEndian(at: EventHeader.byteCount, as: UInt32.self)
    }

    /// A variable does not state its length, so the reading ends at the first unknown one. The server writes these
    /// first.
    private mutating func readStatusVariables(_ variables: UnsafeRawBufferPointer) {
        var offset: Int = 0
        while let code = variables.littleEndian(at: offset, as: UInt8.self) {
            offset += 1
            switch code {
            // Q_FLAGS2_CODE and Q_AUTO_INCREMENT
            case 0, 3: offset += 4
            // Q_SQL_MODE_CODE
            case 1:
                sqlMode = variables.littleEndian(at: offset, as: UInt64.self) ?? 0
                offset += 8
            // Q_CATALOG_NZ_CODE
            case 6: offset += 1 + Int(variables.littleEndian(at: offset, as: UInt8.self) ?? 0)
            // Q_CHARSET_CODE
            case 4:
                clientCollationID = variables.littleEndian(at: offset, as: UInt16.self)
                connectionCollationID = variables.littleEndian(at: offset + 2, as: UInt16.self)
                serverCollationID = variables.littleEndian(at: offset + 4, as: UInt16.self)
                return
            default: return
            }
        }
    }

    /// Whether the text is exactly COMMIT or ROLLBACK. ROLLBACK TO a savepoint does not end a transaction.
    ///
    /// `head` is a prefix of the event. An event that extends beyond it is too long to be either word, as is every
    /// compressed event.
    static func endsTransaction(_ header: EventHeader, head: UnsafeRawBufferPointer) throws(BinlogError) -> Bool {
        let text = try textRange(header, head: head)
        guard text.upperBound <= head.count else { return false }
        return head[text].elementsEqual("COMMIT".utf8) || head[text].elementsEqual("ROLLBACK".utf8)
    }

    /// Returns the offsets of the text within the whole event.
    static func textRange(_ header: EventHeader, head: UnsafeRawBufferPointer, trailerBytes: Int = checksumBytes)
        throws(BinlogError) -> Range<Int>
    {
        guard let databaseBytes = head.littleEndian(at: databaseLengthOffset, as: UInt8.self),
            let statusBytes = head.littleEndian(at: statusLengthOffset, as: UInt16.self)
        else { throw .malformed(header.type) }
        let start = fixedBytes + Int(statusBytes) + Int(databaseBytes) + 1
        let end = header.eventBytes - trailerBytes
        guard start <= end else { throw .malformed(header.type) }
        return start..<end
    }
}

import AdminAPI
import BinlogFormat
import ClusterModel
import Digests

/// The tables whose rows a replay leaves out, each from the first transaction on in which they do not fit the table.
///
/// Their table maps get the name of a database that the server ignores. A filter on the table itself would also drop
/// its DDL and its earlier rows.
struct SkippedTables {
    static let filterSQL: String = "SET GLOBAL replicate_ignore_db = '\(ignoredDatabase)'"

    private static let ignoredDatabase: String = "ddbnode_skipped_rows"
    private static let lengthOffset: Int = 9
    private static let rowFlagsOffset: Int = EventHeader.byteCount + 6, nameOffset: Int = EventHeader.byteCount + 8
    private static let noForeignKeyChecksFlag: UInt8 = 0x02
    private static let insertTypes: [EventType] = [
        .writeRowsV1, .writeRowsV2, .writeRowsCompressedV1, .writeRowsCompressedV2,
    ]

    /// The first transaction that each table lacks.
    private(set) var since: [QualifiedName: GTID] = [:]

    /// One sentence for each table.
    var notes: [String] {
        since.map {
            "The table \($0) lacks its row changes from \($1) on, and other tables lack the cascades of those changes."
        }.sorted()
    }

    func contains(_ table: QualifiedName) -> Bool { since[table] != nil }

    mutating func insert(_ table: QualifiedName, since gtid: GTID) { since[table] = gtid }

    /// Returns the event that the server gets in place of this one, or nil if it stays as it is.
    func replacement(for event: UnsafeRawBufferPointer, type: EventType?) -> [UInt8]? {
        guard !since.isEmpty, let type, event.count > Self.nameOffset + checksumBytes else { return nil }
        if Self.insertTypes.contains(type) {
            // The new row's parent may have been left out. An insert has no cascade, which the flag would turn off too.
            var bytes: [UInt8] = Array(event.dropLast(checksumBytes))
            bytes[Self.rowFlagsOffset] |= Self.noForeignKeyChecksFlag
            return Self.sealed(bytes)
        }
        guard type == .tableMap, let name = TableMap(event)?.name,
            contains(QualifiedName(database: name.database, table: name.table))
        else {
            return nil
        }
        var bytes: [UInt8] = Array(event.dropLast(checksumBytes))
        let database: ClosedRange<Int> = Self.nameOffset...(Self.nameOffset + Int(bytes[Self.nameOffset]))
        bytes.replaceSubrange(database, with: [UInt8(Self.ignoredDatabase.utf8.count)] + Self.ignoredDatabase.utf8)
        return Self.sealed(bytes)
    }

    /// Sets the event's length, and appends its checksum.
    private static func sealed(_ body: [UInt8]) -> [UInt8] {
        func bytes(of number: UInt32) -> [UInt8] { withUnsafeBytes(of: number.littleEndian, Array.init) }
        var event: [UInt8] = body
        event.replaceSubrange(lengthOffset..<(lengthOffset + 4), with: bytes(of: UInt32(body.count + checksumBytes)))
        return event + bytes(of: event.withUnsafeBytes { Digests.crc32(0, $0) })
    }
}

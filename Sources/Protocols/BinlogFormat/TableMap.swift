/// The event that names a table and gives its column types, for the row events that follow.
///
/// Source: https://mariadb.com/kb/en/table_map_event/
package struct TableMap {
    package struct Name: Hashable, Sendable {
        package let database: String
        package let table: String

        package init(database: String, table: String) {
            self.database = database
            self.table = table
        }
    }

    /// The size of a column's value in a row image.
    private enum Width {
        case fixed(Int)
        /// The value follows its length, which has this many bytes.
        case prefixed(Int)
    }

    /// The offset at which the fields begin that follow the table ID and the flags, in table maps and in row events.
    static let bodyOffset: Int = EventHeader.byteCount + 8

    package let name: Name
    private let columnsOffset: Int
    /// Nil until `readColumns` has succeeded.
    private var widths: [Width]?

    /// Parses the names of a complete event. Returns nil if they do not fit.
    package init?(_ event: UnsafeRawBufferPointer) {
        var offset = Self.bodyOffset
        func readName() -> String? {
            guard offset < event.count, offset + Int(event[offset]) + 2 <= event.count else { return nil }
            defer { offset += Int(event[offset]) + 2 }
            return String(decoding: event[(offset + 1)..<(offset + 1 + Int(event[offset]))], as: UTF8.self)
        }
        guard let database = readName(), let table = readName() else { return nil }
        name = Name(database: database, table: table)
        columnsOffset = offset
    }

    /// Reads the table ID of a table map or a row event.
    package static func tableID(_ event: UnsafeRawBufferPointer) -> UInt64? {
        event.littleEndian(at: EventHeader.byteCount, as: UInt64.self).map { $0 & 0xffff_ffff_ffff }
    }

    /// Returns the part of a complete table map that describes the table.
    package static func body(of event: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: event.dropFirst(bodyOffset).dropLast(checksumBytes))
    }

    /// Parses the column types of the event that this map was created from.
    package mutating func readColumns(_ event: UnsafeRawBufferPointer) {
        var offset = columnsOffset
        guard let count = Self.readCount(event, &offset), offset + count <= event.count else { return }
        let types = event[offset..<(offset + count)]
        offset += count
        guard let metadataBytes = Self.readCount(event, &offset), offset + metadataBytes <= event.count else { return }
        var metadata = event[offset..<(offset + metadataBytes)]
        let found = types.compactMap { Self.width(of: $0) { Int(metadata.popFirst() ?? 0) } }
        if found.count == count { widths = found }
    }

    /// Returns the type code of each column, from the event that this map was created from.
    func typeCodes(in event: UnsafeRawBufferPointer) -> [UInt8]? {
        var offset: Int = columnsOffset
        guard let count = Self.readCount(event, &offset), offset + count <= event.count else { return nil }
        return Array(event[offset..<(offset + count)])
    }

    /// Counts the row images of a complete, uncompressed row event with full images. Returns nil if it cannot be
    /// parsed.
    ///
    /// - Parameter visit: receives the index of the column and the offset of each value that is not NULL.
    func imageCount(in event: UnsafeRawBufferPointer, bitmapCount: Int, visit: (Int, Int) -> Void = { _, _ in }) -> Int?
    {
        var offset = Self.bodyOffset
        guard let widths, !widths.isEmpty, Self.readCount(event, &offset) == widths.count else { return nil }
        let bitmapBytes = (widths.count + 7) / 8
        let end = event.count - checksumBytes
        offset += bitmapCount * bitmapBytes
        var count = 0
        while offset + bitmapBytes <= end {
            let nulls = offset
            offset += bitmapBytes
            for (column, width) in widths.enumerated() where event[nulls + column / 8] >> UInt8(column % 8) & 1 == 0 {
                visit(column, offset)
                switch width {
                case .fixed(let bytes): offset += bytes
                case .prefixed(let bytes):
                    guard bytes <= 4, offset + bytes <= end else { return nil }
                    offset += bytes + event[offset..<(offset + bytes)].reversed().reduce(0) { $0 << 8 | Int($1) }
                }
            }
            count += 1
        }
        return offset == end ? count : nil
    }

    /// Returns the number of rows that a complete row event changes, or nil if it cannot be parsed.
    package func rowCount(in event: UnsafeRawBufferPointer, type: EventType) -> Int? {
        let imagesPerRow = type == .updateRowsV1 ? 2 : 1
        return imageCount(in: event, bitmapCount: imagesPerRow).map { $0 / imagesPerRow }
    }

    /// Returns the offsets of a column's values in a complete row event, or nil if it cannot be parsed.
    package func offsets(ofColumn wanted: Int, in event: UnsafeRawBufferPointer, type: EventType) -> [Int]? {
        var offsets: [Int] = []
        let count = imageCount(in: event, bitmapCount: type == .updateRowsV1 ? 2 : 1) {
            if $0 == wanted { offsets.append($1) }
        }
        return count.map { _ in offsets }
    }

    /// Reads a length-encoded number below 65,536.
    private static func readCount(_ event: UnsafeRawBufferPointer, _ offset: inout Int) -> Int? {
        guard offset < event.count, event[offset] <= 0xfc else { return nil }
        let count =
            event[offset] < 0xfb
            ? Int(event[offset]) : event.littleEndian(at: offset + 1, as: UInt16.self).map(Int.init)
        offset += event[offset] < 0xfb ? 1 : 3
        return count
    }

    /// `next` consumes one byte of the column's metadata. Returns nil for an unknown type.
    private static func width(of type: UInt8, _ next: () -> Int) -> Width? {
        switch type {
        // TINYINT and YEAR; SMALLINT; MEDIUMINT, DATE and the old TIME; INT and the old TIMESTAMP; BIGINT and the old
        // DATETIME.
        case 1, 13: return .fixed(1)
        case 2: return .fixed(2)
        case 9, 10, 11, 14: return .fixed(3)
        case 3, 7: return .fixed(4)
        case 8, 12: return .fixed(8)
        // FLOAT, DOUBLE
        case 4, 5: return .fixed(next())
        // BIT
        case 16: return .fixed((next() > 0 ? 1 : 0) + next())
        // TIMESTAMP, DATETIME, TIME
        case 17: return .fixed(4 + (next() + 1) / 2)
        case 18: return .fixed(5 + (next() + 1) / 2)
        case 19: return .fixed(3 + (next() + 1) / 2)
        // VARCHAR, plain and compressed
        case 15, 141: return .prefixed(next() + next() << 8 > 255 ? 2 : 1)
        // BLOB, plain and compressed, and GEOMETRY
        case 252, 140, 255: return .prefixed(next())
        // DECIMAL stores nine digits in four bytes, on either side of the point.
        case 246:
            let precision = next()
            let scale = next()
            return .fixed([max(0, precision - scale), scale].reduce(0) { $0 + $1 / 9 * 4 + ($1 % 9 + 1) / 2 })
        // ENUM and SET have their own type in the metadata. CHAR has the two high bits of its length there, inverted.
        case 254:
            let realType = next()
            let length = next()
            return realType == 247 || realType == 248 ? .fixed(length) : .prefixed(realType & 0x30 == 0x30 ? 1 : 2)
        default: return nil
        }
    }
}

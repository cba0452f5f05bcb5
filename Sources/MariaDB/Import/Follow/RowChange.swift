import AdminAPI
import BinlogFormat
import Digests

/// One row event of the source, with its table map.
struct RowChange: Equatable {
    static let flagsOffset: Int = EventHeader.byteCount + 6
    private static let statementEndFlag: UInt8 = 1
    /// A TIMESTAMP(6) at the end of time, without the first byte, in which 2038 and 2106 differ.
    private static let endOfTime: [UInt8] = [0xFF, 0xFF, 0xFF, 0x0F, 0x42, 0x3F]

    let table: QualifiedName
    let map: [UInt8]
    /// It lacks its checksum.
    private(set) var event: [UInt8]
    let hasChecksum: Bool

    static func appendingChecksum(to event: [UInt8]) -> [UInt8] {
        event + withUnsafeBytes(of: event.withUnsafeBytes { Digests.crc32(0, $0) }.littleEndian, Array.init)
    }

    /// The events of a complete statement, so that a statement of any size can be sent in parts.
    var statement: [UInt8] {
        var ending: [UInt8] = event
        ending[Self.flagsOffset] |= Self.statementEndFlag
        return map + (hasChecksum ? Self.appendingChecksum(to: ending) : ending)
    }

    /// Gives the current rows of a system-versioned table the `row_end` of another series. Returns false if the event
    /// cannot be parsed.
    mutating func moveEndOfTime(inColumn column: Int, to2106 isLate: Bool) -> Bool {
        guard var columns = map.withUnsafeBytes({ TableMap($0) }) else { return false }
        map.withUnsafeBytes { columns.readColumns($0) }
        let padded: [UInt8] = event + [UInt8](repeating: 0, count: checksumBytes)
        guard
            let offsets = padded.withUnsafeBytes({
                columns.offsets(ofColumn: column, in: $0, type: EventType(rawValue: $0[4]))
            })
        else {
            return false
        }
        for offset in offsets
        where event.dropFirst(offset + 1).starts(with: Self.endOfTime) && event[offset] & 0x7F == 0x7F {
            event[offset] = isLate ? 0xFF : 0x7F
        }
        return true
    }
}

package import ClusterModel

/// Removes changes to the `ddbnode` database from a dump, because external replicas lack its tables. The enclosing
/// transactions remain, so the GTID sequence has no gaps.
///
/// Source: https://mariadb.com/kb/en/2-binlog-event-header/
package struct DumpFilter: Sendable {
    package enum Verdict: Equatable, Sendable {
        case send
        /// Buffer this event until the next event's verdict. That verdict is `send` or `drop`, and applies to both
        /// events.
        case hold
        case drop
        /// The event is a statement about the internal database. Send `DumpFilter.neutralized` in its place, because it
        /// may end its group.
        case neutralize
    }

    private enum EventTypeCode {
        static let query: UInt8 = 2
        static let tableMap: UInt8 = 19
        static let rows: Set<UInt8> = [23, 24, 25, 30, 31, 32, 166, 167, 168, 169, 170, 171]
        static let annotation: UInt8 = 160
        static let gtid: UInt8 = 162
    }

    /// The length of the status byte that precedes each event, plus the event header.
    private static let eventBodyOffset = 1 + 19
    private static let internalDatabase = Array("ddbnode".utf8)

    /// The nodes log only these statements about their own tables.
    private static let internalStatements: [[UInt8]] = ["CREATE TABLE IF NOT EXISTS ddbnode.", "REPLACE INTO ddbnode."]
        .map { Array($0.utf8) }

    private var internalTableIDs: Set<UInt64> = []

    package init() {}

    /// Decides whether to send a packet. `payload` must include at least the first 100 bytes of a longer packet.
    package mutating func verdict(_ payload: UnsafeRawBufferPointer) -> Verdict {
        guard payload.count > Self.eventBodyOffset + 8, payload[0] == 0 else { return .send }
        switch payload[5] {
        case EventTypeCode.annotation: return .hold
        case EventTypeCode.query:
            let text = payload.dropFirst(Self.statementOffset(payload) ?? payload.count)
            return Self.internalStatements.contains { text.starts(with: $0) } ? .neutralize : .send
        case EventTypeCode.tableMap:
            let name = payload.dropFirst(Self.eventBodyOffset + 9).prefix(Int(payload[Self.eventBodyOffset + 8]))
            let table = Self.tableID(payload)
            guard name.elementsEqual(Self.internalDatabase) else {
                internalTableIDs.remove(table)
                return .send
            }
            internalTableIDs.insert(table)
            return .drop
        case let kind where EventTypeCode.rows.contains(kind):
            return internalTableIDs.contains(Self.tableID(payload)) ? .drop : .send
        default: return .send
        }
    }

    /// Returns a query event of the same length whose statement does nothing. `checksum` computes a CRC32.
    package static func neutralized(_ payload: UnsafeRawBufferPointer, checksum: (UnsafeRawBufferPointer) -> UInt32)
        -> [UInt8]
    {
        guard let offset = statementOffset(payload) else { return Array(payload) }
        var event = Array(payload[..<offset]) + "DO 0".utf8
        event += repeatElement(UInt8(ascii: " "), count: max(0, payload.count - 4 - event.count))
        event.append(littleEndian: event.dropFirst().withUnsafeBytes(checksum))
        return event
    }

    /// The statement follows 13 fixed bytes, the status variables, and the name of the current database.
    private static func statementOffset(_ payload: UnsafeRawBufferPointer) -> Int? {
        guard payload.count > eventBodyOffset + 13 else { return nil }
        let statusBytes = Int(payload[eventBodyOffset + 11]) | Int(payload[eventBodyOffset + 12]) << 8
        let offset = eventBodyOffset + 13 + statusBytes + Int(payload[eventBodyOffset + 8]) + 1
        return offset < payload.count ? offset : nil
    }

    /// Reads the six-byte table ID.
    private static func tableID(_ payload: UnsafeRawBufferPointer) -> UInt64 {
        UInt64(littleEndian: payload.loadUnaligned(fromByteOffset: eventBodyOffset, as: UInt64.self)) & 0xffff_ffff_ffff
    }

    /// Returns the GTID if the event starts a transaction, and nil otherwise.
    package static func startingGTID(in payload: UnsafeRawBufferPointer) -> GTID? {
        guard payload.count > eventBodyOffset + 12, payload[0] == 0, payload[5] == EventTypeCode.gtid else {
            return nil
        }
        func number<Value: FixedWidthInteger & BitwiseCopyable>(at offset: Int) -> Value {
            Value(littleEndian: payload.loadUnaligned(fromByteOffset: offset, as: Value.self))
        }
        return GTID(
            domain: number(at: eventBodyOffset + 8),
            server: number(at: 6),
            sequence: number(at: eventBodyOffset)
        )
    }
}

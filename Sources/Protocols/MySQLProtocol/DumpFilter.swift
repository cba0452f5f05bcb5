package import ClusterModel

/// Leaves out of a dump what the nodes write for themselves: others have no such tables. The transactions around it stay, so that no number is missing.
///
/// Source: https://mariadb.com/kb/en/2-binlog-event-header/
package struct DumpFilter: Sendable {
    package enum Verdict: Equatable, Sendable {
        case send
        /// Until it is known what comes next: only `send` or `drop` follows, which counts for both.
        case hold
        case drop
    }

    private enum Kind {
        static let tableMap: UInt8 = 19
        static let rows: Set<UInt8> = [23, 24, 25, 30, 31, 32, 166, 167, 168, 169, 170, 171]
        static let annotation: UInt8 = 160
        static let gtid: UInt8 = 162
    }

    /// The byte that stands before each event, and the event's header.
    private static let headBytes = 1 + 19
    private static let nodesOwn = Array("ddbnode".utf8)

    private var ownTables: Set<UInt64> = []

    package init() {}

    /// `payload`: of a packet, at least its first hundred bytes.
    package mutating func judge(_ payload: UnsafeRawBufferPointer) -> Verdict {
        guard payload.count > Self.headBytes + 8, payload[0] == 0 else { return .send }
        switch payload[5] {
        case Kind.annotation: return .hold
        case Kind.tableMap:
            let name = payload.dropFirst(Self.headBytes + 9).prefix(Int(payload[Self.headBytes + 8]))
            let table = Self.table(payload)
            guard name.elementsEqual(Self.nodesOwn) else {
                ownTables.remove(table)
                return .send
            }
            ownTables.insert(table)
            return .drop
        case let kind where Kind.rows.contains(kind): return ownTables.contains(Self.table(payload)) ? .drop : .send
        default: return .send
        }
    }

    /// Six bytes.
    private static func table(_ payload: UnsafeRawBufferPointer) -> UInt64 {
        UInt64(littleEndian: payload.loadUnaligned(fromByteOffset: headBytes, as: UInt64.self)) & 0xffff_ffff_ffff
    }

    /// The transaction that begins with this event; nil: one goes on, or none begins.
    package static func transaction(in payload: UnsafeRawBufferPointer) -> GTID? {
        guard payload.count > headBytes + 12, payload[0] == 0, payload[5] == Kind.gtid else { return nil }
        func number<Value: FixedWidthInteger & BitwiseCopyable>(at offset: Int) -> Value {
            Value(littleEndian: payload.loadUnaligned(fromByteOffset: offset, as: Value.self))
        }
        return GTID(domain: number(at: headBytes + 8), server: number(at: 6), sequence: number(at: headBytes))
    }
}

package import BinlogFormat
package import ClusterModel

/// The start of a term that has begun with a takeover.
package struct TermStart: Equatable, Sendable {
    /// The earlier masters after whose terms no other master has written before this one.
    package let predecessors: Set<UInt32>
    let binlogDirectory: String
    let coordinates: BinlogCoordinates

    package init(predecessors: Set<UInt32>, binlogDirectory: String, coordinates: BinlogCoordinates) {
        self.predecessors = predecessors
        self.binlogDirectory = binlogDirectory
        self.coordinates = coordinates
    }
}

/// Searches a master's binlog for the insert of a row with certain values in an integer column. That row may have been
/// deleted since.
package struct InsertedKeySearch: Sendable {
    private static let bytesMax: Int = 32 << 20

    private let table: TableMap.Name
    private let column: Int
    private let columnBytes: Int
    private let keys: ClosedRange<UInt64>

    /// - Parameter column: the index of the column in its table.
    package init(_ table: TableMap.Name, column: Int, columnBytes: Int, keys: ClosedRange<UInt64>) {
        self.table = table
        self.column = column
        self.columnBytes = columnBytes
        self.keys = keys
    }

    /// Whether the whole binlog since `start` could be read, and has neither such a row nor DDL that may concern the
    /// table. This call blocks.
    package func findsNothing(since start: TermStart) -> Bool {
        let first: String = "/" + String(decoding: start.coordinates.file, as: UTF8.self)
        guard let paths = (try? BinlogFiles(start.binlogDirectory))?.paths.drop(while: { !$0.hasSuffix(first) }),
            !paths.isEmpty
        else { return false }
        var budget: Int = Self.bytesMax
        for path in paths {
            do throws(JournalProblem) {
                let reader: BinlogFileReader =
                    try path == paths.first
                    ? BinlogFileReader(path, from: Int(start.coordinates.offset)) : BinlogFileReader(path)
                guard try findsNothing(in: reader, budget: &budget) else { return false }
            } catch {
                // The server is writing the last event, so its transaction has not released its locks.
                guard path == paths.last, case .damaged(_, let fault) = error, case .truncated = fault.error else {
                    return false
                }
            }
        }
        return true
    }

    private func findsNothing(in reader: consuming BinlogFileReader, budget: inout Int) throws(JournalProblem) -> Bool {
        var maps: [UInt64: TableMap] = [:]
        var isDDL: Bool = false
        while let event = try reader.next() {
            budget -= event.bytes.count
            let isHarmless: Bool = try event.parse { bytes throws(BinlogError) in
                let type: EventType = event.header.type
                if type == .gtid { isDDL = try GTIDEvent(event: bytes, header: event.header).isDDL }
                if type == .query || type == .queryCompressed {
                    return !isDDL || type == .query && !mayNameTable(bytes)
                }
                guard type == .tableMap || type.carriesRows else { return true }
                guard let id = TableMap.tableID(bytes) else { return false }
                guard type == .tableMap else { return maps[id].map { insertsNoKey(bytes, type, $0) } ?? true }
                guard var map = TableMap(bytes) else { return false }
                if map.name == table { map.readColumns(bytes) }
                maps[id] = map.name == table ? map : nil
                return true
            }
            guard isHarmless, budget >= 0 else { return false }
        }
        return true
    }

    private func insertsNoKey(_ event: UnsafeRawBufferPointer, _ type: EventType, _ map: TableMap) -> Bool {
        guard type == .writeRowsV1 else { return type == .updateRowsV1 || type == .deleteRowsV1 }
        guard let offsets = map.offsets(ofColumn: column, in: event, type: type) else { return false }
        return offsets.allSatisfy { offset in
            offset + columnBytes <= event.count
                && !keys.contains(event[offset..<offset + columnBytes].reversed().reduce(0) { $0 << 8 | UInt64($1) })
        }
    }

    /// A name with other bytes than these may be spelt differently in the statement.
    private func mayNameTable(_ event: UnsafeRawBufferPointer) -> Bool {
        let name: [UInt8] = Array(table.table.utf8)
        return !name.allSatisfy { $0 < 0x80 && $0 != UInt8(ascii: "`") && $0 != UInt8(ascii: "\"") }
            || event.map { $0 | 0x20 }.contains(name.map { $0 | 0x20 })
    }
}

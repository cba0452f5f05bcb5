import BinlogFormat
package import BlockingClient
import ClusterModel

/// Finds changes in the archive.
package struct LogSearch: Sendable {
    private static let rowKinds: [EventType: String] = [.writeRowsV1: "insert", .updateRowsV1: "update", .deleteRowsV1: "delete"]

    private let table: String?, kind: String?
    private let since: Moment
    private let limit: Int

    /// - Parameter kind: `insert`, `update`, `delete`, `ddl`, or the first word of a statement, such as `drop`.
    package init(table: String?, kind: String?, since: Moment, limit: Int) {
        (self.table, self.kind, self.since, self.limit) = (table?.lowercased(), kind, since, limit)
    }

    /// Returns the latest matches of all histories, oldest first. A match is the changes of one kind that one transaction made to one table.
    ///
    /// Its columns are the time, GTID, table, kind, number of rows, and the history unless that is the current one.
    package func run(current: History) throws(OperationFailure) -> [[String]] {
        var found: [[String]] = []
        for history in try current.repository.histories() where history.id != current.id && history.endTime >= since {
            found += try run(in: history).map { $0 + [history.id] }
        }
        found += try run(in: current).map { $0 + [""] }
        return found.sorted { $0[0] < $1[0] }.suffix(limit)
    }

    private func run(in history: History) throws(OperationFailure) -> [[String]] {
        var first: UInt64?
        try history.forEachSegment(after: 0) { segment in
            if segment.time >= since { first = segment.first }
            return first == nil
        }
        guard let first else { return [] }
        var reader = ArchiveReader(history, after: Position(first > 1 ? GTID(domain: 0, server: 0, sequence: first - 1) : nil))
        var (found, counts, maps, time): ([[String]], [[String]: Int], [UInt64: TableMap], Moment) = ([], [:], [:], since)
        _ = try reader.read { item in
            switch item {
            case .format: break
            case .begin(_, let committed): (counts, maps, time) = ([:], [:], committed)
            case .event(let event): if let (change, rows) = change(in: event, &maps), matches(change) { counts[change, default: 0] += rows }
            case .end(let gtid):
                guard time >= since else { break }
                for (change, rows) in counts.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
                    found.append([time.text, "\(gtid)"] + change + [Self.rowKinds.values.contains(change[1]) ? "\(rows)" : ""])
                }
                if found.count > 2 * limit { found.removeFirst(found.count - limit) }
            }
            return true
        }
        return found.suffix(limit)
    }

    private func matches(_ change: [String]) -> Bool {
        let isDDL = !Self.rowKinds.values.contains(change[1])
        // The server may ignore the case of names.
        let names = change[0].lowercased().split(separator: ", ")
        // Dropping a database drops its tables.
        let hasTable = table.map { wanted in names.contains { $0 == wanted || $0.hasSuffix(".*") && wanted.hasPrefix($0.dropLast()) } }
        return (hasTable ?? !change[0].hasPrefix("ddbnode.")) && (kind == nil || kind == change[1] || kind == "ddl" && isDDL)
    }

    /// Returns the table and the kind of an event's change, and its number of rows.
    private func change(in event: UnsafeRawBufferPointer, _ maps: inout [UInt64: TableMap]) -> ([String], Int)? {
        guard let type = EventHeader(event)?.type else { return nil }
        if type == .query { return Self.definitionChange(in: event).map { ($0, 0) } }
        guard let id = TableMap.tableID(event) else { return nil }
        if type == .tableMap {
            maps[id] = TableMap(event)
            maps[id]?.readColumns(event)
        }
        guard let kind = Self.rowKinds[type], let map = maps[id] else { return nil }
        return (["\(map.name.database).\(map.name.table)", kind], map.rowCount(in: event, type: type) ?? 1)
    }

    /// Source: https://mariadb.com/kb/en/query_event/
    private static func definitionChange(in event: UnsafeRawBufferPointer) -> [String]? {
        let body = Array(event.dropFirst(EventHeader.byteCount).dropLast(checksumBytes).prefix(8192))
        guard body.count > 13 else { return nil }
        let rest = body.dropFirst(13 + Int(body[11]) + Int(body[12]) << 8)
        let sql = String(decoding: rest.dropFirst(Int(body[8]) + 1), as: UTF8.self)
        return sql == "COMMIT" ? nil : definitionChange(sql, database: String(decoding: rest.prefix(Int(body[8])), as: UTF8.self))
    }

    /// Returns the names of the tables, and the statement's first word. No other part of it is revealed.
    static func definitionChange(_ sql: String, database: String) -> [String]? {
        let noise = /(?s)\/\*(?![!M]).*?\*\/|\/\*M?!\d*|\*\/|(?:^|\s)(?:--\s|#)[^\n]*/
        let code = sql.replacing(noise, with: " ").replacing(/(?is)^\s*SET\s+STATEMENT\b.*?\sFOR\s/, with: "")
        guard let verb = code.prefixMatch(of: /(?i)\s*(CREATE|ALTER|DROP|TRUNCATE|RENAME|GRANT|REVOKE)\b/) else { return nil }
        let head = /(?i)\s*(?:(?:OR\s+REPLACE|IGNORE|ONLINE)\s+)*(TABLES?\b|DATABASE\b|SCHEMA\b)?\s*(?:IF\s+(?:NOT\s+)?EXISTS\s+)?/
        let (object, kind) = (code[verb.range.upperBound...].prefixMatch(of: head), verb.1.lowercased())
        guard let object, object.1 != nil || kind == "truncate" else { return ["", kind] }
        var (rest, names): (Substring, [String]) = (code[object.range.upperBound...], [])
        while let name = rest.prefixMatch(of: /\s*(`[^`]+`|"[^"]+"|[\w$]+)(?:\s*\.\s*(`[^`]+`|"[^"]+"|[\w$]+))?(\s*,|\s+(?i:TO)\s)?/) {
            let parts = [name.1, name.2].compactMap { $0?.filter { $0 != "`" && $0 != "\"" } }
            let isTable = object.1?.uppercased().hasPrefix("TABLE") ?? true
            names.append((isTable ? (parts.count == 1 ? [database] : []) + parts : parts + ["*"]).joined(separator: "."))
            rest = name.3 == nil ? "" : rest[name.range.upperBound...]
        }
        return [names.joined(separator: ", "), kind]
    }
}

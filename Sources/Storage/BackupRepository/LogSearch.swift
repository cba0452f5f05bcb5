import BinlogFormat
package import BlockingClient
import ClusterModel
import StatementGate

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

    private static func definitionChange(in event: UnsafeRawBufferPointer) -> [String]? {
        guard let query = QueryEvent(event) else { return nil }
        let mode: LexicalMode = LexicalMode(sqlModeBits: query.sqlMode, clientCollationID: query.clientCollationID)
        return definitionChange(LoggedStatement(query.sql, database: query.database, mode: mode))
    }

    /// Returns the names of the tables, and the statement's first word. No other part of it is revealed.
    static func definitionChange(_ statement: LoggedStatement) -> [String]? {
        guard ["create", "alter", "drop", "truncate", "rename", "grant", "revoke"].contains(statement.verb) else { return nil }
        return [statement.objects.map { "\($0.database).\($0.table ?? "*")" }.joined(separator: ", "), statement.verb]
    }
}

package import AdminAPI
import BinlogFormat
package import BlockingClient
import ClusterModel
import StatementGate

/// Finds changes in the archive.
package struct LogSearch: Sendable {
    private static let rowKinds: [EventType: String] = [
        .writeRowsV1: "insert", .updateRowsV1: "update", .deleteRowsV1: "delete",
    ]

    private let table: String?
    private let kind: String?
    private let since: Moment
    private let limit: Int

    /// The tables that an event changes, and the kind of the change.
    struct Change: Hashable {
        let table: String
        let kind: String

        var isDDL: Bool { !LogSearch.rowKinds.values.contains(kind) }
    }

    package init(_ query: LogQuery) {
        table = query.table?.lowercased()
        kind = query.kind
        since = query.since ?? Moment(seconds: Moment.now.seconds - 86_400)
        limit = query.limit
    }

    /// Returns the latest matches of all histories, oldest first.
    package func run(current: History) throws(OperationFailure) -> [LoggedChange] {
        var found: [LoggedChange] = []
        for history in try current.repository.histories() where history.id != current.id && history.endTime >= since {
            found += try run(in: history, label: history.id)
        }
        found += try run(in: current, label: nil)
        return found.sorted { $0.time < $1.time }.suffix(limit)
    }

    private func run(in history: History, label: String?) throws(OperationFailure) -> [LoggedChange] {
        var first: UInt64?
        try history.forEachSegment(after: 0) { segment in
            if segment.time >= since { first = segment.first }
            return first == nil
        }
        guard let first else { return [] }
        var reader = ArchiveReader(
            history, after: Position(first > 1 ? GTID(domain: 0, server: 0, sequence: first - 1) : nil))
        var found: [LoggedChange] = []
        var counts: [Change: Int] = [:]
        var maps: [UInt64: TableMap] = [:]
        var time: Moment = since
        _ = try reader.read { item in
            switch item {
            case .format: break
            case .begin(_, let committed): (counts, maps, time) = ([:], [:], committed)
            case .event(let event):
                if let (change, rows) = change(in: event, &maps), matches(change) { counts[change, default: 0] += rows }
            case .end(let gtid):
                guard time >= since else { break }
                for (change, rows) in counts.sorted(by: { ($0.key.table, $0.key.kind) < ($1.key.table, $1.key.kind) }) {
                    found.append(
                        LoggedChange(
                            time: time.text, gtid: "\(gtid)", table: change.table, kind: change.kind,
                            rowCount: change.isDDL ? nil : rows,
                            history: label))
                }
                if found.count > 2 * limit { found.removeFirst(found.count - limit) }
            }
            return true
        }
        return found.suffix(limit)
    }

    private func matches(_ change: Change) -> Bool {
        // The server may ignore the case of names.
        let names = change.table.lowercased().split(separator: ", ")
        // Dropping a database drops its tables.
        let hasTable = table.map { wanted in
            names.contains { $0 == wanted || $0.hasSuffix(".*") && wanted.hasPrefix($0.dropLast()) }
        }
        return (hasTable ?? !change.table.hasPrefix("ddbnode."))
            && (kind == nil || kind == change.kind || kind == "ddl" && change.isDDL)
    }

    /// Returns an event's change and its number of rows.
    private func change(in event: UnsafeRawBufferPointer, _ maps: inout [UInt64: TableMap]) -> (Change, Int)? {
        guard let type = EventHeader(event)?.type else { return nil }
        if type == .query { return Self.definitionChange(in: event).map { ($0, 0) } }
        guard let id = TableMap.tableID(event) else { return nil }
        if type == .tableMap {
            maps[id] = TableMap(event)
            maps[id]?.readColumns(event)
        }
        guard let kind = Self.rowKinds[type], let map = maps[id] else { return nil }
        return (
            Change(table: "\(map.name.database).\(map.name.table)", kind: kind),
            map.rowCount(in: event, type: type) ?? 1
        )
    }

    private static func definitionChange(in event: UnsafeRawBufferPointer) -> Change? {
        guard let query = QueryEvent(event) else { return nil }
        let mode: LexicalMode = LexicalMode(sqlModeBits: query.sqlMode, clientCollationID: query.clientCollationID)
        return definitionChange(LoggedStatement(query.sql, database: query.database, mode: mode))
    }

    /// Returns the names of the tables, and the statement's first word. No other part of it is revealed.
    static func definitionChange(_ statement: LoggedStatement) -> Change? {
        guard ["create", "alter", "drop", "truncate", "rename", "grant", "revoke"].contains(statement.verb) else {
            return nil
        }
        return Change(
            table: statement.objects.map { "\($0.database).\($0.table ?? "*")" }.joined(separator: ", "),
            kind: statement.verb)
    }
}

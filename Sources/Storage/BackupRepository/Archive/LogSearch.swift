package import AdminAPI
import BinlogFormat
package import BlockingClient
import ClusterModel
import NodeLogging
import StatementGate

/// Finds changes in the archive.
package struct LogSearch {
    /// It converts a statement to UTF-8, given the collation ID of its client's character set.
    package typealias Transcoder = ([UInt8], UInt16) throws(OperationFailure) -> [UInt8]

    /// The tables that an event changes, and the kinds of the change, of which the first is the most specific.
    struct Change: Hashable {
        let tables: [String]
        let kinds: [String]

        var isDDL: Bool { !LogSearch.rowKinds.values.contains(kinds[0]) }
        var text: String { tables.joined(separator: ", ") }
    }

    private static let rowKinds: [EventType: String] = [
        .writeRowsV1: "insert", .updateRowsV1: "update", .deleteRowsV1: "delete",
    ]

    private let table: String?
    private let kind: String?
    private let since: Moment
    private let limit: Int
    private let transcode: Transcoder

    package init(_ query: LogQuery, transcode: @escaping Transcoder) {
        table = query.table?.lowercased()
        kind = query.kind
        since = query.since ?? Moment(seconds: Moment.now.seconds - 86_400)
        limit = query.limit
        self.transcode = transcode
    }

    /// Returns the latest matches of all histories, oldest first.
    package func run(current: History) throws(OperationFailure) -> [LoggedChange] {
        var found: [LoggedChange] = []
        for history in try History.all(in: current.repository)
        where history.id != current.id && history.endTime >= since {
            found += try run(in: history, label: history.id)
        }
        found += try run(in: current, label: nil)
        return found.sorted { $0.time < $1.time }.suffix(limit)
    }

    /// Retention deletes the log before the oldest base backup in any order, so that part is searched only if it is
    /// whole.
    private func firstSegment(in history: History) throws(OperationFailure) -> Segment? {
        let oldestBase: UInt64 = try history.bases().first?.position.sequence ?? 0
        var index: SegmentIndex = SegmentIndex(history)
        var sequence: UInt64 = history.start.sequence
        var first: Segment?
        while sequence < history.end.sequence, first == nil || sequence < oldestBase {
            if let segment = try index.segment(after: sequence) {
                if segment.time >= since { first = first ?? segment }
                sequence = segment.last.sequence
            } else if sequence < oldestBase {
                first = nil
                sequence = oldestBase
            } else {
                // The reader lists again, and reports the gap if it is real.
                return Segment(
                    level: 0,
                    first: sequence + 1,
                    last: GTID(domain: 0, server: 0, sequence: sequence + 1),
                    time: since
                )
            }
        }
        return first
    }

    private func run(in history: History, label: String?) throws(OperationFailure) -> [LoggedChange] {
        guard let first = try firstSegment(in: history) else { return [] }
        var reader: ArchiveReader = ArchiveReader(history, from: first)
        var found: [LoggedChange] = []
        var counts: [Change: Int] = [:]
        var maps: [UInt64: TableMap] = [:]
        var time: Moment = since
        _ = try reader.read { item throws(OperationFailure) in
            switch item {
            case .format, .environment: break
            case .begin(_, let committed):
                counts = [:]
                maps = [:]
                time = committed
            case .event(let event):
                if let (change, rows) = try change(in: event, &maps), matches(change) {
                    counts[change, default: 0] += rows
                }
            case .end(let gtid):
                guard time >= since else { break }
                for (change, rows) in counts.sorted(by: {
                    ($0.key.text, $0.key.kinds[0]) < ($1.key.text, $1.key.kinds[0])
                }) {
                    found.append(
                        LoggedChange(
                            time: time.text,
                            gtid: "\(gtid)",
                            table: change.text,
                            kind: change.kinds[0],
                            rowCount: change.isDDL ? nil : rows,
                            history: label
                        )
                    )
                }
                if found.count > 2 * limit { found.removeFirst(found.count - limit) }
            }
            return true
        }
        return found.suffix(limit)
    }

    private func matches(_ change: Change) -> Bool {
        // The server may ignore the case of names, and dropping a database drops its tables.
        let hasTable: Bool? = table.map { wanted in
            change.tables.map { $0.lowercased() }.contains {
                $0 == wanted || $0.hasSuffix(".*") && wanted.hasPrefix($0.dropLast())
            }
        }
        return (hasTable ?? !change.text.hasPrefix("ddbnode."))
            && kind.map { change.kinds.contains($0) || $0 == "ddl" && change.isDDL } ?? true
    }

    /// Returns an event's change and its number of rows.
    private func change(in event: UnsafeRawBufferPointer, _ maps: inout [UInt64: TableMap]) throws(OperationFailure)
        -> (Change, Int)?
    {
        guard let type = EventHeader(event)?.type else { return nil }
        if type == .query { return try definitionChange(in: event).map { ($0, 0) } }
        guard let id = TableMap.tableID(event) else { return nil }
        if type == .tableMap {
            maps[id] = TableMap(event)
            maps[id]?.readColumns(event)
        }
        guard let kind = Self.rowKinds[type], let map = maps[id] else { return nil }
        return (
            Change(tables: ["\(map.name.database).\(map.name.table)"], kinds: [kind]),
            map.rowCount(in: event, type: type) ?? 1
        )
    }

    private func definitionChange(in event: UnsafeRawBufferPointer) throws(OperationFailure) -> Change? {
        guard let query = QueryEvent(event) else { return nil }
        return Self.definitionChange(try LoggedStatement(query, transcode: transcode))
    }

    /// Returns the names of the tables, and the statement's verbs. No other part of it is revealed.
    static func definitionChange(_ statement: LoggedStatement) -> Change? {
        guard ["create", "alter", "drop", "truncate", "rename", "grant", "revoke"].contains(statement.verb) else {
            return nil
        }
        let effect: LoggedStatement.Effect = statement.effect
        return Change(tables: effect.objects.map { "\($0.database).\($0.table ?? "*")" }, kinds: effect.verbs)
    }
}

import AdminAPI
import BackupRepository
import BinlogFormat
import BlockingClient
import ClusterModel
import Glibc
import StatementGate

/// Explains why a server has stopped replaying an archive.
///
/// The explanation reaches `health`, so it has no values. The server's log has the whole statement.
struct ReplayFailure {
    private static let changesListedMax: Int = 5

    /// The last transaction that the server has applied.
    let after: Position
    let errorNumber: String
    let message: String

    /// Explains why a transaction's rows are not given to the server.
    static func misfit(of table: QualifiedName, _ difference: String, in gtid: GTID, at time: Moment)
        -> OperationFailure
    {
        let isPlain: Bool = (table.database + table.table).allSatisfy { $0.isLetter || $0.isNumber || $0 == "_" }
        let escaped: String = table.quoted.unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined()
        let argument: String = isPlain ? table.description : "'\(escaped)'"
        return OperationFailure(
            """
            the transaction \(gtid) of \(time.text) cannot be replayed: \(difference). The table's definition was \
            changed without the log. A restore ends before that transaction with --before-gtid \(gtid), or restores \
            everything but that table's later rows with --skip-table \(argument). A new base backup makes later \
            moments restorable
            """
        )
    }

    func report(in history: History, _ server: ReplayServer, keepingLogAt path: String) -> OperationFailure {
        let hasLog: Bool = chmod(server.logPath, 0o600) == 0 && rename(server.logPath, path) == 0
        let text: String = ServerMessageRedactor.withoutValues(message)
        let cause: String =
            "error \(errorNumber): \(text)\(text.hasSuffix(".") ? "" : ".")"
            + (hasLog ? " The server's whole message is in \(path)." : "")
        guard let (gtid, time, changes) = try? transaction(in: history, server) else {
            return OperationFailure("the transaction after \(after) cannot be replayed: \(cause)")
        }
        return OperationFailure(
            "the transaction \(gtid) of \(time.text) (\(changes.joined(separator: ", "))) cannot be replayed: \(cause) "
                + """
                A restore ends before it with --before-gtid \(gtid), or continues without it with --skip-gtid \(gtid)
                """
        )
    }

    private func transaction(in history: History, _ server: ReplayServer) throws(OperationFailure) -> (
        gtid: GTID, time: Moment, changes: [String]
    )? {
        var reader: ArchiveReader = ArchiveReader(history, after: after)
        var start: (gtid: GTID, time: Moment)?
        var changes: [String] = []
        _ = try reader.read { item throws(OperationFailure) in
            switch item {
            case .begin where start != nil: return false
            case .begin(let gtid, let time): start = (gtid, time)
            case .event(let event) where changes.count < Self.changesListedMax:
                if let change = try Self.change(in: event, server), !changes.contains(change) { changes.append(change) }
            case .event, .format, .environment, .end: break
            }
            return true
        }
        return start.map { ($0.gtid, $0.time, changes) }
    }

    private static func change(in event: UnsafeRawBufferPointer, _ server: ReplayServer) throws(OperationFailure)
        -> String?
    {
        let type: EventType? = EventHeader(event)?.type
        if type == .tableMap { return TableMap(event).map { "rows of \($0.name.database).\($0.name.table)" } }
        guard type == .query, let query = QueryEvent(event) else { return nil }
        return try LoggedStatement(query) { sql, collation throws(OperationFailure) in
            try server.connect().transcoded(sql, collationID: collation)
        }
        .title
    }
}

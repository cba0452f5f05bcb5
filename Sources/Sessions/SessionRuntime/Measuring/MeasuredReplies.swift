import MariaDBConnector
import MySQLProtocol
import Telemetry
import TextProtocol

/// Counts what a session's statements give back, on its way to the client.
final class MeasuredReplies: ReplySink {
    var client: any ReplySink
    /// The one that is answered next, and what came of it so far.
    var statement: MeasuredStatement?
    var run = StatementRun()
    /// Reads that run together with it.
    var following: [MeasuredStatement] = []
    /// Set while the statement at hand lists server variables.
    var endpoints: EndpointFilter?

    init(_ client: any ReplySink) { self.client = client }

    func row(_ row: borrowing ResultRow) {
        run.rows &+= 1
        guard let filtered = endpoints?.filtered(row.payload) else { return client.row(row) }
        filtered.withUnsafeBytes { client.row(ResultRow(payload: $0)) }
    }

    func piece(_ piece: PayloadPiece) {
        if piece.isFirst { run.rows &+= 1 }
        client.piece(piece)
    }

    func ended(_ end: ResultEnd) {
        run.rows &+= Int(exactly: end.affected) ?? 0
        client.ended(end)
    }

    func failed(_ error: ReplyError) {
        run.hasFailed = true
        // ER_PARSE_ERROR
        if error.code == .database(1064) { statement?.isMalformed() }
        client.failed(error)
    }

    func columns(_ columns: [ColumnDefinition]) {
        endpoints?.columns = columns
        client.columns(columns)
    }
    func prepared(_ statement: PreparedStatement) { client.prepared(statement) }
    func wantsFile(_ name: [UInt8]) { client.wantsFile(name) }
    func progress(_ report: [UInt8]) { client.progress(report) }
    func done(_ fields: [ReplyField]) { client.done(fields) }
    var isFull: Bool { client.isFull }
    var isOver: Bool { client.isOver }
    var writtenBytes: UInt64 { client.writtenBytes }
}

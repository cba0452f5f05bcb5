import Authentication
import ClusterModel
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import NodeCore
import NodeLogging
import SessionMachine
import StatementGate
import Telemetry

/// Passes a session's replies on to its client, and records each statement's duration and row count.
final class MeasuredReplies: ReplySink {
    var client: any ReplySink
    /// The statement that is answered next.
    var statement: MeasuredStatement?
    /// The reads that follow `currentStatement` in the same batch (see `SharedReads`).
    var following: [MeasuredStatement] = []
    private var run = StatementRun()
    /// Set while the current statement lists server variables.
    private var endpoints: EndpointFilter?

    init(_ client: any ReplySink) { self.client = client }

    var isForwarded: Bool { run.isForwarded }

    func willExecute(_ execution: Execution, _ environment: SessionEnvironment) {
        run.isForwarded = execution.location == .master
        guard execution.statement.kind.facts.contains(.listsVariables) else { return }
        let isBinary = !execution.statement.form.isText
        endpoints = EndpointFilter(environment.node.endpoints, database: environment.database?.target?.endpoint, isBinary: isBinary)
    }

    /// Records the current statement's statistics. A forwarded statement is counted only on the node that its client is connected to.
    ///
    /// - Parameter isAnswered: false if the client disconnected first.
    func statementEnded(_ scope: SessionScope, isAnswered: Bool) {
        var ended = run
        (run, endpoints) = (StatementRun(), nil)
        guard let statement = statement.take() else { return }
        if isAnswered, !following.isEmpty { self.statement = following.removeFirst() }
        guard !scope.state.isForwarded else { return }
        (ended.microseconds, ended.hasFailed) = (statement.microseconds, ended.hasFailed || !isAnswered)
        let slowMs = scope.environment.settings.log.slowMs
        let isSlow = slowMs > 0 && ended.microseconds >= slowMs * 1000
        scope.environment.meter.add(statement, ended, isSlow: isSlow)
        if isSlow { Self.logSlow(statement.text(), ended, scope) }
        guard !ended.hasFailed, let setting = statement.globalSetting else { return }
        scope.environment.log.record("a setting of the database was changed, on this node alone", ["what": setting, "by": scope.identity.auditName])
    }

    private static func logSlow(_ text: String, _ run: StatementRun, _ scope: SessionScope) {
        let identity = scope.identity
        let details: [(String, String)] = [
            ("ms", run.microseconds.inThousands), ("digest", DigestTable.digest(of: text)), ("statement", text), ("rows", "\(run.rows)"),
            ("result", run.hasFailed ? "failed" : "ok"), ("ran", run.isForwarded ? "on the master" : "here"),
            ("session", "\(scope.environment.connectionID(session: identity.number))"), ("user", identity.account?.user ?? "-"),
            ("from", identity.remoteAddress ?? "local"), ("database", scope.local.database.map { String(decoding: $0, as: UTF8.self) } ?? "-"),
        ]
        AuditLog.slow.add("slow statement", details)
    }

    // MARK: ReplySink

    func columns(_ columns: [ColumnDefinition]) {
        endpoints?.columns = columns
        client.columns(columns)
    }

    func row(_ row: borrowing ResultRow) {
        run.rows &+= 1
        guard let filtered = endpoints?.filtered(row.payload) else { return client.row(row) }
        filtered.withUnsafeBytes { client.row(ResultRow(payload: $0)) }
    }

    func piece(_ piece: PayloadChunk) {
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

    func prepared(_ statement: PreparedStatement) { client.prepared(statement) }
    func wantsFile(_ name: [UInt8]) { client.wantsFile(name) }
    func progress(_ report: [UInt8]) { client.progress(report) }
    func done(_ fields: [ReplyField]) { client.done(fields) }
    var isFull: Bool { client.isFull }
    var isOver: Bool { client.isOver }
    var writtenBytes: UInt64 { client.writtenBytes }
}

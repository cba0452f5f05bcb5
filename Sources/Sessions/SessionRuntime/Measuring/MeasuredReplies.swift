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
    var clientSink: any ReplySink
    /// The statement that is answered next.
    var currentStatement: MeasuredStatement?
    /// The reads that follow `currentStatement` in the same batch (see `SharedReads`).
    var batchedReads: [MeasuredStatement] = []
    private var currentRun = StatementMeasurement()
    /// Set while the current statement lists server variables.
    private var endpointFilter: EndpointFilter?

    init(_ client: any ReplySink) { self.clientSink = client }

    var isForwarded: Bool { currentRun.isForwarded }

    func willExecute(_ execution: Execution, _ environment: SessionEnvironment) {
        currentRun.isForwarded = execution.location == .master
        guard execution.statement.classification.sessionFacts.contains(.listsVariables) else { return }
        let isBinary = !execution.statement.form.isText
        endpointFilter = EndpointFilter(environment.node.endpoints, database: environment.database?.target?.endpoint, isBinary: isBinary)
    }

    /// Records the current statement's statistics. A forwarded statement is counted only on the node that its client is connected to.
    ///
    /// - Parameter isAnswered: false if the client disconnected first.
    func statementEnded(_ scope: SessionScope, isAnswered: Bool) {
        var ended = currentRun
        (currentRun, endpointFilter) = (StatementMeasurement(), nil)
        guard let statement = currentStatement.take() else { return }
        if isAnswered, !batchedReads.isEmpty { self.currentStatement = batchedReads.removeFirst() }
        guard !scope.state.isForwarded else { return }
        (ended.durationUs, ended.hasFailed) = (statement.elapsedMicroseconds, ended.hasFailed || !isAnswered)
        let slowMs = scope.environment.settings.log.slowQueryThresholdMs
        let isSlow = slowMs > 0 && ended.durationUs >= slowMs * 1000
        scope.environment.meter.add(statement, ended, isSlow: isSlow)
        if isSlow { Self.logSlowStatement(statement.digestText(), ended, scope) }
        guard !ended.hasFailed, let setting = statement.setGlobalDigestText else { return }
        scope.environment.log.logAndAudit(
            "a setting of the database was changed, on this node alone", ["what": setting, "by": scope.identity.auditName])
    }

    private static func logSlowStatement(_ text: String, _ run: StatementMeasurement, _ scope: SessionScope) {
        let identity = scope.identity
        let details: [(String, String)] = [
            ("ms", run.durationUs.dividedBy1000Text), ("digest", DigestTable.digest(of: text)), ("statement", text), ("rows", "\(run.rowCount)"),
            ("result", run.hasFailed ? "failed" : "ok"), ("ran", run.isForwarded ? "on the master" : "here"),
            ("session", "\(scope.environment.connectionID(session: identity.clientNumber))"), ("user", identity.account?.user ?? "-"),
            ("from", identity.remoteAddress ?? "local"), ("database", scope.localState.database.map { String(decoding: $0, as: UTF8.self) } ?? "-"),
        ]
        AuditLog.slowQueryLog.addEvent("slow statement", details)
    }

    // MARK: ReplySink

    func columns(_ columns: [ColumnDefinition]) {
        endpointFilter?.columns = columns
        clientSink.columns(columns)
    }

    func row(_ row: borrowing ResultRow) {
        currentRun.rowCount &+= 1
        guard let filtered = endpointFilter?.rewrittenRow(row.payload) else { return clientSink.row(row) }
        filtered.withUnsafeBytes { clientSink.row(ResultRow(payload: $0)) }
    }

    func piece(_ piece: PayloadChunk) {
        if piece.isFirst { currentRun.rowCount &+= 1 }
        clientSink.piece(piece)
    }

    func ended(_ end: ResultEnd) {
        currentRun.rowCount &+= Int(exactly: end.affectedRows) ?? 0
        clientSink.ended(end)
    }

    func failed(_ error: ReplyError) {
        currentRun.hasFailed = true
        // ER_PARSE_ERROR
        if error.code == .database(1064) { currentStatement?.discardClassification() }
        clientSink.failed(error)
    }

    func prepared(_ statement: PreparedStatement) { clientSink.prepared(statement) }
    func wantsFile(_ name: [UInt8]) { clientSink.wantsFile(name) }
    func progress(_ report: [UInt8]) { clientSink.progress(report) }
    func commandSucceeded(_ fields: [ReplyField]) { clientSink.commandSucceeded(fields) }
    var isFull: Bool { clientSink.isFull }
    var isClientGone: Bool { clientSink.isClientGone }
    var writtenBytes: UInt64 { clientSink.writtenBytes }
}

import Authentication
import ClusterModel
import Digests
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
    private static let nullMarker: UInt8 = 0xfb

    var clientSink: any ReplySink
    /// The statement that is answered next.
    var currentStatement: MeasuredStatement?
    /// The reads that follow `currentStatement` in the same batch (see `PipelinedReads`).
    var batchedReads: [MeasuredStatement] = []
    private(set) var heldStatements: HeldStatements = HeldStatements()
    private var currentRun = StatementMeasurement()
    /// Set while the current statement lists server variables.
    private var endpointFilter: EndpointFilter?
    /// Set while the node runs a query for itself, whose result the client does not receive.
    private var capture: (row: [String?], isBinary: Bool)?

    /// Whether the session's transaction is recorded or replayed.
    private(set) var isSummarizing: Bool = false
    private var summary: ReplySummary = ReplySummary()
    /// Whether an error that promises a rollback is held back even without a summary. Only a driver gets such an error.
    var holdsRollbacks: Bool = false
    private var heldError: ReplyError?
    /// The master never replays a forwarded session, so it needs no checksum of its rows.
    var checksRows: Bool = true
    /// Whether the current summary covers only whether a text row's value is NULL, because any other value is a reading
    /// of the clock.
    var checksOnlyForNull: Bool = false
    /// Whether the current statement is a replay, whose reply the client has already.
    var isMuted = false
    /// Whether another statement of the request follows the current one, so that a success does not end the client's
    /// reply.
    var hasMoreStatements: Bool = false
    /// Whether the last reply was an error or had warnings.
    private(set) var hadConditions: Bool = false
    /// Whether the current statement has returned a result set.
    private(set) var hasResultSet: Bool = false

    var parsingTracker: ParsingTracker = ParsingTracker()

    init(_ client: any ReplySink) { self.clientSink = client }

    var isForwarded: Bool { currentRun.isForwarded }
    /// Whether the client has received an error for the current statement.
    var hasStatementFailed: Bool { currentRun.hasFailed }

    /// Ends the capture of a result, and returns its first row.
    func takeCapturedRow() -> [String?] { capture.take()?.row ?? [] }

    func willExecute(_ execution: Execution, _ scope: SessionScope) {
        if execution.capturesResult { capture = ([], !execution.statement.form.isText) }
        willExecute(execution.statement, at: execution.location)
        guard execution.statement.classification.sessionFacts.contains(.listsVariables) else { return }
        let isBinary = !execution.statement.form.isText
        endpointFilter = EndpointFilter(
            scope.endpoints,
            database: scope.environment.database?.target?.endpoint,
            isBinary: isBinary
        )
    }

    func willExecute(_ statement: Statement, at location: Execution.Location) {
        currentRun.isForwarded = location == .master
        hasResultSet = false
        parsingTracker.willExecute(statement)
    }

    /// Accounts for the time since the last sample.
    func sampled(weightMs: Int) { currentRun.sampledUs += weightMs * 1000 }

    func markAsDirect() { currentRun.isDirect = true }

    /// Records the current statement's statistics. A forwarded statement is counted only on the node that its client is
    /// connected to.
    ///
    /// - Parameter isAnswered: false if the client disconnected first.
    func statementEnded(_ scope: SessionScope, isAnswered: Bool) {
        var ended = currentRun
        currentRun = StatementMeasurement()
        endpointFilter = nil
        guard let statement = currentStatement.take() else { return }
        if isAnswered, !batchedReads.isEmpty { self.currentStatement = batchedReads.removeFirst() }
        ended.durationUs = statement.elapsedMicroseconds
        ended.hasFailed = ended.hasFailed || !isAnswered
        if !ended.isForwarded, !scope.environment.conditions.isGateway {
            scope.environment.meter.addRecent(statement, ended, database: inPlace(&scope.localState) { $0.database })
        }
        if scope.mayHoldLocks {
            heldStatements.add(
                statement,
                hasFailed: ended.hasFailed,
                hasTableLocks: scope.localPins.contains(.tableLocks)
            )
        } else {
            heldStatements.clear()
        }
        // A slave measures its own clients. A gateway has no audit log or slow log, and is not trusted with them.
        guard !scope.state.isForwarded || scope.gateway != nil else { return }
        let slowMs = scope.environment.settings.log.slowQueryThresholdMs
        let isSlow = slowMs > 0 && ended.durationUs >= slowMs * 1000
        scope.environment.meter.add(statement, ended, isSlow: isSlow)
        if isSlow { Self.logSlowStatement(statement.digestText(), ended, scope) }
        guard !ended.hasFailed, let setting = statement.setGlobalDigestText else { return }
        scope.environment.log.logAndAudit(
            "a setting of the database was changed",
            ["what": setting, "by": scope.identity.auditName]
        )
    }

    private static func logSlowStatement(_ text: String, _ run: StatementMeasurement, _ scope: SessionScope) {
        let identity = scope.identity
        let details: [(String, String)] = [
            ("ms", run.durationUs.dividedBy1000Text), ("digest", DigestTable.digest(of: text)), ("statement", text),
            ("rows", "\(run.rowCount)"), ("result", run.hasFailed ? "failed" : "ok"),
            ("ran", run.isForwarded ? "on the master" : "here"),
            ("session", "\((scope.clientSessionID ?? scope.id).rawValue)"), ("user", identity.account?.user ?? "-"),
            ("from", identity.remoteAddress ?? "local"),
            ("database", scope.localState.database.map { String(decoding: $0, as: UTF8.self) } ?? "-"),
        ]
        AuditLog.slowQueryLog.addEvent("slow statement", details)
    }

    func beginSummary() {
        summary = ReplySummary()
        isSummarizing = true
    }

    /// Ends the summary. It has nothing but a held error if none was begun.
    func takeSummary() -> ReplySummary {
        defer {
            isSummarizing = false
            checksOnlyForNull = false
            holdsRollbacks = false
        }
        var taken: ReplySummary = isSummarizing ? summary : ReplySummary()
        taken.heldError = heldError.take()
        return taken
    }

    /// Adds a part of the reply to `summary`. Returns whether the part goes to the client.
    private func summarize(_ bytes: UnsafeRawBufferPointer) -> Bool {
        guard isSummarizing else { return true }
        summary.checksum = Digests.xxh3(bytes, seed: summary.checksum)
        summary.hasReachedClient = !isMuted
        return !isMuted
    }

    private func summarize(_ kind: UInt64, _ first: UInt64, _ second: UInt64 = 0) -> Bool {
        !isSummarizing || withUnsafeBytes(of: (kind, first, second)) { summarize($0) }
    }

    // MARK: ReplySink

    func columns(_ columns: [ColumnDefinition]) {
        guard capture == nil else { return }
        hasResultSet = true
        if isSummarizing { for column in columns { column.name.withUnsafeBytes { _ = summarize($0) } } }
        guard summarize(1, UInt64(columns.count)) else { return }
        endpointFilter?.columns = columns
        clientSink.columns(columns)
    }

    func row(_ row: borrowing ResultRow) {
        if let isBinary = capture?.isBinary {
            // A captured binary row has one string, after a header and a bitmap of NULLs.
            return RowFields.forEach(UnsafeRawBufferPointer(rebasing: row.payload.dropFirst(isBinary ? 2 : 0))) {
                capture?.row.append($0.map { String(decoding: $0, as: UTF8.self) })
            }
        }
        guard checksOnlyForNull ? summarize(6, row.payload.first == Self.nullMarker ? 0 : 1) : summarize(row.payload)
        else { return }
        currentRun.rowCount &+= 1
        guard let filtered = endpointFilter?.rewrittenRow(row.payload) else { return clientSink.row(row) }
        filtered.withUnsafeBytes { clientSink.row(ResultRow(payload: $0)) }
    }

    func rows(_ rows: RowPackets) {
        guard capture == nil, endpointFilter == nil, !isMuted, !checksOnlyForNull else {
            return rows.forEach { row(ResultRow(payload: $0)) }
        }
        if isSummarizing, checksRows {
            var checksum: UInt64 = summary.checksum
            rows.forEach { checksum = Digests.xxh3($0, seed: checksum) }
            summary.checksum = checksum
        }
        summary.hasReachedClient = true
        currentRun.rowCount &+= rows.count
        clientSink.rows(rows)
    }

    func piece(_ piece: PayloadChunk) {
        summary.isIncomplete = true
        guard capture == nil, !isMuted else { return }
        if piece.isFirst { currentRun.rowCount &+= 1 }
        clientSink.piece(piece)
    }

    func ended(_ end: ResultEnd) {
        parsingTracker.resultEnded(end)
        guard capture == nil else { return }
        if end.insertID != 0 { summary.insertID = end.insertID }
        hadConditions = end.warningCount > 0
        if end.status?.contains(.noIndexUsed) == true { currentRun.isWithoutIndex = true }
        // The message of an UPDATE has the number of matched rows.
        if isSummarizing { end.infoMessage.withUnsafeBytes { _ = summarize($0) } }
        guard summarize(2 + end.warningCount << 8, end.affectedRows, end.insertID) else { return }
        currentRun.rowCount &+= Int(exactly: end.affectedRows) ?? 0
        guard hasMoreStatements else { return clientSink.ended(end) }
        var continued: ResultEnd = end
        continued.hasMoreResults = true
        clientSink.ended(continued)
    }

    func failed(_ error: ReplyError) {
        if error.code == .node(.connectionLost),
            isSummarizing && !summary.hasReachedClient || holdsRollbacks && error.isRolledBack
        {
            heldError = error
            return
        }
        summary.error = error
        hadConditions = true
        error.message.withUnsafeBytes { _ = summarize($0) }
        let number: UInt64 = if case .database(let number) = error.code { UInt64(number) } else { 0 }
        guard summarize(3, number) else { return }
        currentRun.hasFailed = true
        currentRun.error = error.code
        // ER_PARSE_ERROR
        if error.code == .database(1064) { currentStatement?.discardClassification() }
        clientSink.failed(error)
    }

    func prepared(_ statement: PreparedStatement) {
        guard capture == nil else { return }
        var statement: PreparedStatement = statement
        statement.parsingSettings = parsingTracker.settings
        if summarize(4, 0) { clientSink.prepared(statement) }
    }

    func wantsFile(_ name: [UInt8]) { if summarize(5, 0) { clientSink.wantsFile(name) } }
    func progress(_ report: [UInt8]) { if !isMuted { clientSink.progress(report) } }
    func commandSucceeded(_ fields: [ReplyField]) { clientSink.commandSucceeded(fields) }
    var isFull: Bool { !isMuted && clientSink.isFull }
    var isClientGone: Bool { clientSink.isClientGone }
    var writtenBytes: UInt64 { clientSink.writtenBytes }
}

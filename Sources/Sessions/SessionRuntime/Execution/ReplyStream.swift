import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// Streams a statement's results to its client without buffering them, so that a client that does not read stalls only
/// itself.
///
/// The end of the last result is held back, because the statement's commit may still have to reach a quorum.
final class ReplyStream: ResultSink {
    typealias End = Result<ResultEnd, DatabaseError>

    private static let queryClasses: StatementClasses = [StatementClasses(.read), StatementClasses(.lockingRead)]

    let acceptsPieces = true
    /// Whether the statement is a read, including one that takes locks or calls functions.
    let isReadQuery: Bool
    private(set) var beganNs = EventLoop.nowNanoseconds()
    private(set) var hasSentToClient = false
    /// Whether the database has ended the statement.
    private(set) var isFinished: Bool = false
    /// The last insert ID that a result reported, or 0.
    private(set) var insertID: UInt64 = 0
    /// The GTID of the last commit that a result reported.
    var gtid: GTID?
    private(set) var changedSession = false
    private(set) var hasResultSet: Bool = false
    private(set) var rowCount: UInt64 = 0
    /// Whether an `InsertIDProbe` has read the session's LAST_INSERT_ID() after the statement.
    var hasProbedInsertID: Bool = false
    /// The reply's first value. It is tracked only for a statement that takes or releases a named lock.
    private(set) var lockReply: LockReply?
    private let tracksFirstValue: Bool
    /// While this is set, it receives the results instead of the client.
    var heldResults: HeldResults? { didSet { replies = heldResults ?? client } }

    private let client: any ReplySink
    private var replies: any ReplySink
    private let appliedPosition: AppliedPosition
    /// The statement's connection if it is a write. Used to omit the position from the reply while the transaction is
    /// open.
    private unowned let writingConnection: MariaDBConnection?
    /// Whether a procedure's final status is merged into the end of its last result set, as the text protocol requires.
    private let mergesCallStatus: Bool
    private let writtenBytesAtStart: UInt64
    private let onFinish: (ReplyStream, End) -> Void
    private var isInResultSet = false
    /// The end of a result set, held back until it is known whether another result follows.
    private var pendingResultEnd: ResultEnd?
    private var discardsResults = false

    init(
        _ statement: LocalStatement,
        isDriver: Bool,
        applied: AppliedPosition,
        connection: MariaDBConnection?,
        finished: @escaping (ReplyStream, End) -> Void
    ) {
        client = statement.replies
        replies = statement.replies
        self.appliedPosition = applied
        self.onFinish = finished
        writtenBytesAtStart = statement.replies.writtenBytes
        writingConnection = statement.classification.isWrite ? connection : nil
        mergesCallStatus = !isDriver && statement.classification.sessionFacts.contains(.callsRoutine)
        tracksFirstValue = statement.classification.sessionFacts.contains(.advisoryLock)
        isReadQuery = statement.classification.classes.isSubset(of: Self.queryClasses)
    }

    /// Continues a reply that another sink has begun.
    func takeOver(beganNs: UInt64, isInResultSet: Bool) {
        self.beganNs = beganNs
        self.isInResultSet = isInResultSet
        hasSentToClient = isInResultSet
    }

    var writtenBytes: UInt64 { replies.writtenBytes - writtenBytesAtStart }
    var isFull: Bool { !discardsResults && replies.isFull }

    func columns(_ columns: [ColumnDefinition]) {
        hasResultSet = true
        guard !discardsResults else { return }
        if let pendingResultEnd { send(pendingResultEnd, more: true) }
        hasSentToClient = true
        isInResultSet = true
        replies.columns(columns)
    }

    func row(_ row: borrowing ResultRow) {
        rowCount &+= 1
        if tracksFirstValue { lockReply = LockReply(row: row.payload) }
        if !discardsResults { replies.row(row) }
    }

    func rows(_ rows: RowPackets) {
        guard !tracksFirstValue else { return rows.forEach { row(ResultRow(payload: $0)) } }
        rowCount &+= UInt64(rows.count)
        if !discardsResults { replies.rows(rows) }
    }

    func piece(_ piece: PayloadChunk) {
        if piece.isFirst { rowCount &+= 1 }
        if !discardsResults { replies.piece(piece) }
    }

    func wantsFile(_ name: [UInt8]) { replies.wantsFile(name) }
    func progress(_ report: [UInt8]) { if !discardsResults { replies.progress(report) } }

    func prepared(_ statement: PreparedStatement) {
        guard !discardsResults else { return }
        hasSentToClient = true
        replies.prepared(statement)
    }

    func ended(_ end: ResultEnd) {
        if end.insertID != 0 { insertID = end.insertID }
        gtid = end.position?.gtid ?? gtid
        changedSession = changedSession || end.hasSessionChanged
        if isInResultSet { pendingResultEnd = end }
        guard end.hasMoreResults else { return finish(.success(end)) }
        if !isInResultSet || !mergesCallStatus { send(end, more: true) }
    }

    func failed(_ error: DatabaseError) { finish(.failure(error)) }

    private func finish(_ end: End) {
        isFinished = true
        onFinish(self, end)
    }

    func sendFinalEnd(_ end: ResultEnd) {
        var end = end
        end.warningCount = max(end.warningCount, pendingResultEnd?.warningCount ?? 0)
        send(end, more: false)
    }

    func sendError(_ error: ReplyError) {
        discardsResults = true
        replies.failed(error)
    }

    func discardRemainingResults() { discardsResults = true }

    /// Returns the results that were held back, and sends later ones to the client again.
    func takeHeldResults() -> HeldResults? {
        guard let held = heldResults else { return nil }
        heldResults = nil
        held.statementEnded()
        return held
    }

    /// Adds a position to the result: a committed write's own, the last that a read may have seen, and none for an
    /// uncommitted write.
    private func send(_ end: ResultEnd, more: Bool) {
        isInResultSet = false
        pendingResultEnd = nil
        guard !discardsResults else { return }
        hasSentToClient = true
        var end = end
        end.position =
            gtid.map { Position($0) }
            ?? (writingConnection?.inTransaction == true ? nil : appliedPosition.releasedPosition)
        end.hasMoreResults = more
        replies.ended(end)
    }
}

import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// Streams a statement's results to its client without buffering them, so that a client that does not read stalls only itself.
///
/// The end of the last result is held back, because the statement's commit may still have to reach a quorum.
final class ReplyStream: ResultSink {
    typealias End = Result<ResultEnd, DatabaseError>

    private static let queryClasses: StatementClasses = [StatementClasses(.read), StatementClasses(.lockingRead)]

    let acceptsPieces = true
    /// Whether the statement is a read, including one that takes locks or calls functions.
    let isQuery: Bool
    let beganNs = EventLoop.now()
    private(set) var hasWritten = false
    /// The last insert ID that a result reported, or 0.
    private(set) var insertID: UInt64 = 0
    /// The GTID of the last commit that a result reported.
    var gtid: GTID?
    private(set) var changedSession = false

    private let replies: any ReplySink
    private let applied: AppliedPosition
    /// The statement's connection if it is a write. Used to omit the position from the reply while the transaction is open.
    private unowned let writer: MariaDBConnection?
    /// Whether a procedure's final status is merged into the end of its last result set, as the text protocol requires.
    private let mergesCallStatus: Bool
    private let bytesBefore: UInt64
    private let finished: (ReplyStream, End) -> Void
    private var isInRows = false
    /// The end of a result set, held back until it is known whether another result follows.
    private var heldEnd: ResultEnd?
    private var isDetached = false

    init(
        _ statement: LocalStatement, isDriver: Bool, applied: AppliedPosition, connection: MariaDBConnection?,
        finished: @escaping (ReplyStream, End) -> Void
    ) {
        (replies, self.applied, self.finished, bytesBefore) = (statement.replies, applied, finished, statement.replies.writtenBytes)
        writer = statement.kind.isWrite ? connection : nil
        mergesCallStatus = !isDriver && statement.kind.facts.contains(.callsRoutine) && statement.kind.statementCount == 1
        isQuery = statement.kind.classes.isSubset(of: Self.queryClasses)
    }

    var writtenBytes: UInt64 { replies.writtenBytes - bytesBefore }
    var isFull: Bool { !isDetached && replies.isFull }

    func columns(_ columns: [ColumnDefinition]) {
        guard !isDetached else { return }
        if let heldEnd { send(heldEnd, more: true) }
        (hasWritten, isInRows) = (true, true)
        replies.columns(columns)
    }

    func row(_ row: borrowing ResultRow) { if !isDetached { replies.row(row) } }
    func piece(_ piece: PayloadChunk) { if !isDetached { replies.piece(piece) } }
    func wantsFile(_ name: [UInt8]) { replies.wantsFile(name) }
    func progress(_ report: [UInt8]) { if !isDetached { replies.progress(report) } }

    func prepared(_ statement: PreparedStatement) {
        guard !isDetached else { return }
        hasWritten = true
        replies.prepared(statement)
    }

    func ended(_ end: ResultEnd) {
        if end.insertID != 0 { insertID = end.insertID }
        gtid = end.position?.gtid ?? gtid
        changedSession = changedSession || end.changedSession
        if isInRows { heldEnd = end }
        guard end.more else { return finished(self, .success(end)) }
        if !isInRows || !mergesCallStatus { send(end, more: true) }
    }

    func failed(_ error: DatabaseError) { finished(self, .failure(error)) }

    func close(_ end: ResultEnd) {
        var end = end
        end.warnings = max(end.warnings, heldEnd?.warnings ?? 0)
        send(end, more: false)
    }

    func fail(_ error: ReplyError) {
        isDetached = true
        replies.failed(error)
    }

    func abandon() { isDetached = true }

    /// Adds a position to the result: a committed write's own, the applied position for a read, and none for an uncommitted write.
    private func send(_ end: ResultEnd, more: Bool) {
        (isInRows, heldEnd) = (false, nil)
        guard !isDetached else { return }
        hasWritten = true
        var end = end
        (end.position, end.more) = (gtid.map { Position($0) } ?? (writer?.inTransaction == true ? nil : applied.value), more)
        replies.ended(end)
    }
}

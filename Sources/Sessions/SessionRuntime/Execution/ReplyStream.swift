import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// Streams a statement's results to its client without buffering them, so that a client that does not read stalls only itself.
///
/// It holds back the final end, because the statement's commit may still have to reach a quorum.
final class ReplyStream: ResultSink {
    typealias End = Result<ResultEnd, DatabaseError>

    private static let queryClasses: StatementClasses = [StatementClasses(.read), StatementClasses(.lockingRead)]

    let acceptsPieces = true
    /// Whether the statement only reads, whatever it locks or calls.
    let isQuery: Bool
    let beganNs = EventLoop.now()
    /// Whether the client has part of the reply.
    private(set) var hasWritten = false
    /// The last insert ID that a result reported, or 0.
    private(set) var insertID: UInt64 = 0
    /// The last commit that a result reported.
    var gtid: GTID?
    private(set) var changedSession = false

    private let replies: any ReplySink
    private let applied: AppliedPosition
    /// The connection of a write, whose open transaction has no position yet.
    private unowned let writer: MariaDBConnection?
    /// The text protocol merges a procedure's final status into the end of its last result set.
    private let mergesCallStatus: Bool
    private let bytesBefore: UInt64
    private let finished: (ReplyStream, End) -> Void
    private var isInRows = false
    /// The end of a result set, held until it is known what follows.
    private var heldEnd: ResultEnd?
    /// Whether the rest of the results is discarded.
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

    /// Sends the final end of the reply.
    func close(_ end: ResultEnd) {
        var end = end
        end.warnings = max(end.warnings, heldEnd?.warnings ?? 0)
        send(end, more: false)
    }

    /// Ends the reply with an error.
    func fail(_ error: ReplyError) {
        isDetached = true
        replies.failed(error)
    }

    func abandon() { isDetached = true }

    /// A committed write reports its own position, and a read the applied one. A write in an open transaction reports none.
    private func send(_ end: ResultEnd, more: Bool) {
        (isInRows, heldEnd) = (false, nil)
        guard !isDetached else { return }
        hasWritten = true
        var end = end
        (end.position, end.more) = (gtid.map { Position($0) } ?? (writer?.inTransaction == true ? nil : applied.value), more)
        replies.ended(end)
    }
}

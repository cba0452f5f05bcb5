import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeCore
import StatementGate
import TextProtocol

/// Hands what a statement gives back to its client, as it comes: nothing is gathered, and a client that does not read stops its own statement.
final class ReplyStream: ResultSink {
    /// What the statement's end has to tell apart.
    struct Kind {
        /// A procedure: the status behind its last result set is that result set's end.
        var isCall = false
        /// Within a transaction it has no position yet.
        var isWrite = false
        /// It reads, whatever it locks and calls.
        var isQuery = true

        init() {}

        /// - Parameter isExact: the client is told each result as the server does.
        init(_ what: Classification, isExact: Bool) {
            isCall = !isExact && what.facts.contains(.callsRoutine) && what.statementCount == 1
            isWrite = what.isWrite
            isQuery = what.classes.isSubset(of: [StatementClasses(.read), StatementClasses(.lockingRead)])
        }
    }

    var isQuery: Bool { kind.isQuery }

    enum End {
        case done(ResultSummary)
        case failed(DatabaseError)
    }

    private let replies: any ReplySink
    private let kind: Kind
    /// The position that the end of a read tells; asked for at the end.
    private let applied: () -> Position
    private let inTransaction: () -> Bool
    private let finished: (ReplyStream, End) -> Void
    private var isInRows = false
    /// A result set's end that waits for what follows it.
    private var heldEnd: ResultSummary?
    private(set) var hasWritten = false
    /// The last id that an insert told; 0 for none.
    private(set) var insertID: UInt64 = 0
    /// The last commit that was told of.
    private(set) var gtid: GTID?
    /// The server said of one of the results that the session changed.
    private(set) var changedSession = false
    /// The client has its answer: what still comes is not for it.
    private var isOver = false

    init(
        _ replies: any ReplySink, _ kind: Kind, applied: @escaping () -> Position, inTransaction: @escaping () -> Bool,
        finished: @escaping (ReplyStream, End) -> Void
    ) {
        self.replies = replies
        self.kind = kind
        self.applied = applied
        self.inTransaction = inTransaction
        self.finished = finished
    }

    func columns(_ columns: [ColumnDefinition]) {
        guard !isOver else { return }
        if let held = heldEnd { tell(held, more: true) }
        (hasWritten, isInRows) = (true, true)
        replies.columns(columns)
    }

    func row(_ row: borrowing ResultRow) -> Bool {
        guard !isOver else { return true }
        replies.row(row)
        return !replies.isFull
    }

    var takesPieces: Bool { true }

    func piece(_ piece: PayloadPiece) -> Bool {
        guard !isOver else { return true }
        replies.piece(piece)
        return !replies.isFull
    }

    func prepared(_ statement: PreparedStatement) {
        guard !isOver else { return }
        hasWritten = true
        replies.prepared(statement)
    }

    func wantsFile(_ name: [UInt8]) { replies.wantsFile(name) }

    func progress(_ report: [UInt8]) { if !isOver { replies.progress(report) } }

    func ended(_ summary: ResultSummary) {
        if summary.insertID != 0 { insertID = summary.insertID }
        if let told = summary.gtid { gtid = told }
        if summary.changedSession { changedSession = true }
        if isInRows {
            heldEnd = summary
            if summary.more {
                if !kind.isCall { tell(summary, more: true) }
                return
            }
        } else if summary.more {
            return tell(summary, more: true)
        }
        finished(self, .done(summary))
    }

    /// Tells the end of the reply.
    func close(_ summary: ResultSummary) {
        var summary = summary
        if let held = heldEnd { summary.warnings = max(summary.warnings, held.warnings) }
        tell(summary, more: false)
    }

    private func tell(_ summary: ResultSummary, more: Bool) {
        (isInRows, heldEnd) = (false, nil)
        guard !isOver else { return }
        hasWritten = true
        var end = ResultEnd()
        (end.affected, end.insertID, end.warnings) = (summary.affected, summary.insertID, UInt64(summary.warnings))
        (end.status, end.info, end.position, end.more) = (summary.status, summary.info, position(summary), more)
        end.session = summary.session
        replies.ended(end)
    }

    /// A write's own; a read's is what this node has applied; within a transaction a write has none yet.
    private func position(_ summary: ResultSummary) -> Position? {
        if let gtid = summary.gtid ?? gtid { return Position(gtid) }
        return kind.isWrite && inTransaction() ? nil : applied()
    }

    /// What the statement did was committed behind it.
    func committed(_ gtid: GTID) { self.gtid = gtid }

    func failed(_ error: DatabaseError) { finished(self, .failed(error)) }

    /// Nobody takes the rest of it.
    func abandon() { isOver = true }

    /// Tells an error in the reply's place, or at the end of what was told of it.
    func fail(_ error: ReplyError) {
        isOver = true
        replies.failed(error)
    }
}

package import ClusterModel
package import MySQLProtocol

/// Consecutive statements of one session. They run on the same lane so that their replies stay in order.
package final class LaneJob: ResultSink {
    package struct Statement {
        let sql: [UInt8]
        let form: StatementForm
        let sink: any ResultSink<DatabaseError>

        package init(_ sql: [UInt8], as form: StatementForm = .text, _ sink: any ResultSink<DatabaseError>) {
            self.sql = sql
            self.form = form
            self.sink = sink
        }
    }

    let statements: [Statement]
    private var answeredCount = 0
    let onNoConnection: (PoolError) -> Void
    /// Called when a statement completes, before its sink is notified.
    var onStatementCompleted: (() -> Void)?
    package private(set) var stalledStatementIndex: Int?
    /// Whether the lane was idle when the job started, so that the first statement's latency includes no queueing.
    package internal(set) var startedOnIdleLane = false
    private(set) var isAbandoned = false
    /// The connection to resume after a sink has paused the rows.
    var connection: MariaDBConnection?
    package var connectionID: UInt? { connection?.connectionID }

    package init(_ statements: [Statement], refused: @escaping (PoolError) -> Void) {
        self.statements = statements
        self.onNoConnection = refused
    }

    func recordStall() { stalledStatementIndex = answeredCount }

    /// Records that no client waits for the job. If the job stalls its lane, its statement is killed in the database.
    package func abandon() { isAbandoned = true }

    /// Resumes delivery after the sink paused it.
    package func resume() { connection?.resume() }

    private var sink: any ResultSink<DatabaseError> { statements[answeredCount].sink }

    package func columns(_ columns: [ColumnDefinition]) { sink.columns(columns) }

    package func row(_ row: borrowing ResultRow) { sink.row(row) }
    package var isFull: Bool { answeredCount < statements.count && sink.isFull }

    package var acceptsPieces: Bool { sink.acceptsPieces }

    package func piece(_ piece: PayloadChunk) { sink.piece(piece) }

    package func ended(_ summary: ResultEnd) {
        // The statement was not a plain read, so the connection can no longer serve as a lane.
        if summary.hasSessionChanged || summary.position != nil { connection?.residue.needsReset = true }
        let sink = sink
        if !summary.hasMoreResults { finishStatement() }
        sink.ended(summary)
    }

    package func failed(_ error: DatabaseError) {
        let sink = sink
        finishStatement()
        sink.failed(error)
    }

    private func finishStatement() {
        let whenOver = self.onStatementCompleted
        answeredCount += 1
        if answeredCount == statements.count {
            self.onStatementCompleted = nil
            connection = nil
        }
        whenOver?()
    }
}

/// Discards the reply to a statement that was rerun on another lane.
final class DroppedReply: ResultSink {
    private let onCompleted: () -> Void
    init(over: @escaping () -> Void) { self.onCompleted = over }

    var acceptsPieces: Bool { true }
    func ended(_ summary: ResultEnd) { if !summary.hasMoreResults { onCompleted() } }
    func failed(_ error: DatabaseError) { onCompleted() }
}

package import ClusterModel
package import MySQLProtocol

/// One row, valid only during the call that receives it.
package struct ResultRow {
    /// The row in the server's wire format.
    package let payload: UnsafeRawBufferPointer

    package init(payload: UnsafeRawBufferPointer) { self.payload = payload }

    /// Calls `body` with each field in turn, passing nil for SQL NULL.
    @inline(__always)
    package func forEachField(_ body: (UnsafeRawBufferPointer?) -> Void) { RowFields.forEach(payload, body) }
}

/// Receives the reply to a statement. Every stage from the database connection to the client's front end implements
/// this protocol.
package protocol ResultSink<Failure>: AnyObject {
    associatedtype Failure: Error

    /// Called at the start of a result set.
    func columns(_ columns: [ColumnDefinition])
    func row(_ row: borrowing ResultRow)
    /// Receives several rows at once. A connection passes them only to a sink that `acceptsPieces`.
    func rows(_ rows: RowPackets)
    /// Receives a piece of a row that is too large for one iteration of the event loop.
    func piece(_ piece: PayloadChunk)
    /// Whether the sink accepts large rows in pieces. Otherwise it receives them whole.
    var acceptsPieces: Bool { get }
    /// Whether the producer must pause until it is resumed.
    var isFull: Bool { get }
    /// Receives the parameters and columns of a prepared statement. `ended` follows.
    func prepared(_ statement: PreparedStatement)
    /// Called when the statement requests a file from the client. The statement's result follows.
    func wantsFile(_ name: [UInt8])
    /// Receives the server's raw progress report for a long statement.
    func progress(_ report: [UInt8])
    /// Called at the end of each result. The result had a result set if `columns` was called before.
    func ended(_ end: ResultEnd)
    /// Called if the statement fails. No further calls follow.
    func failed(_ error: Failure)
}

extension ResultSink {
    package func columns(_ columns: [ColumnDefinition]) {}
    package func row(_ row: borrowing ResultRow) {}
    package func rows(_ rows: RowPackets) { rows.forEach { row(ResultRow(payload: $0)) } }
    package func piece(_ piece: PayloadChunk) {}
    package var acceptsPieces: Bool { false }
    package var isFull: Bool { false }
    package func prepared(_ statement: PreparedStatement) {}
    package func wantsFile(_ name: [UInt8]) {}
    package func progress(_ report: [UInt8]) {}
}

package import ClusterModel
import EventLoop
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

/// The status at the end of one result of a statement.
package struct ResultSummary: Sendable {
    /// The number of affected rows. Zero for a result set.
    package var affected: UInt64 = 0
    package var insertID: UInt64 = 0
    package var warnings: UInt32 = 0
    package var status: ServerStatus = []
    /// The server's human-readable info string.
    package var info: [UInt8] = []
    /// The GTID of the statement's commit.
    package var gtid: GTID?
    /// Whether the server reported a change of session state.
    package var changedSession = false
    /// The raw session tracking data from the server's packet.
    package var session: [UInt8] = []
    /// Whether another result of the same request follows.
    package var more = false
}

/// Receives the reply to a statement.
package protocol ResultSink: AnyObject {
    /// Called at the start of a result set.
    func columns(_ columns: [ColumnDefinition])
    /// Receives a row. Returns false to pause until the connection's `resume()`.
    func row(_ row: borrowing ResultRow) -> Bool
    /// Receives a piece of a row that is too large for one iteration of the event loop. Returns false to pause.
    func piece(_ piece: PayloadPiece) -> Bool
    /// Whether the sink accepts large rows in pieces. Otherwise it receives them whole.
    var takesPieces: Bool { get }
    /// Receives the parameters and columns of a prepared statement. `ended` follows.
    func prepared(_ statement: PreparedStatement)
    /// Called when the statement requests a file, to be sent with `MariaDBConnection.send(file:)`. The statement's result follows.
    func wantsFile(_ name: [UInt8])
    /// Receives the server's raw progress report for a long statement.
    func progress(_ report: [UInt8])
    /// Called at the end of each result. The result had a result set if `columns` was called before.
    func ended(_ summary: ResultSummary)
    /// Called if the statement fails. No further calls follow.
    func failed(_ error: DatabaseError)
}

extension ResultSink {
    package func piece(_ piece: PayloadPiece) -> Bool { true }
    package var takesPieces: Bool { false }
    package func prepared(_ statement: PreparedStatement) {}
    package func wantsFile(_ name: [UInt8]) {}
    package func progress(_ report: [UInt8]) {}
}

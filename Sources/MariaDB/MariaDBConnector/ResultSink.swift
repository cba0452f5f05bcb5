package import ClusterModel
import EventLoop
package import MySQLProtocol

/// One row, valid during the call it is handed over in.
package struct ResultRow {
    /// In the database's own form.
    package let payload: UnsafeRawBufferPointer

    package init(payload: UnsafeRawBufferPointer) { self.payload = payload }

    /// Calls `body` with each field in turn; nil for SQL NULL.
    @inline(__always)
    package func forEachField(_ body: (UnsafeRawBufferPointer?) -> Void) { RowFields.forEach(payload, body) }
}

/// How one result of a statement ended.
package struct ResultSummary: Sendable {
    /// Rows changed; of a result set, nothing.
    package var affected: UInt64 = 0
    package var insertID: UInt64 = 0
    package var warnings: UInt32 = 0
    package var status: ServerStatus = []
    /// What it did, in words.
    package var info: [UInt8] = []
    /// What the statement's commit was given.
    package var gtid: GTID?
    /// The server says that something of the session changed.
    package var changedSession = false
    /// What the server told of that, as it stands in its packet.
    package var session: [UInt8] = []
    /// Another result of the same request follows.
    package var more = false
}

/// Takes what a statement gives back.
package protocol ResultSink: AnyObject {
    /// A result set begins.
    func columns(_ columns: [ColumnDefinition])
    /// A row; false asks for a pause, until the connection's `resume()`.
    func row(_ row: borrowing ResultRow) -> Bool
    /// A piece of a row that is too large to be handed over in one turn of the loop; false asks for a pause.
    func piece(_ piece: PayloadPiece) -> Bool
    /// Whether it takes large rows piece by piece; else it is given them whole.
    var takesPieces: Bool { get }
    /// The statement is prepared: what it takes and gives. Its end follows.
    func prepared(_ statement: PreparedStatement)
    /// The statement reads a file, which `MariaDBConnection.send(file:)` hands over; its end follows.
    func wantsFile(_ name: [UInt8])
    /// How far a long statement is, as the server told it.
    func progress(_ report: [UInt8])
    /// A result ended: a result set when `columns` came before it, else a statement without one.
    func ended(_ summary: ResultSummary)
    /// The statement failed; nothing follows.
    func failed(_ error: DatabaseError)
}

extension ResultSink {
    package func piece(_ piece: PayloadPiece) -> Bool { true }
    package var takesPieces: Bool { false }
    package func prepared(_ statement: PreparedStatement) {}
    package func wantsFile(_ name: [UInt8]) {}
    package func progress(_ report: [UInt8]) {}
}

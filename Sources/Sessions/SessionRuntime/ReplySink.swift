package import ClusterModel
import EventLoop
package import MariaDBConnector
package import MySQLProtocol
package import TextProtocol

/// How one result of a request ended: a result set, or a statement without one.
package struct ResultEnd: Equatable, Sendable {
    /// Rows changed; of a result set, nothing.
    package var affected: UInt64 = 0
    /// The first AUTO_INCREMENT value that the statement made; 0 for none.
    package var insertID: UInt64 = 0
    package var warnings: UInt64 = 0
    /// nil: the session stands as it did, for the node answered by itself.
    package var status: ServerStatus?
    /// What it did, in the server's words.
    package var info: [UInt8] = []
    /// Of a write its own position, of a read the one that the answering node has applied; nil: within a transaction a write has none yet.
    package var position: Position?
    /// What the server told of the session's changes, as it stands in its packet.
    package var session: [UInt8] = []
    /// Another result of the same request follows.
    package var more = false

    package init() {}
}

/// Takes the replies to a client's requests, in their order, as the database gave them: what a front end writes in its own form.
package protocol ReplySink: AnyObject {
    /// A result set begins.
    func columns(_ columns: [ColumnDefinition])
    func row(_ row: borrowing ResultRow)
    /// A piece of a row that is too large to be handed over at once.
    func piece(_ piece: PayloadPiece)
    /// A statement is prepared; its end follows.
    func prepared(_ statement: PreparedStatement)
    /// The statement reads a file, which the client is to send: `ClientSession.take(file:)`.
    func wantsFile(_ name: [UInt8])
    /// How far a long statement is, as the server told it.
    func progress(_ report: [UInt8])
    /// A result is through: a result set where `columns` came before it.
    func ended(_ end: ResultEnd)
    /// An error in a result's place, or at the end of what came of one.
    func failed(_ error: ReplyError)
    /// A command is done.
    func done(_ fields: [ReplyField])

    /// What is given now would only pile up; the front end tells when it is over.
    var isFull: Bool { get }
    /// Nothing more reaches the client.
    var isOver: Bool { get }
    /// Bytes of replies since the beginning.
    var writtenBytes: UInt64 { get }
}

extension ReplySink {
    package func prepared(_ statement: PreparedStatement) {}
    package func wantsFile(_ name: [UInt8]) {}
    package func progress(_ report: [UInt8]) {}

    /// A whole result set that the node itself makes up; nil is NULL.
    package func table(_ columns: [String], _ rows: [[String?]], position: Position? = nil) {
        self.columns(columns.map { ColumnDefinition(text: $0) })
        for row in rows { RowFields.payload(of: row.map { $0.map { Array($0.utf8) } }).withUnsafeBytes { self.row(ResultRow(payload: $0)) } }
        var end = ResultEnd()
        end.position = position
        ended(end)
    }
}

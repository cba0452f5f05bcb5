import ClusterModel
import MariaDBConnector
import MySQLProtocol
import SessionMachine

/// Asks for LAST_INSERT_ID() in the same write as an INSERT, which saves a round trip. See `StateReader` for why the
/// node must ask.
final class InsertIDProbe: ResultSink {
    private static let sql: [UInt8] = Array("VALUES (CAST(LAST_INSERT_ID() AS BINARY)) LIMIT 1".utf8)

    private var value: UInt64?
    /// The server may report an earlier statement's commit only now, if that statement has failed.
    private(set) var gtid: GTID?
    private var isAnswered: Bool = false
    private var next: (() -> Void)?

    func send(on connection: MariaDBConnection) { connection.execute(Self.sql, self) }

    func whenAnswered(_ body: @escaping () -> Void) { if isAnswered { body() } else { next = body } }

    /// Gives the session the value, and the `ROW_COUNT()` that the query has overwritten. Returns false if the query
    /// has failed.
    ///
    /// - Parameter affectedRows: the INSERT's count, or nil if it has failed.
    func record(affectedRows: UInt64?, in scope: SessionScope, _ connection: MariaDBConnection) -> Bool {
        scope.localState.saveRowCount(affectedRows.map { Int64(clamping: $0) } ?? -1)
        guard let value else { return false }
        scope.localState.insertIDReported(value)
        connection.session.insertID = value
        return true
    }

    func row(_ row: borrowing ResultRow) {
        row.forEachField { value = $0.flatMap { UInt64(String(decoding: $0, as: UTF8.self)) } }
    }

    func ended(_ end: ResultEnd) {
        gtid = end.position?.gtid
        finish()
    }

    func failed(_ error: DatabaseError) {
        value = nil
        finish()
    }

    private func finish() {
        isAnswered = true
        next.take()?()
    }
}

import ClusterModel
import MariaDBConnector
import MySQLProtocol

/// Stores the parts of a reply that its client must not see yet. The owner limits `byteCount`.
final class ResultBuffer: ResultSink {
    typealias Part = (any ReplySink) -> Void

    /// A caller may hold this much, and one more part.
    static let bytesMax: Int = 256 << 10
    private static let partOverheadBytes: Int = 64

    private var parts: [Part] = []
    private(set) var byteCount: Int = 0

    var isEmpty: Bool { parts.isEmpty }
    var isFull: Bool { byteCount >= Self.bytesMax }

    func release(to client: any ReplySink) {
        let released: [Part] = parts
        parts = []
        byteCount = 0
        for part in released { part(client) }
    }

    private func store(bytes: Int = 0, _ part: @escaping Part) {
        parts.append(part)
        byteCount += bytes + Self.partOverheadBytes
    }

    func columns(_ columns: [ColumnDefinition]) { store { $0.columns(columns) } }
    func ended(_ end: ResultEnd) { store { $0.ended(end) } }
    func failed(_ error: ReplyError) { store { $0.failed(error) } }
    func prepared(_ statement: PreparedStatement) { store { $0.prepared(statement) } }
    func wantsFile(_ name: [UInt8]) { store { $0.wantsFile(name) } }

    func row(_ row: borrowing ResultRow) {
        let copy: [UInt8] = Array(row.payload)
        store(bytes: copy.count) { client in copy.withUnsafeBytes { client.row(ResultRow(payload: $0)) } }
    }

    func piece(_ piece: PayloadChunk) {
        let copy: [UInt8] = Array(piece.bytes)
        store(bytes: copy.count) {
            [length = piece.packetBytes, isFirst = piece.isFirst, isLast = piece.isLast] client in
            copy.withUnsafeBytes {
                client.piece(PayloadChunk(bytes: $0, packetBytes: length, isFirst: isFirst, isLast: isLast))
            }
        }
    }
}

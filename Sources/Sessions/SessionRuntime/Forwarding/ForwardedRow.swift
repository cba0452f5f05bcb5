import MariaDBConnector
import MySQLProtocol

/// Reassembles a large row that the master sends in chunks. If the master fails in the middle of the row, the client has received none of
/// it and can still be sent an error.
struct ForwardedRow {
    /// A longer row is streamed to the client. The buffered bytes all belong to the row's first packet.
    private static let heldBytesMax = 4 << 20

    private var held: [UInt8] = []
    private var packetBytes = 0
    private var isPassing = false

    mutating func take(_ piece: PayloadChunk, into replies: any ReplySink) {
        if piece.isFirst { self = ForwardedRow() }
        if isPassing { return replies.piece(piece) }
        if piece.isFirst { packetBytes = piece.packetBytes ?? 0 }
        held.append(contentsOf: piece.bytes)
        if piece.isLast {
            let row = held
            held = []
            row.withUnsafeBytes { replies.row(ResultRow(payload: $0)) }
        } else if held.count > Self.heldBytesMax {
            let first = held
            (held, isPassing) = ([], true)
            first.withUnsafeBytes { replies.piece(PayloadChunk(bytes: $0, packetBytes: packetBytes, isFirst: true, isLast: false)) }
        }
    }
}

import MariaDBConnector
import MySQLProtocol

/// A large row of a reply that is forwarded, of which the master's node sends pieces: held until it is whole, so that an error can follow the row before it where
/// the master goes.
struct ForwardedRow {
    /// A longer one goes to the client as it comes. All of that is in the first packet of the row.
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

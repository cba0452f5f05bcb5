import MariaDBConnector
import MySQLProtocol

/// Reassembles a large row that the master sends in chunks. If the master fails in the middle of the row, the client
/// has received none of it and can still be sent an error.
struct ForwardedRow {
    /// A longer row is streamed to the client. The buffered bytes all belong to the row's first packet.
    private static let bufferedBytesMax = 4 << 20

    private var bufferedBytes: [UInt8] = []
    private var firstPacketBytes = 0
    private var isStreamingToClient = false

    mutating func relayChunk(_ piece: PayloadChunk, into replies: any ReplySink) {
        if piece.isFirst { self = ForwardedRow() }
        if isStreamingToClient { return replies.piece(piece) }
        if piece.isFirst { firstPacketBytes = piece.packetBytes ?? 0 }
        bufferedBytes.append(contentsOf: piece.bytes)
        if piece.isLast {
            let row = bufferedBytes
            bufferedBytes = []
            row.withUnsafeBytes { replies.row(ResultRow(payload: $0)) }
        } else if bufferedBytes.count > Self.bufferedBytesMax {
            let first = bufferedBytes
            bufferedBytes = []
            isStreamingToClient = true
            first.withUnsafeBytes {
                replies.piece(PayloadChunk(bytes: $0, packetBytes: firstPacketBytes, isFirst: true, isLast: false))
            }
        }
    }
}

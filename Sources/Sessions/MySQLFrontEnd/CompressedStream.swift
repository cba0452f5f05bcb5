import Digests
import EventLoop
import MySQLProtocol

/// The compression layer that carries the protocol's packets. A frame's header has its length and its uncompressed length (0 if not compressed).
///
/// Source: https://mariadb.com/kb/en/0-packet/#compressed-packet
final class CompressedStream: TurnEndWork {
    private static let headBytes = 7

    private let channel: Channel
    private var input: [UInt8] = []
    private var output: [UInt8] = []
    private var sequence: UInt8 = 0
    private var isWaiting = false

    init(_ channel: Channel) { self.channel = channel }

    // MARK: From the client

    /// Calls `body` with the content of each complete frame. Returns false if the stream is corrupt or inflates to more than `bytesMax`.
    func take(_ bytes: UnsafeRawBufferPointer, bytesMax: Int, _ body: (UnsafeRawBufferPointer) -> Void) -> Bool {
        input.append(contentsOf: bytes)
        var (start, room) = (0, bytesMax)
        while input.count - start >= Self.headBytes {
            let count = length(at: start), whole = length(at: start + 4)
            let end = start + Self.headBytes + count
            guard input.count >= end else { break }
            // The reply's frames continue the sequence numbers of the request's.
            sequence = input[start + 3] &+ 1
            let piece = Array(input[start + Self.headBytes..<end])
            start = end
            if whole == 0 {
                piece.withUnsafeBytes(body)
            } else {
                room -= whole
                guard room >= 0, let plain = Compression.inflated(piece, count: whole) else { return false }
                plain.withUnsafeBytes(body)
            }
        }
        if start > 0 { input = Array(input[start...]) }
        return true
    }

    /// The buffered size of an incomplete frame.
    var heldBytes: Int { input.count }

    private func length(at offset: Int) -> Int { Int(input[offset]) | Int(input[offset + 1]) << 8 | Int(input[offset + 2]) << 16 }

    // MARK: To the client

    /// Buffers output until the end of the current event loop iteration, so that many small packets share one frame.
    func write(_ fill: (inout [UInt8]) -> Void) {
        fill(&output)
        if output.count >= 1 << 18 { flush() }
        guard !isWaiting else { return }
        isWaiting = true
        channel.loop.atTurnEnd(self)
    }

    func turnEnded() {
        isWaiting = false
        flush()
    }

    func flush() {
        var rest = output[...]
        while !rest.isEmpty {
            let piece = Array(rest.prefix(Packet.payloadBytesMax))
            rest = rest.dropFirst(piece.count)
            let packed = piece.withUnsafeBytes { Compression.deflated($0) }
            channel.write { out in
                PacketWriter.head(bytes: packed?.count ?? piece.count, sequence: &sequence, into: &out)
                let whole = packed == nil ? 0 : piece.count
                out.append(contentsOf: [
                    UInt8(truncatingIfNeeded: whole), UInt8(truncatingIfNeeded: whole >> 8), UInt8(truncatingIfNeeded: whole >> 16),
                ])
                out.append(contentsOf: packed ?? piece)
            }
        }
        output = []
    }
}

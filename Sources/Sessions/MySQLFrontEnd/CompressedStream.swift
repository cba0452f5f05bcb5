import Digests
import EventLoop
import MySQLProtocol

/// The protocol's compression, below its packets: pieces of the stream, each with its length, and its length before it was compressed; 0 there: it was not.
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

    /// Calls `body` with what it sent, as much as is whole; false where that is no compressed stream, or inflates to more than `bytesMax`.
    func take(_ bytes: UnsafeRawBufferPointer, bytesMax: Int, _ body: (UnsafeRawBufferPointer) -> Void) -> Bool {
        input.append(contentsOf: bytes)
        var (start, room) = (0, bytesMax)
        while input.count - start >= Self.headBytes {
            let count = length(at: start), whole = length(at: start + 4)
            let end = start + Self.headBytes + count
            guard input.count >= end else { break }
            // A request's first piece begins its reply's numbers.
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

    /// Of a piece that is not whole yet.
    var heldBytes: Int { input.count }

    private func length(at offset: Int) -> Int { Int(input[offset]) | Int(input[offset + 1]) << 8 | Int(input[offset + 2]) << 16 }

    // MARK: To the client

    /// Gathers until the turn's end: many small packets make one piece.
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

import Digests
import EventLoop
import MySQLProtocol

/// The compression layer that carries the protocol's packets. A frame's header has its length and its uncompressed
/// length (0 if not compressed).
///
/// Source: https://mariadb.com/kb/en/0-packet/#compressed-packet
final class CompressedStream: IterationEndWork {
    private static let frameHeaderBytes = 7

    private let channel: Channel
    private var inputBuffer: [UInt8] = []
    private var outputBuffer: [UInt8] = []
    private var sequence: UInt8 = 0
    private var isFlushScheduled = false

    init(_ channel: Channel) { self.channel = channel }

    // MARK: From the client

    /// Calls `body` with the content of each complete frame. Returns false if the stream is corrupt or inflates to more
    /// than `bytesMax`.
    func decompress(_ bytes: UnsafeRawBufferPointer, bytesMax: Int, _ body: (UnsafeRawBufferPointer) -> Void) -> Bool {
        inputBuffer.append(contentsOf: bytes)
        var start = 0
        var room = bytesMax
        while inputBuffer.count - start >= Self.frameHeaderBytes {
            let count = readLengthField(at: start), whole = readLengthField(at: start + 4)
            let end = start + Self.frameHeaderBytes + count
            guard inputBuffer.count >= end else { break }
            // The reply's frames continue the sequence numbers of the request's.
            sequence = inputBuffer[start + 3] &+ 1
            let piece = Array(inputBuffer[start + Self.frameHeaderBytes..<end])
            start = end
            if whole == 0 {
                piece.withUnsafeBytes(body)
            } else {
                room -= whole
                guard room >= 0, let plain = Compression.inflated(piece, count: whole) else { return false }
                plain.withUnsafeBytes(body)
            }
        }
        if start > 0 { inputBuffer = Array(inputBuffer[start...]) }
        return true
    }

    /// The buffered size of an incomplete frame.
    var bufferedInputBytes: Int { inputBuffer.count }

    private func readLengthField(at offset: Int) -> Int {
        Int(inputBuffer[offset]) | Int(inputBuffer[offset + 1]) << 8 | Int(inputBuffer[offset + 2]) << 16
    }

    // MARK: To the client

    /// Buffers output until the end of the current event loop iteration, so that many small packets share one frame.
    func write(_ fill: (inout [UInt8]) -> Void) {
        fill(&outputBuffer)
        if outputBuffer.count >= 1 << 18 { flush() }
        guard !isFlushScheduled else { return }
        isFlushScheduled = true
        channel.loop.runAtIterationEnd(self)
    }

    func loopIterationEnded() {
        isFlushScheduled = false
        flush()
    }

    func flush() {
        var rest = outputBuffer[...]
        while !rest.isEmpty {
            let piece = Array(rest.prefix(Packet.payloadBytesMax))
            rest = rest.dropFirst(piece.count)
            let packed = piece.withUnsafeBytes { Compression.deflated($0) }
            channel.write { out in
                PacketWriter.appendHeader(bytes: packed?.count ?? piece.count, sequence: &sequence, into: &out)
                let whole = packed == nil ? 0 : piece.count
                out.append(contentsOf: [
                    UInt8(truncatingIfNeeded: whole), UInt8(truncatingIfNeeded: whole >> 8),
                    UInt8(truncatingIfNeeded: whole >> 16),
                ])
                out.append(contentsOf: packed ?? piece)
            }
        }
        outputBuffer = []
    }
}

/// Frames payloads as packets.
package enum PacketWriter {
    /// Frames `payload`, prefixed by `lead` if given, and appends it to `output`. Increments `sequence` for each packet.
    ///
    /// A payload of 16 MiB - 1 or more is split into several packets. The last is always shorter than that, and may be empty.
    package static func frame(lead: UInt8? = nil, _ payload: UnsafeRawBufferPointer, sequence: inout UInt8, into output: inout [UInt8]) {
        var packets = StreamingPacketWriter(payloadBytes: payload.count + (lead == nil ? 0 : 1))
        if let lead { withUnsafeBytes(of: lead) { packets.append($0, sequence: &sequence, into: &output) } }
        packets.append(payload, sequence: &sequence, into: &output)
    }

    /// Appends the header of a packet whose payload has length `bytes`.
    package static func appendHeader(bytes: Int, sequence: inout UInt8, into output: inout [UInt8]) {
        output.append(UInt8(truncatingIfNeeded: bytes))
        output.append(UInt8(truncatingIfNeeded: bytes >> 8))
        output.append(UInt8(truncatingIfNeeded: bytes >> 16))
        output.append(sequence)
        sequence &+= 1
    }

    /// Appends a binlog event in dump format, prefixed by a zero byte.
    package static func appendBinlogEvent(_ event: UnsafeRawBufferPointer, sequence: inout UInt8, into output: inout [UInt8]) {
        frame(lead: 0, event, sequence: &sequence, into: &output)
    }

    /// Returns `payload` framed as one or more packets.
    package static func framed(_ payload: [UInt8], sequence: UInt8) -> [UInt8] {
        var output: [UInt8] = []
        var sequence = sequence
        payload.withUnsafeBytes { frame($0, sequence: &sequence, into: &output) }
        return output
    }
}

/// Frames one payload of known length whose bytes arrive in chunks.
package struct StreamingPacketWriter: Sendable {
    /// The number of payload bytes that belong to packets not yet started.
    private var bytesAfterPacket: Int
    /// The number of bytes remaining in the current packet.
    private var bytesLeftInPacket = 0
    private var isLastPacket = false

    package init(payloadBytes: Int) { bytesAfterPacket = payloadBytes }

    /// Appends the payload's next bytes to `output`, inserting packet headers where needed.
    package mutating func append(_ bytes: UnsafeRawBufferPointer, sequence: inout UInt8, into output: inout [UInt8]) {
        var rest = bytes
        while !rest.isEmpty || (bytesLeftInPacket == 0 && bytesAfterPacket == 0 && !isLastPacket) {
            if bytesLeftInPacket == 0 { beginPacket(&sequence, &output) }
            let piece = rest.prefix(bytesLeftInPacket)
            output.append(contentsOf: UnsafeRawBufferPointer(rebasing: piece))
            bytesLeftInPacket -= piece.count
            rest = UnsafeRawBufferPointer(rebasing: rest[piece.endIndex...])
        }
    }

    private mutating func beginPacket(_ sequence: inout UInt8, _ output: inout [UInt8]) {
        bytesLeftInPacket = min(bytesAfterPacket, Packet.payloadBytesMax)
        bytesAfterPacket -= bytesLeftInPacket
        isLastPacket = bytesLeftInPacket < Packet.payloadBytesMax
        PacketWriter.appendHeader(bytes: bytesLeftInPacket, sequence: &sequence, into: &output)
    }
}

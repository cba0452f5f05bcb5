/// Frames payloads as packets.
package enum PacketWriter {
    /// Frames `payload`, prefixed by `lead` if given, and appends it to `output`. Increments `sequence` for each
    /// packet.
    ///
    /// A payload of 16 MiB - 1 or more is split into several packets. The last is always shorter than that, and may be
    /// empty.
    package static func frame(
        lead: UInt8? = nil,
        _ payload: UnsafeRawBufferPointer,
        sequence: inout UInt8,
        into output: inout [UInt8]
    ) {
        let bytes: Int = payload.count + (lead == nil ? 0 : 1)
        if bytes < Packet.payloadBytesMax {
            appendHeader(bytes: bytes, sequence: &sequence, into: &output)
            if let lead { output.append(lead) }
            return output.append(bytes: payload)
        }
        var packets = StreamingPacketWriter(payloadBytes: bytes)
        if let lead { withUnsafeBytes(of: lead) { packets.append($0, sequence: &sequence, into: &output) } }
        packets.append(payload, sequence: &sequence, into: &output)
    }

    /// Frames the payload that `fill` appends to `output`. A payload that fits one packet is not copied.
    package static func frame(sequence: inout UInt8, into output: inout [UInt8], _ fill: (inout [UInt8]) -> Void) {
        let start: Int = output.count
        appendHeader(bytes: 0, sequence: &sequence, into: &output)
        fill(&output)
        let length: Int = output.count - start - Packet.headerBytes
        guard length < Packet.payloadBytesMax else {
            let payload: [UInt8] = Array(output.suffix(length))
            output.removeSubrange(start...)
            sequence &-= 1
            return payload.withUnsafeBytes { frame($0, sequence: &sequence, into: &output) }
        }
        output.withUnsafeMutableBytes {
            for index in 0..<3 { $0[start + index] = UInt8(truncatingIfNeeded: length >> (8 * index)) }
        }
    }

    /// Frames a client's command. The ID of a prepared statement precedes the payload, if it is given.
    package static func frame(
        command: UInt8,
        statementID: UInt32?,
        _ payload: UnsafeRawBufferPointer,
        into output: inout [UInt8]
    ) {
        var sequence: UInt8 = 0
        guard let statementID else { return frame(lead: command, payload, sequence: &sequence, into: &output) }
        var packets: StreamingPacketWriter = StreamingPacketWriter(payloadBytes: 5 + payload.count)
        withUnsafeBytes(of: (UInt64(statementID) << 8 | UInt64(command)).littleEndian) {
            packets.append(UnsafeRawBufferPointer(rebasing: $0[..<5]), sequence: &sequence, into: &output)
        }
        packets.append(payload, sequence: &sequence, into: &output)
    }

    /// Appends the header of a packet whose payload has length `bytes`.
    package static func appendHeader(bytes: Int, sequence: inout UInt8, into output: inout [UInt8]) {
        output.append(littleEndian: UInt32(truncatingIfNeeded: bytes) & 0xff_ffff | UInt32(sequence) << 24)
        sequence &+= 1
    }

    /// Appends a binlog event in dump format, prefixed by a zero byte.
    package static func appendBinlogEvent(
        _ event: UnsafeRawBufferPointer,
        sequence: inout UInt8,
        into output: inout [UInt8]
    ) {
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
            output.append(bytes: UnsafeRawBufferPointer(rebasing: piece))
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

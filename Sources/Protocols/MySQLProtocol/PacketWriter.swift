/// Frames payloads as packets.
package enum PacketWriter {
    /// Appends `payload` to `output`, after the byte `lead` if there is one; `sequence` counts on with every packet.
    ///
    /// A payload of 16 MiB - 1 or more goes into several packets, of which the last is shorter than that, if need be empty.
    package static func frame(lead: UInt8? = nil, _ payload: UnsafeRawBufferPointer, sequence: inout UInt8, into output: inout [UInt8]) {
        var packets = PacketsUnderWay(payloadBytes: payload.count + (lead == nil ? 0 : 1))
        if let lead { withUnsafeBytes(of: lead) { packets.append($0, sequence: &sequence, into: &output) } }
        packets.append(payload, sequence: &sequence, into: &output)
    }

    /// What stands before a packet's `bytes`.
    package static func head(bytes: Int, sequence: inout UInt8, into output: inout [UInt8]) {
        output.append(UInt8(truncatingIfNeeded: bytes))
        output.append(UInt8(truncatingIfNeeded: bytes >> 8))
        output.append(UInt8(truncatingIfNeeded: bytes >> 16))
        output.append(sequence)
        sequence &+= 1
    }

    /// Appends a binlog event as a dump sends it: after a zero byte.
    package static func event(_ event: UnsafeRawBufferPointer, sequence: inout UInt8, into output: inout [UInt8]) {
        frame(lead: 0, event, sequence: &sequence, into: &output)
    }

    /// `payload` as packets of its own.
    package static func framed(_ payload: [UInt8], sequence: UInt8) -> [UInt8] {
        var output: [UInt8] = []
        var sequence = sequence
        payload.withUnsafeBytes { frame($0, sequence: &sequence, into: &output) }
        return output
    }
}

/// The packets of one payload whose bytes come piece by piece.
package struct PacketsUnderWay: Sendable {
    /// Of the payload, in packets that have not begun.
    private var payloadLeft: Int
    /// Of the packet at hand.
    private var packetLeft = 0
    /// The packet at hand is the payload's last.
    private var isLast = false

    package init(payloadBytes: Int) { payloadLeft = payloadBytes }

    /// Appends the payload's next bytes to `output`, and the packets' heads as they are due.
    package mutating func append(_ bytes: UnsafeRawBufferPointer, sequence: inout UInt8, into output: inout [UInt8]) {
        var rest = bytes
        while !rest.isEmpty || (packetLeft == 0 && payloadLeft == 0 && !isLast) {
            if packetLeft == 0 { beginPacket(&sequence, &output) }
            let piece = rest.prefix(packetLeft)
            output.append(contentsOf: UnsafeRawBufferPointer(rebasing: piece))
            packetLeft -= piece.count
            rest = UnsafeRawBufferPointer(rebasing: rest[piece.endIndex...])
        }
    }

    private mutating func beginPacket(_ sequence: inout UInt8, _ output: inout [UInt8]) {
        packetLeft = min(payloadLeft, Packet.payloadBytesMax)
        payloadLeft -= packetLeft
        isLast = packetLeft < Packet.payloadBytesMax
        PacketWriter.head(bytes: packetLeft, sequence: &sequence, into: &output)
    }
}

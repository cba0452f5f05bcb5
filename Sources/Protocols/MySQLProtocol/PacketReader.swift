/// Why a peer's bytes are no packet that can be taken.
package enum PacketError: Error, Equatable, CustomStringConvertible {
    /// The payload is larger than the reader's limit.
    case payloadTooLarge(bytes: Int, limit: Int)

    package var description: String {
        switch self {
        case .payloadTooLarge(let bytes, let limit): "a packet of at least \(bytes) bytes is larger than can be taken (\(limit))"
        }
    }
}

/// The shape of a packet on the wire: a length of three bytes, a sequence number, the payload.
///
/// Source: https://mariadb.com/kb/en/0-packet/
package enum Packet {
    package static let headerBytes = 4
    /// A packet of this many bytes says that its payload goes on in the next one.
    package static let payloadBytesMax = 0xff_ffff
}

/// A part of a payload that is handed out as it comes.
package struct PayloadPiece {
    /// Valid during the call that it is handed over in.
    package let bytes: UnsafeRawBufferPointer
    /// How long the packet is that begins with it; nil: it goes on with the one before.
    package let packetBytes: Int?
    package let isFirst, isLast: Bool

    package init(bytes: UnsafeRawBufferPointer, packetBytes: Int?, isFirst: Bool, isLast: Bool) {
        (self.bytes, self.packetBytes, self.isFirst, self.isLast) = (bytes, packetBytes, isFirst, isLast)
    }
}

/// Cuts a stream of bytes into payloads, and joins those that came in several packets.
///
/// A payload in one packet is handed out where it lies; one of several is gathered first.
package struct PacketReader: Sendable {
    /// Above this an empty buffer's memory is given back.
    private static let keptBytesMax = 1 << 20
    /// Below this, what was read is left in front of the rest: moving it would cost more than it frees.
    private static let compactedBytesMin = 64 << 10

    package var payloadBytesMax: Int
    private var buffer: [UInt8] = []
    /// Where in `buffer` the next packet begins.
    private var start = 0
    /// The payload's bytes from packets that said that it goes on.
    private var gathered: [UInt8] = []
    private var isGathering = false
    /// A payload that is handed out in pieces.
    private var underWay: UnderWay?

    private struct UnderWay {
        /// The length of the packet at hand, and what is still to come of it.
        var packetBytes, left: Int
        /// Of the payload, up to the end of the packet at hand.
        var bytes: Int
        var goesOn: Bool { packetBytes == Packet.payloadBytesMax }
    }

    /// `payloadBytesMax` bounds a joined payload.
    package init(payloadBytesMax: Int) { self.payloadBytesMax = payloadBytesMax }

    /// How many bytes are held: not yet handed out, or free for reuse.
    package var heldBytes: Int { buffer.capacity + gathered.capacity }

    /// Gives up what came and was not handed out.
    package mutating func takeRest() -> [UInt8] {
        defer { (buffer, start) = ([], 0) }
        return Array(buffer[start...])
    }

    /// Takes bytes as they come off the wire.
    package mutating func append(_ bytes: UnsafeRawBufferPointer) {
        reclaim()
        buffer.append(contentsOf: bytes)
    }

    /// Calls `body` with the next payload and the sequence number of its last packet; nil when it is not all there yet.
    ///
    /// The bytes are valid during the call, which must not touch the reader. Throws as soon as a packet's header goes beyond the limit.
    package mutating func next<Value>(_ body: (_ payload: UnsafeRawBufferPointer, _ sequence: UInt8) -> Value) throws(PacketError) -> Value? {
        while let header = try nextHeader() {
            guard header.bytes == Packet.payloadBytesMax || isGathering else {
                defer { start = header.end }
                return buffer.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[header.payload]), header.sequence) }
            }
            gathered.append(contentsOf: buffer[header.payload])
            start = header.end
            isGathering = header.bytes == Packet.payloadBytesMax
            if !isGathering {
                defer { gathered = [] }
                return gathered.withUnsafeBytes { body($0, header.sequence) }
            }
            reclaim()
        }
        return nil
    }

    /// As `next`, but a payload of more than `wholeBytesMax` is handed out piece by piece as it comes: the first piece has at least that much.
    package mutating func nextPiece<Value>(wholeBytesMax: Int, _ body: (PayloadPiece) -> Value) throws(PacketError) -> Value? {
        if var payload = underWay {
            if payload.left == 0 {
                guard let (count, _) = try nextLength(after: payload.bytes) else { return nil }
                start += Packet.headerBytes
                payload = UnderWay(packetBytes: count, left: count, bytes: payload.bytes + count)
                underWay = payload
            }
            return takePiece(payload, isFirst: false, body)
        }
        guard let (count, _) = try nextLength(after: 0) else { return nil }
        guard count > wholeBytesMax else {
            return try next { payload, _ in body(PayloadPiece(bytes: payload, packetBytes: payload.count, isFirst: true, isLast: true)) }
        }
        guard buffer.count - start - Packet.headerBytes >= wholeBytesMax else { return nil }
        start += Packet.headerBytes
        return takePiece(UnderWay(packetBytes: count, left: count, bytes: count), isFirst: true, body)
    }

    /// The same for every row of every result: from another module, generic code is not specialized. False: there is none.
    package mutating func handOutPiece(wholeBytesMax: Int, _ body: (PayloadPiece) -> Void) throws(PacketError) -> Bool {
        try nextPiece(wholeBytesMax: wholeBytesMax, body) != nil
    }

    /// What is there of the packet at hand.
    private mutating func takePiece<Value>(_ payload: UnderWay, isFirst: Bool, _ body: (PayloadPiece) -> Value) -> Value? {
        let piece = buffer[start...].prefix(payload.left)
        guard !piece.isEmpty || payload.left == 0 else { return nil }
        let begins = payload.left == payload.packetBytes
        var payload = payload
        start += piece.count
        payload.left -= piece.count
        let isLast = payload.left == 0 && !payload.goesOn
        underWay = isLast ? nil : payload
        return piece.withUnsafeBytes {
            body(PayloadPiece(bytes: $0, packetBytes: begins ? payload.packetBytes : nil, isFirst: isFirst, isLast: isLast))
        }
    }

    /// What the header at `start` says, as soon as it is there. `gathered`: bytes of the same payload that came before.
    private func nextLength(after gathered: Int) throws(PacketError) -> (bytes: Int, sequence: UInt8)? {
        guard buffer.count - start >= Packet.headerBytes else { return nil }
        let bytes = Int(buffer[start]) | Int(buffer[start + 1]) << 8 | Int(buffer[start + 2]) << 16
        guard gathered + bytes <= payloadBytesMax else { throw .payloadTooLarge(bytes: gathered + bytes, limit: payloadBytesMax) }
        return (bytes, buffer[start + 3])
    }

    private struct Header {
        let payload: Range<Int>
        let sequence: UInt8
        var bytes: Int { payload.count }
        var end: Int { payload.upperBound }
    }

    /// The header at `start`, when the packet is all there.
    private func nextHeader() throws(PacketError) -> Header? {
        guard let (bytes, sequence) = try nextLength(after: gathered.count) else { return nil }
        let payload = start + Packet.headerBytes
        guard buffer.count - payload >= bytes else { return nil }
        return Header(payload: payload..<payload + bytes, sequence: sequence)
    }

    /// Frees what was read: at no cost when that is all, else only when at least as much is freed as is moved.
    private mutating func reclaim() {
        if start == buffer.count {
            if buffer.capacity > Self.keptBytesMax { buffer = [] } else { buffer.removeAll(keepingCapacity: true) }
            start = 0
        } else if start >= Self.compactedBytesMin, start >= buffer.count - start {
            buffer.removeSubrange(..<start)
            start = 0
        }
    }
}

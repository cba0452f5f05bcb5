/// The reason why a peer's packet is rejected.
package enum PacketError: Error, Equatable, CustomStringConvertible {
    /// The payload is larger than the reader's limit.
    case payloadTooLarge(bytes: Int, limit: Int)

    package var description: String {
        switch self {
        case .payloadTooLarge(let bytes, let limit): "a packet of at least \(bytes) bytes exceeds the limit (\(limit))"
        }
    }
}

/// The wire format of a packet: a three-byte length, a sequence number and the payload.
///
/// Source: https://mariadb.com/kb/en/0-packet/
package enum Packet {
    package static let headerBytes = 4
    /// A packet of exactly this length indicates that the payload continues in the next packet.
    package static let payloadBytesMax = 0xff_ffff

    /// Returns the payload's length from the header at `offset`.
    static func length(in bytes: UnsafeRawBufferPointer, at offset: Int) -> Int {
        Int(bytes[offset]) | Int(bytes[offset + 1]) << 8 | Int(bytes[offset + 2]) << 16
    }

    /// Returns the first packet's payload, if it is complete, not empty, and does not continue in another packet.
    package static func leadingPayload(in bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard bytes.count > headerBytes else { return nil }
        let length: Int = length(in: bytes, at: 0)
        guard length > 0, length < payloadBytesMax, length <= bytes.count - headerBytes else { return nil }
        return UnsafeRawBufferPointer(rebasing: bytes[headerBytes..<headerBytes + length])
    }
}

/// A chunk of a payload that is delivered as it arrives.
package struct PayloadChunk {
    /// The bytes, valid only during the callback.
    package let bytes: UnsafeRawBufferPointer
    /// The length of the packet that starts with this chunk, or nil if the chunk continues the previous packet.
    package let packetBytes: Int?
    package let isFirst, isLast: Bool

    package init(bytes: UnsafeRawBufferPointer, packetBytes: Int?, isFirst: Bool, isLast: Bool) {
        self.bytes = bytes
        self.packetBytes = packetBytes
        self.isFirst = isFirst
        self.isLast = isLast
    }

    /// Passes a whole payload on as the chunks of its packets.
    package static func split(_ payload: UnsafeRawBufferPointer, into body: (PayloadChunk) -> Void) {
        let chunkBytesMax: Int = 1 << 20
        for start in stride(from: 0, through: payload.count, by: Packet.payloadBytesMax) {
            let end: Int = min(payload.count, start + Packet.payloadBytesMax)
            for offset in stride(from: start, to: max(end, start + 1), by: chunkBytesMax) {
                let chunkEnd: Int = min(end, offset + chunkBytesMax)
                body(
                    PayloadChunk(
                        bytes: UnsafeRawBufferPointer(rebasing: payload[offset..<chunkEnd]),
                        packetBytes: offset == start ? end - start : nil,
                        isFirst: offset == 0,
                        isLast: chunkEnd == end && end - start < Packet.payloadBytesMax
                    )
                )
            }
        }
    }
}

/// Splits a byte stream into payloads, and reassembles payloads that span several packets.
///
/// A single-packet payload is delivered in place, without a copy.
package struct PacketReader: Sendable {
    /// An empty buffer is freed if its capacity exceeds this.
    private static let retainedBytesMax = 1 << 20
    /// The buffer is not compacted until this many bytes are consumed, because the move would cost more than it frees.
    private static let compactedBytesMin = 64 << 10

    package var payloadBytesMax: Int
    private var buffer: [UInt8] = []
    /// The offset of the next packet in `buffer`.
    private var readOffset = 0
    /// The bytes received so far of a multi-packet payload.
    private var multiPacketPayload: [UInt8] = []
    private var isReassembling = false
    private var chunkedPayload: PartialPayload?
    /// The bytes that remain of the current packet of a discarded payload, and whether that packet is its last.
    private var discarded: (left: Int, isLastPacket: Bool)?

    private struct PartialPayload {
        /// The length of the current packet, and the number of its bytes not yet delivered.
        var packetBytes, left: Int
        /// The payload's length up to the end of the current packet.
        var bytes: Int
        var continuesInNextPacket: Bool { packetBytes == Packet.payloadBytesMax }
    }

    /// `payloadBytesMax` limits the size of a reassembled payload.
    package init(payloadBytesMax: Int) { self.payloadBytesMax = payloadBytesMax }

    /// The allocated buffer capacity in bytes, whether in use or free.
    package var allocatedBytes: Int { buffer.capacity + multiPacketPayload.capacity }

    /// Whether the next byte from the connection begins a payload.
    /// The getter is mutating, because the compiler would otherwise copy the reader to call it.
    package var isEmpty: Bool {
        mutating get { readOffset == buffer.count && !isReassembling && chunkedPayload == nil && discarded == nil }
    }

    /// Removes and returns the bytes that were received but not yet delivered.
    package mutating func drainRemainingBytes() -> [UInt8] {
        defer {
            buffer = []
            readOffset = 0
        }
        return Array(buffer[readOffset...])
    }

    /// Appends bytes received from the connection.
    package mutating func append(_ bytes: UnsafeRawBufferPointer) {
        discardConsumedBytes()
        buffer.append(bytes: bytes)
        if discarded != nil { skipDiscardedBytes() }
    }

    /// The first byte of the next payload, if it has arrived.
    package var nextFirstByte: UInt8? {
        if isReassembling { return multiPacketPayload.first }
        return discarded == nil && buffer.count - readOffset > Packet.headerBytes
            ? buffer[readOffset + Packet.headerBytes] : nil
    }

    /// Drops the next payload, including the part that has yet to arrive. Call this only if `nextFirstByte` is not nil.
    package mutating func discardNextPayload() {
        multiPacketPayload = []
        isReassembling = false
        discarded = (0, false)
        skipDiscardedBytes()
        buffer = drainRemainingBytes()
    }

    private mutating func skipDiscardedBytes() {
        while let (left, isLastPacket) = discarded {
            let skipped: Int = min(left, buffer.count - readOffset)
            readOffset += skipped
            discarded = left == skipped && isLastPacket ? nil : (left - skipped, isLastPacket)
            guard discarded?.left == 0, buffer.count - readOffset >= Packet.headerBytes else { return }
            let length: Int = buffer.withUnsafeBytes { [readOffset] in Packet.length(in: $0, at: readOffset) }
            readOffset += Packet.headerBytes
            discarded = (length, length < Packet.payloadBytesMax)
        }
    }

    /// Calls `body` with the next payload and the sequence number of its last packet. Returns nil if the payload is
    /// incomplete.
    ///
    /// The bytes are valid only during the call, which must not access the reader. Throws as soon as a packet header
    /// exceeds the limit.
    package mutating func next<Value>(_ body: (_ payload: UnsafeRawBufferPointer, _ sequence: UInt8) -> Value)
        throws(PacketError) -> Value?
    {
        while let header = try nextHeader() {
            guard header.bytes == Packet.payloadBytesMax || isReassembling else {
                defer { readOffset = header.end }
                return buffer.withUnsafeBytes {
                    body(UnsafeRawBufferPointer(rebasing: $0[header.payload]), header.sequence)
                }
            }
            multiPacketPayload.append(contentsOf: buffer[header.payload])
            readOffset = header.end
            isReassembling = header.bytes == Packet.payloadBytesMax
            if !isReassembling {
                defer { multiPacketPayload = [] }
                return multiPacketPayload.withUnsafeBytes { body($0, header.sequence) }
            }
            discardConsumedBytes()
        }
        return nil
    }

    /// Like `next`, but delivers a payload larger than `wholeBytesMax` in chunks as it arrives. The first chunk has at
    /// least that size.
    package mutating func nextChunk<Value>(wholeBytesMax: Int, _ body: (PayloadChunk) -> Value) throws(PacketError)
        -> Value?
    {
        if var payload = chunkedPayload {
            if payload.left == 0 {
                guard let (count, _) = try peekLengthAndSequence(after: payload.bytes) else { return nil }
                readOffset += Packet.headerBytes
                payload = PartialPayload(packetBytes: count, left: count, bytes: payload.bytes + count)
                chunkedPayload = payload
            }
            return deliverChunk(payload, isFirst: false, body)
        }
        guard let (count, _) = try peekLengthAndSequence(after: 0) else { return nil }
        guard count > wholeBytesMax else {
            return try next { payload, _ in
                body(PayloadChunk(bytes: payload, packetBytes: payload.count, isFirst: true, isLast: true))
            }
        }
        guard buffer.count - readOffset - Packet.headerBytes >= wholeBytesMax else { return nil }
        readOffset += Packet.headerBytes
        return deliverChunk(PartialPayload(packetBytes: count, left: count, bytes: count), isFirst: true, body)
    }

    /// Delivers the rows that come next, if any are complete.
    package mutating func deliverRows(_ format: RowPackets.Format, _ body: (RowPackets) -> Void) -> Bool {
        guard chunkedPayload == nil, !isReassembling else { return false }
        let count: Int = buffer.withUnsafeBytes { [readOffset] in
            guard let rows = RowPackets(leading: UnsafeRawBufferPointer(rebasing: $0[readOffset...]), format) else {
                return 0
            }
            body(rows)
            return rows.bytes.count
        }
        readOffset += count
        return count > 0
    }

    /// A non-generic `next`. Returns false if the payload is incomplete.
    package mutating func deliverNext(_ body: (UnsafeRawBufferPointer) -> Void) throws(PacketError) -> Bool {
        try next { payload, _ in body(payload) } != nil
    }

    /// A non-generic `nextChunk` for the per-row path, because generic code is not specialized across modules. Returns
    /// false if no chunk is ready.
    package mutating func deliverNextChunk(wholeBytesMax: Int, _ body: (PayloadChunk) -> Void) throws(PacketError)
        -> Bool
    {
        try nextChunk(wholeBytesMax: wholeBytesMax, body) != nil
    }

    /// Delivers the buffered part of the current packet.
    private mutating func deliverChunk<Value>(_ payload: PartialPayload, isFirst: Bool, _ body: (PayloadChunk) -> Value)
        -> Value?
    {
        let piece = buffer[readOffset...].prefix(payload.left)
        guard !piece.isEmpty || payload.left == 0 else { return nil }
        let begins = payload.left == payload.packetBytes
        var payload = payload
        readOffset += piece.count
        payload.left -= piece.count
        let isLast = payload.left == 0 && !payload.continuesInNextPacket
        chunkedPayload = isLast ? nil : payload
        return piece.withUnsafeBytes {
            body(
                PayloadChunk(
                    bytes: $0,
                    packetBytes: begins ? payload.packetBytes : nil,
                    isFirst: isFirst,
                    isLast: isLast
                )
            )
        }
    }

    /// Decodes the header at `readOffset`, or returns nil if it is incomplete. `gathered` counts the earlier bytes of
    /// the same payload.
    private func peekLengthAndSequence(after gathered: Int) throws(PacketError) -> (bytes: Int, sequence: UInt8)? {
        guard buffer.count - readOffset >= Packet.headerBytes else { return nil }
        let bytes = Int(buffer[readOffset]) | Int(buffer[readOffset + 1]) << 8 | Int(buffer[readOffset + 2]) << 16
        guard gathered + bytes <= payloadBytesMax else {
            throw .payloadTooLarge(bytes: gathered + bytes, limit: payloadBytesMax)
        }
        return (bytes, buffer[readOffset + 3])
    }

    private struct Header {
        let payload: Range<Int>
        let sequence: UInt8
        var bytes: Int { payload.count }
        var end: Int { payload.upperBound }
    }

    /// Returns the header at `readOffset` if the whole packet is buffered.
    private func nextHeader() throws(PacketError) -> Header? {
        guard let (bytes, sequence) = try peekLengthAndSequence(after: multiPacketPayload.count) else { return nil }
        let payload = readOffset + Packet.headerBytes
        guard buffer.count - payload >= bytes else { return nil }
        return Header(payload: payload..<payload + bytes, sequence: sequence)
    }

    /// If unread bytes remain, the buffer is compacted only when that frees at least as many bytes as it moves.
    private mutating func discardConsumedBytes() {
        if readOffset == buffer.count {
            if buffer.capacity > Self.retainedBytesMax { buffer = [] } else { buffer.removeAll(keepingCapacity: true) }
            readOffset = 0
        } else if readOffset >= Self.compactedBytesMin, readOffset >= buffer.count - readOffset {
            buffer.removeSubrange(..<readOffset)
            readOffset = 0
        }
    }
}

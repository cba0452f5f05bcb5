/// Consecutive rows of a result set with their packet headers, as the server has sent them. The bytes are valid only
/// during a call.
package struct RowPackets {
    package enum Format {
        case text(columnCount: Int)
        case binary
    }

    /// A producer checks between two runs whether its client's buffer is full.
    private static let bytesMax: Int = 16 << 10

    package let bytes: UnsafeRawBufferPointer
    package let count: Int

    /// Takes the complete and well-formed rows at the start of `input`. Returns nil if there is none.
    package init?(leading input: UnsafeRawBufferPointer, _ format: Format) {
        let limit: Int = min(input.count, Self.bytesMax)
        var end: Int = 0
        var count: Int = 0
        while end + Packet.headerBytes < limit {
            let start: Int = end + Packet.headerBytes
            let length: Int = Packet.length(in: input, at: end)
            guard length > 0, start + length <= limit,
                Self.isRow(UnsafeRawBufferPointer(rebasing: input[start..<start + length]), format)
            else {
                break
            }
            end = start + length
            count += 1
        }
        guard count > 0 else { return nil }
        bytes = UnsafeRawBufferPointer(rebasing: input[..<end])
        self.count = count
    }

    private static func isRow(_ payload: UnsafeRawBufferPointer, _ format: Format) -> Bool {
        switch format {
        case .binary: payload[0] == 0
        // A short packet that begins with 0xfe or 0xff ends the result.
        case .text(let columnCount): payload[0] < 0xfe && RowFields.hasExactFieldCount(payload, count: columnCount)
        }
    }

    package func forEach(_ body: (_ payload: UnsafeRawBufferPointer) -> Void) {
        var offset: Int = 0
        while offset < bytes.count {
            let start: Int = offset + Packet.headerBytes
            offset = start + Packet.length(in: bytes, at: offset)
            body(UnsafeRawBufferPointer(rebasing: bytes[start..<offset]))
        }
    }

    /// Appends the packets to `output`, numbered from `sequence` on.
    package func append(to output: inout [UInt8], sequence: inout UInt8) {
        var offset: Int = output.count
        output.append(bytes: bytes)
        output.withUnsafeMutableBytes { copy in
            while offset < copy.count {
                copy[offset + Packet.headerBytes - 1] = sequence
                sequence &+= 1
                offset += Packet.headerBytes + Packet.length(in: UnsafeRawBufferPointer(copy), at: offset)
            }
        }
    }
}

import CZlib

/// Compresses and decompresses whole byte arrays with zlib.
package enum Compression {
    /// zlib's maximum compression ratio. An uncompressed size that implies a higher ratio is invalid.
    private static let compressionRatioMax = 1032

    /// Compresses at zlib's fastest level. Returns nil if that would save nothing.
    package static func deflated(_ bytes: UnsafeRawBufferPointer) -> [UInt8]? {
        guard bytes.count > 64 else { return nil }
        var count = UInt(bytes.count - 1)
        var failed = false
        let out = [UInt8](unsafeUninitializedCapacity: bytes.count) { room, done in
            failed =
                compress2(
                    room.baseAddress,
                    &count,
                    bytes.baseAddress?.assumingMemoryBound(to: UInt8.self),
                    UInt(bytes.count),
                    Z_BEST_SPEED
                ) != Z_OK
            done = failed ? 0 : Int(count)
        }
        return failed ? nil : out
    }

    /// Decompresses `bytes`. Returns nil if the input is corrupt or the result is not exactly `count` bytes.
    package static func inflated(_ bytes: [UInt8], count: Int) -> [UInt8]? {
        guard count > 0, count <= bytes.count * compressionRatioMax else { return nil }
        var got = UInt(count)
        var failed = false
        let out = [UInt8](unsafeUninitializedCapacity: count) { room, done in
            failed = uncompress(room.baseAddress, &got, bytes, UInt(bytes.count)) != Z_OK || got != UInt(count)
            done = failed ? 0 : count
        }
        return failed ? nil : out
    }

    /// Decompresses the part of a binlog event that `log_bin_compress` has compressed.
    package static func inflatedEventPart(_ part: [UInt8]) -> [UInt8]? {
        // The first byte has the number of bytes of the plain length, which is big-endian.
        guard let first = part.first, (0x81...0x84).contains(first) else { return nil }
        let end: Int = 1 + Int(first & 7)
        guard end < part.count else { return nil }
        let count: Int = part[1..<end].reduce(0) { $0 << 8 | Int($1) }
        return count < 1 << 30 ? inflated(Array(part[end...]), count: count) : nil
    }
}

/// zlib's `crc32(crc, bytes)`, which updates a running checksum (initially 0) with `bytes`.
///
/// The caller injects the function, so that this module needs no C library.
package typealias Checksum = @Sendable (_ crc: UInt32, _ bytes: UnsafeRawBufferPointer) -> UInt32

/// The length of the CRC32 at the end of every event.
package let checksumBytes = 4

/// The largest accepted event, which is MariaDB's own limit (the `max_allowed_packet` of replication).
package let eventBytesMax = 1 << 30

/// Whether the last four bytes of a complete event are the CRC32 of the preceding bytes.
///
/// MariaDB checksums a format description as if its in-use flag were clear. `FormatDescription` handles that; this
/// function does not.
package func verifyChecksum(event: UnsafeRawBufferPointer, _ checksum: Checksum) -> Bool {
    guard event.count >= EventHeader.byteCount + checksumBytes else { return false }
    let summed = event.count - checksumBytes
    return event.littleEndian(at: summed, as: UInt32.self)
        == checksum(0, UnsafeRawBufferPointer(rebasing: event[..<summed]))
}

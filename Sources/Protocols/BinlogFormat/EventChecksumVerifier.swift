/// Verifies the checksum of an event that arrives in chunks.
package struct EventChecksumVerifier: Sendable {
    package private(set) var left: Int
    private var sum: UInt32 = 0
    private var stored: UInt32 = 0

    package init(eventBytes: Int) { left = eventBytes }

    /// Adds the next chunk, which must not be longer than `remainingBytes`.
    package mutating func take(_ piece: UnsafeRawBufferPointer, _ checksum: Checksum) {
        let summed = min(piece.count, max(0, left - checksumBytes))
        sum = checksum(sum, UnsafeRawBufferPointer(rebasing: piece[..<summed]))
        for byte in piece[summed...] { stored = stored >> 8 | UInt32(byte) << 24 }
        left -= piece.count
    }

    /// Whether the event is complete and its last four bytes are the CRC32 of the preceding bytes.
    package var isRight: Bool { left == 0 && sum == stored }
}

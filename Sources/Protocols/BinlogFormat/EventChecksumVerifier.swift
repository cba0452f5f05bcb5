/// Verifies the checksum of an event that arrives in chunks.
package struct EventChecksumVerifier: Sendable {
    package private(set) var remainingBytes: Int
    private var computedChecksum: UInt32 = 0
    private var storedChecksum: UInt32 = 0

    package init(eventBytes: Int) { remainingBytes = eventBytes }

    /// Adds the next chunk, which must not be longer than `remainingBytes`.
    package mutating func update(_ piece: UnsafeRawBufferPointer, _ checksum: Checksum) {
        let summed = min(piece.count, max(0, remainingBytes - checksumBytes))
        computedChecksum = checksum(computedChecksum, UnsafeRawBufferPointer(rebasing: piece[..<summed]))
        for byte in piece[summed...] { storedChecksum = storedChecksum >> 8 | UInt32(byte) << 24 }
        remainingBytes -= piece.count
    }

    /// Whether the event is complete and its last four bytes are the CRC32 of the preceding bytes.
    package var isValid: Bool { remainingBytes == 0 && computedChecksum == storedChecksum }
}

/// Looks at the checksum of an event that comes in pieces.
package struct EventSum: Sendable {
    /// Bytes of the event that are still to come.
    package private(set) var left: Int
    private var sum: UInt32 = 0
    private var stored: UInt32 = 0

    package init(eventBytes: Int) { left = eventBytes }

    /// Takes the next bytes, which are no more than are left.
    package mutating func take(_ piece: UnsafeRawBufferPointer, _ checksum: Checksum) {
        let summed = min(piece.count, max(0, left - checksumBytes))
        sum = checksum(sum, UnsafeRawBufferPointer(rebasing: piece[..<summed]))
        for byte in piece[summed...] { stored = stored >> 8 | UInt32(byte) << 24 }
        left -= piece.count
    }

    /// The event is whole, and its last four bytes are the CRC32 of those before.
    package var isRight: Bool { left == 0 && sum == stored }
}

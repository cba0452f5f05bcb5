/// Searches damaged binlog data for an event with a valid checksum, at any offset.
///
/// This distinguishes a torn tail, which no valid event follows, from corruption such as a flipped bit. Only events of
/// at most `eventBytesMax` bytes are found, which includes the first and last event of every transaction.
package struct ValidEventScanner: Sendable {
    /// The largest event searched for. This bounds the checksum cost at each offset that looks like a header.
    package static let eventBytesMax = 64 << 10

    private let checksum: Checksum

    package init(checksum: @escaping Checksum) { self.checksum = checksum }

    /// Returns the offset of the first valid event that lies wholly within `bytes`, or nil. Only offsets below `places`
    /// are tried.
    package func firstEventOffset(in bytes: UnsafeRawBufferPointer, places: Int) -> Int? {
        (0..<min(places, bytes.count)).first { startsWithValidEvent(UnsafeRawBufferPointer(rebasing: bytes[$0...])) }
    }

    private func startsWithValidEvent(_ bytes: UnsafeRawBufferPointer) -> Bool {
        // Check the type first, because that rejects most offsets.
        guard bytes.count >= EventHeader.byteCount + checksumBytes, Self.isKnownEventType(bytes[4]),
            let header = EventHeader(bytes)
        else {
            return false
        }
        guard (EventHeader.byteCount + checksumBytes...Self.eventBytesMax).contains(header.eventBytes),
            header.eventBytes <= bytes.count
        else {
            return false
        }
        let event = UnsafeRawBufferPointer(rebasing: bytes[..<header.eventBytes])
        guard header.type == .formatDescription else { return verifyChecksum(event: event, checksum) }
        do throws(BinlogError) {
            _ = try FormatDescription(event: event, checksum: checksum)
            return true
        } catch {
            return false
        }
    }

    /// The types that MariaDB writes to a file.
    private static func isKnownEventType(_ type: UInt8) -> Bool {
        switch type {
        case 2...5, 9, 13...19, 23...26, 30...32, 38, 160...171: true
        default: false
        }
    }
}

/// The 19 bytes at the head of every binlog event.
///
/// Source: https://mariadb.com/kb/en/2-binlog-event-header/
package struct EventHeader: Sendable, Equatable {
    package static let byteCount = 19

    /// The writer's Unix time in seconds; 0 in artificial events.
    package let timestamp: UInt32
    package let type: EventType
    /// The `server_id` of the server that wrote the event.
    package let serverID: UInt32
    /// The event's declared length, including header and checksum. It is not validated until `checkLength` is called.
    package let eventBytes: Int
    /// The offset of the next event in the writer's file, modulo 2^32; 0 in artificial events.
    package let endPosition: UInt32
    package let flags: UInt16

    /// The file is still being written, or its writer crashed. This flag occurs only in a format description and is
    /// excluded from its checksum.
    package static let inUseFlag: UInt16 = 0x0001
    /// The event was generated for the stream and occurs in no file.
    package static let artificialFlag: UInt16 = 0x0020
    /// A reader that does not know the event's type may skip it.
    package static let ignorableFlag: UInt16 = 0x0080

    /// Parses the start of `bytes`. Returns nil if there are fewer than 19.
    package init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count >= Self.byteCount,
            let timestamp = bytes.littleEndian(at: 0, as: UInt32.self),
            let serverID = bytes.littleEndian(at: 5, as: UInt32.self),
            let eventBytes = bytes.littleEndian(at: 9, as: UInt32.self),
            let endPosition = bytes.littleEndian(at: 13, as: UInt32.self),
            let flags = bytes.littleEndian(at: 17, as: UInt16.self)
        else { return nil }
        self.timestamp = timestamp
        self.type = EventType(rawValue: bytes[4])
        self.serverID = serverID
        self.eventBytes = Int(eventBytes)
        self.endPosition = endPosition
        self.flags = flags
    }

    package var isArtificial: Bool { flags & Self.artificialFlag != 0 }

    /// Throws if the length is too small for a header and checksum, or exceeds `eventBytesMax`.
    package func checkLength() throws(BinlogError) {
        guard eventBytes >= Self.byteCount + checksumBytes else { throw .malformed(type) }
        guard eventBytes <= eventBytesMax else { throw .tooLarge(bytes: eventBytes) }
    }
}

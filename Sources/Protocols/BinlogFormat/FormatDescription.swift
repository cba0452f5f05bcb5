/// The first event of a binlog file, which gives the writer's server version and the layout of the following events.
///
/// Source: https://mariadb.com/kb/en/format_description_event/
package struct FormatDescription: Sendable, Equatable {
    /// The whole event, as it was read.
    package let bytes: [UInt8]
    /// The writer's version string, such as `10.11.19-MariaDB-log`.
    package let serverVersion: String

    private static let versionOffset = EventHeader.byteCount
    private static let serverVersionRange = 21..<71
    private static let creationTimeRange = 71..<75
    private static let headerLengthOffset = 75
    private static let flagsOffset = 17

    /// Parses a complete event.
    ///
    /// Throws if the checksum is wrong or the file is unsupported: its format is not version 4, or its events have no
    /// CRC32.
    package init(event: UnsafeRawBufferPointer, checksum: Checksum) throws(BinlogError) {
        guard let header = EventHeader(event), event.count == header.eventBytes else { throw .truncated }
        guard header.type == .formatDescription else { throw .noFormatDescription }
        // The byte before the checksum names the checksum algorithm. At least the header length field must precede it.
        guard event.count > Self.headerLengthOffset + 1 + checksumBytes,
            event[Self.headerLengthOffset] == UInt8(EventHeader.byteCount),
            let version = event.littleEndian(at: Self.versionOffset, as: UInt16.self)
        else { throw .malformed(.formatDescription) }
        guard version == 4 else { throw .unsupportedVersion(version) }
        let bytes = [UInt8](event)
        guard Self.clearingInUseFlag(bytes).withUnsafeBytes({ verifyChecksum(event: $0, checksum) }) else {
            throw .badChecksum
        }
        guard event[event.count - checksumBytes - 1] == 1 else { throw .checksumsOff }
        self.bytes = bytes
        serverVersion = String(decoding: event[Self.serverVersionRange].prefix { $0 != 0 }, as: UTF8.self)
    }

    /// The event with its in-use flag cleared, because replicas reject that flag. The checksum does not cover the flag.
    package var bytesForNewReplica: [UInt8] { Self.clearingInUseFlag(bytes) }

    /// Returns the event with the in-use flag and the creation time cleared.
    ///
    /// A creation time would make the replica assume that the server has restarted, and drop its replicated temporary
    /// tables.
    package func bytesForResumingReplica(_ checksum: Checksum) -> [UInt8] {
        var event = bytesForNewReplica
        event.replaceSubrange(Self.creationTimeRange, with: repeatElement(0, count: Self.creationTimeRange.count))
        event.removeLast(checksumBytes)
        event.append(littleEndian: event.withUnsafeBytes { checksum(0, $0) })
        return event
    }

    private static func clearingInUseFlag(_ bytes: [UInt8]) -> [UInt8] {
        var event = bytes
        event[flagsOffset] &= ~UInt8(EventHeader.inUseFlag)
        return event
    }
}

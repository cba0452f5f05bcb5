package import ClusterModel

/// The reason why binlog data is unusable.
package enum BinlogError: Error, Equatable, CustomStringConvertible {
    /// The data is shorter or longer than the event's declared length.
    case truncated
    /// An event exceeds `eventBytesMax`, or an event that must be parsed whole exceeds the buffer for it.
    case tooLarge(bytes: Int)
    case badChecksum
    /// The file does not begin with the four-byte binlog magic number.
    case badMagic
    /// The file does not begin with a format description.
    case noFormatDescription
    case encrypted
    /// The binlog format is not version 4.
    case unsupportedVersion(UInt16)
    /// The events carry no CRC32.
    case checksumsOff
    /// The fields of an event of this type contradict its length.
    case malformed(EventType)
    /// An event that belongs inside a group occurred outside one.
    case outsideGroup(EventType)
    /// The next group or file began before this group ended. The writer crashed, or bytes are missing.
    case groupInterrupted(GTID)
    /// The GTID does not directly follow the position `after`, so transactions are missing.
    case gap(GTID, after: Position)
    /// An incident event reports that the writer lost events.
    case incident

    package var description: String {
        switch self {
        case .truncated: "a binlog event is cut short"
        case .tooLarge(let bytes): "a binlog event of \(bytes) bytes exceeds the limit (\(eventBytesMax))"
        case .badChecksum: "a binlog event's checksum is wrong: its bytes were damaged"
        case .badMagic: "this is not a binlog file: it does not begin with FE 62 69 6E"
        case .noFormatDescription: "the binlog does not begin with a format description event"
        case .encrypted: "the binlog is encrypted: set encrypt_binlog=OFF in the database"
        case .unsupportedVersion(let version):
            "the binlog has format version \(version), but only version 4 is supported"
        case .checksumsOff: "the binlog carries no checksums: set binlog_checksum=CRC32 in the database"
        case .malformed(let type): "a binlog event of type \(type.rawValue) is malformed"
        case .outsideGroup(let type):
            "a binlog event of type \(type.rawValue) is outside any transaction: the binlog must have GTIDs"
        case .groupInterrupted(let gtid): "transaction \(gtid) is incomplete in the binlog"
        case .gap(let gtid, let after): "transaction \(gtid) comes after \(after): what is between them is missing"
        case .incident: "the database says that its binlog has lost events: slaves must be rebuilt from a snapshot"
        }
    }
}

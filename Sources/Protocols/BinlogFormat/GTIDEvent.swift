package import ClusterModel

/// The first event of an event group (one transaction or standalone statement). It has the GTID, and flags that say how
/// the group ends.
///
/// Source: https://mariadb.com/kb/en/gtid_event/
package struct GTIDEvent: Sendable, Equatable {
    package let gtid: GTID
    package let flags: UInt8

    /// The group has no COMMIT. It ends with the first event that does not merely supply context for the next.
    package static let standaloneFlag: UInt8 = 0x01
    static let commitIDFlag: UInt8 = 0x02
    package static let transactionalFlag: UInt8 = 0x04
    package static let ddlFlag: UInt8 = 0x20
    /// The group ends with an XA PREPARE.
    package static let preparedXAFlag: UInt8 = 0x40
    /// The group is an XA COMMIT or XA ROLLBACK.
    package static let completedXAFlag: UInt8 = 0x80

    /// Parses the event, of which `bytes` may be only a prefix. Throws `malformed` if the fields do not fit.
    package init(event bytes: UnsafeRawBufferPointer, header: EventHeader) throws(BinlogError) {
        let fields = EventHeader.byteCount
        guard header.type == .gtid, header.eventBytes >= fields + 13 + checksumBytes,
            let sequence = bytes.littleEndian(at: fields, as: UInt64.self),
            let domain = bytes.littleEndian(at: fields + 8, as: UInt32.self),
            let flags = bytes.littleEndian(at: fields + 12, as: UInt8.self)
        else { throw .malformed(header.type) }
        gtid = GTID(domain: domain, server: header.serverID, sequence: sequence)
        self.flags = flags
    }

    package var isStandalone: Bool { flags & Self.standaloneFlag != 0 }
    package var isDDL: Bool { flags & Self.ddlFlag != 0 }
    package var isTransactional: Bool { flags & Self.transactionalFlag != 0 && !isStandalone && !isDDL }

    /// Whether the group releases its locks when it ends, and changes no definition.
    package var isDataChange: Bool {
        !isDDL && !isStandalone && flags & (Self.preparedXAFlag | Self.completedXAFlag) == 0
    }

    /// Whether the group is an ordinary transaction on transactional tables, without DDL or XA.
    package var changesOnlyTransactionalRows: Bool {
        isTransactional && flags & (Self.preparedXAFlag | Self.completedXAFlag) == 0
    }
}

package import ClusterModel

/// Events that a dump generates to report its position to the reader. They occur in no file, but carry a CRC32 like all
/// other events.
package enum ArtificialEvent {
    /// Announces that the following events come from `file` at `position`. A file's first event is at position 4.
    ///
    /// Keep `file` and `serverID` stable across reconnects. If either changes, the replica assumes that the master
    /// crashed partway through the last data that it sent.
    ///
    /// Source: https://mariadb.com/kb/en/rotate_event/
    ///
    /// - Parameter keepsSession: marks the event as part of the relay log, so that the applier does not reset its
    ///   session's options.
    package static func rotate(
        file: String,
        position: UInt64,
        serverID: UInt32,
        keepsSession: Bool = false,
        checksum: Checksum
    ) -> [UInt8] {
        let relayLogFlag: UInt16 = 0x40
        return encode(
            .rotate,
            flags: EventHeader.artificialFlag | (keepsSession ? relayLogFlag : 0),
            serverID: serverID,
            endPosition: 0,
            checksum: checksum
        ) {
            $0.append(littleEndian: position)
            $0.append(contentsOf: file.utf8)
        }
    }

    /// Announces that the sender is alive and has nothing beyond `position` in `file`.
    ///
    /// A MariaDB replica disconnects (error 1623) unless `file` matches the last rotate event and `position` is at
    /// least its own position. That position starts at the rotate event's, and each event advances it by its length, or
    /// to its end position if that is greater. A higher position is harmless, so `UInt32.max` works provided that a
    /// rotate event arrives before the replica's position passes 4 GiB.
    ///
    /// Like MariaDB's own heartbeat, the event has no artificial flag.
    ///
    /// Source: https://mariadb.com/kb/en/heartbeat_log_event/
    package static func heartbeat(file: String, position: UInt32, serverID: UInt32, checksum: Checksum) -> [UInt8] {
        encode(.heartbeat, flags: 0, serverID: serverID, endPosition: position, checksum: checksum) {
            $0.append(contentsOf: file.utf8)
        }
    }

    /// Lists the transactions that precede the next one in the stream. `endPosition` is that transaction's file offset,
    /// or 0 if unknown.
    ///
    /// Source: https://mariadb.com/kb/en/gtid_list_event/
    package static func gtidList(_ gtids: [GTID], serverID: UInt32, endPosition: UInt32 = 0, checksum: Checksum)
        -> [UInt8]
    {
        encode(
            .gtidList,
            flags: EventHeader.artificialFlag,
            serverID: serverID,
            endPosition: endPosition,
            checksum: checksum
        ) {
            $0.append(littleEndian: UInt32(gtids.count))
            for gtid in gtids {
                $0.append(littleEndian: gtid.domain)
                $0.append(littleEndian: gtid.serverID)
                $0.append(littleEndian: gtid.sequence)
            }
        }
    }

    private static func encode(
        _ type: EventType,
        flags: UInt16,
        serverID: UInt32,
        endPosition: UInt32,
        checksum: Checksum,
        body: (inout [UInt8]) -> Void
    ) -> [UInt8] {
        var fields: [UInt8] = []
        body(&fields)
        return SyntheticEvent.encode(
            type,
            timestamp: 0,
            flags: flags,
            serverID: serverID,
            endPosition: endPosition,
            checksum: checksum,
            fields: fields
        )
    }
}

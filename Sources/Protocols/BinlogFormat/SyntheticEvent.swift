import ClusterModel

/// Builds the header and checksum of an event that the node generates itself.
enum SyntheticEvent {
    static func gtid(_ gtid: GTID, flags: UInt8, timestamp: UInt32, checksum: Checksum) -> [UInt8] {
        var fields: [UInt8] = []
        fields.append(littleEndian: gtid.sequence)
        fields.append(littleEndian: gtid.domain)
        fields += [flags] + repeatElement(0, count: 6)
        return encode(
            .gtid,
            timestamp: timestamp,
            flags: 0,
            serverID: gtid.serverID,
            endPosition: 0,
            checksum: checksum,
            fields: fields
        )
    }
    /// Builds a statement that has no current database and no session settings.
    static func query(_ sql: String, timestamp: UInt32, serverID: UInt32, checksum: Checksum) -> [UInt8] {
        // The thread ID, the execution time, three lengths, the error code and the empty database name are all zero.
        let fields = [UInt8](repeating: 0, count: 14) + sql.utf8
        return encode(
            .query,
            timestamp: timestamp,
            flags: 0,
            serverID: serverID,
            endPosition: 0,
            checksum: checksum,
            fields: fields
        )
    }
    static func encode(
        _ type: EventType,
        timestamp: UInt32,
        flags: UInt16,
        serverID: UInt32,
        endPosition: UInt32,
        checksum: Checksum,
        fields: [UInt8]
    ) -> [UInt8] {
        var event: [UInt8] = []
        event.reserveCapacity(EventHeader.byteCount + fields.count + checksumBytes)
        event.append(littleEndian: timestamp)
        event.append(type.rawValue)
        event.append(littleEndian: serverID)
        event.append(littleEndian: UInt32(EventHeader.byteCount + fields.count + checksumBytes))
        event.append(littleEndian: endPosition)
        event.append(littleEndian: flags)
        event.append(contentsOf: fields)
        event.append(littleEndian: event.withUnsafeBytes { checksum(0, $0) })
        return event
    }
}

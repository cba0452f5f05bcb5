package import ClusterModel

/// The first transaction of an epoch (one master's term). A new master appends it to its journal before applying the
/// earlier entries.
///
/// It is an ordinary transaction that writes a row to `ddbnode.epochs`, so every database applies and logs it. As with
/// Raft's no-op entry, everything before it is committed once a quorum has stored it.
package enum EpochMarker {
    /// The DDL for the marker's table, which every cluster has from bootstrap on.
    package static let createTableStatements = [
        "CREATE DATABASE IF NOT EXISTS ddbnode",
        """
        CREATE TABLE IF NOT EXISTS ddbnode.epochs (epoch BIGINT UNSIGNED NOT NULL PRIMARY KEY, node INT UNSIGNED NOT \
        NULL, began DATETIME NOT NULL) ENGINE=InnoDB
        """,
    ]

    /// Returns the marker's events in binlog file format, or nil if the GTID's server ID is not a master's. `timestamp`
    /// is Unix time in seconds.
    package static func encodeTransaction(_ gtid: GTID, timestamp: UInt32, checksum: Checksum) -> [UInt8]? {
        guard let writer = gtid.writer else { return nil }
        let sql = "REPLACE INTO ddbnode.epochs VALUES (\(writer.epoch), \(writer.node), UTC_TIMESTAMP())"
        var xid: [UInt8] = []
        xid.append(littleEndian: writer.epoch.rawValue)
        return SyntheticEvent.gtid(gtid, flags: GTIDEvent.transactionalFlag, timestamp: timestamp, checksum: checksum)
            + SyntheticEvent.query(sql, timestamp: timestamp, serverID: gtid.serverID, checksum: checksum)
            + SyntheticEvent.encode(
                .xid,
                timestamp: timestamp,
                flags: 0,
                serverID: gtid.serverID,
                endPosition: 0,
                checksum: checksum,
                fields: xid
            )
    }
}

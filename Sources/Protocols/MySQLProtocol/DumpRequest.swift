package import ClusterModel

/// A replica's request for the binlog: COM_BINLOG_DUMP and the user variables that were set before it.
///
/// Source: https://mariadb.com/kb/en/com_binlog_dump/
package struct DumpRequest: Sendable, Equatable {
    /// The replica's last transaction in domain 0.
    package let position: Position
    /// The replica's last transaction in every domain, exactly as it was sent.
    package let slaveConnectState: String
    /// The idle time after which a heartbeat is due; 0 disables heartbeats.
    package let heartbeatPeriodNanoseconds: UInt64
    /// Whether the replica rejects gaps in the GTID sequence.
    package let strictMode: Bool
    /// Whether the replica uses semi-sync, and therefore expects the two-byte semi-sync header before every event.
    package let semiSync: Bool
    /// The replica's `server_id`.
    package let replicaServerID: UInt32
    package let flags: UInt16
    /// The sequence number of the stream's first packet.
    package let firstPacketSequence: UInt8

    /// Whether to send an EOF packet at the end of the log instead of waiting.
    package var isNonBlocking: Bool { flags & 0x01 != 0 }
    /// Whether the replica wants ANNOTATE_ROWS events, which carry the statements that produced the rows.
    package var wantsAnnotations: Bool { flags & 0x02 != 0 }

    /// The lowest `@mariadb_slave_capability` that supports GTIDs.
    private static let gtidCapabilityLevel = 4

    /// Throws the error to send to the replica if the request cannot be served.
    init(flags: UInt16, replicaServerID: UInt32, nextSequence: UInt8, variables: [String: String?]) throws(ERRPacket) {
        func number<Value: FixedWidthInteger>(_ name: String, _ type: Value.Type) -> Value {
            (variables[name] ?? nil).flatMap { Value($0) } ?? 0
        }
        guard number("mariadb_slave_capability", Int.self) >= Self.gtidCapabilityLevel else {
            throw .fatalDumpError("the replica does not understand GTIDs: use MariaDB 10.0 or later")
        }
        guard (variables["master_binlog_checksum"] ?? nil)?.uppercased() == "CRC32" else {
            throw .fatalDumpError(
                "the replica does not understand event checksums: it must set @master_binlog_checksum"
            )
        }
        guard let connectState = variables["slave_connect_state"] ?? nil else {
            throw .fatalDumpError("the start position must be a GTID: use CHANGE MASTER TO master_use_gtid=slave_pos")
        }
        guard let position = Position(list: connectState) else {
            throw .fatalDumpError("@slave_connect_state is not a valid GTID list: \(connectState.prefix(80))")
        }
        guard variables["slave_until_gtid"] == nil else {
            throw .fatalDumpError("START SLAVE UNTIL is not supported: use START SLAVE")
        }
        self.position = position
        self.slaveConnectState = connectState
        heartbeatPeriodNanoseconds = number("master_heartbeat_period", UInt64.self)
        strictMode = number("slave_gtid_strict_mode", Int.self) != 0
        semiSync = number("rpl_semi_sync_slave", Int.self) != 0
        self.replicaServerID = replicaServerID
        self.flags = flags
        self.firstPacketSequence = nextSequence
    }
}

extension ERRPacket: Error {
    /// Returns the error that makes a replica stop without retrying.
    package static func fatalDumpError(_ message: String) -> ERRPacket {
        ERRPacket(code: 1236, state: "HY000", message: message)
    }
}

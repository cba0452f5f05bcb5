package import ClusterModel

/// The client side of a binlog dump, on a connection that is authenticated and has run `setupStatements`.
///
/// States: idle → `started()` → dumping → ended.
///
/// The reader does not register as a replica, because tools would find it in SHOW SLAVE HOSTS and try to connect to it.
///
/// Source: https://mariadb.com/kb/en/com_binlog_dump/
package struct BinlogDump: Sendable {
    /// What the code that owns the connection must do next.
    package enum Action: Equatable, Sendable {
        /// Write these complete packets.
        case send([UInt8])
        /// The payload holds an event in this range. If `wantsAck` is set, a commit is waiting for an `ack` of the
        /// event's end position.
        case event(Range<Int>, wantsAck: Bool)
        /// The server refused or aborted the dump. The error determines whether to retry.
        case failed(ERRPacket)
        /// The server reached the end of a non-blocking dump, or the dump had already failed.
        case ended
        /// The packet is invalid in this state, so the connection is unusable.
        case disconnect
    }

    /// The largest payload of a dump: the largest event plus its prefix. Pass it to the connection's `PacketReader`.
    package static let payloadBytesMax = (1 << 30) + 3
    private static let semiSyncMagic: UInt8 = 0xef
    private static let sendAnnotateRowsFlag: UInt16 = 0x02

    private enum State { case idle, dumping, ended }

    private let serverID: UInt32
    private let usesSemiSync: Bool
    private var state = State.idle

    /// - Parameters:
    ///   - serverID: the reader's ID. If another replica of the server has the same ID, the server ends that replica's
    ///     dump.
    ///   - semiSync: the value that was passed to `setupStatements`.
    package init(serverID: UInt32, semiSync: Bool) {
        self.serverID = serverID
        self.usesSemiSync = semiSync
    }

    /// Returns the statements that prepare a connection for the dump, to be run in order.
    ///
    /// - Parameters:
    ///   - gtids: the reader's last transaction in each domain. The dump starts after these.
    ///   - semiSync: whether commits wait for `ack`, if the server has semi-sync enabled.
    ///   - heartbeatNanoseconds: the idle time after which the server sends a heartbeat event; 0 disables heartbeats.
    package static func setupStatements(after gtids: [GTID], semiSync: Bool, heartbeatNanoseconds: UInt64) -> [String] {
        let state = gtids.map(\.description).joined(separator: ",")
        return [
            "SET @master_heartbeat_period=\(heartbeatNanoseconds)",
            "SET @master_binlog_checksum=@@global.binlog_checksum",
            "SET @mariadb_slave_capability=4",
            "SET @slave_connect_state='\(state)'",
            "SET @slave_gtid_strict_mode=1",
            "SET @slave_gtid_ignore_duplicates=0",
        ] + (semiSync ? ["SET @rpl_semi_sync_slave=1"] : [])
    }

    /// Requests the dump. Call this once the connection is ready.
    package mutating func started() -> Action {
        precondition(state == .idle, "started() is called once")
        state = .dumping
        var request: [UInt8] = [0x12]
        request.append(littleEndian: UInt32(4))
        request.append(littleEndian: Self.sendAnnotateRowsFlag)
        request.append(littleEndian: serverID)
        return .send(PacketWriter.framed(request, sequence: 0))
    }

    package mutating func received(_ payload: UnsafeRawBufferPointer) -> Action {
        switch state {
        case .idle: preconditionFailure("started() comes first")
        case .ended: return .ended
        case .dumping: return receivedEvent(payload)
        }
    }

    /// Returns the semi-sync acknowledgement of everything up to `position` in `file`, which releases the waiting
    /// commits.
    package static func ack(file: some Sequence<UInt8>, position: UInt64) -> [UInt8] {
        var payload: [UInt8] = [semiSyncMagic]
        payload.append(littleEndian: position)
        payload.append(contentsOf: file)
        return PacketWriter.framed(payload, sequence: 0)
    }

    private mutating func receivedEvent(_ payload: UnsafeRawBufferPointer) -> Action {
        guard payload.first == 0 else { return endDump(payload) }
        guard usesSemiSync else { return .event(1..<payload.count, wantsAck: false) }
        guard payload.count >= 3, payload[1] == Self.semiSyncMagic else { return endDump(payload) }
        return .event(3..<payload.count, wantsAck: payload[2] & 1 != 0)
    }

    private mutating func endDump(_ payload: UnsafeRawBufferPointer) -> Action {
        state = .ended
        if let error = ERRPacket(payload: payload) { return .failed(error) }
        return EOFPacket.matches(payload) ? .ended : .disconnect
    }
}

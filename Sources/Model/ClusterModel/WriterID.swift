/// The node and epoch that wrote a transaction, encoded as the master's `server_id`, which is the middle part of its
/// GTIDs.
///
/// The encoding is `(epoch - 1) * 256 + node`, which equals the node ID in the first epoch. A GTID therefore identifies
/// a transaction's epoch and position, like term and index in Raft, and two masters never assign the same GTID.
package struct WriterID: Hashable, Sendable {
    package let epoch: Epoch
    package let node: NodeID

    /// The highest epoch that a `server_id` can encode.
    package static let epochMax = Epoch(rawValue: (1 << 24) - 2)

    /// Returns nil if the epoch or node cannot be encoded in a `server_id`.
    package init?(epoch: Epoch, node: NodeID) {
        guard (1...Self.epochMax.rawValue).contains(epoch.rawValue), node <= NodeID.max else { return nil }
        self.epoch = epoch
        self.node = node
    }

    /// Returns nil for a `server_id` that no master uses.
    package init?(server: UInt32) {
        guard let node = NodeID(rawValue: server & 0xff) else { return nil }
        self.init(epoch: Epoch(rawValue: UInt64(server >> 8) + 1), node: node)
    }

    package var serverID: UInt32 { UInt32(epoch.rawValue - 1) << 8 | node.rawValue }

    /// The lowest `server_id` reserved for databases that are not the master. Their own writes are not part of the
    /// cluster's log.
    package static let firstNonMasterServerID: UInt32 = 0xffff_ff00

    /// The `server_id` of a slave's database. MariaDB skips events with its own `server_id`, so a slave needs one that
    /// no master ever uses.
    package static func nonMasterServerID(_ node: NodeID) -> UInt32 { firstNonMasterServerID | (node.rawValue & 0xff) }
}

extension GTID {
    /// The master that wrote the transaction, or nil if no cluster master wrote it.
    package var writer: WriterID? { WriterID(server: serverID) }

    /// The epoch in which the transaction was written, or the first epoch if no cluster master wrote it.
    package var epoch: Epoch { writer?.epoch ?? .first }
}

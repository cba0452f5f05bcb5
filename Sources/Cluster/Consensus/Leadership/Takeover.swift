package import ClusterModel

/// The phases that a node goes through between winning an election and serving clients.
///
///     shipping ──marker committed──► applying ──applied──► opening ──opened──► serving
///        └──────────┴─ lost, failed: it follows again ───────┴─ lost, failed: the database restarts as a slave
package struct Takeover: Equatable, Sendable {
    package enum Phase: Equatable, Sendable {
        /// The journal's tail and the epoch marker (the new leader's first entry) are being replicated to a quorum.
        case shipping
        /// The database is applying the tail and the marker.
        case applying
        /// SQL statements are restoring full durability, making commits wait for a quorum and turning off read-only
        /// mode.
        case opening
        case serving
        case ended
    }

    package enum Action: Equatable, Sendable {
        /// Append the epoch marker to the journal.
        case appendMarker(GTID)
        /// Let the database apply the journal up to this position.
        case apply(through: Position)
        /// Restore full durability, make commits wait for a quorum, set this `server_id`, and allow writes.
        case enableWrites(server: UInt32)
        /// Start serving clients.
        case serve
        /// Give up leadership by calling `Election.resign`.
        case resign(StepDownReason)
    }

    package let epoch: Epoch
    /// The epoch's first entry. Committing it commits all earlier entries.
    package let epochMarker: GTID
    package private(set) var phase = Phase.shipping

    /// This node won `epoch`, and its log ends at `logEnd`. Returns nil if the epoch is too large to encode in a
    /// `server_id`.
    package static func start(_ epoch: Epoch, own: NodeID, logEnd: Position) -> (Takeover, [Action])? {
        guard let writer = WriterID(epoch: epoch, node: own) else { return nil }
        let takeover = Takeover(
            epoch: epoch,
            marker: GTID(domain: 0, server: writer.serverID, sequence: logEnd.sequence + 1)
        )
        // Failover Rule 2: do not apply the journal's uncommitted tail yet, because another leader may still truncate
        // it.
        return (takeover, [.appendMarker(takeover.epochMarker)])
    }

    private init(epoch: Epoch, marker: GTID) {
        self.epoch = epoch
        self.epochMarker = marker
    }

    /// A quorum stores everything up to `position`.
    package mutating func watermarkMoved(to position: Position) -> [Action] {
        // Failover Rule 2, and rule 4 for a restarted master: serve no client until a quorum has the whole tail in the
        // new epoch.
        guard phase == .shipping, position.sequence >= epochMarker.sequence else { return [] }
        phase = .applying
        return [.apply(through: Position(epochMarker))]
    }

    /// The database has applied everything up to `position`.
    package mutating func databaseApplied(to position: Position) -> [Action] {
        guard phase == .applying, position.sequence >= epochMarker.sequence else { return [] }
        phase = .opening
        return [.enableWrites(server: epochMarker.serverID)]
    }

    /// The database now accepts writes, and each commit waits for a quorum.
    package mutating func writesEnabled() -> [Action] {
        guard phase == .opening else { return [] }
        phase = .serving
        return [.serve]
    }

    /// If this is false and the node steps down, the binlog's uncommitted tail is moved to the journal. The database
    /// then restarts as a slave, which rolls that tail back.
    ///
    /// Failover Rule 4: waiting commits are rolled back, never released.
    package var isDatabaseStillSlave: Bool { phase == .shipping || phase == .applying }

    /// The database crashed, or failed to apply the journal or to open for writes.
    package mutating func databaseFailed() -> [Action] {
        guard phase != .ended else { return [] }
        phase = .ended
        return [.resign(.databaseFailed)]
    }
}

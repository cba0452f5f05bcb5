package import ClusterModel

/// Tracks which nodes durably store the master's transactions, and derives the commit position (the watermark).
package struct QuorumTracker: Sendable {
    /// The number of nodes, including the master, that must store a transaction.
    package private(set) var requiredCopies: Int
    private let ownID: NodeID
    private let epochStartSequence: UInt64
    private var ownDurablePosition = Position.start
    private var acked: [NodeID: Position] = [:]
    private var voters: [NodeID]
    /// The last transaction that enough nodes store. It never decreases.
    package private(set) var watermark: Position

    /// - Parameters:
    ///   - voters: The nodes whose copies count, including `own`.
    ///   - watermark: The position that is already known to be committed.
    ///   - epochStart: The sequence number of the epoch's first transaction. Older transactions commit only together
    ///     with a newer one.
    package init(own: NodeID, voters: Set<NodeID>, copies: Int, watermark: Position, epochStart: UInt64 = 0) {
        self.ownID = own
        self.voters = voters.sorted()
        self.requiredCopies = copies
        self.watermark = watermark
        self.epochStartSequence = epochStart
    }

    /// Sets the nodes whose copies count from now on. Returns true if the watermark advanced.
    package mutating func configure(voters: Set<NodeID>, copies: Int) -> Bool {
        self.voters = voters.sorted()
        self.requiredCopies = copies
        return advanceWatermark()
    }

    /// Records that the master durably stores everything up to `position`. Returns true if the watermark advanced.
    package mutating func masterSynced(to position: Position) -> Bool {
        guard ownDurablePosition < position else { return false }
        ownDurablePosition = position
        return advanceWatermark()
    }

    /// A slave durably stores this master's log up to `position`. Call this only after the two logs were matched,
    /// because positions are compared by sequence number alone.
    package mutating func acked(by node: NodeID, to position: Position) -> Bool {
        let former: Position = acked[node] ?? .start
        guard former < position else { return false }
        acked[node] = position
        return advanceWatermark()
    }

    /// A slave resumes from `position`. Its acks beyond that position no longer count, but the watermark does not move
    /// back.
    package mutating func replicationResumed(by node: NodeID, at position: Position) {
        acked[node] = acked[node].map { min($0, position) }
    }

    /// Returns the position up to which a node is known to store the master's log.
    package func position(of node: NodeID) -> Position { node == ownID ? ownDurablePosition : acked[node] ?? .start }

    /// Whether an entry of this epoch is committed, and with it all earlier entries.
    package var hasCommittedEpoch: Bool { watermark.sequence >= epochStartSequence && requiredCopies > 0 }

    /// Whether the master itself durably stores the epoch's first entry, and with it the log that it inherited.
    package var hasSyncedEpochStart: Bool { ownDurablePosition.sequence >= epochStartSequence }

    /// Whether all voters store the epoch's first entry. It is then safe, even if they are too few to commit it.
    package var allVotersStoreEpochStart: Bool { voters.allSatisfy { position(of: $0).sequence >= epochStartSequence } }

    /// Whether enough of the *current* voters store everything up to `position`. If they are fewer than the required
    /// copies, all suffice, because the cluster could otherwise never add the missing ones.
    package func isStoredByQuorum(_ position: Position) -> Bool {
        requiredCopies > 0 && voters.count { self.position(of: $0) >= position } >= min(requiredCopies, voters.count)
    }

    /// Whether the copy on `node` counts.
    package func counts(_ node: NodeID) -> Bool { voters.contains(node) }

    /// Returns how many of `nodes` store every committed transaction.
    package func copiesOfWatermark(among nodes: Set<NodeID>) -> Int {
        nodes.count { $0 == ownID || position(of: $0) >= watermark }
    }

    /// Whether too few nodes are reachable to commit anything. `reachable` contains the reachable slaves.
    package func isQuorumLost(reachable: Set<NodeID>) -> Bool {
        voters.count { $0 != ownID && reachable.contains($0) } + (voters.contains(ownID) ? 1 : 0) < requiredCopies
    }

    /// Treats everything up to `position` as committed, because it met the quorum requirement in force when it was
    /// written.
    package mutating func assumeCommitted(_ position: Position) { watermark = max(watermark, position) }

    private mutating func advanceWatermark() -> Bool {
        // A slave's position counts only up to the master's own durable position.
        let held = voters.map { min(position(of: $0), ownDurablePosition) }.sorted { $1 < $0 }
        guard requiredCopies > 0, held.count >= requiredCopies else { return false }
        let reached = held[requiredCopies - 1]
        // Raft 5.4.2: entries of older epochs are never committed by counting copies, only together with an entry of
        // the current epoch.
        guard watermark < reached, reached.sequence >= epochStartSequence else { return false }
        watermark = reached
        return true
    }
}

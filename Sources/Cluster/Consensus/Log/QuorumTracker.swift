package import ClusterModel

/// Tracks which nodes durably store the master's transactions, and derives the commit position (the watermark).
package struct QuorumTracker: Sendable {
    /// The number of nodes, including the master, that must store a transaction.
    package private(set) var copies: Int
    private let own: NodeID
    private let epochStart: UInt64
    private var ownDurable = Position.start
    private var acked: [NodeID: Position] = [:]
    private var voters: [NodeID]
    /// The last transaction that enough nodes store. It never decreases.
    package private(set) var watermark: Position

    /// - Parameters:
    ///   - voters: The nodes whose copies count, including `own`.
    ///   - watermark: The position that is already known to be committed.
    ///   - epochStart: The sequence number of the epoch's first transaction. Older transactions commit only together with a newer one.
    package init(own: NodeID, voters: Set<NodeID>, copies: Int, watermark: Position, epochStart: UInt64 = 0) {
        self.own = own
        self.voters = voters.sorted()
        self.copies = copies
        self.watermark = watermark
        self.epochStart = epochStart
    }

    /// Sets the nodes whose copies count from now on. Returns true if the watermark advanced.
    package mutating func configure(voters: Set<NodeID>, copies: Int) -> Bool {
        self.voters = voters.sorted()
        self.copies = copies
        return advance()
    }

    /// Records that the master durably stores everything up to `position`. Returns true if the watermark advanced.
    package mutating func ownIsDurable(to position: Position) -> Bool {
        guard ownDurable < position else { return false }
        ownDurable = position
        return advance()
    }

    /// A slave durably stores this master's log up to `position`. Call this only after the two logs were matched, because positions are
    /// compared by sequence number alone.
    package mutating func acked(by node: NodeID, to position: Position) -> Bool {
        guard (acked[node] ?? .start) < position else { return false }
        acked[node] = position
        return advance()
    }

    /// A slave resumes from `position`. Its acks beyond that position no longer count, but the watermark does not move back.
    package mutating func resumed(by node: NodeID, at position: Position) { acked[node] = acked[node].map { min($0, position) } }

    /// Returns the position up to which a node is known to store the master's log.
    package func position(of node: NodeID) -> Position { node == own ? ownDurable : acked[node] ?? .start }

    /// Whether an entry of this epoch is committed, and with it all earlier entries.
    package var hasCommittedEpoch: Bool { watermark.sequence >= epochStart && copies > 0 }

    /// Whether enough of the *current* voters store everything up to `position`.
    package func isHeld(_ position: Position) -> Bool { copies > 0 && voters.count { self.position(of: $0) >= position } >= copies }

    /// Whether too few nodes are reachable to commit anything. `reachable` contains the reachable slaves.
    package func isLost(reachable: Set<NodeID>) -> Bool {
        voters.count { $0 != own && reachable.contains($0) } + (voters.contains(own) ? 1 : 0) < copies
    }

    /// Treats everything up to `position` as committed, because it met the quorum requirement in force when it was written.
    package mutating func assume(_ position: Position) { watermark = max(watermark, position) }

    private mutating func advance() -> Bool {
        // A slave's position counts only up to the master's own durable position.
        let held = voters.map { min(position(of: $0), ownDurable) }.sorted { $1 < $0 }
        guard copies > 0, held.count >= copies else { return false }
        let reached = held[copies - 1]
        // Raft 5.4.2: entries of older epochs are never committed by counting copies, only together with an entry of the current epoch.
        guard watermark < reached, reached.sequence >= epochStart else { return false }
        watermark = reached
        return true
    }
}

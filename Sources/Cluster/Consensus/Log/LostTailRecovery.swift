package import ClusterModel

/// Decides when a log that lost acknowledged entries counts as complete again, even if it stays shorter because no node
/// has those entries.
package struct LostTailRecovery: Equatable, Sendable {
    /// The end of the leader's log as first reported over the current link.
    private var catchUpTarget: Position?

    package init() {}

    package mutating func linkEnded() { catchUpTarget = nil }

    /// Whether the node has caught up far enough to forget its lost entries. Call this when the local log grows, and
    /// when a leader reports its position after the two logs were matched.
    ///
    /// - Parameters:
    ///   - leaderEnd: The end of the leader's log, as last reported.
    ///   - durable: The durable end of this node's log.
    package mutating func hasRecovered(leaderEnd: Position, epoch: Epoch, durable: Position) -> Bool {
        let goal = catchUpTarget ?? leaderEnd
        self.catchUpTarget = goal
        // A log with an entry from the leader's own epoch contains everything that earlier leaders committed.
        return durable >= goal && (epoch == .first || durable.gtid?.epoch == epoch)
    }
}

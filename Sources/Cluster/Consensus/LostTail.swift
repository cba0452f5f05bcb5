package import ClusterModel

/// A log that ends before what its node once acknowledged: when it counts as whole again though it did not get that far, since no node has the rest any more.
package struct LostTail: Equatable, Sendable {
    /// The end of the leader's log, when it was first heard over the link that stands.
    private var goal: Position?

    package init() {}

    package mutating func linkEnded() { goal = nil }

    /// A leader was heard over a link on which the logs were matched, or the log got further. True: what the log has now is all that the node need
    /// answer for.
    ///
    /// - Parameters:
    ///   - leaderEnd: the end of the leader's log, as it told last.
    ///   - durable: of this node's log.
    package mutating func isSettled(leaderEnd: Position, epoch: Epoch, durable: Position) -> Bool {
        let goal = goal ?? leaderEnd
        self.goal = goal
        // With an entry of the leader's own epoch it has all that earlier leaders committed.
        return durable >= goal && (epoch == .first || durable.gtid?.epoch == epoch)
    }
}

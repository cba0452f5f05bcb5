package import ClusterModel

/// A master by an operator's word, without the others: they may have been cut off from this node, not lost, and have gone on with a master of their own.
///
/// What the others acknowledged is on a majority; what this node acknowledged is on no other node. So it gives way once it has seen them serve for a while.
package struct ForcedLead {
    /// Since when, and when last, another node said that it leads.
    private var rival: (id: NodeID, sinceMs: Int, lastMs: Int)?

    package init() {}

    /// A node that was left out answered that it leads. True: this node is to give way.
    ///
    /// A master that was frozen says so, too, until it notices that nobody follows it; that takes an election timeout.
    package mutating func saw(_ id: NodeID, electionTimeoutMs: Int, nowMs: Int) -> Bool {
        let isSame = rival.map { $0.id == id && nowMs - $0.lastMs <= 2 * max(1000, electionTimeoutMs) } ?? false
        let sinceMs = isSame ? rival?.sinceMs ?? nowMs : nowMs
        rival = (id, sinceMs, nowMs)
        return nowMs - sinceMs >= 3 * electionTimeoutMs
    }
}

extension MemberList {
    /// A master leads by force, and the nodes that were left out and are away are more than those that vote: they may live on, and then they count.
    /// - Parameter connected: the nodes that follow it.
    package func isOutnumbered(_ connected: Set<NodeID>) -> Bool {
        guard isForced else { return false }
        return configuration.members.count { $0.kind == .learner && !connected.contains($0.id) } > configuration.voters.count
    }
}

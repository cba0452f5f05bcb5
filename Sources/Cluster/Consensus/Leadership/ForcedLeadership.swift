package import ClusterModel

/// Detects split brain after a forced promotion: the excluded nodes may only be partitioned off, and may have a master of their own.
///
/// The other master's acknowledged writes are on a majority, while this node's are not. So this node steps down once it has seen the other
/// master serve for three election timeouts.
package struct ForcedLeadership {
    /// Another node that claims to be the leader, with the times of its first and latest claim.
    private var rivalLeader: (id: NodeID, sinceMs: Int, lastMs: Int)?

    package init() {}

    /// An excluded node reported that it is the leader. Returns true if this node must step down.
    ///
    /// One report is not enough: a master that was suspended also claims to lead, until an election timeout shows that it has no followers.
    package mutating func recordRivalClaim(_ id: NodeID, electionTimeoutMs: Int, nowMs: Int) -> Bool {
        let isSame = rivalLeader.map { $0.id == id && nowMs - $0.lastMs <= 2 * max(1000, electionTimeoutMs) } ?? false
        let sinceMs = isSame ? rivalLeader?.sinceMs ?? nowMs : nowMs
        rivalLeader = (id, sinceMs, nowMs)
        return nowMs - sinceMs >= 3 * electionTimeoutMs
    }
}

extension MemberList {
    /// Whether the master was promoted by force and the unreachable excluded nodes outnumber the voters. If the excluded nodes are still
    /// running, this master must yield to them.
    /// - Parameter connected: The nodes that follow the master.
    package func isOutnumberedByExcluded(_ connected: Set<NodeID>) -> Bool {
        guard isFromForcedPromotion else { return false }
        return configuration.members.count { $0.kind == .learner && !connected.contains($0.id) } > configuration.voters.count
    }
}

package import ClusterModel
package import Consensus

/// The fault tolerance of a cluster with automatic failover, as its master sees it.
package struct Redundancy {
    /// The nodes that were heard from recently, including the master.
    package let reachableNodes: [NodeStatus]

    package init(_ nodes: [NodeStatus], heardWithinMs limit: Int) {
        reachableNodes = nodes.filter { $0.state != .away && $0.lastSeenMs.map { $0 <= limit } ?? false }
    }

    /// Returns how many more nodes may fail, in the worst case, without stopping writes. Only slaves that could become
    /// master count as spares.
    /// - Parameters:
    ///   - copies: the number of nodes that must hold a commit.
    ///   - inSync: the nodes that the witness would vote for, if there is a witness.
    package func failuresTolerated(in memberSet: MemberSet, copies: Int, inSync: [NodeID]? = nil) -> Int {
        // A vote must be stored.
        let voters = reachableNodes.count { memberSet.voters.contains($0.id) && $0.state != .diskStalled }
        let heirs = reachableNodes.count { (inSync ?? memberSet.dataVoters).contains($0.id) && $0.state.isReplicating }
        // With a witness, a master can commit without a slave.
        return max(0, min(voters - memberSet.majoritySize, heirs + 1 - (memberSet.witness == nil ? copies : 1)))
    }
}

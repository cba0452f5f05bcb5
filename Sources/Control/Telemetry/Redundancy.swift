package import ClusterModel
package import Consensus

/// What a cluster that fails over by itself can still lose, as its master sees it.
package struct Redundancy {
    /// The nodes that were heard lately, the master among them.
    package let present: [NodeStatus]

    package init(_ nodes: [NodeStatus], heardWithinMs limit: Int) {
        present = nodes.filter { $0.state != .away && $0.lastSeenMs.map { $0 <= limit } ?? false }
    }

    /// So many more nodes may fail, whichever they are, and writes go on. Slaves count that hold the log and could take over.
    /// - Parameters:
    ///   - copies: nodes that must hold a commit.
    ///   - inSync: where there is a witness, those that it would vote for.
    package func tolerated(in configuration: Configuration, copies: Int, inSync: [NodeID]? = nil) -> Int {
        let voters = present.count { configuration.voters.contains($0.id) }
        let heirs = present.count { (inSync ?? configuration.holders).contains($0.id) && $0.state.isReplicating }
        // With a witness a master goes on alone.
        return max(0, min(voters - configuration.majority, heirs + 1 - (configuration.witness == nil ? copies : 1)))
    }
}

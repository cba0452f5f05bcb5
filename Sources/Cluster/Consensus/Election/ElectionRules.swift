package import ClusterModel

/// The settings that determine whether a cluster elects its master automatically.
package struct ElectionRules: Sendable {
    /// Automatic failover is enabled, and this node's database can be promoted to master.
    package let isFailoverAutomatic: Bool
    /// The operator accepts that a failover may lose acknowledged writes.
    package let mayLoseWrites: Bool
    /// This node's own `replication.acks`. A master puts it into the member list, and it counts by itself only if the list has no value.
    package let ownAcks: CommitAcks

    package init(isAutomatic: Bool, mayLoseWrites: Bool, acks: CommitAcks) {
        self.isFailoverAutomatic = isAutomatic
        self.mayLoseWrites = mayLoseWrites
        self.ownAcks = acks
    }

    /// Returns the number of nodes, including the master, that must store a new write if there are this many voters.
    package func requiredCopies(_ configuration: Configuration, voters: Int) -> Int {
        configuration.policy.acks.map { $0.requiredCopies(voters: voters) }.max() ?? ownAcks.requiredCopies(voters: voters)
    }

    /// Returns the number of nodes that store every acknowledged write.
    package func guaranteedCopies(_ configuration: Configuration) -> Int {
        let voters: Int = configuration.dataVoters.count
        return configuration.policy.acks.map { $0.requiredCopies(voters: voters) }.min() ?? ownAcks.requiredCopies(voters: voters)
    }

    package func allowsElections(_ configuration: Configuration) -> Bool {
        // Two nodes cannot determine which of them is partitioned off.
        isFailoverAutomatic && configuration.voters.count >= 3 && isElectionSafe(configuration)
    }

    /// Whether a master may have acknowledged a write that its successor lacks, even without a forced promotion.
    package func mayLoseAcknowledgedWrites(_ configuration: Configuration) -> Bool {
        configuration.witness == nil && !configuration.allowsFailover(copies: guaranteedCopies(configuration), mayLoseWrites: false)
    }

    /// Whether an elected node has every acknowledged write, or the operator accepts that it may not.
    package func isElectionSafe(_ configuration: Configuration) -> Bool {
        // Every in-sync node stores each write, and the witness votes only for in-sync nodes.
        if configuration.witness != nil { return true }
        return configuration.allowsFailover(copies: guaranteedCopies(configuration), mayLoseWrites: mayLoseWrites)
    }
}

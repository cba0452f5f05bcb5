import ClusterModel

/// The settings that determine whether a cluster elects its master automatically.
package struct ElectionRules: Sendable {
    /// Automatic failover is enabled, and this node's database can be promoted to master.
    package let isFailoverAutomatic: Bool
    /// The operator accepts that a failover may lose acknowledged writes.
    package let mayLoseWrites: Bool
    /// Returns the number of nodes, including the master, that must store a write, given the number of voters.
    package let requiredCopies: @Sendable (_ voters: Int) -> Int

    package init(isAutomatic: Bool, mayLoseWrites: Bool, copies: @escaping @Sendable (Int) -> Int) {
        self.isFailoverAutomatic = isAutomatic
        self.mayLoseWrites = mayLoseWrites
        self.requiredCopies = copies
    }

    package func allowsElections(_ configuration: Configuration) -> Bool {
        // Two nodes cannot determine which of them is partitioned off.
        isFailoverAutomatic && configuration.voters.count >= 3 && isElectionSafe(configuration)
    }

    /// Whether a master may have acknowledged a write that its successor lacks, even without a forced promotion.
    package func mayLoseAcknowledgedWrites(_ configuration: Configuration) -> Bool {
        configuration.witness == nil && !configuration.allowsFailover(copies: requiredCopies(configuration.dataVoters.count), mayLoseWrites: false)
    }

    /// Whether an elected node has every acknowledged write, or the operator accepts that it may not.
    package func isElectionSafe(_ configuration: Configuration) -> Bool {
        // Every in-sync node stores each write, and the witness votes only for in-sync nodes.
        if configuration.witness != nil { return true }
        return configuration.allowsFailover(copies: requiredCopies(configuration.dataVoters.count), mayLoseWrites: mayLoseWrites)
    }
}

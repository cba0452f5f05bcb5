package import ClusterModel

/// The settings that determine whether a cluster elects its master automatically.
package struct ElectionRules: Sendable {
    /// Automatic failover is enabled, and this node's database can be promoted to master.
    package let isFailoverAutomatic: Bool
    /// The operator accepts that a failover may lose acknowledged writes.
    package let mayLoseWrites: Bool
    /// This node's own `replication.acks`. A master puts it into the member list, and it counts by itself only if the
    /// list has no value.
    package let ownAcks: CommitAcks

    package init(isAutomatic: Bool, mayLoseWrites: Bool, acks: CommitAcks) {
        self.isFailoverAutomatic = isAutomatic
        self.mayLoseWrites = mayLoseWrites
        self.ownAcks = acks
    }

    /// Returns the number of nodes, including the master, that must store a new write if there are this many voters.
    package func requiredCopies(_ memberSet: MemberSet, voters: Int) -> Int {
        memberSet.policy.acks.map { $0.requiredCopies(voters: voters) }.max() ?? ownAcks.requiredCopies(voters: voters)
    }

    /// Returns the number of nodes that store every acknowledged write.
    package func guaranteedCopies(_ memberSet: MemberSet) -> Int {
        let voters: Int = memberSet.dataVoters.count
        return memberSet.policy.acks.map { $0.requiredCopies(voters: voters) }.min()
            ?? ownAcks.requiredCopies(voters: voters)
    }

    package func allowsElections(_ memberSet: MemberSet) -> Bool {
        // Two nodes cannot determine which of them is partitioned off.
        isFailoverAutomatic && memberSet.voters.count >= 3 && isElectionSafe(memberSet)
    }

    /// Whether a master may have acknowledged a write that its successor lacks, even without a forced promotion.
    package func mayLoseAcknowledgedWrites(_ memberSet: MemberSet) -> Bool {
        memberSet.witness == nil && !memberSet.allowsFailover(copies: guaranteedCopies(memberSet), mayLoseWrites: false)
    }

    /// Whether an elected node has every acknowledged write, or the operator accepts that it may not.
    package func isElectionSafe(_ memberSet: MemberSet) -> Bool {
        // Every in-sync node stores each write, and the witness votes only for in-sync nodes.
        if memberSet.witness != nil { return true }
        return memberSet.allowsFailover(copies: guaranteedCopies(memberSet), mayLoseWrites: mayLoseWrites)
    }
}

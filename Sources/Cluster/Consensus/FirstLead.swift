package import ClusterModel

/// Whether a node that starts leads without having been elected: the founder of a cluster, or the master of one that does not elect.
package struct FirstLead: Equatable, Sendable {
    /// Its configuration made it master.
    package let isFounder: Bool
    /// It led when it ended, so its database may hold what no other node has.
    package let wrote: Bool
    /// What it remembers of elections.
    package let hardState: HardState
    /// Others may have from it what its own disk lost.
    package let mayLackWhatItSent: Bool
    /// Its list ended elections, and nodes that did not have it yet may have elected another.
    package let othersMayElect: Bool
    /// What became of its last writes as master is not known yet.
    package let isUnsettled: Bool

    package init(isFounder: Bool, wrote: Bool, hardState: HardState, mayLackWhatItSent: Bool, othersMayElect: Bool, isUnsettled: Bool) {
        self.isFounder = isFounder
        self.wrote = wrote
        self.hardState = hardState
        self.mayLackWhatItSent = mayLackWhatItSent
        self.othersMayElect = othersMayElect
        self.isUnsettled = isUnsettled
    }

    /// To be asked once more when the other members were asked for a later epoch: the list may have come meanwhile.
    package func isAllowed(_ own: NodeID, _ configuration: Configuration, _ rules: ElectionRules) -> Bool {
        // One that was taken out of its cluster, or has no vote in it, is not its master.
        guard !configuration.isKnown || configuration.member(own)?.kind == .voter else { return false }
        // An epoch that it has seen, or voted in, and did not win is another's.
        guard hardState.votedFor == own || hardState == .initial else { return false }
        if wrote { return !rules.elects(configuration) && !mayLackWhatItSent && !othersMayElect }
        return isFounder && !isUnsettled && (!configuration.isKnown || configuration.voters == [own])
    }
}

package import ClusterModel

/// Decides whether a starting node leads without an election: the node that bootstraps a cluster, or the master of one
/// without elections.
package struct UnelectedLeadership: Equatable, Sendable {
    /// The node's settings make it the master.
    package let isBootstrapNode: Bool
    /// The node was master when it stopped, so its database may contain writes that no other node has.
    package let wasMaster: Bool
    /// The node's persisted election state.
    package let hardState: HardState
    /// Other nodes may have received transactions from this node that its own disk has lost.
    package let mayHaveLostSentWrites: Bool
    /// The node's member list disabled elections, but nodes that did not have that list yet may have elected another
    /// master.
    package let othersMayElect: Bool
    /// It is not known yet whether the cluster committed the node's last writes as master.
    package let hasInDoubtWrites: Bool

    package init(
        isBootstrapNode: Bool,
        wrote: Bool,
        hardState: HardState,
        mayLackWhatItSent: Bool,
        othersMayElect: Bool,
        isUnsettled: Bool
    ) {
        self.isBootstrapNode = isBootstrapNode
        self.wasMaster = wrote
        self.hardState = hardState
        self.mayHaveLostSentWrites = mayLackWhatItSent
        self.othersMayElect = othersMayElect
        self.hasInDoubtWrites = isUnsettled
    }

    /// Whether the node may lead. Check again after asking the other members for a later epoch: a member list may have
    /// arrived meanwhile.
    package func isAllowed(_ own: NodeID, _ memberSet: MemberSet, _ rules: ElectionRules) -> Bool {
        // A node that was removed from the cluster, or is not a voter, cannot be its master.
        guard !memberSet.isKnown || memberSet.member(own)?.kind == .voter else { return false }
        // An epoch that this node has seen or voted in, but did not win, belongs to another node.
        guard hardState.votedFor == own || hardState == .initial else { return false }
        if wasMaster { return !rules.allowsElections(memberSet) && !mayHaveLostSentWrites && !othersMayElect }
        return isBootstrapNode && !hasInDoubtWrites && (!memberSet.isKnown || memberSet.voters == [own])
    }
}

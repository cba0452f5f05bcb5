package import ClusterModel

/// A node's election status, as it reports it to a peer.
package struct PeerStatus: Equatable, Codable, Sendable {
    package let id: NodeID
    package let epoch: Epoch
    /// Whether the node is the leader of `epoch`.
    package let isLeader: Bool
    /// Whether the node is in contact with another node that is the leader.
    package let hasLeader: Bool
    /// Nil until the node's database is running.
    package let logEnd: LogEnd?
    /// The last entry that the node acknowledged; set only if its log has since lost that entry.
    package let acknowledgedLogEnd: LogEnd?

    package init(
        id: NodeID,
        epoch: Epoch,
        leads: Bool = false,
        follows: Bool = false,
        logEnd: LogEnd?,
        acknowledged: LogEnd? = nil
    ) {
        self.id = id
        self.epoch = epoch
        self.isLeader = leads
        self.hasLeader = follows
        self.logEnd = logEnd
        self.acknowledgedLogEnd = acknowledged
    }

    package init(id: NodeID, epoch: Epoch, leads: Bool, follows: Bool, _ standing: VoterState?) {
        self.init(
            id: id,
            epoch: epoch,
            leads: leads,
            follows: follows,
            logEnd: standing?.logEnd,
            acknowledged: standing.flatMap { $0.hasLostAckedEntries ? $0.acknowledgedLogEnd : nil }
        )
    }
}

package import ClusterModel

/// A node's election status, as it reports it to a peer.
package struct PeerStatus: Equatable, Sendable {
    package let id: NodeID
    package let epoch: Epoch
    /// Whether the node is the leader of `epoch`.
    package let leads: Bool
    /// Whether the node is in contact with another node that is the leader.
    package let follows: Bool
    /// Nil until the node's database is running.
    package let logEnd: LogEnd?
    /// The last entry that the node acknowledged; set only if its log has since lost that entry.
    package let acknowledged: LogEnd?

    package init(id: NodeID, epoch: Epoch, leads: Bool = false, follows: Bool = false, logEnd: LogEnd?, acknowledged: LogEnd? = nil) {
        (self.id, self.epoch, self.leads, self.follows) = (id, epoch, leads, follows)
        (self.logEnd, self.acknowledged) = (logEnd, acknowledged)
    }

    package init(id: NodeID, epoch: Epoch, leads: Bool, follows: Bool, _ standing: VoterState?) {
        self.init(
            id: id, epoch: epoch, leads: leads, follows: follows, logEnd: standing?.logEnd,
            acknowledged: standing.flatMap { $0.isShort ? $0.acknowledged : nil })
    }
}

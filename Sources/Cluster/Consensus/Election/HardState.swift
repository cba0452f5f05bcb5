package import ClusterModel

/// The election state that must survive a crash: Raft's `currentTerm` and `votedFor`.
package struct HardState: Hashable, Sendable {
    /// The highest epoch that the node has taken part in.
    package var epoch: Epoch
    /// The candidate that the node voted for in that epoch.
    package var votedFor: NodeID?

    package init(epoch: Epoch, votedFor: NodeID? = nil) {
        self.epoch = epoch
        self.votedFor = votedFor
    }

    /// The state before any election. The first epoch has no election: it belongs to the node that the settings make
    /// master.
    package static let initial = HardState(epoch: .first)
}

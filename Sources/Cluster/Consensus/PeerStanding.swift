package import ClusterModel

/// Where a node is, as it answers another.
package struct PeerStanding: Equatable, Sendable {
    package let id: NodeID
    package let epoch: Epoch
    /// Whether it leads that epoch.
    package let leads: Bool
    /// It hears another that does.
    package let follows: Bool
    /// Nil: not known before its database runs.
    package let logEnd: LogEnd?
    /// Its log is short: what it once acknowledged goes further.
    package let acknowledged: LogEnd?

    package init(id: NodeID, epoch: Epoch, leads: Bool = false, follows: Bool = false, logEnd: LogEnd?, acknowledged: LogEnd? = nil) {
        (self.id, self.epoch, self.leads, self.follows) = (id, epoch, leads, follows)
        (self.logEnd, self.acknowledged) = (logEnd, acknowledged)
    }

    package init(id: NodeID, epoch: Epoch, leads: Bool, follows: Bool, _ standing: Standing?) {
        self.init(
            id: id, epoch: epoch, leads: leads, follows: follows, logEnd: standing?.logEnd,
            acknowledged: standing.flatMap { $0.isShort ? $0.acknowledged : nil })
    }
}

package import ClusterModel
import Replication

/// What a slave knows of itself and of its cluster when `SnapshotMachine` decides.
package struct SnapshotView: Sendable {
    package let own: NodeID
    package let nowMs: Int
    /// The nodes as the master has last reported them, without the slaves that are known to differ from it.
    package var nodes: [NodeStatus] = []
    /// Until this is true, the node cannot acknowledge transactions.
    package var isLogEndKnown: Bool = false
    /// The end of the journal, or the database's position if that is later.
    package var logEnd: Position = .start
    /// The highest position that the node has acknowledged, or nil if that record is lost.
    package var acknowledged: Position?
    /// Whether the database has not got past a transaction that it could not apply.
    package var isStopped: Bool = false
    /// Whether the master lets this slave begin an automatic rebuild now.
    package var hasTurn: Bool = false
    /// Whether the node has a site, but does not know those of the others yet.
    package var lacksSites: Bool = false
    package var nodesInOtherSites: Set<NodeID> = []
    package var ownSeries: ServerSeries?
    /// The series of MariaDB on each node, as far as the master has told it.
    package var series: [NodeID: ServerSeries] = [:]

    package init(own: NodeID, nowMs: Int) {
        self.own = own
        self.nowMs = nowMs
    }

    func donors(reaching floor: Position, includesSlaves: Bool) -> [NodeStatus] {
        SnapshotDonors.byPreference(nodes, own: own, floor: floor, sparesMaster: includesSlaves) {
            !nodesInOtherSites.contains($0)
        }
    }

    /// A server cannot open the files of a newer series.
    func hasNewerSeries(_ donor: NodeStatus) -> Bool {
        guard let ownSeries, let donorSeries = series[donor.id] else { return false }
        return donorSeries > ownSeries
    }
}

extension NodeStatus {
    /// A phrase that names this node as the donor of a snapshot.
    package var donorDescription: String {
        role == .master ? "the master, node \(id) at \(address)" : "node \(id) at \(address)"
    }
}

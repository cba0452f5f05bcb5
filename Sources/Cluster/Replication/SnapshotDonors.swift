package import ClusterModel

/// Selects the nodes from which to request a snapshot, in order of preference.
package enum SnapshotDonors {
    /// A slave that lags by more than this is not asked: its snapshot would save little over replaying the master's
    /// binlog.
    package static let lagTransactionsMax: UInt64 = 10_000

    /// Returns the slaves, most advanced first, and then the master, which is busy with client writes. The nodes of the
    /// own site come before all others.
    ///
    /// - Parameters:
    ///   - nodes: The nodes as reported by the master.
    ///   - floor: The position that the requesting node has and may have acknowledged. An older snapshot would lose
    ///     those entries.
    ///   - sparesMaster: If false, only the master is returned.
    package static func byPreference(
        _ nodes: [NodeStatus],
        own: NodeID,
        floor: Position,
        sparesMaster: Bool,
        isNear: (NodeID) -> Bool = { _ in true }
    ) -> [NodeStatus] {
        guard let master = nodes.first(where: { $0.role == .master && $0.id != own }) else { return [] }
        let least = max(
            floor.sequence,
            master.appliedPosition.sequence - min(master.appliedPosition.sequence, lagTransactionsMax)
        )
        let slaves = nodes.filter {
            // Do not require a slave to be fully caught up: under write load, a healthy one is usually slightly behind.
            $0.role == .slave && $0.id != own && $0.state.isReplicating && $0.appliedPosition > .start
                && $0.appliedPosition.sequence >= least
        }
        let all: [NodeStatus] =
            (sparesMaster ? slaves.sorted { ($1.appliedPosition, $0.id) < ($0.appliedPosition, $1.id) } : []) + [master]
        return all.filter { isNear($0.id) } + all.filter { !isNear($0.id) }
    }
}

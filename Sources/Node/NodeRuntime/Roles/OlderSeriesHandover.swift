import AdminAPI
import ClusterModel
import Consensus
import ConsistencyCheck
import EventLoop
import LocalDatabase
import Master
import NodeCore
import NodeLogging
import Replication

/// Returns the master's role to the older series of MariaDB, after a failover has taken it to a newer one without the
/// operator's decision.
///
/// MariaDB does not support an older slave, so a verification comes first.
@LoopActor final class OlderSeriesHandover {
    private static let waitMs: Int = 5000

    private unowned let node: any NodeServices
    private let changes: MasterChanges
    private var preference: SitePreference = SitePreference()

    init(_ node: any NodeServices, _ changes: MasterChanges) {
        self.node = node
        self.changes = changes
    }

    private var context: NodeContext { node.context }

    private var master: MasterRole? {
        node.roles.isMaster && !node.roles.isChangingMaster ? node.roles.current.master : nil
    }

    private func isUnplannedAbove(_ series: ServerSeries?) -> Bool {
        guard let series, let own = context.database.series else { return false }
        let isLeftBehindOnPurpose: Bool = context.upgradeRecord.chosenSeries.map { series < $0 } ?? false
        return series < own && !isLeftBehindOnPurpose
    }

    var healthProblem: String? {
        guard
            let (id, profile) = master?.slaves.profiles.sorted(by: { $0.key < $1.key }).first(where: {
                isUnplannedAbove($0.value.series)
            }),
            let series = profile.series
        else { return nil }
        return
            """
            This master has a newer MariaDB than the \(series) of node \(id), which may be unable to follow it: run \
            ddbnode upgrade.
            """
    }

    /// Call this once a second.
    func tick() {
        let keepingUp: [NodeID] =
            master?.nodes().filter(\.keepsUp).map(\.id) ?? []
        let older: [NodeID] =
            master?.candidates.healthy.filter { keepingUp.contains($0.id) && isUnplannedAbove($0.series) }.map(\.id)
            ?? []
        let mayMove: Bool =
            context.hasAutomaticFailover && !changes.failoverPause.isPaused && !node.verifier.isBusyForOperator
        guard
            let target = preference.ticked(
                current: older,
                waitMs: Self.waitMs,
                nowMs: EventLoop.nowMs(),
                isWanted: { _ in mayMove }
            )
        else {
            return
        }
        _ = node.verifier.startRun(.all) { [self] outcome in
            guard outcome.isClean, !changes.failoverPause.isPaused,
                isUnplannedAbove(master?.slaves.profiles[target]?.series)
            else { return }
            context.log.logAndAudit("handing over to a node with the older series of MariaDB", ["to": "\(target)"])
            changes.switchOver(to: target, .eventually) { _ in }
        }
    }
}

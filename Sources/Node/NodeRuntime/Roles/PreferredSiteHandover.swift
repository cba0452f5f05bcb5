import AdminAPI
import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import LocalDatabase
import Master
import NodeConfig
import NodeCore
import NodeLogging

/// Switches over to the preferred site when `SitePreference` says so.
@LoopActor final class PreferredSiteHandover {
    private unowned let node: any NodeServices
    private let changes: MasterChanges
    private var preference: SitePreference = SitePreference()

    init(_ node: any NodeServices, _ changes: MasterChanges) {
        self.node = node
        self.changes = changes
    }

    /// Call this once a second.
    func tick() {
        let context: NodeContext = node.context
        let failover: FailoverSettings = context.settings.failover
        let master: MasterRole? = node.roles.isMaster && !node.roles.isChangingMaster ? node.roles.current.master : nil
        let keepingUp: [NodeID] =
            master?.nodes().filter(\.keepsUp).map(\.id) ?? []
        let healthy: [(id: NodeID, isInPreferredSite: Bool, series: ServerSeries?)] =
            master?.candidates.healthy.filter { keepingUp.contains($0.id) && $0.series == context.database.series }
            ?? []
        let mayMove: Bool =
            failover.preferredSite != context.settings.site && failover.mode == .automatic
            && !changes.failoverPause.isPaused && context.database.isPrivate
        // Both nodes must prefer the slave's site. Otherwise each would hand the role back to the other.
        let target: NodeID? = preference.ticked(
            current: healthy.map(\.id),
            waitMs: failover.preferredSiteWaitMs,
            nowMs: EventLoop.nowMs()
        ) { id in
            mayMove && context.sites.isPreferred(id) && healthy.contains { $0.id == id && $0.isInPreferredSite }
        }
        guard let target, let member = context.membership.memberSet.member(target) else { return }
        context.log.logAndAudit(
            "handing over to the preferred site",
            ["to": "\(target)@\(member.address)", "site": context.sites.site(of: target)]
        )
        changes.switchOver(to: target, .eventually) { _ in }
    }
}

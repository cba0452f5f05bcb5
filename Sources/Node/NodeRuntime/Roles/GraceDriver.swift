import ClusterModel
import Consensus
import EventLoop
import Master
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
import Replication
import SessionRuntime

/// Runs a new master's `GracePeriod`.
@LoopActor final class GraceDriver {
    private static let checkIntervalMs: Int = 2

    private let node: any NodeServices
    private let master: MasterRole
    private let gateways: GatewayService
    private let beganAtMs: Int = EventLoop.nowMs()
    private var own: GracePeriod.Claimant = .reclaiming

    /// Its timer keeps it alive until the period ends.
    init(_ node: any NodeServices, _ master: MasterRole, _ gateways: GatewayService) {
        self.node = node
        self.master = master
        self.gateways = gateways
    }

    private var period: SharedGracePeriod { node.context.gracePeriod }

    /// Call this in the turn of the loop in which the node has become master, so that no statement comes first.
    func begin() {
        guard node.context.settings.failover.replay != .off else { return }
        let predecessor: Predecessor = node.elections.predecessor(lastWriter: master.formerWriter)
        period.begin(
            formerWriter: predecessor.writer,
            lastHeardTerm: predecessor.lastHeardTerm,
            isHandover: node.elections.wasChosen
        )
        node.clients.whenClaimsSettled { [self] in own = .settled }
        scheduleCheck()
    }

    private var otherClaimants: [String: GracePeriod.Claimant] {
        var claimants: [String: GracePeriod.Claimant] = gateways.claimants(in: master.epoch)
        let profiles: [NodeID: NodeProfile] = master.slaves.profiles
        let notices: ClaimNotices = node.elections.claimNotices
        let pending: Set<NodeID> = notices.pendingNodes(nowMs: EventLoop.nowMs())
        for id in pending.union(profiles.keys) {
            let isAnnounced: Bool = pending.contains(id) || profiles[id]?.announcesClaims == true
            claimants["node \(id)"] =
                notices.hasSettled(id, in: master.epoch) ? .settled : isAnnounced ? .reclaiming : .unannounced
        }
        // A master of release 0.4.0 has handed over, and has no link yet.
        if node.elections.wasChosen, let former = node.elections.lastLeader.id, former != node.context.id,
            claimants["node \(former)"] == nil
        {
            claimants["node \(former)"] = notices.hasSettled(former, in: master.epoch) ? .settled : .unannounced
        }
        return claimants
    }

    private func scheduleCheck() { node.context.loop.after(milliseconds: Self.checkIntervalMs) { [self] in check() } }

    private func check() {
        if node.roles.current.master !== master {
            // A later takeover has a period of its own.
            guard !node.roles.isMaster else { return }
            period.abandon()
        }
        let others: [String: GracePeriod.Claimant] = otherClaimants
        period.check([own] + others.values)
        guard !period.isOpen else { return scheduleCheck() }
        node.clients.broadcast { $0.environment.gracePeriodEnded() }
        let late: [String] =
            others.filter { $0.value == .reclaiming }.keys.sorted() + (own == .settled ? [] : ["this node"])
        let fields: NodeLog.Fields = [
            "took_ms": "\(EventLoop.nowMs() - beganAtMs)",
            "unfinished": late.isEmpty ? "-" : late.prefix(10).joined(separator: ", "),
        ]
        node.context.log.notice("the grace period has ended", fields)
    }
}

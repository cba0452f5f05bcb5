import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import Replication
import Slave
import Telemetry

/// Keeps this node's copy of the cluster's configuration equal to its master's, as `ConfigurationFollowerMachine`
/// decides.
@LoopActor final class ConfigurationFollower {
    private typealias Machine = ConfigurationFollowerMachine

    private static let timeoutMs: Int = 5000

    private unowned let node: any NodeServices
    private var machine: Machine = Machine(startedAtMs: EventLoop.nowMs()) {
        didSet { if machine.hasCompared { context.hasComparedConfiguration = true } }
    }

    init(_ node: any NodeServices) { self.node = node }

    private var context: NodeContext { node.context }
    private var copy: ClusterConfiguration { context.clusterConfiguration }

    private var view: Machine.View {
        let elections: ElectionDriver = node.elections
        return Machine.View(
            copy: copy,
            epoch: elections.epoch,
            leader: elections.leader,
            isLeader: elections.isLeader,
            side: context.splitSide
        )
    }

    func forbidRestart() { machine.forbidRestart() }

    /// Answers `PeerRequest.readConfiguration`.
    func read(by master: NodeID, in epoch: Epoch) -> PeerReply {
        Machine.follows(master, in: epoch, view) ? .configuration(copy) : .failed
    }

    /// Answers `PeerRequest.storeConfiguration`.
    func store(_ document: ClusterConfiguration, from master: NodeID) -> PeerReply {
        switch Machine.verdict(on: document, from: master, view) {
        case .refuse: .failed
        case .keepCopy: .configuration(copy)
        case .store: install(document) ? .configuration(copy) : .failed
        }
    }

    /// Call this several times a second.
    func tick() {
        if node.roles.current.master != nil { forbidRestart() }
        guard let link = node.roles.leaderLink, let master = link.leader else { return }
        // The member list comes with the log, so a new node that begins with a snapshot may not have one.
        let listed: NodeAddress? = context.membership.memberSet.member(master).map { node.elections.address(of: $0) }
        guard let address = listed ?? link.leaderAddress else { return }
        let labels: [String: String?] = context.unpublishedLabels
        guard machine.beginsFetch(comparison(on: link), hasUnpublishedLabels: !labels.isEmpty, nowMs: EventLoop.nowMs())
        else { return }
        let request: PeerRequest = .fetchConfiguration(copy: copy, labels: labels)
        PeerClient(context, master, address.description).sendRequestAndClose(request, milliseconds: Self.timeoutMs) {
            [self] reply in
            let document: ClusterConfiguration? = context.isStopping ? nil : reply?.configuration
            if machine.fetchEnded(document, view, nowMs: EventLoop.nowMs()), let document { _ = install(document) }
        }
    }

    private func comparison(on link: LeaderLink) -> Machine.Comparison {
        guard let theirs = link.masterProfile?.configurationFingerprint else { return .unknown }
        return theirs == context.configurationFingerprint ? .equal : .different
    }

    /// Returns whether the document has been stored.
    private func install(_ document: ClusterConfiguration) -> Bool {
        let keeper: ConfigurationKeeper = node.configuration
        let formerlyPending: [String] = keeper.summary.pendingKeys
        guard (try? keeper.install(document)) != nil else { return false }
        let pending: [String] = keeper.summary.pendingKeys
        let needsRestart: Bool = node.roles.current.master == nil && !pending.allSatisfy(formerlyPending.contains)
        if machine.stored(needsRestart: needsRestart, nowMs: EventLoop.nowMs()) {
            context.log.notice(
                "restarting to apply the cluster's configuration",
                ["keys": pending.joined(separator: ",")]
            )
            try? node.process?.restart()
        }
        return true
    }
}

extension NodeContext {
    /// The entries about this node's site and vote that the cluster's configuration lacks.
    var unpublishedLabels: [String: String?] {
        guard let id = directory.state.id else { return [:] }
        let labels: [String: String?] = [
            NodeEntry.site.key(of: id): settings.site == NodeSettings.defaultSite ? nil : settings.site,
            NodeEntry.nonVoter.key(of: id): settings.failover.votes ? nil : "true",
        ]
        return labels.filter { clusterConfiguration[$0.key] != $0.value }
    }
}

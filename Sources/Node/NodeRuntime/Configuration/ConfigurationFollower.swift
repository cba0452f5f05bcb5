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

/// Keeps this node's copy of the cluster's configuration equal to its master's.
@LoopActor final class ConfigurationFollower {
    private static let timeoutMs: Int = 5000
    private static let retryMs: Int = 1000
    private static let catchUpMsMax: Int = 120_000

    private unowned let node: any NodeServices
    private var pausedUntilMs: Int = 0
    /// A node that has missed a change while it was down restarts by itself to apply it, but only at its first contact
    /// with a master.
    private var mayRestartUntilMs: Int = EventLoop.nowMs() + ConfigurationFollower.catchUpMsMax

    init(_ node: any NodeServices) { self.node = node }

    private var context: NodeContext { node.context }
    private var copy: ClusterConfiguration { context.clusterConfiguration }

    /// From now on, a restart is the operator's decision.
    func forbidRestart() { mayRestartUntilMs = 0 }

    /// Answers `PeerRequest.readConfiguration`.
    func read(by master: NodeID, in epoch: Epoch) -> PeerReply {
        isFollowing(master, in: epoch) ? .configuration(copy) : .failed
    }

    /// Answers `PeerRequest.storeConfiguration`.
    func store(_ document: ClusterConfiguration, from master: NodeID) -> PeerReply {
        guard isFollowing(master, in: document.stamp.epoch) else { return .failed }
        return !copy.isReplaced(by: document, in: node.elections.epoch) || adopt(document)
            ? .configuration(copy) : .failed
    }

    /// The two sides of a split can have the same epoch.
    private func isFollowing(_ master: NodeID, in epoch: Epoch) -> Bool {
        epoch == node.elections.epoch && !node.elections.isLeader && !context.splitSide.excludes(master)
            && node.elections.leader ?? master == master
    }

    /// Fetches the master's version if this node has just started, has another, or must publish its site or vote. Call
    /// this several times a second.
    func tick() {
        if node.roles.current.master != nil { forbidRestart() }
        guard EventLoop.nowMs() >= pausedUntilMs, let link = node.roles.leaderLink, let master = link.leader else {
            return
        }
        // The member list comes with the log, so a new node that begins with a snapshot may not have one.
        guard
            let address = context.membership.memberSet.member(master).map({ node.elections.address(of: $0) })
                ?? link.leaderAddress
        else { return }
        let theirs: String? = link.isJoined ? link.masterProfile?.configurationFingerprint : nil
        let labels: [String: String?] = context.unpublishedLabels
        if theirs == context.configurationFingerprint {
            context.hasComparedConfiguration = true
            forbidRestart()
        }
        // A node that is about to take a snapshot has no link, so its first request does without the master's
        // fingerprint.
        guard
            !labels.isEmpty
                || theirs.map({ $0 != context.configurationFingerprint }) ?? !context.hasComparedConfiguration
        else { return }
        pausedUntilMs = .max
        PeerClient(context, master, address.description).sendRequestAndClose(
            .fetchConfiguration(copy: copy, labels: labels),
            milliseconds: Self.timeoutMs
        ) { [self] reply in
            pausedUntilMs = EventLoop.nowMs() + Self.retryMs
            context.hasComparedConfiguration = true
            if let document = reply?.configuration, !context.isStopping, !node.elections.isLeader { fetched(document) }
        }
    }

    private func fetched(_ document: ClusterConfiguration) {
        // A new node learns its master's epoch only with its link.
        let epoch: Epoch = max(node.elections.epoch, document.stamp.epoch)
        if copy.isReplaced(by: document, in: epoch) { adopt(document) }
    }

    @discardableResult private func adopt(_ document: ClusterConfiguration) -> Bool {
        let keeper: ConfigurationKeeper = node.configuration
        let pending: [String] = keeper.summary.pendingKeys
        guard (try? keeper.install(document)) != nil else { return false }
        defer { forbidRestart() }
        guard EventLoop.nowMs() < mayRestartUntilMs, node.roles.current.master == nil,
            !keeper.summary.pendingKeys.allSatisfy(pending.contains)
        else {
            return true
        }
        context.log.notice(
            "restarting to apply the cluster's configuration",
            ["keys": keeper.summary.pendingKeys.joined(separator: ",")]
        )
        try? node.process?.restart()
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

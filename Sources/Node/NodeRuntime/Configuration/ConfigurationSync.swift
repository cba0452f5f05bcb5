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

/// Brings the copies of the cluster's configuration together. A node whose copy differs from its master's exchanges it, so a change
/// spreads from any node that has it.
@LoopActor final class ConfigurationSync {
    private static let timeoutMs: Int = 5000
    private static let retryMs: Int = 1000
    private static let catchUpMsMax: Int = 120_000

    private unowned let node: any NodeServices
    private let keeper: ConfigurationKeeper
    private var pausedUntilMs: Int = 0
    /// A node that has missed a change while it was down restarts by itself to apply it, but only at its first contact with a master.
    private var mayRestartUntilMs: Int = EventLoop.nowMs() + ConfigurationSync.catchUpMsMax

    init(_ node: any NodeServices, _ keeper: ConfigurationKeeper) {
        self.node = node
        self.keeper = keeper
    }

    private var context: NodeContext { node.context }

    /// From now on, a restart is the operator's decision.
    func forbidRestart() { mayRestartUntilMs = 0 }

    /// Call this several times a second.
    func tick() {
        guard EventLoop.nowMs() >= pausedUntilMs else { return }
        publishLabels()
        if node.roles.current.master != nil { forbidRestart() }
        guard let link = node.roles.leaderLink, let master = link.leader else { return }
        // The member list comes with the log, so a new node that begins with a snapshot may not have one.
        guard let address = context.membership.configuration.member(master).map({ node.elections.address(of: $0) }) ?? link.leaderAddress else {
            return
        }
        let theirs: String? = link.isJoined ? link.masterProfile?.configurationFingerprint : nil
        guard theirs != context.configurationFingerprint else {
            context.hasComparedConfiguration = true
            return forbidRestart()
        }
        // A node that is about to take a snapshot has no link, so its first exchange does without the master's fingerprint.
        guard theirs != nil || !context.hasComparedConfiguration else { return }
        pausedUntilMs = .max
        PeerClient(context, master, address.description)
            .sendRequestAndClose(.configuration(context.clusterConfiguration.text), milliseconds: Self.timeoutMs) { [self] rows in
                pausedUntilMs = EventLoop.nowMs() + Self.retryMs
                context.hasComparedConfiguration = true
                if let text = rows?.first?.first ?? nil, !context.isStopping { adopt(text) }
            }
    }

    /// Answers another node's `PeerRequest.configuration`. Returns nil if the text cannot be used.
    func exchange(_ text: String) -> String? { merge(ClusterConfiguration(text: text)) ? context.clusterConfiguration.text : nil }

    private func adopt(_ text: String) {
        let pending: [String] = keeper.summary.pendingKeys
        guard merge(ClusterConfiguration(text: text)) else { return }
        defer { forbidRestart() }
        guard EventLoop.nowMs() < mayRestartUntilMs, node.roles.current.master == nil, !keeper.summary.pendingKeys.allSatisfy(pending.contains)
        else { return }
        context.log.notice("restarting to apply the cluster's configuration", ["keys": keeper.summary.pendingKeys.joined(separator: ",")])
        try? node.process?.restart()
    }

    private func publishLabels() {
        guard let id = context.directory.state.id else { return }
        let labels: [String: String?] = [
            NodeEntry.site.key(of: id): context.settings.site == NodeSettings.defaultSite ? nil : context.settings.site,
            NodeEntry.nonVoter.key(of: id): context.settings.failover.votes ? nil : "true",
        ]
        let own: ClusterConfiguration = context.clusterConfiguration
        guard case let changes = labels.filter({ own[$0.key] != $0.value }), !changes.isEmpty else { return }
        merge(ClusterConfiguration(changes, at: ClusterConfiguration.Stamp(version: own.version + 1, author: "\(id)")))
    }

    @discardableResult private func merge(_ other: ClusterConfiguration?) -> Bool {
        guard let other else { return false }
        do throws(ReplyError) { try keeper.merge(other) } catch {
            context.log.warning("the cluster's configuration was not updated", ["why": error.messageText])
            if pausedUntilMs != .max { pausedUntilMs = EventLoop.nowMs() + Self.timeoutMs }
            return false
        }
        return true
    }
}

import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import Slave

/// Asks the members which of them leads, while this node has no link to a master.
///
/// A master announces itself to disconnected members, but it cannot find one whose address has changed.
@LoopActor final class LeaderSearch {
    /// The search begins after this delay, because an election may be under way.
    private static let delayMs = 1000

    private unowned let node: Node
    private var sinceMs: Int?
    /// A summary of the last answers, if none came from a leader.
    private var lastAnswers: String?

    init(_ node: Node) { self.node = node }

    private var context: NodeContext { node.context }

    func tick() {
        guard let link = node.roles.leaderLink, !link.isJoined, !context.isStopping else { return (sinceMs, lastAnswers) = (nil, nil) }
        let (since, others) = (sinceMs ?? EventLoop.nowMs(), node.members.others)
        sinceMs = since
        guard EventLoop.nowMs() - since >= Self.delayMs, !others.isEmpty else { return }
        var answers: [NodeID: PeerStatus?] = [:]
        for other in others {
            node.elections.ask(other.id, .standing) { [self] replies in
                answers[other.id] = .some(replies?.standing)
                if let members = replies?.members { node.members.install(members, isFromMaster: false) }
                if answers.count == others.count { evaluate(answers, of: others) }
            }
        }
    }

    private func evaluate(_ answers: [NodeID: PeerStatus?], of others: [Member]) {
        let elections = node.elections
        guard sinceMs != nil, elections.leader == nil, !context.isStopping else { return }
        let leaders = answers.compactMap { $0.value }.filter { $0.leads && $0.epoch >= elections.epoch }
        if let leader = leaders.max(by: { $0.epoch < $1.epoch }) { return elections.heardLeader(leader.id, epoch: leader.epoch) }
        for other in others where answers[other.id] == .some(nil) { elections.missed(other) }
        // If the newest list and the longest log are on different nodes, neither can be elected, so the list is spread. The list of a
        // master that gave way is void.
        for other in others where !context.directory.state.gaveWay { elections.ask(other.id, .members(context.membership.text)) { _ in } }
        let parts = others.map { "node \($0.id) at \($0.address) " + (answers[$0.id]?.map { _ in "does not lead" } ?? "does not answer") }
        lastAnswers = parts.joined(separator: ", ")
        context.log.warning("this node finds no master; asking again", ["asked": lastAnswers ?? "-"])
    }

    /// A message for `health`. Nil if there is a master, or an election may be under way.
    var problem: String? {
        guard !node.roles.isMaster, let lastAnswers else { return nil }
        // The master was found, and its refusal is reported instead.
        if case .refused? = node.roles.leaderLink?.state { return nil }
        return """
            This node finds no master: \(lastAnswers). Bring back the missing nodes, or the network to them: they may have a master that this \
            node does not see. Only if they are lost for good, run .promote force on the most up-to-date node.
            """
    }
}

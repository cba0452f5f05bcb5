import ClusterModel
import Consensus
import EventLoop
import NodeLogging
import NodeStorage
import PeerTransport
import Slave

/// Looks for the master where this node has no link to one: asks the members which of them leads. A master tells those that have no link to it by itself, but
/// does not find one whose address has changed.
@LoopActor final class LeaderSearch {
    /// An election may be under way.
    private static let patienceMs = 1000

    private unowned let node: Node
    private var sinceMs: Int?
    /// What the members answered last, while none of them led.
    private var asked: String?

    init(_ node: Node) { self.node = node }

    /// Called about once a second.
    func tick() {
        guard let link = node.leaderLink, !link.isJoined, !node.isStopping else { return (sinceMs, asked) = (nil, nil) }
        let since = sinceMs ?? EventLoop.nowMs()
        sinceMs = since
        let others = node.membership.configuration.members.filter { $0.id != node.id }
        guard EventLoop.nowMs() - since >= Self.patienceMs, !others.isEmpty else { return }
        var answers: [NodeID: PeerStanding?] = [:]
        for other in others {
            node.elections.ask(other.id, .standing) { [weak self] rows in
                guard let self else { return }
                answers[other.id] = .some(rows?.lazy.compactMap(PeerStanding.init).first)
                // It has another list of members, in which this node is not as it says.
                for row in rows ?? [] { if case .members(let text)? = ElectionAsk(row) { self.node.install(members: text) } }
                if answers.count == others.count { self.heard(answers, of: others) }
            }
        }
    }

    private func heard(_ answers: [NodeID: PeerStanding?], of others: [Member]) {
        // There may be one since, or this node is it: then nobody is looked for elsewhere.
        guard sinceMs != nil, node.elections.leader == nil, !node.isStopping else { return }
        let leaders = answers.compactMap { $0.value }.filter { $0.leads && $0.epoch >= node.epoch }
        if let leader = leaders.max(by: { $0.epoch < $1.epoch }) { return node.elections.heardLeader(leader.id, epoch: leader.epoch) }
        for other in others where answers[other.id] == .some(nil) { node.elections.missed(other) }
        // The newest list and the longest log may be on two nodes, of which neither can be elected. But that of a master who gave way is nobody's.
        for other in others where !node.directory.state.gaveWay { node.elections.ask(other.id, .members(node.membership.text)) { _ in } }
        asked = others.map { "node \($0.id) at \($0.address) " + (answers[$0.id]?.map { _ in "does not lead" } ?? "does not answer") }.joined(
            separator: ", ")
        node.log.warning("this node finds no master; asking again", ["asked": asked ?? "-"])
    }

    /// For `health`; nil: there is a master, or an election may be under way.
    var words: String? {
        guard node.role != .master else { return nil }
        // Its master is there, and says why it does not let this node in.
        if case .refused? = node.leaderLink?.state { return nil }
        return asked.map {
            """
            This node finds no master: \($0). Bring back who is away, or the network to them: they may have a master that this node does not see. Only if they are \
            lost for good, say .promote force on the node that has most.
            """
        }
    }
}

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
/// This is needed because a master cannot announce itself to a member whose address has changed.
@LoopActor final class LeaderSearch {
    /// The search begins after this delay, because an election may be under way.
    private static let searchDelayMs = 1000

    private unowned let node: any NodeServices
    private let members: MembershipKeeper
    private var disconnectedSinceMs: Int?
    /// A summary of the last answers, if none came from a leader.
    private var lastAnswers: String?
    private var lastStatuses: [PeerStatus] = []

    init(_ node: any NodeServices, _ members: MembershipKeeper) {
        self.node = node
        self.members = members
    }

    private var context: NodeContext { node.context }

    func tick() {
        guard let link = node.roles.leaderLink, !link.isJoined, !context.isStopping else {
            disconnectedSinceMs = nil
            lastAnswers = nil
            return
        }
        let since = disconnectedSinceMs ?? EventLoop.nowMs()
        let others = members.otherMembers
        disconnectedSinceMs = since
        guard EventLoop.nowMs() - since >= Self.searchDelayMs, !others.isEmpty else { return }
        var answers: [NodeID: PeerStatus?] = [:]
        for other in others {
            node.elections.sendRequest(other.id, .peerStatus) { [self] replies in
                answers[other.id] = .some(replies?.peerStatus)
                if let members = replies?.memberList { adopt(members, of: other.id, undone: replies?.side?.undone) }
                if answers.count == others.count { handlePeerStatuses(answers, of: others) }
            }
        }
    }

    /// A follower of a forced master gives way when it learns that a node of its side has done so.
    private func adopt(_ members: String, of id: NodeID, undone: WriterID?) {
        guard let undone, undone == context.splitSide.split?.id else {
            return self.members.install(members, isFromMaster: false)
        }
        if let list = Membership.parse(members) { node.splitParty.giveWay(to: id, list: list, losingWritesAfter: nil) }
    }

    private func handlePeerStatuses(_ answers: [NodeID: PeerStatus?], of others: [Member]) {
        let elections = node.elections
        guard disconnectedSinceMs != nil, elections.leader == nil, !context.isStopping else { return }
        let leaders = answers.compactMap { $0.value }.filter { $0.isLeader && $0.epoch >= elections.epoch }
        if let leader = leaders.max(by: { $0.epoch < $1.epoch }) {
            return elections.recordLeaderContact(leader.id, epoch: leader.epoch)
        }
        for other in others where answers[other.id] == .some(nil) { elections.recordNoResponse(other) }
        // Send this node's member list to the others: no node can be elected while the newest list and the longest log
        // are on different nodes. A former master that yielded to a rival does not send its list, which is no longer
        // valid.
        for other in others where !context.directory.state.yieldedToRival {
            elections.sendRequest(other.id, .memberList(context.membership.text)) { _ in }
        }
        let parts = others.map {
            "node \($0.id) at \($0.address) " + (answers[$0.id]?.map { _ in "does not lead" } ?? "does not answer")
        }
        lastStatuses = answers.compactMap { $0.value }
        lastAnswers = parts.joined(separator: ", ")
        context.log.warning("this node finds no master; asking again", ["asked": lastAnswers ?? "-"])
    }

    /// A message for `health`. Nil if there is a master, or an election may be under way.
    var healthProblem: String? {
        guard !node.roles.isMaster, let lastAnswers else { return nil }
        // A master was found but refused this node's link. That refusal is reported instead.
        if case .refused? = node.roles.leaderLink?.state { return nil }
        return "This node finds no master: \(lastAnswers). \(advice)"
    }

    /// A forced promotion can lose writes, so only a member advises it, and only if no other explanation is known.
    private var advice: String {
        let memberSet: MemberSet = context.membership.memberSet
        guard context.membership.list.memberSet.member(context.id) != nil else {
            return "It has been removed from the cluster."
        }
        if let follower = lastStatuses.first(where: \.hasLeader) {
            return
                """
                Node \(follower.id) follows one, so check the network, and that this machine is not a clone of the \
                master's.
                """
        }
        guard !memberSet.isMajority(Set(lastStatuses.map(\.id) + [context.id])) else {
            return context.hasAutomaticFailover
                ? "A majority answers, so see the other nodes' health." : "Run .promote on the most up-to-date node."
        }
        return """
            Bring back the missing nodes, or the network to them: they may have a master that this node does not see. \
            Only if they are permanently lost, run .promote force on the most up-to-date node.
            """
    }
}

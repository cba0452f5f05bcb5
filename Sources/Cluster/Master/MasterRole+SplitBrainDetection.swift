import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import NodeCore
import PeerProtocol
import PeerTransport

/// Split-brain detection: a master promoted by force checks whether the members that did not elect it have a master of their own.
extension MasterRole {
    var isOutnumbered: Bool { context.membership.list.isOutnumberedByExcluded(Set(slaves.compactMap { $0.member?.id } + [context.id])) }

    /// Asks an unreachable member whether it is the leader.
    func checkForRivalMaster(_ id: NodeID) {
        guard isOutnumbered, takeover == nil else { return }
        delegate.elections.sendRequest(id, .peerStatus) { [weak self] replies in
            guard let self, self.delegate.isLeading(as: self), self.delegate.elections.isLeader,
                let answer = replies?.peerStatus, answer.isLeader, answer.id == id
            else { return }
            let timeoutMs = self.delegate.elections.electionTimeoutMs
            guard self.forcedLeadership.recordRivalClaim(id, electionTimeoutMs: timeoutMs, nowMs: EventLoop.nowMs()) else { return }
            self.delegate.giveWay(to: id)
        }
    }
}

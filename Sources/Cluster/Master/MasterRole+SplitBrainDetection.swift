import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport

/// Split-brain detection: a master promoted by force checks whether the members that did not elect it have a master of their own.
extension MasterRole {
    var isOutnumbered: Bool { context.membership.list.isOutnumbered(Set(slaves.compactMap { $0.member?.id } + [context.id])) }

    /// Asks an unreachable member whether it is the leader.
    func checkForRivalMaster(_ id: NodeID) {
        guard isOutnumbered, takeover == nil else { return }
        host.elections.ask(id, .standing) { [weak self] replies in
            guard let self, self.host.isLeading(as: self), self.host.elections.isLeader,
                let answer = replies?.standing, answer.leads, answer.id == id
            else { return }
            let timeoutMs = self.host.elections.electionTimeoutMs
            guard self.forcedLead.saw(id, electionTimeoutMs: timeoutMs, nowMs: EventLoop.nowMs()) else { return }
            self.host.giveWay(to: id)
        }
    }
}

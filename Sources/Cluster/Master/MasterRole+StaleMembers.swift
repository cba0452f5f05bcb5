import ClusterModel
import Consensus
import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport

/// Handling of members that have no link to the master.
extension MasterRole {
    /// Announces the leader to disconnected members, and removes those that are permanently gone.
    func checkAbsentMembers() {
        for member in membershipDriver.otherMembers where !slaves.contains(where: { $0.member?.id == member.id }) {
            delegate.elections.announceLeadership(to: member.id)
            if isStale(member) { removeStaleMember(member) }
        }
    }

    /// Whether the member is silent and another node now has its address. Such a member has lost its data directory: if it had only moved,
    /// it would have reported its new address.
    private func isStale(_ member: Member) -> Bool {
        let silentMs = EventLoop.nowMs() - (lastHeardMs[member.id] ?? membershipDriver.beganMs)
        return silentMs > context.settings.replication.peerTimeoutMs && successor(of: member) != nil
    }

    /// Returns the member that is connected from this member's address and whose log matches the master's.
    private func successor(of member: Member) -> Member? {
        slaves.first { $0.hasMatchingLog && $0.member?.address == member.address }?.member.flatMap { membershipDriver.configuration.member($0.id) }
    }

    /// Removes the stale member as `.remove` does, once the node at its address has become a voter.
    ///
    /// Acknowledged writes counted on the lost copy, so the promotion and the removal are separate membership changes. Each is refused
    /// until enough of the remaining nodes have the whole log.
    private func removeStaleMember(_ ghost: Member) {
        guard let successor = successor(of: ghost), successor.kind != .learner || ghost.kind == .learner else { return }
        let log = context.log
        remove(ghost.id) { result in
            switch result {
            case .success:
                log.logAndAudit("a node took the place of another, whose data folder is gone", ["gone": "\(ghost.id)", "node": "\(successor.id)"])
            case .failure(let error): log.info("a stale member can't be removed yet", ["node": "\(ghost.id)", "why": error.messageText])
            }
        }
    }

    /// Advice for `health` about an unreachable member. Empty if the operator only needs to wait for the member or restart it.
    func staleMemberHint(_ id: NodeID) -> String {
        guard let member = membershipDriver.configuration.member(id), let successor = successor(of: member), successor.id != id else { return "" }
        let begins = " (its data directory is gone: node \(successor.id) runs at its address"
        guard membershipDriver.configuration.witness != nil else { return begins + ", and takes its place when it has all data)" }
        return begins
            + ", and can't vote while there is a witness: .remove the witness, "
            + "and start it in an empty data directory once .nodes no longer lists node \(id))"
    }
}

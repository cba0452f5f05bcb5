import ClusterModel
import Consensus
import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
import TextProtocol

/// Members without a link to their master.
extension MasterRole {
    /// Tells them who leads; and takes out those that are gone for good.
    func lookAfterAbsent() {
        for member in membershipDriver.others where !slaves.contains(where: { $0.member?.id == member.id }) {
            host.elections.announce(to: member.id, byForce: isOutnumbered)
            lookForRival(member.id)
            if isGhost(member) { replace(member) }
        }
    }

    /// Another node has its address, of another data folder: its own is lost, or it would say where it is now.
    private func isGhost(_ member: Member) -> Bool {
        let silentMs = EventLoop.nowMs() - (lastHeardMs[member.id] ?? membershipDriver.beganMs)
        return silentMs > context.settings.replication.peerTimeoutMs && successor(of: member) != nil
    }

    /// Who answers at its address, and counts by now for whatever it may count for.
    private func successor(of member: Member) -> Member? {
        slaves.first { $0.isMatched && $0.member?.address == member.address }?.member.flatMap { membershipDriver.configuration.member($0.id) }
    }

    /// Removes the ghost as `.remove` does. Its copy was counted for acknowledged writes, and is lost. So this is a change of its own, after the one that
    /// let its successor vote: each change is refused until enough of the remaining nodes have the whole log.
    private func replace(_ ghost: Member) {
        guard let successor = successor(of: ghost), successor.kind != .learner || ghost.kind == .learner else { return }
        let log = context.log
        remove(ghost.id) { result in
            switch result {
            case .success:
                log.record("a node took the place of another, whose data folder is gone", ["gone": "\(ghost.id)", "node": "\(successor.id)"])
            case .failure(let error): log.info("a node that is gone is not taken out for good yet", ["node": "\(ghost.id)", "why": error.text])
            }
        }
    }

    /// For `health`: what to do about a member that is away; empty: wait for it, or bring it back.
    func remedyWords(_ id: NodeID) -> String {
        guard let member = membershipDriver.configuration.member(id), let successor = successor(of: member), successor.id != id else { return "" }
        let begins = " (its data folder is gone: node \(successor.id) runs at its address"
        guard membershipDriver.configuration.witness != nil else { return begins + ", and takes its place when it has all data)" }
        return begins
            + ", and can't vote while there is a witness: .remove the witness, and start it in an empty folder when .nodes shows node \(id) no more)"
    }
}

package import ClusterModel
package import Consensus
import NodeCore
import Replication

extension MasterRole {
    /// The most up-to-date voter among the slaves that report a healthy state, and may take over without an operator.
    package var bestFailoverCandidate: Member? {
        // During a takeover, exclude slaves that lack part of this node's log: their campaign would depose this node but could not win.
        let least = takeover.map { Position($0.epochMarker) } ?? .start
        let able = slaves.filter { $0.hasMatchingLog && $0.lastAck.state.isReplicating && $0.lastAck.received >= least }
        let members = able.filter { $0.profile?.hasManualFailover != true }.compactMap { slave in
            slave.member.flatMap { membershipDriver.configuration.member($0.id) }.flatMap { $0.kind == .voter ? ($0, slave.lastAck) : nil }
        }
        return members.max { ($0.1.received, $0.1.applied) < ($1.1.received, $1.1.applied) }?.0
    }

    /// The applied positions of the slaves that could be elected if this master failed now.
    var electableSlaves: [NodeID: Position] {
        let configuration = membershipDriver.configuration
        let voters = slaves.filter { $0.hasMatchingLog && $0.member.map { configuration.voters.contains($0.id) } == true }
        guard takeover == nil, context.hasAutomaticFailover, voters.count >= configuration.majoritySize else { return [:] }
        let able = voters.filter { !$0.isWitness && $0.lastAck.state.isReplicating }
        return Dictionary(able.compactMap { slave in slave.member.map { ($0.id, slave.lastAck.applied) } }, uniquingKeysWith: max)
    }

    /// A slave that has applied the whole log, while this node's own database is still applying it.
    package var fasterSuccessor: Member? {
        guard let takeover, takeover.hasBacklog, let best = bestFailoverCandidate else { return nil }
        return slaves.contains { $0.member?.id == best.id && $0.lastAck.applied >= Position(takeover.epochMarker) } ? best : nil
    }

    /// Returns the reason the database of slave `id` cannot apply the log, or nil if the slave reported no failure.
    package func applyFailureReason(of id: NodeID) -> String? { slaves.first { $0.member?.id == id }?.applyFailureReason }

    func applyFailureHint(_ id: NodeID) -> String {
        applyFailureReason(of: id).map { " (\($0); its .status shows the remedy)" } ?? ""
    }

    /// Returns the switchover target: the node `id`, or the most up-to-date slave if `id` is nil.
    package func successor(_ id: NodeID?) throws(ReplyError) -> Member {
        let able = slaves.filter { $0.hasMatchingLog && membershipDriver.configuration.member($0.member?.id ?? context.id)?.kind == .voter }
        if id == context.id { throw ReplyError(.badRequest, "node \(context.id) is master already") }
        if let id {
            guard let found = membershipDriver.configuration.member(id), id != context.id else {
                throw ReplyError(.unknownNode, "no node \(id) that could be master; .nodes lists the slaves")
            }
            guard found.kind == .voter, able.contains(where: { $0.member?.id == id }) else {
                throw ReplyError(.notReady, "node \(id) can't be master now: it must vote and be streaming; .nodes shows its state")
            }
            if let trouble = applyFailureReason(of: id) { throw Self.applyFailedError(id, trouble) }
            return found
        }
        let stuck = able.first { $0.applyFailureReason != nil }
        let best = able.filter { $0.applyFailureReason == nil }.max {
            ($0.lastAck.received, $0.lastAck.applied) < ($1.lastAck.received, $1.lastAck.applied)
        }
        guard let best = best?.member.flatMap({ membershipDriver.configuration.member($0.id) }) else {
            let why =
                stuck.flatMap { slave in slave.applyFailureReason.map { "; node \(slave.member?.id ?? context.id) is apply-failed: \($0)" } } ?? ""
            throw ReplyError(.notReady, "no slave could be master now: none votes, is streaming and can apply\(why)")
        }
        return best
    }

    package static func applyFailedError(_ id: NodeID, _ trouble: String) -> ReplyError {
        ReplyError(
            .notReady,
            "node \(id) can't be master now, since it is apply-failed: \(trouble). Its .status shows the remedy; "
                + ".switchover without a node chooses one that can apply"
        )
    }

    /// Whether slave `id` has the whole log on disk and has applied it.
    package func isFullyCaughtUp(_ id: NodeID) -> Bool {
        guard let slave = slaves.first(where: { $0.member?.id == id }), slave.hasMatchingLog, hasNoPendingCommits else { return false }
        return slave.lastAck.received >= logEnd && slave.lastAck.applied >= logEnd
    }
}

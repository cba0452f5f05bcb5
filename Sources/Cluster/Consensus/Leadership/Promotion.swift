package import ClusterModel

/// The outcome of an operator's request to promote a node to master.
package enum Promotion: Equatable, Sendable {
    /// A majority is reachable, so the node campaigns in a normal election.
    case campaign
    /// The node leads without the votes of the unreachable nodes. `isSafe` means that no acknowledged write can be
    /// lost, provided that the reachable nodes first vote for it. A vote is needed because a status response does not
    /// stop a node from following another leader.
    case leadWithoutMajority(reached: Set<NodeID>, isSafe: Bool)
    case refused(Refusal)

    package enum Refusal: Equatable, Sendable {
        /// The node is not a voter, or its log or database is not ready.
        case notEligible
        /// The given node is the master and is reachable.
        case masterExists(by: NodeID)
        /// The given node has a more up-to-date log.
        case logBehind(NodeID, LogEnd)
        /// The reachable nodes lack an acknowledged write.
        case acknowledgedWriteMissing
        /// Unreachable nodes may have acknowledged writes that this node lacks.
        case tooFewReachable(reached: Int)
    }
}

extension MemberSet {
    /// - Parameters:
    ///   - copies: The minimum number of nodes that store each acknowledged write.
    ///   - isForced: Promote the node even if acknowledged writes can be lost.
    ///   - nonVoters: The learners that hold the log and stay learners on purpose. Only force makes one of them master.
    package func decidePromotion(
        of own: NodeID,
        _ standing: VoterState?,
        epoch: Epoch,
        _ answers: [PeerStatus],
        copies: Int,
        isForced: Bool,
        nonVoters: Set<NodeID> = []
    ) -> Promotion {
        let isNonVoter: Bool = nonVoters.contains(own) && member(own)?.kind == .learner
        guard let standing,
            standing.mayCampaign(own)
                || (standing.hasLostAckedEntries || isNonVoter && isForced) && standing.isElectable
        else {
            return .refused(.notEligible)
        }
        if let leader = answers.first(where: { $0.isLeader && $0.epoch >= epoch }) {
            return .refused(.masterExists(by: leader.id))
        }
        let best = answers.filter { dataVoters.contains($0.id) }.mostAdvanced
        if let best, let theirs = best.logEnd, standing.logEnd < theirs { return .refused(.logBehind(best.id, theirs)) }
        let isShort = standing.hasLostAckedEntries || nodeWithLostWrites(standing, answers) != nil
        if isShort, !isForced { return .refused(.acknowledgedWriteMissing) }
        // A node that does not know the end of its log does not vote.
        let reached = Set(answers.filter { $0.logEnd != nil }.map(\.id)).union([own])
        // A node that once acknowledged more entries than the candidate has would refuse its vote.
        if isMajority(reached), !isShort { return isNonVoter ? .refused(.notEligible) : .campaign }
        // A node that is a master, or follows one, may acknowledge more writes at any moment.
        let still = Set(
            answers.filter { $0.logEnd != nil && $0.acknowledgedLogEnd == nil && !$0.hasLeader && !$0.isLeader }.map(
                \.id
            )
        ).union([own])
        let isSafe = !isShort && !isNonVoter && holdEveryAcknowledgedWrite(still, copies: copies)
        let bestCopy: PeerStatus? = answers.filter { nonVoters.contains($0.id) }.mostAdvanced
        if !isSafe, isForced, let bestCopy, let theirs = bestCopy.logEnd, standing.logEnd < theirs {
            return .refused(.logBehind(bestCopy.id, theirs))
        }
        return isSafe || isForced
            ? .leadWithoutMajority(reached: reached, isSafe: isSafe)
            : .refused(.tooFewReachable(reached: reached.count))
    }

    /// Whether each acknowledged write must be on at least one of these nodes, given that every write is on `copies`
    /// nodes.
    package func holdEveryAcknowledgedWrite(_ nodes: Set<NodeID>, copies: Int) -> Bool {
        // With a witness, the master may have committed writes that only it stores.
        dataVoters.filter { nodes.contains($0) }.count > dataVoters.count - (witness == nil ? copies : 1)
    }

    /// Returns a node that lost the end of its log and had acknowledged more than the candidate has, or nil if there is
    /// none.
    package func nodeWithLostWrites(_ standing: VoterState, _ answers: [PeerStatus]) -> NodeID? {
        answers.first { answer in
            guard dataVoters.contains(answer.id), let acknowledged = answer.acknowledgedLogEnd else { return false }
            return standing.logEnd < acknowledged
        }?.id
    }
}

extension [PeerStatus] {
    /// The node with the longest log. An unknown log counts as empty.
    fileprivate var mostAdvanced: PeerStatus? {
        func end(_ status: PeerStatus) -> LogEnd { status.logEnd ?? .start }
        return self.max { end($0) < end($1) }
    }
}

package import ClusterModel

/// The outcome of an operator's request to promote a node to master.
package enum Promotion: Equatable, Sendable {
    /// A majority is reachable, so the node campaigns in a normal election.
    case stand
    /// The node leads without the votes of the unreachable nodes. `isSafe` means that no acknowledged write can be lost, provided that the
    /// reachable nodes first vote for it. A vote is needed because a status response does not stop a node from following another leader.
    case lead(reached: Set<NodeID>, isSafe: Bool)
    case refused(Refusal)

    package enum Refusal: Equatable, Sendable {
        /// The node is not a voter, or its log or database is not ready.
        case unfit
        /// The given node is the master and is reachable.
        case led(by: NodeID)
        /// The given node has a more up-to-date log.
        case behind(NodeID, LogEnd)
        /// The reachable nodes lack an acknowledged write.
        case short
        /// Unreachable nodes may have acknowledged writes that this node lacks.
        case tooFew(reached: Int)
    }
}

extension Configuration {
    /// - Parameters:
    ///   - copies: The minimum number of nodes that store each acknowledged write.
    ///   - isForced: Promote the node even if acknowledged writes can be lost.
    package func promotion(
        of own: NodeID, _ standing: VoterState?, epoch: Epoch, _ answers: [PeerStatus], copies: Int, isForced: Bool
    ) -> Promotion {
        guard let standing, standing.mayCampaign(own) || standing.isShort && standing.isElectable else { return .refused(.unfit) }
        if let leader = answers.first(where: { $0.leads && $0.epoch >= epoch }) { return .refused(.led(by: leader.id)) }
        let best = answers.filter { holders.contains($0.id) }.max { ($0.logEnd ?? .start) < ($1.logEnd ?? .start) }
        if let best, let theirs = best.logEnd, standing.logEnd < theirs { return .refused(.behind(best.id, theirs)) }
        let isShort = standing.isShort || lacking(standing, answers) != nil
        if isShort, !isForced { return .refused(.short) }
        // A node that does not know the end of its log does not vote.
        let reached = Set(answers.filter { $0.logEnd != nil }.map(\.id)).union([own])
        // A node that once acknowledged more entries than the candidate has would refuse its vote.
        if isMajority(reached), !isShort { return .stand }
        // A node that is a master, or follows one, may acknowledge more writes at any moment.
        let still = Set(answers.filter { $0.logEnd != nil && $0.acknowledged == nil && !$0.follows && !$0.leads }.map(\.id)).union([own])
        let isSafe = !isShort && coverAllWrites(still, copies: copies)
        return isSafe || isForced ? .lead(reached: reached, isSafe: isSafe) : .refused(.tooFew(reached: reached.count))
    }

    /// Whether each acknowledged write must be on at least one of these nodes, given that every write is on `copies` nodes.
    package func coverAllWrites(_ nodes: Set<NodeID>, copies: Int) -> Bool {
        // With a witness, the master may have committed writes that only it stores.
        holders.filter { nodes.contains($0) }.count > holders.count - (witness == nil ? copies : 1)
    }

    /// Returns a node that lost the end of its log and had acknowledged more than the candidate has, or nil if there is none.
    package func lacking(_ standing: VoterState, _ answers: [PeerStatus]) -> NodeID? {
        answers.first { holders.contains($0.id) && standing.logEnd < $0.acknowledged ?? .start }?.id
    }
}

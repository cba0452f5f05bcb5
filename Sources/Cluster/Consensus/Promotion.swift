package import ClusterModel

/// What comes of an operator's word that a node is to be master.
package enum Promotion: Equatable, Sendable {
    /// It stands for election: a majority is within reach.
    case stand
    /// It leads without the votes of those that are away. `isSafe`: no acknowledged write can be lost by it, once those within reach have voted for it. Until
    /// then what they answered binds them to nothing.
    case lead(reached: Set<NodeID>, isSafe: Bool)
    case refused(Refusal)

    package enum Refusal: Equatable, Sendable {
        /// It does not vote, or its log or database is not there yet.
        case unfit
        /// That one is master, and within reach.
        case led(by: NodeID)
        /// That one has more.
        case behind(NodeID, LogEnd)
        /// What is within reach lacks something that was acknowledged.
        case short
        /// Others may hold acknowledged writes that this node does not.
        case tooFew(reached: Int)
    }
}

extension Configuration {
    /// - Parameters:
    ///   - copies: how many nodes hold each acknowledged write at least.
    ///   - isForced: though acknowledged writes can be lost by it.
    package func promotion(
        of own: NodeID, _ standing: Standing?, epoch: Epoch, _ answers: [PeerStanding], copies: Int, isForced: Bool
    ) -> Promotion {
        guard let standing, standing.mayStand(own) || standing.isShort && standing.isElectable else { return .refused(.unfit) }
        if let leader = answers.first(where: { $0.leads && $0.epoch >= epoch }) { return .refused(.led(by: leader.id)) }
        let best = answers.filter { holders.contains($0.id) }.max { ($0.logEnd ?? .start) < ($1.logEnd ?? .start) }
        if let best, let theirs = best.logEnd, standing.logEnd < theirs { return .refused(.behind(best.id, theirs)) }
        let isShort = standing.isShort || lacking(standing, answers) != nil
        if isShort, !isForced { return .refused(.short) }
        // Who has no standing does not vote.
        let reached = Set(answers.filter { $0.logEnd != nil }.map(\.id)).union([own])
        // Who once acknowledged more votes for nobody who has less.
        if isMajority(reached), !isShort { return .stand }
        // Who follows a master, or is one, may acknowledge more at any moment.
        let still = Set(answers.filter { $0.logEnd != nil && $0.acknowledged == nil && !$0.follows && !$0.leads }.map(\.id)).union([own])
        let isSafe = !isShort && holdAll(still, copies: copies)
        return isSafe || isForced ? .lead(reached: reached, isSafe: isSafe) : .refused(.tooFew(reached: reached.count))
    }

    /// Whether one of these nodes must have each acknowledged write, since every write is on so many.
    package func holdAll(_ nodes: Set<NodeID>, copies: Int) -> Bool {
        // With a witness the master may have gone on alone.
        holders.filter { nodes.contains($0) }.count > holders.count - (witness == nil ? copies : 1)
    }

    /// Who lost a part of its log, and acknowledged more than the node has that is to lead; nil: nobody.
    package func lacking(_ standing: Standing, _ answers: [PeerStanding]) -> NodeID? {
        answers.first { holders.contains($0.id) && standing.logEnd < $0.acknowledged ?? .start }?.id
    }
}

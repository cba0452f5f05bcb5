/// Decides what a node with an empty data directory does, if all nodes start from the same list of peers.
///
/// Only the founder, which is the first in sorted order of the peers that vote, may bootstrap a cluster. It does so
/// after every other peer has said in two consecutive rounds, from the same process, that it is empty too. A process
/// never says so again once it has begun to join. All peers were therefore empty at one instant between the rounds, and
/// no earlier cluster has a member left, even if the founder has lost its own data.
package struct PeerBootstrap: Equatable, Sendable {
    package enum Answer: Equatable, Sendable {
        /// The peer has no data, has the same list of peers, and is waiting for a cluster.
        case empty(process: UInt64, votes: Bool = true)
        /// The peer belongs to a cluster.
        case member
        /// The peer is unreachable, or is between the two states above.
        case undecided
    }

    package enum Decision: Equatable, Sendable {
        case bootstrap
        /// The node joins through the peer at this index of the answers.
        case join(Int)
        case wait
    }

    private let votes: Bool
    private let earlierPeerCount: Int
    private var previousAnswers: [Answer]?

    /// - Parameter earlierPeerCount: the number of peers that sort before this node. Their answers come first.
    package init(earlierPeerCount: Int, votes: Bool = true) {
        self.earlierPeerCount = earlierPeerCount
        self.votes = votes
    }

    /// - Parameter answers: one answer for each other peer, to questions that were asked after the previous round had
    ///   ended.
    package mutating func roundEnded(_ answers: [Answer]) -> Decision {
        defer { previousAnswers = answers }
        if let member = answers.firstIndex(of: .member) { return .join(member) }
        let isFounder: Bool =
            votes
            && answers.prefix(earlierPeerCount).allSatisfy {
                if case .empty(_, votes: false) = $0 { true } else { false }
            }
        return isFounder && answers == previousAnswers && !answers.contains(.undecided) ? .bootstrap : .wait
    }
}

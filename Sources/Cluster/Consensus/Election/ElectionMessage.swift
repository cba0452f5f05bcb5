package import ClusterModel

/// A message of the election protocol. Messages may be lost, delayed, duplicated or reordered.
package enum ElectionMessage: Equatable, Sendable {
    case voteRequest(VoteRequest)
    case voteReply(VoteReply)
    /// The leader of this epoch asks the recipient to start an election immediately, for a planned switchover.
    case timeoutNow(Epoch)
    /// The sender's member set. A voter sends it to a candidate with an older one, and a candidate sends it to a voter
    /// that refused. A non-leader durably installs a newer member set from any sender. Otherwise one node could have
    /// the newer log and another the newer member set, and neither could be elected.
    case memberSet(MemberSet)
}

/// A request for a vote or a pre-vote.
package struct VoteRequest: Equatable, Codable, Sendable {
    package enum Kind: String, Codable, Sendable {
        /// Asks whether the recipient would grant a vote. The reply is not binding. (Raft dissertation, 9.6)
        case preVote
        case vote
        /// A vote in a planned switchover, granted even though a leader is active.
        case handOver
    }

    package let kind: Kind
    /// The epoch that the candidate would lead. For `preVote`, this is the epoch after the candidate's current one.
    package let epoch: Epoch
    package let logEnd: LogEnd
    package let memberSetStamp: MemberSetStamp

    package init(kind: Kind, epoch: Epoch, logEnd: LogEnd, stamp: MemberSetStamp) {
        self.kind = kind
        self.epoch = epoch
        self.logEnd = logEnd
        self.memberSetStamp = stamp
    }
}

/// The response to a `VoteRequest`.
package struct VoteReply: Equatable, Codable, Sendable {
    package let isPreVote: Bool
    package let requestedEpoch: Epoch
    /// The voter's current epoch.
    package let epoch: Epoch
    package let isGranted: Bool

    package init(isPreVote: Bool, asked: Epoch, epoch: Epoch, isGranted: Bool) {
        self.isPreVote = isPreVote
        self.requestedEpoch = asked
        self.epoch = epoch
        self.isGranted = isGranted
    }
}

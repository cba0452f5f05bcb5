package import ClusterModel

/// The state of a node that matters to an election, captured at the time of an event.
package struct VoterState: Equatable, Sendable {
    /// The last entry of the node's log, which consists of its database and its journal.
    package let logEnd: LogEnd
    /// The last entry that the node ever acknowledged. It is beyond `logEnd` only if the disk lost data. Votes use this
    /// position, because a leader may have counted the ack toward a commit.
    package let acknowledgedLogEnd: LogEnd
    package let memberSet: MemberSet
    /// Whether the node could serve as master: the database that it manages is running, failover is automatic, and no
    /// rebuild is active. A node votes even if this is false.
    package let isElectable: Bool
    /// The database cannot currently apply the whole log, is known to differ, or is outside the preferred site, so the
    /// node campaigns only if no other is elected. It does campaign then, because it may be the only node that can send
    /// the complete log to the others.
    package let campaignsLast: Bool
    /// The node may not be master. It campaigns only if its log is why another candidate can't win, and then runs a
    /// `LogRelay`.
    package let onlyRelaysLog: Bool
    /// On a witness, the nodes that it may vote for regardless of their logs. Nil on a data node.
    package let inSyncCandidates: [NodeID]?

    package init(
        logEnd: LogEnd,
        acknowledged: LogEnd = .start,
        memberSet: MemberSet,
        isElectable: Bool,
        campaignsLast: Bool = false,
        onlyRelaysLog: Bool = false,
        trusted: [NodeID]? = nil
    ) {
        self.onlyRelaysLog = onlyRelaysLog
        self.inSyncCandidates = trusted
        self.logEnd = logEnd
        self.acknowledgedLogEnd = acknowledged
        self.memberSet = memberSet
        self.isElectable = isElectable
        self.campaignsLast = campaignsLast
    }

    /// Returns the state of a node that has given way after a split and has not caught up since, so that its log proves
    /// nothing. Such a node abstains, unless the only other voter needs its vote: no third node can have led then.
    package static func yielded(_ memberSet: MemberSet) -> VoterState? {
        memberSet.voters.count == 2 ? VoterState(logEnd: .start, memberSet: memberSet, isElectable: false) : nil
    }

    package var hasLostAckedEntries: Bool { logEnd < acknowledgedLogEnd }

    /// Failover Rule 1: the minimum log end that a candidate needs for this node's vote. A node that lost entries votes
    /// as if it had them.
    package var logEndMinForVote: LogEnd { max(logEnd, acknowledgedLogEnd) }

    /// Learners, witnesses and nodes whose log lost acknowledged entries never campaign.
    package func mayCampaign(_ own: NodeID) -> Bool {
        isElectable && !hasLostAckedEntries && memberSet.member(own)?.kind == .voter
    }
}

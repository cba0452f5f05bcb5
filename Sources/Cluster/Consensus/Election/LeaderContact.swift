package import ClusterModel

/// A leader's check-quorum state: for each follower, the time at which the latest heartbeat that it acknowledged was
/// *sent*.
///
/// The send time is on the leader's own clock, and the follower knew no later epoch at that time. The arrival time of
/// the response proves nothing, because the response may have been delayed.
package struct LeaderContact: Equatable, Sendable {
    private let ownID: NodeID
    private var timeoutStartMs: Int
    /// Nil before the first check.
    private var lastCheckedVoters: [NodeID]?
    private var ackedHeartbeatSentMs: [NodeID: Int] = [:]
    /// The same, for the followers whose link is still open. The others may vote at any moment.
    private var linkedHeartbeatSentMs: [NodeID: Int] = [:]

    /// - Parameter voters: The voters at the time of the election, if known.
    package init(own: NodeID, sinceMs: Int, voters: [NodeID]? = nil) {
        self.ownID = own
        self.timeoutStartMs = sinceMs
        self.lastCheckedVoters = voters
    }

    package mutating func recordHeartbeatAck(by node: NodeID, sentMs: Int) {
        ackedHeartbeatSentMs[node] = max(ackedHeartbeatSentMs[node] ?? .min, sentMs)
        linkedHeartbeatSentMs[node] = max(linkedHeartbeatSentMs[node] ?? .min, sentMs)
    }

    package mutating func linkEnded(to node: NodeID) { linkedHeartbeatSentMs[node] = nil }

    /// Returns the latest time at which a majority, including the leader, is known to have followed it, or nil if there
    /// is none yet.
    package func lastMajorityContactMs(_ memberSet: MemberSet) -> Int? {
        majorityTime(ackedHeartbeatSentMs, memberSet)
    }

    /// Like `lastMajorityContactMs`, but counts only the followers that are still linked.
    package func lastLinkedMajorityContactMs(_ memberSet: MemberSet) -> Int? {
        majorityTime(linkedHeartbeatSentMs, memberSet)
    }

    private func majorityTime(_ sentMs: [NodeID: Int], _ memberSet: MemberSet) -> Int? {
        let times = memberSet.voters.compactMap { $0 == ownID ? Int.max : sentMs[$0] }.sorted(by: >)
        return memberSet.majoritySize <= times.count && memberSet.majoritySize > 0
            ? times[memberSet.majoritySize - 1] : nil
    }

    /// Whether no majority has responded for `timeoutMs`. (Raft dissertation, 6.2)
    ///
    /// The timeout restarts if the voters have changed since the last check, because a new voter has had no time to
    /// respond.
    package mutating func isQuorumLost(_ memberSet: MemberSet, timeoutMs: Int, nowMs: Int) -> Bool {
        if let lastCheckedVoters, lastCheckedVoters != memberSet.voters { timeoutStartMs = nowMs }
        lastCheckedVoters = memberSet.voters
        let heardMs = max(lastMajorityContactMs(memberSet) ?? .min, timeoutStartMs)
        return heardMs < nowMs - timeoutMs
    }
}

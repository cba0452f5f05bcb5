package import ClusterModel

/// A leader's check-quorum state: for each follower, the time at which the latest heartbeat that it acknowledged was *sent*.
///
/// The send time is on the leader's own clock, and the follower knew no later epoch at that time. The arrival time of the response proves
/// nothing, because the response may have been delayed.
package struct LeaderContact: Equatable, Sendable {
    private let own: NodeID
    private var sinceMs: Int
    /// Nil before the first check.
    private var voters: [NodeID]?
    private var answeredMs: [NodeID: Int] = [:]

    /// - Parameter voters: The voters at the time of the election, if known.
    package init(own: NodeID, sinceMs: Int, voters: [NodeID]? = nil) {
        self.own = own
        self.sinceMs = sinceMs
        self.voters = voters
    }

    package mutating func answered(by node: NodeID, sentMs: Int) { answeredMs[node] = max(answeredMs[node] ?? .min, sentMs) }

    /// Returns the latest time at which a majority, including the leader, is known to have followed it, or nil if there is none yet.
    package func confirmedMs(_ configuration: Configuration) -> Int? {
        let times = configuration.voters.compactMap { $0 == own ? Int.max : answeredMs[$0] }.sorted(by: >)
        return configuration.majority <= times.count && configuration.majority > 0 ? times[configuration.majority - 1] : nil
    }

    /// Whether no majority has responded for `timeoutMs`. (Raft dissertation, 6.2)
    ///
    /// The timeout restarts if the voters have changed since the last check, because a new voter has had no time to respond.
    package mutating func isLost(_ configuration: Configuration, timeoutMs: Int, nowMs: Int) -> Bool {
        if let voters, voters != configuration.voters { sinceMs = nowMs }
        voters = configuration.voters
        let heardMs = max(confirmedMs(configuration) ?? .min, sinceMs)
        return heardMs < nowMs - timeoutMs
    }
}

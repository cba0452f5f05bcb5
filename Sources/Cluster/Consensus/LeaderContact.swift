package import ClusterModel

/// What a leader knows of who still follows it: for each follower, when the latest heartbeat that it answered was *sent*.
///
/// The time of sending is on the leader's own clock, and the follower knew no later epoch then. The time at which the answer arrived proves nothing: it may
/// have been under way for long.
package struct LeaderContact: Equatable, Sendable {
    private let own: NodeID
    private var sinceMs: Int
    /// Whose answers were looked for last; nil: nobody's yet.
    private var voters: [NodeID]?
    private var answeredMs: [NodeID: Int] = [:]

    /// - Parameter voters: who elected it, if that is known.
    package init(own: NodeID, sinceMs: Int, voters: [NodeID]? = nil) {
        self.own = own
        self.sinceMs = sinceMs
        self.voters = voters
    }

    package mutating func answered(by node: NodeID, sentMs: Int) { answeredMs[node] = max(answeredMs[node] ?? .min, sentMs) }

    /// The latest time at which a majority, the leader included, is known to have followed still. Nil while there is none.
    package func confirmedMs(_ configuration: Configuration) -> Int? {
        let times = configuration.voters.compactMap { $0 == own ? Int.max : answeredMs[$0] }.sorted(by: >)
        return configuration.majority <= times.count && configuration.majority > 0 ? times[configuration.majority - 1] : nil
    }

    /// Whether no majority was heard for `timeoutMs`. (Raft dissertation, 6.2)
    ///
    /// Where others vote than at the last look, they have as long from now on: who came just now had no time to answer.
    package mutating func isLost(_ configuration: Configuration, timeoutMs: Int, nowMs: Int) -> Bool {
        if let voters, voters != configuration.voters { sinceMs = nowMs }
        voters = configuration.voters
        let heardMs = max(confirmedMs(configuration) ?? .min, sinceMs)
        return heardMs < nowMs - timeoutMs
    }
}

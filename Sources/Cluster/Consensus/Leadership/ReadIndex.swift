package import ClusterModel

/// A queue of linearizable reads. Each read waits until a majority has acknowledged a heartbeat that was sent after the read arrived.
///
/// Heartbeats are numbered rather than timed, because a heartbeat and a later read can fall within the same millisecond.
///
/// Source: Ongaro's dissertation, 6.4.
package struct ReadIndex<Read> {
    fileprivate struct Waiting {
        let heartbeat: UInt64
        let read: Read
    }

    package private(set) var heartbeat: UInt64 = 0
    private var waiting: [Waiting] = []

    package init() {}

    package var count: Int { waiting.count }

    /// The next heartbeat is about to be sent.
    package mutating func heartbeatBegan() { heartbeat += 1 }

    package mutating func came(_ read: Read) { waiting.append(Waiting(heartbeat: heartbeat + 1, read: read)) }

    /// Returns the reads that may be served now that a majority, including the leader, has acknowledged this heartbeat.
    package mutating func answered(_ heartbeat: UInt64) -> [Read] {
        // Failover Rule 5: when these reads arrived, no node of the acknowledging majority had seen a later epoch.
        take { $0.heartbeat <= heartbeat }
    }

    /// Removes and returns the oldest reads for as long as they satisfy the predicate.
    package mutating func take(while holds: (Read) -> Bool) -> [Read] { take { holds($0.read) } }

    private mutating func take(_ holds: (Waiting) -> Bool) -> [Read] {
        let ready = waiting.prefix(while: holds)
        waiting.removeFirst(ready.count)
        return ready.map(\.read)
    }
}

extension ReadIndex: Sendable where Read: Sendable {}
extension ReadIndex.Waiting: Sendable where Read: Sendable {}

extension Configuration {
    /// Returns the newest heartbeat that a majority, including the leader, has acknowledged.
    ///
    /// - Parameter answered: Returns the newest heartbeat that a voter has acknowledged, or 0 if there is none.
    package func newestAnswered(to leader: NodeID, sent: UInt64, by answered: (NodeID) -> UInt64) -> UInt64 {
        let others = voters.filter { $0 != leader }.map(answered)
        return ([sent] + others).sorted(by: >)[(others.count + 1) / 2]
    }
}

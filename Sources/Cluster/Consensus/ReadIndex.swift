package import ClusterModel

/// Reads that must miss nothing acknowledged before they came: each waits until a majority has answered a heartbeat that was sent after it.
///
/// Heartbeats are numbered, not timed: within one millisecond a heartbeat may have left before the read came.
///
/// Source: Ongaro's dissertation, 6.4.
package struct ReadIndex<Read> {
    fileprivate struct Waiting {
        let heartbeat: UInt64
        let read: Read
    }

    /// The last heartbeat that was sent.
    package private(set) var heartbeat: UInt64 = 0
    private var waiting: [Waiting] = []

    package init() {}

    package var count: Int { waiting.count }

    /// A heartbeat is about to be sent, of the next number.
    package mutating func heartbeatBegan() { heartbeat += 1 }

    package mutating func came(_ read: Read) { waiting.append(Waiting(heartbeat: heartbeat + 1, read: read)) }

    /// A majority, the leader counted, has answered this heartbeat, and so all before it. Gives the reads that may be answered now.
    package mutating func answered(_ heartbeat: UInt64) -> [Read] {
        // Rule 5: none of that majority had seen a later epoch when the read came.
        take { $0.heartbeat <= heartbeat }
    }

    /// Takes the first ones out for which that holds.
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
    /// The newest heartbeat of a leader that a majority has answered, the leader counted.
    ///
    /// - Parameter answered: the newest heartbeat that this voter has answered; 0: none.
    package func newestAnswered(to leader: NodeID, sent: UInt64, by answered: (NodeID) -> UInt64) -> UInt64 {
        let others = voters.filter { $0 != leader }.map(answered)
        return ([sent] + others).sorted(by: >)[(others.count + 1) / 2]
    }
}

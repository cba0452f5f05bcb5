package import ClusterModel

/// A queue of linearizable reads. Each read waits until a majority has acknowledged a heartbeat that was sent after the
/// read arrived.
///
/// Heartbeats are numbered rather than timed, because a heartbeat and a later read can fall within the same
/// millisecond.
///
/// Source: Ongaro's dissertation, 6.4.
package struct ReadIndex<Read> {
    fileprivate struct WaitingRead {
        let requiredHeartbeat: UInt64
        let read: Read
    }

    package private(set) var lastHeartbeatNumber: UInt64 = 0
    private var waitingReads: [WaitingRead] = []

    package init() {}

    package var count: Int { waitingReads.count }

    /// The next heartbeat is about to be sent.
    package mutating func heartbeatBegan() { lastHeartbeatNumber += 1 }

    package mutating func enqueue(_ read: Read) {
        waitingReads.append(WaitingRead(requiredHeartbeat: lastHeartbeatNumber + 1, read: read))
    }

    /// Returns the reads that may be served now that a majority, including the leader, has acknowledged this heartbeat.
    package mutating func releaseReads(_ heartbeat: UInt64) -> [Read] {
        // Failover Rule 5: when these reads arrived, no node of the acknowledging majority had seen a later epoch.
        dequeue { $0.requiredHeartbeat <= heartbeat }
    }

    /// Removes and returns the oldest reads for as long as they satisfy the predicate.
    package mutating func dequeue(while holds: (Read) -> Bool) -> [Read] { dequeue { holds($0.read) } }

    private mutating func dequeue(_ holds: (WaitingRead) -> Bool) -> [Read] {
        let ready = waitingReads.prefix(while: holds)
        waitingReads.removeFirst(ready.count)
        return ready.map(\.read)
    }
}

extension ReadIndex: Sendable where Read: Sendable {}
extension ReadIndex.WaitingRead: Sendable where Read: Sendable {}

extension MemberSet {
    /// Returns the newest heartbeat that a majority, including the leader, has acknowledged.
    ///
    /// - Parameter answered: Returns the newest heartbeat that a voter has acknowledged, or 0 if there is none.
    package func newestMajorityHeartbeat(to leader: NodeID, sent: UInt64, by answered: (NodeID) -> UInt64) -> UInt64 {
        let others = voters.filter { $0 != leader }.map(answered)
        return ([sent] + others).sorted(by: >)[(others.count + 1) / 2]
    }
}

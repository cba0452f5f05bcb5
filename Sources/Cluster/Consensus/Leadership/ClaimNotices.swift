package import ClusterModel

/// What the other nodes have said about their sessions' claims, for a `GracePeriod` that this node may begin.
package struct ClaimNotices: Sendable {
    private enum Notice {
        case pending(sinceMs: Int)
        case settled(Epoch)
    }

    /// A node that has announced claims may fail, and must not delay the masters of later days.
    private static let pendingMsMax: Int = 10_000

    private var notices: [NodeID: Notice] = [:]

    private var unserved: (writer: UInt32, predecessor: Predecessor)?

    package init() {}

    /// A node has stepped down during its takeover. It may have written its marker, but it has granted no lock.
    package mutating func neverServed(writer: UInt32, after predecessor: Predecessor) {
        // A master that has restarted in its epoch may have served before that.
        if predecessor.writer != writer { unserved = (writer, predecessor) }
    }

    /// Returns the last master that may have served, given the last one in the log.
    package func servingPredecessor(_ last: Predecessor) -> Predecessor {
        guard let unserved, unserved.writer == last.writer else { return last }
        return unserved.predecessor
    }

    /// A former master has no link to its successor for a while, so it says that it lives.
    package mutating func announced(by node: NodeID, nowMs: Int) { notices[node] = .pending(sinceMs: nowMs) }
    package mutating func settled(by node: NodeID, in epoch: Epoch) { notices[node] = .settled(epoch) }

    /// The notices were meant for whichever node would lead, and another one does.
    package mutating func otherLeaderFollowed() { notices = [:] }

    package func hasSettled(_ node: NodeID, in epoch: Epoch) -> Bool {
        if case .settled(epoch)? = notices[node] { true } else { false }
    }

    package func pendingNodes(nowMs: Int) -> Set<NodeID> {
        Set(
            notices.compactMap { node, notice in
                guard case .pending(let sinceMs) = notice, nowMs - sinceMs < Self.pendingMsMax else { return nil }
                return node
            }
        )
    }
}

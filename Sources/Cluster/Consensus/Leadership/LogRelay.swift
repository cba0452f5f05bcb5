package import ClusterModel

/// The term of a node that may not be master, and was elected only because no other candidate had the whole log. It
/// ships the log to one of those candidates and transfers the leadership, without ever serving.
package struct LogRelay: Sendable {
    package enum Step: Equatable, Sendable {
        case wait
        /// Ask this node to campaign, with `Election.transferLeadership`.
        case offer(to: NodeID)
        /// No candidate takes over, so let the others campaign again.
        case resign
    }

    private static let idleTimeoutsMax: Int = 5

    private let recipients: [NodeID]
    private let marker: Position
    private let electionTimeoutMs: Int
    private var progress: (position: Position, atMs: Int)
    private var lastOfferMs: Int?

    package init(to recipients: [NodeID], marker: Position, electionTimeoutMs: Int, nowMs: Int) {
        self.recipients = recipients
        self.marker = marker
        self.electionTimeoutMs = electionTimeoutMs
        progress = (.start, nowMs)
    }

    /// - Parameter received: The durable position of each connected follower whose log matches.
    package mutating func ticked(received: [NodeID: Position], nowMs: Int) -> Step {
        let best: (id: NodeID, position: Position)? = recipients.compactMap { id in received[id].map { (id, $0) } }.max
        { $0.1 < $1.1 }
        if let best, best.position > progress.position { progress = (best.position, nowMs) }
        guard nowMs - progress.atMs < Self.idleTimeoutsMax * electionTimeoutMs else { return .resign }
        guard let best, best.position >= marker, lastOfferMs.map({ nowMs - $0 >= electionTimeoutMs }) ?? true else {
            return .wait
        }
        lastOfferMs = nowMs
        return .offer(to: best.id)
    }
}

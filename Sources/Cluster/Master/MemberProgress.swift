import AdminAPI
import ClusterModel
import Consensus

/// The master's record of each member's progress, which outlasts the member's link.
struct MemberProgress {
    private var receivedPositions: [NodeID: Position] = [:]
    /// The loop time at which each disconnected member was last heard from.
    private var heardMs: [NodeID: Int] = [:]
    /// The most bytes that each member has received beyond a position.
    private var shippedBytes: [NodeID: (after: Position, count: UInt64)] = [:]

    /// Returns whether the member is further than it has been. A transfer that fails and starts again is not.
    mutating func shipped(_ count: UInt64, after position: Position, to id: NodeID) -> Bool {
        if let most = shippedBytes[id], (position, count) <= (most.after, most.count) { return false }
        shippedBytes[id] = (position, count)
        return true
    }

    mutating func acknowledged(_ position: Position, by id: NodeID) { receivedPositions[id] = position }
    mutating func removed(_ id: NodeID) {
        receivedPositions[id] = nil
        shippedBytes[id] = nil
    }
    mutating func linkEnded(of id: NodeID, heardAtMs: Int) { heardMs[id] = max(heardMs[id] ?? .min, heardAtMs) }

    func received(by id: NodeID) -> Position { receivedPositions[id] ?? .start }
    func lastHeardMs(of id: NodeID) -> Int? { heardMs[id] }

    func status(ofAbsent member: Member, nowMs: Int) -> NodeStatus {
        NodeStatus(
            id: member.id,
            role: member.kind == .witness ? .witness : .slave,
            address: member.address.description,
            state: .away,
            received: .start,
            applied: .start,
            lagMs: nil,
            lastSeenMs: heardMs[member.id].map { nowMs - $0 }
        )
    }
}

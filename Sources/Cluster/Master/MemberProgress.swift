import AdminAPI
import ClusterModel
import Consensus

/// The master's record of each member's progress, which outlasts the member's link.
struct MemberProgress {
    private var receivedPositions: [NodeID: Position] = [:]
    /// The loop time at which each disconnected member was last heard from.
    private var heardMs: [NodeID: Int] = [:]

    mutating func acknowledged(_ position: Position, by id: NodeID) { receivedPositions[id] = position }
    mutating func removed(_ id: NodeID) { receivedPositions[id] = nil }
    mutating func linkEnded(of id: NodeID, heardAtMs: Int) { heardMs[id] = max(heardMs[id] ?? .min, heardAtMs) }

    func received(by id: NodeID) -> Position { receivedPositions[id] ?? .start }
    func lastHeardMs(of id: NodeID) -> Int? { heardMs[id] }

    func status(ofAbsent member: Member, nowMs: Int) -> NodeStatus {
        NodeStatus(
            id: member.id, role: member.kind == .witness ? .witness : .slave, address: member.address.description,
            state: .away, received: .start, applied: .start, lagMs: nil,
            lastSeenMs: heardMs[member.id].map { nowMs - $0 })
    }
}

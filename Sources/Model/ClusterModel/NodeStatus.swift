/// One node as another sees it: a row of `.nodes`.
package struct NodeStatus: Hashable, Sendable {
    package var id: NodeID
    package var role: NodeKind
    /// Where its clients reach it.
    package var address: String
    package var state: MemberState
    package var received: Position
    package var applied: Position
    /// How far its applied state is behind the master's clock; nil when not known.
    package var lagMs: Int?
    /// Since it was last heard, 0 for the node that tells; nil where it was not heard since the master started.
    package var lastSeenMs: Int?

    /// With a slave further behind not all is well; the example's alert fires from there, too.
    package static let lagMsMax = 10_000

    /// A sentence if the node is not in a working state, or far behind.
    package var problem: String? {
        guard state.isWorking else { return "Node \(id) at \(address) is \(state)." }
        return lagMs.flatMap { $0 > Self.lagMsMax ? "Node \(id) at \(address) is \($0 / 1000) s behind." : nil }
    }

    package init(
        id: NodeID, role: NodeKind, address: String, state: MemberState, received: Position, applied: Position, lagMs: Int?, lastSeenMs: Int?
    ) {
        self.id = id
        self.role = role
        self.address = address
        self.state = state
        self.received = received
        self.applied = applied
        self.lagMs = lagMs
        self.lastSeenMs = lastSeenMs
    }
}

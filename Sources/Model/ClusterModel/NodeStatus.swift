/// One node's status as seen by the reporting node. It is a row of `.nodes`.
package struct NodeStatus: Hashable, Sendable {
    package var id: NodeID
    package var role: NodeKind
    /// The address that clients connect to.
    package var address: String
    package var state: MemberState
    package var receivedPosition: Position
    package var appliedPosition: Position
    /// The node's replication lag, measured by the master's clock, or nil if it is unknown.
    package var lagMs: Int?
    /// The time since the node was last heard from: 0 for the reporting node, and nil if there was no contact since the
    /// master started.
    package var lastSeenMs: Int?

    /// A replication lag above this is reported as a health problem. The example Prometheus alert has the same
    /// threshold.
    package static let healthyLagMsMax = 10_000

    /// Whether the node's lag is known, and no health problem.
    package var keepsUp: Bool { lagMs.map { $0 <= Self.healthyLagMsMax } ?? false }

    /// A message for the operator if the node is not working normally or lags too far, and otherwise nil.
    package var healthProblem: String? { state.isWorking ? nil : "Node \(id) at \(address) is \(state)." }

    /// Whether the node was elected and does not serve yet. It may be waiting for a majority to hold its log.
    package var isInTakeover: Bool { role == .master && (state == .takingOver || state == .applyFailed) }

    package init(
        id: NodeID,
        role: NodeKind,
        address: String,
        state: MemberState,
        received: Position,
        applied: Position,
        lagMs: Int?,
        lastSeenMs: Int?
    ) {
        self.id = id
        self.role = role
        self.address = address
        self.state = state
        self.receivedPosition = received
        self.appliedPosition = applied
        self.lagMs = lagMs
        self.lastSeenMs = lastSeenMs
    }
}

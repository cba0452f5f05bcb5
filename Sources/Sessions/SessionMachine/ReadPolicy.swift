package import ClusterModel

/// How recent the data of a session's reads must be.
package struct ReadPolicy {
    /// The master confirmed its leadership at `position`. This covers the requests up to `lastRequestNumber`, which had
    /// arrived before.
    private struct LeadershipConfirmation {
        let position: Position
        let lastRequestNumber: UInt64
        let roleChangeCount: Int
    }

    package internal(set) var consistency = ReadConsistency.session
    package internal(set) var maxStalenessMs: Int?
    private var confirmation: LeadershipConfirmation?

    mutating func recordConfirmation(_ position: Position, lastRequest: UInt64, roleChanges: Int) {
        confirmation = LeadershipConfirmation(
            position: position,
            lastRequestNumber: lastRequest,
            roleChangeCount: roleChanges
        )
    }

    /// Returns the position that a read must see, or nil if the master must first confirm its leadership.
    ///
    /// - Parameter lacksLease: whether the read runs on a master that may have a successor.
    package func requiredPosition(forRequest number: UInt64, lastWrite: Position, roleChanges: Int, lacksLease: Bool)
        -> Position?
    {
        switch consistency {
        case .local: return .start
        case .session where !lacksLease: return lastWrite
        case .session, .linearizable:
            guard let confirmation, number <= confirmation.lastRequestNumber,
                roleChanges == confirmation.roleChangeCount
            else { return nil }
            return max(confirmation.position, lastWrite)
        }
    }

    func timeoutError(waitingFor position: Position, _ context: SessionContext) -> ReplyError {
        let subject = consistency == .linearizable ? "the position of a linearizable read," : "the acknowledged write"
        return ReplyError(
            .staleRead,
            """
            \(subject) \(position) is not applied on this node after \(context.node.readYourWritesWaitMs) ms (it has \
            \(context.appliedPosition)); try again or read on the master
            """
        )
    }

    /// Returns an error if data of this age exceeds `maxStalenessMs`. An unknown age exceeds any limit.
    func stalenessError(_ stalenessMs: Int?) -> ReplyError? {
        guard let limit = maxStalenessMs else { return nil }
        if let stalenessMs, stalenessMs <= limit { return nil }
        let reason = stalenessMs.map { "its data may be \($0) ms old" } ?? "it has not heard from its master yet"
        return ReplyError(
            .staleRead,
            "this node can't promise reads at most \(limit) ms old: \(reason); try again, or read on the master"
        )
    }
}

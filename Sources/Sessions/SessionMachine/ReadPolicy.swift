package import ClusterModel

/// How recent the data of a session's reads must be.
package struct ReadPolicy {
    /// The master confirmed its leadership at `position`. This covers the requests up to `lastRequestNumber`, which had arrived before.
    private struct Confirmation {
        let position: Position
        let lastRequest: UInt64
        let roleChanges: Int
    }

    package var consistency = ReadConsistency.session
    package var maxStalenessMs: Int?
    private var confirmation: Confirmation?

    package init() {}

    mutating func confirmed(_ position: Position, lastRequest: UInt64, roleChanges: Int) {
        confirmation = Confirmation(position: position, lastRequest: lastRequest, roleChanges: roleChanges)
    }

    /// Returns the position that a read must see, or nil if the master must first confirm its leadership.
    package func position(forRequest number: UInt64, lastWrite: Position, roleChanges: Int) -> Position? {
        switch consistency {
        case .local: return .start
        case .session: return lastWrite
        case .linearizable:
            guard let confirmation, number <= confirmation.lastRequest, roleChanges == confirmation.roleChanges else { return nil }
            return max(confirmation.position, lastWrite)
        }
    }

    func timeoutError(waitingFor position: Position, _ context: SessionContext) -> ReplyError {
        let subject = consistency == .linearizable ? "the position of a linearizable read," : "your write"
        return ReplyError(
            .staleRead,
            "\(subject) \(position) is not applied on this node after \(context.node.readWaitMs) ms (it has \(context.applied)); "
                + "try again or read on the master")
    }

    /// Returns an error if data of this age exceeds `maxStalenessMs`. An unknown age exceeds any limit.
    func stalenessError(_ stalenessMs: Int?) -> ReplyError? {
        guard let limit = maxStalenessMs, stalenessMs ?? .max > limit else { return nil }
        let reason = stalenessMs.map { "its data may be \($0) ms old" } ?? "it has not heard from its master yet"
        return ReplyError(.staleRead, "this node can't promise reads at most \(limit) ms old: \(reason); try again, or read on the master")
    }
}

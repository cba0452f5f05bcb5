package import ClusterModel

/// Changes the member set under one leader, one voter at a time.
///
/// Source: Schultz, Dardik and Tripakis, 2021. A member set may be replaced once a majority of its voters has stored it
/// in the leader's epoch, and a quorum of its voters stores every log entry that earlier member sets may have
/// committed.
package struct Reconfiguration: Sendable {
    package enum Action: Equatable, Sendable {
        /// Persist the member set on the leader before it is sent or takes effect.
        case install(MemberSet)
        /// Send the member set to all of its members.
        case send(MemberSet)
    }

    package enum Refusal: Error, Equatable, Sendable {
        /// No majority has stored the current member set yet.
        case notInstalled
        /// The epoch's first entry is not committed yet.
        case epochNotCommitted
        /// A quorum of the current member set does not yet store the log as it was when that member set took effect.
        case logNotCommitted
        case moreThanOneVoter
        case noVoterLeft
        /// The voting data nodes cannot change while the cluster has a witness.
        case blockedByWitness
        /// A witness may only be added to an even number of voters.
        case witnessNeedsEvenVoters
    }

    private let ownID: NodeID
    package private(set) var memberSet: MemberSet
    /// The end of the leader's log when `memberSet` took effect.
    private var logEndAtChange: Position
    /// The nodes that are known to have stored `memberSet`.
    package private(set) var installedBy: Set<NodeID> = []

    /// Starts a new leader's epoch by reissuing the same members under a new `MemberSetStamp`.
    ///
    /// - Parameter marker: The epoch's first entry, which is currently the last entry of the log.
    package static func start(own: NodeID, epoch: Epoch, marker: Position, memberSet: MemberSet) -> (
        Reconfiguration, [Action]
    ) {
        var new = Reconfiguration(own: own, memberSet: memberSet, logEnd: marker)
        let actions = new.adopt(memberSet.restamped(in: epoch), logEnd: marker)
        return (new, actions)
    }

    private init(own: NodeID, memberSet: MemberSet, logEnd: Position) {
        self.ownID = own
        self.memberSet = memberSet
        self.logEndAtChange = logEnd
    }

    /// A node, possibly this one, has stored the member set with this stamp in this leader's epoch.
    package mutating func recordInstallation(by node: NodeID, _ stamp: MemberSetStamp) {
        if stamp == memberSet.stamp { installedBy.insert(node) }
    }

    package func reasonToWait(_ quorum: QuorumTracker) -> Refusal? {
        guard memberSet.isMajority(installedBy) else { return .notInstalled }
        guard quorum.hasCommittedEpoch || quorum.allVotersStoreEpochStart else { return .epochNotCommitted }
        // Require a quorum of *this* member set: the watermark may have advanced under the previous one.
        return quorum.isStoredByQuorum(logEndAtChange) ? nil : .logNotCommitted
    }

    /// Replaces the current members.
    ///
    /// - Parameter logEnd: The current end of the leader's log.
    package mutating func propose(
        _ members: [Member],
        policy: QuorumPolicy? = nil,
        quorum: QuorumTracker,
        logEnd: Position
    ) throws(Refusal)
        -> [Action]
    {
        // A change of an address or of the policy affects no vote, and may be needed before the current list can be
        // stored or committed.
        if !keepsAllMembers(members), let refusal = reasonToWait(quorum) { throw refusal }
        let stamp = MemberSetStamp(epoch: memberSet.stamp.epoch, version: memberSet.stamp.version + 1)
        let next = MemberSet(stamp: stamp, members: members, policy: policy ?? memberSet.policy)
        guard !next.dataVoters.isEmpty else { throw .noVoterLeft }
        guard Set(next.voters).symmetricDifference(memberSet.voters).count <= 1 else { throw .moreThanOneVoter }
        try validateChange(witnessOf: next, copies: quorum.requiredCopies)
        return adopt(next, logEnd: logEnd)
    }

    private func keepsAllMembers(_ members: [Member]) -> Bool {
        members.count == memberSet.members.count
            && members.allSatisfy { new in
                memberSet.member(new.id).map { $0.uuid == new.uuid && $0.kind == new.kind } ?? false
            }
    }

    /// A witness is added only after all data nodes vote, and removed only if failover is safe without it. While there
    /// is a witness, the voting data nodes cannot change.
    private func validateChange(witnessOf next: MemberSet, copies: Int) throws(Refusal) {
        switch (memberSet.witness, next.witness) {
        case (nil, nil): return
        case (let old, let new) where old == new || old == nil || new == nil:
            guard next.dataVoters == memberSet.dataVoters else { throw .blockedByWitness }
            if old == nil, next.dataVoters.count % 2 != 0 { throw .witnessNeedsEvenVoters }
            // Without the witness, every majority must intersect the nodes that store the committed entries: the
            // in-sync set.
            if new == nil, !next.allowsFailover(copies: copies, mayLoseWrites: false) { throw .logNotCommitted }
        default: throw .blockedByWitness
        }
    }

    private mutating func adopt(_ next: MemberSet, logEnd: Position) -> [Action] {
        memberSet = next
        self.logEndAtChange = logEnd
        installedBy = []
        return [.install(next), .send(next)]
    }
}

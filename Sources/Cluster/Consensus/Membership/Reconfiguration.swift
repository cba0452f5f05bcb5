package import ClusterModel

/// Changes the configuration under one leader, one voter at a time.
///
/// Source: Schultz, Dardik and Tripakis, 2021. A configuration may be replaced once a majority of its voters has stored it in the leader's
/// epoch, and a quorum of its voters stores every log entry that earlier configurations may have committed.
package struct Reconfiguration: Sendable {
    package enum Action: Equatable, Sendable {
        /// Persist the configuration on the leader before it is sent or takes effect.
        case install(Configuration)
        /// Send the configuration to all of its members.
        case send(Configuration)
    }

    package enum Refusal: Error, Equatable, Sendable {
        /// No majority has stored the current configuration yet.
        case notInstalled
        /// The epoch's first entry is not committed yet.
        case epochNotCommitted
        /// A quorum of the current configuration does not yet store the log as it was when that configuration took effect.
        case logNotCommitted
        case moreThanOneVoter
        case noVoterLeft
        /// The voting data nodes cannot change while the cluster has a witness.
        case blockedByWitness
        /// A witness may only be added to an even number of voters.
        case witnessNeedsEvenVoters
    }

    private let ownID: NodeID
    package private(set) var configuration: Configuration
    /// The end of the leader's log when `configuration` took effect.
    private var logEndAtChange: Position
    /// The nodes that are known to have stored `configuration`.
    package private(set) var installedBy: Set<NodeID> = []

    /// Starts a new leader's epoch by reissuing the same members under a new `ConfigurationStamp`.
    ///
    /// - Parameter marker: The epoch's first entry, which is currently the last entry of the log.
    package static func start(own: NodeID, epoch: Epoch, marker: Position, configuration: Configuration) -> (Reconfiguration, [Action]) {
        var new = Reconfiguration(own: own, configuration: configuration, logEnd: marker)
        let actions = new.adoptConfiguration(configuration.restamped(in: epoch), logEnd: marker)
        return (new, actions)
    }

    private init(own: NodeID, configuration: Configuration, logEnd: Position) {
        self.ownID = own
        self.configuration = configuration
        self.logEndAtChange = logEnd
    }

    /// A node, possibly this one, has stored the configuration with this stamp in this leader's epoch.
    package mutating func recordInstallation(by node: NodeID, _ stamp: ConfigurationStamp) {
        if stamp == configuration.stamp { installedBy.insert(node) }
    }

    package func reasonToWait(_ quorum: QuorumTracker) -> Refusal? {
        guard configuration.isMajority(installedBy) else { return .notInstalled }
        guard quorum.hasCommittedEpoch || quorum.allVotersStoreEpochStart else { return .epochNotCommitted }
        // Require a quorum of *this* configuration: the watermark may have advanced under the previous one.
        return quorum.isStoredByQuorum(logEndAtChange) ? nil : .logNotCommitted
    }

    /// Replaces the current members.
    ///
    /// - Parameter logEnd: The current end of the leader's log.
    package mutating func propose(_ members: [Member], policy: QuorumPolicy? = nil, quorum: QuorumTracker, logEnd: Position) throws(Refusal)
        -> [Action]
    {
        // A change of an address or of the policy affects no vote, and may be needed before the current list can be stored or committed.
        if !keepsAllMembers(members), let refusal = reasonToWait(quorum) { throw refusal }
        let stamp = ConfigurationStamp(epoch: configuration.stamp.epoch, version: configuration.stamp.version + 1)
        let next = Configuration(stamp: stamp, members: members, policy: policy ?? configuration.policy)
        guard !next.dataVoters.isEmpty else { throw .noVoterLeft }
        guard Set(next.voters).symmetricDifference(configuration.voters).count <= 1 else { throw .moreThanOneVoter }
        try validateChange(witnessOf: next, copies: quorum.requiredCopies)
        return adoptConfiguration(next, logEnd: logEnd)
    }

    private func keepsAllMembers(_ members: [Member]) -> Bool {
        members.count == configuration.members.count
            && members.allSatisfy { new in configuration.member(new.id).map { $0.uuid == new.uuid && $0.kind == new.kind } ?? false }
    }

    /// A witness is added only after all data nodes vote, and removed only if failover is safe without it. While there is a witness, the
    /// voting data nodes cannot change.
    private func validateChange(witnessOf next: Configuration, copies: Int) throws(Refusal) {
        switch (configuration.witness, next.witness) {
        case (nil, nil): return
        case (let old, let new) where old == new || old == nil || new == nil:
            guard next.dataVoters == configuration.dataVoters else { throw .blockedByWitness }
            if old == nil, next.dataVoters.count % 2 != 0 { throw .witnessNeedsEvenVoters }
            // Without the witness, every majority must intersect the nodes that store the committed entries: the in-sync set.
            if new == nil, !next.allowsFailover(copies: copies, mayLoseWrites: false) { throw .logNotCommitted }
        default: throw .blockedByWitness
        }
    }

    private mutating func adoptConfiguration(_ next: Configuration, logEnd: Position) -> [Action] {
        configuration = next
        self.logEndAtChange = logEnd
        installedBy = []
        return [.install(next), .send(next)]
    }
}

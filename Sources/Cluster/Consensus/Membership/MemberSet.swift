package import ClusterModel

/// A node of the cluster and its part in quorums.
package struct Member: Hashable, Sendable {
    package enum Kind: Hashable, Sendable {
        /// Stores the log and votes.
        case voter
        /// Stores the log, or is about to, but counts toward no quorum.
        case learner
        /// Votes but stores no log.
        case witness
    }

    package let id: NodeID
    /// The UUID of the node's data directory. A different data directory is a different node, even under the same ID.
    package let uuid: String
    package let address: NodeAddress
    package let kind: Kind

    package init(id: NodeID, uuid: String, address: NodeAddress, kind: Kind) {
        self.id = id
        self.uuid = uuid
        self.address = address
        self.kind = kind
    }

    package func withKind(_ kind: Kind) -> Member { Member(id: id, uuid: uuid, address: address, kind: kind) }
}

/// Orders member sets, first by the epoch of the leader that created them, then by version.
package struct MemberSetStamp: Hashable, Codable, Sendable, Comparable, CustomStringConvertible {
    package let epoch: Epoch
    package let version: UInt64

    package init(epoch: Epoch, version: UInt64) {
        self.epoch = epoch
        self.version = version
    }

    package var description: String { "\(epoch).\(version)" }

    package static func < (a: Self, b: Self) -> Bool { (a.epoch, a.version) < (b.epoch, b.version) }
}

/// The cluster's membership. Each node stores it on disk, separately from the log, and leaders distribute it.
///
/// Source: Schultz, Dardik and Tripakis, Design and Analysis of a Logless Dynamic Reconfiguration Protocol, 2021.
package struct MemberSet: Hashable, Sendable {
    package let stamp: MemberSetStamp
    /// Sorted by ascending ID.
    package let members: [Member]
    /// The voting members, including a witness, sorted by ID.
    package let voters: [NodeID]
    /// The voters that also store the log. Only their copies count toward a commit.
    package let dataVoters: [NodeID]
    package let policy: QuorumPolicy

    package init(stamp: MemberSetStamp, members: [Member], policy: QuorumPolicy = QuorumPolicy()) {
        self.stamp = stamp
        self.policy = QuorumPolicy(
            acks: policy.acks,
            nonVoters: policy.nonVoters.intersection(members.filter { $0.kind == .learner }.map(\.id))
        )
        self.members = members.sorted { $0.id < $1.id }
        voters = self.members.filter { $0.kind != .learner }.map(\.id)
        dataVoters = self.members.filter { $0.kind == .voter }.map(\.id)
    }

    /// The member set of a node that does not know its cluster yet. Such a node neither campaigns nor votes.
    package static let unknown = MemberSet(stamp: MemberSetStamp(epoch: Epoch(rawValue: 0), version: 0), members: [])

    /// A cluster has at most one witness, because two could outvote all nodes that store the log.
    package var witness: NodeID? { members.first { $0.kind == .witness }?.id }
    package var isKnown: Bool { !members.isEmpty }
    package var majoritySize: Int { voters.count / 2 + 1 }

    package func member(_ id: NodeID) -> Member? { members.first { $0.id == id } }
    package func isMajority(_ nodes: Set<NodeID>) -> Bool {
        voters.count { nodes.contains($0) } >= majoritySize && !voters.isEmpty
    }

    /// Returns the same members with the next version number, as issued by the leader of `epoch`.
    package func restamped(in epoch: Epoch) -> MemberSet {
        MemberSet(stamp: MemberSetStamp(epoch: epoch, version: stamp.version + 1), members: members, policy: policy)
    }

    /// Whether automatic failover is allowed, given that the old leader acknowledged each write only after `copies`
    /// nodes had stored it.
    ///
    /// Failover Rule 6: every voting majority must include a node that stores the write. Otherwise acknowledged writes
    /// can be lost, which requires the operator's consent. A witness counts as a voter but stores nothing, so it never
    /// counts as a copy.
    package func allowsFailover(copies: Int, mayLoseWrites: Bool) -> Bool {
        mayLoseWrites || copies + majoritySize > voters.count
    }
}

extension MemberSetStamp {
    /// `epoch.version`
    package init?(text: some StringProtocol) {
        let parts = text.split(separator: ".").compactMap { UInt64($0) }
        guard parts.count == 2 else { return nil }
        self.init(epoch: Epoch(rawValue: parts[0]), version: parts[1])
    }
}

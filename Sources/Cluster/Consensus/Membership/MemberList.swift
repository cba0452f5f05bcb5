package import ClusterModel

/// The current and removed members of the cluster. Each node stores the list on disk, and only the master changes it.
package struct MemberList: Hashable, Sendable {
    /// A node that cannot rejoin. Its ID is never reused.
    package struct RemovedMember: Hashable, Sendable {
        package let uuid: String
        package let id: NodeID
        package let address: String

        package init(uuid: String, id: NodeID, address: String) {
            self.uuid = uuid
            self.id = id
            self.address = address
        }
    }

    package let memberSet: MemberSet
    package let removedMembers: [RemovedMember]
    /// A forced promotion excluded some members, which may have a master of their own. Stays set until all members have
    /// the list.
    package let isFromForcedPromotion: Bool
    /// The last forced promotion in this list's past.
    package let split: Split?

    package init(_ memberSet: MemberSet, removed: [RemovedMember] = [], isForced: Bool = false, split: Split? = nil) {
        self.memberSet = memberSet
        self.removedMembers = removed
        self.isFromForcedPromotion = isForced
        self.split = split
    }

    /// The list of a node that does not know its cluster yet.
    package static let unknown = MemberList(.unknown)

    package func with(_ memberSet: MemberSet, isForced: Bool? = nil) -> MemberList {
        MemberList(memberSet, removed: removedMembers, isForced: isForced ?? self.isFromForcedPromotion, split: split)
    }

    /// Whether the list contains this exact node, with the same ID and the same data directory UUID.
    package func contains(_ member: Member) -> Bool { memberSet.member(member.id)?.uuid == member.uuid }

    /// Rejects a peer that claims this node's own ID, a member's ID with another UUID, or an ID that a known list does
    /// not contain.
    package func acceptsPeer(_ id: NodeID, uuid: String, own: NodeID) -> Bool {
        id != own && memberSet.member(id).map { $0.uuid == uuid } ?? !memberSet.isKnown
    }
}

/// The values that tie a node to its entry in the member list.
package struct NodeIdentity: Hashable, Sendable {
    /// Nil until a master assigns an ID.
    package let id: NodeID?
    /// The UUID of the node's data directory.
    package let uuid: String
    package let isWitness: Bool

    package init(id: NodeID?, uuid: String, isWitness: Bool) {
        self.id = id
        self.uuid = uuid
        self.isWitness = isWitness
    }
}

/// The reason that a member list is invalid, or does not belong to this node's cluster.
///
/// Votes and copies are counted by node ID, which is safe only if each ID denotes the same data directory on every
/// node. So every list is validated when it is read from disk or received from another node.
package enum MemberListError: Error, Equatable, Sendable {
    case duplicateID(NodeID)
    case duplicateUUID(NodeID, NodeID)
    /// A member has no valid ID. The value 255 denotes a node without an ID.
    case noID(String)
    /// The list has members, but none is a voting data node.
    case noVoter
    case twoWitnesses(NodeID, NodeID)
    /// A member's UUID or ID is also listed as removed.
    case removedAndMember(NodeID)
    /// This node's ID belongs to a different data directory.
    case ownIDOfAnother(NodeID, uuid: String, address: String)
    /// This node's data directory is listed under a different ID.
    case ownUnderOtherID(NodeID, own: NodeID?)
    /// This node is listed neither as a member nor as removed.
    case ownMissing
    /// This node is a witness but is listed as a data node, or the reverse.
    case ownOfOtherKind(NodeID, listedAsWitness: Bool)
}

extension MemberList {
    /// The list's first internal inconsistency, or nil if there is none.
    package var validationError: MemberListError? {
        let members = memberSet.members
        for (index, member) in members.enumerated() {
            guard member.id <= .max else { return .noID(member.uuid) }
            for other in members[..<index] {
                if other.id == member.id { return .duplicateID(member.id) }
                if other.uuid == member.uuid { return .duplicateUUID(other.id, member.id) }
            }
            if removedMembers.contains(where: { $0.id == member.id || $0.uuid == member.uuid }) {
                return .removedAndMember(member.id)
            }
        }
        let witnesses = members.filter { $0.kind == .witness }
        if witnesses.count > 1 { return .twoWitnesses(witnesses[0].id, witnesses[1].id) }
        return memberSet.isKnown && memberSet.dataVoters.isEmpty ? .noVoter : nil
    }

    /// Returns the reason that the list is invalid for this node, or nil if it is valid.
    package func validationError(for own: NodeIdentity) -> MemberListError? {
        if let validationError { return validationError }
        guard memberSet.isKnown else { return nil }
        if let id = own.id, let other = memberSet.member(id), other.uuid != own.uuid {
            return .ownIDOfAnother(id, uuid: other.uuid, address: other.address.description)
        }
        guard let listed = memberSet.members.first(where: { $0.uuid == own.uuid }) else {
            return removedMembers.contains { $0.uuid == own.uuid } ? nil : .ownMissing
        }
        guard listed.id == own.id else { return .ownUnderOtherID(listed.id, own: own.id) }
        let listedAsWitness = listed.kind == .witness
        return listedAsWitness == own.isWitness ? nil : .ownOfOtherKind(listed.id, listedAsWitness: listedAsWitness)
    }
}

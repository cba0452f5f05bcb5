package import ClusterModel

/// A node that asks to join the cluster, as it describes itself.
package struct JoinRequest: Hashable, Sendable {
    /// The UUID of its data directory, which identifies the node when it reconnects.
    package let uuid: String
    /// The ID that the node has or requests; nil accepts any ID.
    package let requestedID: NodeID?
    /// The address at which other nodes and clients reach the node.
    package let address: String
    package let isWitness: Bool

    package init(uuid: String, wanted: NodeID?, address: String, isWitness: Bool) {
        self.uuid = uuid
        self.requestedID = wanted
        self.address = address
        self.isWitness = isWitness
    }
}

/// The reason that a membership change is refused.
package enum MembershipRefusal: Error, Equatable, Sendable {
    /// The node at the given address already has this ID.
    case idTaken(NodeID, by: String)
    /// The node was admitted earlier under this different ID.
    case hasOtherID(NodeID)
    /// The ID is outside the valid range.
    case noSuchID(NodeID)
    /// The node's data directory is the master's own, or a copy of it.
    case isMaster
    /// The node was admitted as a data node and now runs as a witness, or the reverse.
    case otherKind(NodeID)
    /// The cluster already has a witness.
    case secondWitness(NodeID, at: String)
    /// The node was removed from the cluster.
    case removed(NodeID)
    /// A forced promotion excluded the node, and it has not joined the forced side yet.
    case excluded
    case tooMany
    /// The UUID or address cannot be stored as a field in a line of text.
    case unwritable
    /// The change has to wait, for example until enough nodes have stored the previous one.
    case notYet(Reconfiguration.Refusal)
    /// A witness requires an even number of voting data nodes; `holders` is the current number.
    case witnessNeedsEven(holders: Int)
    case unknownNode(NodeID)
    /// The remaining voters would have no reachable majority, because these are unreachable.
    case tooFewLeft(away: [NodeID])
}

extension MemberList {
    private static let fieldBytesMax = 255

    /// Returns the member entry for a joining node, with its existing ID, the ID that it requests, or the next free ID.
    ///
    /// - Parameter master: The admitting master, which must be in the list.
    func memberEntry(_ applicant: JoinRequest, by master: Member) throws(MembershipRefusal) -> Member {
        precondition(contains(master), "a cluster is bootstrapped before it admits nodes")
        let uuid = applicant.uuid
        guard uuid != master.uuid else { throw .isMaster }
        guard Self.isValidField(uuid), Self.isValidField(applicant.address),
            let address = NodeAddress(applicant.address)
        else { throw .unwritable }
        if let gone = removedMembers.first(where: { $0.uuid == uuid }) { throw .removed(gone.id) }
        if let known = memberSet.members.first(where: { $0.uuid == uuid }) {
            guard split?.excluded.contains(known.id) != true else { throw .excluded }
            if let wanted = applicant.requestedID, wanted != known.id { throw .hasOtherID(known.id) }
            guard (known.kind == .witness) == applicant.isWitness else { throw .otherKind(known.id) }
            return Member(id: known.id, uuid: uuid, address: address, kind: known.kind)
        }
        if applicant.isWitness, let other = memberSet.witness.flatMap(memberSet.member) {
            throw .secondWitness(other.id, at: other.address.description)
        }
        let id = try allocateID(applicant.requestedID)
        return Member(id: id, uuid: uuid, address: address, kind: applicant.isWitness ? .witness : .learner)
    }

    private func allocateID(_ wanted: NodeID?) throws(MembershipRefusal) -> NodeID {
        let taken =
            memberSet.members.map { ($0.id, $0.address.description) } + removedMembers.map { ($0.id, $0.address) }
        if let wanted, wanted > .max { throw .noSuchID(wanted) }
        if let wanted, let (_, other) = taken.first(where: { $0.0 == wanted }) { throw .idTaken(wanted, by: other) }
        let next = NodeID(rawValue: (taken.map(\.0.rawValue).max() ?? 0) + 1).flatMap { $0 <= .max ? $0 : nil }
        guard let id = wanted ?? next else { throw .tooMany }
        return id
    }

    private static func isValidField(_ text: String) -> Bool {
        !text.isEmpty && text.utf8.count <= fieldBytesMax
            && text.unicodeScalars.allSatisfy {
                $0.value > 0x20 && !(0x7F...0x9F).contains($0.value) && !$0.properties.isWhitespace
            }
    }
}

package import ClusterModel
package import Consensus

/// Where members are that moved since the list of them was made, as far as this node knows. The next master's list has it; until there is one, nodes that
/// all moved must find each other.
package struct MemberAddresses {
    /// Where they proved to be, held while the list says what it said then.
    private var found: [NodeID: (listed: NodeAddress, now: NodeAddress)] = [:]
    /// Where one that does not answer is looked for next: a guess, which nobody else is told.
    private var guesses: [NodeID: NodeAddress] = [:]

    package init() {}

    /// That member's node proved to be there.
    package mutating func learned(_ member: Member, at address: NodeAddress) {
        guesses[member.id] = nil
        found[member.id] = address == member.address ? nil : (member.address, address)
    }

    /// It does not answer: next time it is tried where this node was told to find its master, or where it is by all that is known. Who answers there
    /// proves who it is.
    package mutating func missed(_ member: Member, master: NodeAddress?) {
        if guesses.removeValue(forKey: member.id) == nil, let master, master != address(of: member) { guesses[member.id] = master }
    }

    /// Nothing came of a question that went to that place while there was a master: where it was a guess, it was a wrong one.
    package mutating func failed(_ id: NodeID, at address: NodeAddress) { if guesses[id] == address { guesses[id] = nil } }

    package func address(of member: Member) -> NodeAddress {
        guard let place = found[member.id], place.listed == member.address else { return member.address }
        return place.now
    }

    /// Where to dial it.
    package func next(_ member: Member) -> NodeAddress { guesses[member.id] ?? address(of: member) }
}

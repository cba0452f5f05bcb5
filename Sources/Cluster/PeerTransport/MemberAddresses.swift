package import ClusterModel
package import Consensus

/// Tracks members whose address differs from the one in the member list. Only a master can update that list, so nodes
/// that have all moved need these addresses to elect one.
package struct MemberAddresses {
    /// The addresses at which members authenticated. An entry is valid while the member's listed address is unchanged.
    private var verifiedAddresses: [NodeID: (listed: NodeAddress, now: NodeAddress)] = [:]
    /// The addresses to try next for unreachable members. They are never sent to other nodes.
    private var guessedAddresses: [NodeID: NodeAddress] = [:]

    package init() {}

    /// Records that the member authenticated with this address.
    package mutating func recordVerifiedAddress(_ member: Member, at address: NodeAddress) {
        guessedAddresses[member.id] = nil
        verifiedAddresses[member.id] = address == member.address ? nil : (member.address, address)
    }

    /// Records that the member did not respond. Attempts alternate between the configured master address and the
    /// member's known address. A wrong guess is safe, because the peer must authenticate.
    package mutating func recordNoResponse(_ member: Member, master: NodeAddress?) {
        // A member that has really moved gives its address again with its next request.
        if guessedAddresses[member.id] == nil { verifiedAddresses[member.id] = nil }
        if guessedAddresses.removeValue(forKey: member.id) == nil, let master, master != address(of: member) {
            guessedAddresses[member.id] = master
        }
    }

    /// Discards an address that the list lacks, after a request to it failed while the cluster had a master.
    package mutating func discardGuess(_ id: NodeID, at address: NodeAddress) {
        if guessedAddresses[id] == address { guessedAddresses[id] = nil }
        if verifiedAddresses[id]?.now == address { verifiedAddresses[id] = nil }
    }

    package func address(of member: Member) -> NodeAddress {
        guard let place = verifiedAddresses[member.id], place.listed == member.address else { return member.address }
        return place.now
    }

    package func nextAddressToTry(_ member: Member) -> NodeAddress {
        guessedAddresses[member.id] ?? address(of: member)
    }
}

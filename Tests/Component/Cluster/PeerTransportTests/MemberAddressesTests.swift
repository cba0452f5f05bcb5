import ClusterModel
import Consensus
import PeerTransport
import Testing

@Suite struct MemberAddressesTests {
    private let master = NodeAddress(host: "a", port: 1)
    private let listed = NodeAddress(host: "c", port: 1)

    private func member() throws -> Member {
        Member(id: try #require(NodeID(rawValue: 3)), uuid: "u3", address: listed, kind: .voter)
    }

    @Test func `who does not answer is looked for elsewhere, and nobody is told of the guess`() throws {
        let member = try member()
        var addresses = MemberAddresses()
        addresses.recordNoResponse(member, master: master)
        #expect(addresses.nextAddressToTry(member) == master && addresses.address(of: member) == listed)
        addresses.recordNoResponse(member, master: master)
        #expect(addresses.nextAddressToTry(member) == listed)
    }

    @Test func `where it proved to be counts, until the list says something new`() throws {
        let member = try member()
        var addresses = MemberAddresses()
        addresses.recordNoResponse(member, master: master)
        addresses.recordVerifiedAddress(member, at: master)
        #expect(addresses.nextAddressToTry(member) == master && addresses.address(of: member) == master)
        let moved = Member(id: member.id, uuid: "u3", address: NodeAddress(host: "d", port: 1), kind: .voter)
        #expect(addresses.address(of: moved) == moved.address)
    }

    @Test func `a wrong guess does not outlast the search for a master`() throws {
        let member = try member()
        var addresses = MemberAddresses()
        addresses.recordNoResponse(member, master: master)
        addresses.discardGuess(member.id, at: listed)
        #expect(addresses.nextAddressToTry(member) == master)
        addresses.discardGuess(member.id, at: master)
        #expect(addresses.nextAddressToTry(member) == listed)
    }
}

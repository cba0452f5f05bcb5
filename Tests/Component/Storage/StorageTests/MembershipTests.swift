import ClusterModel
import ComponentHarness
import Consensus
import EventLoop
import Glibc
import Testing

@testable import DataDirectory
@testable import ReplicationLog

@Suite struct MembershipTests {
    private let own = NodeIdentity(id: NodeID(rawValue: 1), uuid: "m", isWitness: false)

    private func write(_ text: String, in directory: TestDirectory) throws -> String {
        let path = directory.path + "/members"
        try TextFile.replace(path, with: text)
        return path
    }

    @Test(arguments: [
        ("stamp 1.3\na 1 h:1 voter\nb 2 h:2 voter\n", "id 1 is this node's"),
        ("stamp 1.3\na 2 h:1 voter\n", "this node is not in it"),
        ("stamp 1.3\nm 1 h:1 voter\na 1 h:2 voter\n", "two nodes of id 1"),
        ("stamp 1.3\nm 1 h:1 learner\n", "none of its nodes holds data and votes"),
        ("stamp 1.3\nm 2 h:1 voter\n", "this node is in the list as node 2"),
        ("\u{0}\u{1}\u{2}\n", "not a list of members"), ("m one h:1\n", "not a list"),
    ]) func `a wrong list on the disk is an error that names the file, what is wrong and where the way out is told`(
        text: String,
        explanation: String
    )
        throws
    {
        let directory = try TestDirectory()
        let path = try write(text, in: directory)
        do {
            _ = try Membership(path: path, own: own)
            Issue.record("taken")
        } catch {
            #expect(
                "\(error)".contains(path) && "\(error)".contains(explanation)
                    && "\(error)".contains("Docs/Troubleshooting.md"),
                "\(error)"
            )
            #expect(!error.isSystemError)
        }
    }

    @Test func `a list made by force gives way to that of the master that is followed`() throws {
        let directory = try TestDirectory()
        let forced = "stamp 2.4.forced\nm 1 h:1 voter\nb 2 h:2 learner\n"
        var membership = try Membership(path: try write(forced, in: directory), own: own)
        #expect(membership.list.isFromForcedPromotion && membership.text == forced)
        let others = "stamp 2.4\nm 1 h:1 voter\nb 2 h:2 voter\n"
        func offered(_ text: String, isFromMaster: Bool) -> Membership.OfferDecision {
            membership.evaluateOffer(text, to: own, isFromMaster: isFromMaster)
        }
        #expect(offered(others, isFromMaster: false) == .ignored)
        let list = try #require(Membership.parse(others))
        #expect(!list.isFromForcedPromotion)
        #expect(offered(others, isFromMaster: true) == .newer(list))
        try membership.install(list)
        #expect(offered(forced, isFromMaster: true) == .ignored)
    }

    @Test func `another node's list is taken where it is newer and makes sense, and a wrong one is told of once`()
        throws
    {
        let directory = try TestDirectory()
        var membership = try Membership(path: try write("stamp 1.2\nm 1 h:1 voter\n", in: directory), own: own)
        #expect(membership.evaluateOffer("stamp 1.2\nm 1 h:9 voter\n", to: own) == .ignored)
        guard case .newer(let list) = membership.evaluateOffer("stamp 1.3\nm 1 h:1 voter\nb 2 h:2 learner\n", to: own)
        else {
            Issue.record("not taken")
            return
        }
        try membership.install(list)
        #expect(try Membership(path: directory.path + "/members", own: own).list == list)
        let wrong = "stamp 1.4\nb 1 h:2 voter\n"
        #expect(
            membership.evaluateOffer(wrong, to: own)
                == .refused(.fault(.ownIDOfAnother(try #require(own.id), uuid: "b", address: "h:2")))
        )
        #expect(membership.evaluateOffer(wrong, to: own) == .ignored)
        #expect(membership.evaluateOffer("nonsense here\n", to: own) == .refused(.unreadable))
        #expect(membership.list == list)
    }
}

import ClusterModel
import Consensus
import Testing

@Suite struct ForcedLeadTests {
    @Test func `a rival counts once it has led for three election timeouts without a break`() throws {
        let (one, other) = (try #require(NodeID(rawValue: 1)), try #require(NodeID(rawValue: 2)))
        var lead = ForcedLeadership()
        func givesWay(to id: NodeID, atMs ms: Int) -> Bool { lead.recordRivalClaim(id, electionTimeoutMs: 1000, nowMs: ms) }
        for ms in stride(from: 0, to: 3000, by: 200) { #expect(!givesWay(to: one, atMs: ms)) }
        #expect(givesWay(to: one, atMs: 3000))
        #expect(!givesWay(to: other, atMs: 3100), "another one")
        #expect(!givesWay(to: other, atMs: 9000), "not heard for a while")
        #expect(!givesWay(to: other, atMs: 10_000))
    }

    @Test func `those that were left out count where they are away, and more than those that vote`() {
        let members = [member(1), member(2, .learner), member(3, .learner)]
        let list = MemberList(Configuration(stamp: ConfigurationStamp(epoch: epoch(2), version: 1), members: members), isForced: true)
        #expect(list.isOutnumberedByExcluded([node(1)]))
        #expect(!list.isOutnumberedByExcluded([node(1), node(3)]))
        #expect(!list.with(list.configuration, isForced: false).isOutnumberedByExcluded([node(1)]))
    }
}

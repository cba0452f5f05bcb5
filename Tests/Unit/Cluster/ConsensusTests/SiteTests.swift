import ClusterModel
import Testing

@testable import Consensus

struct SiteTests {
    /// Returns the seconds at which a master hands over, if node 2 is current whenever `isCurrent` says so.
    private func handovers(seconds: Int, isCurrent: (Int) -> Bool) -> [Int] {
        var preference = SitePreference()
        return (0..<seconds).filter { second in
            preference.ticked(
                current: [node(3)] + (isCurrent(second) ? [node(2)] : []),
                waitMs: 60_000,
                nowMs: second * 1000
            ) { $0 == node(2) }
                != nil
        }
    }

    @Test func `a node takes over only after an unbroken minute, and repeated attempts back off`() {
        #expect(handovers(seconds: 3600) { $0 % 50 != 0 } == [])
        #expect(handovers(seconds: 1000) { _ in true } == [60, 181, 422, 903])
        #expect(handovers(seconds: 9000) { $0 < 200 || $0 >= 8900 } == [60, 181, 8960])
    }

    @Test func `a node elsewhere campaigns last only if a preferred voter can be left`() {
        let sites = SiteMap([node(1): "a", node(2): "a"], defaultSite: "b", preferredSite: "a")
        #expect(sites.defersCampaign(of: node(3), in: memberSet([1, 2, 3]), lastLeader: node(1)))
        #expect(!sites.defersCampaign(of: node(2), in: memberSet([1, 2, 3]), lastLeader: node(1)))
        #expect(!sites.defersCampaign(of: node(3), in: memberSet([1, 3, 4]), lastLeader: node(1)))
    }

    @Test func `only force promotes a slave without a vote, and only the one with the longest log`() {
        let members = MemberSet(
            stamp: memberSet([]).stamp,
            members: [member(1), member(2), member(3), member(4, .learner), member(5, .learner)]
        )
        func decide(_ own: UInt32, isForced: Bool = true, nonVoters: Set<UInt32> = [4, 5], others: [UInt32: UInt64])
            -> Promotion
        {
            members.decidePromotion(
                of: node(own),
                VoterState(logEnd: LogEnd(at(1, 1, 5)), memberSet: members, isElectable: true),
                epoch: epoch(1),
                others.map { PeerStatus(id: node($0), epoch: epoch(1), logEnd: LogEnd(at(1, 1, $1))) },
                copies: 2,
                isForced: isForced,
                nonVoters: Set(nonVoters.map(node))
            )
        }
        #expect(decide(4, others: [5: 5]) == .leadWithoutMajority(reached: [node(4), node(5)], isSafe: false))
        #expect(decide(4, isForced: false, others: [:]) == .refused(.notEligible))
        #expect(decide(4, nonVoters: [], others: [:]) == .refused(.notEligible))
        #expect(decide(4, others: [1: 5, 2: 5]) == .refused(.notEligible), "the voters can elect a master")
        for own: UInt32 in [3, 4] {
            #expect(decide(own, others: [5: 6]) == .refused(.logBehind(node(5), LogEnd(at(1, 1, 6)))))
        }
        #expect(
            decide(3, others: [2: 5, 5: 6]) == .campaign,
            "what only a slave without a vote has was never acknowledged"
        )
    }

    @Test func `a final promotion survives the text of its record`() throws {
        let id = try #require(WriterID(epoch: epoch(2), node: node(3)))
        let split = try #require(
            MemberList(memberSet([1, 2, 3])).forcing(id, firstEpochAtRisk: epoch(1), nowUnixMs: 5, isFinal: true).split
        )
        #expect(split.isFinal && Split(text: split.text) == split)
    }
}

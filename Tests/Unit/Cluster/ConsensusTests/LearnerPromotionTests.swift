import ClusterModel
import Consensus
import Testing

@Suite struct LearnerPromotionTests {
    private let rules = ElectionRules(isAutomatic: false, mayLoseWrites: false, acks: .automatic)

    private func answers(_ reports: [(received: UInt64, committed: UInt64, nowMs: Int)]) -> [CatchUpRounds.Verdict] {
        var rounds = CatchUpRounds()
        return reports.map {
            rounds.recordAck(
                received: at(1, 1, $0.received),
                committed: at(1, 1, $0.committed),
                nowMs: $0.nowMs,
                limitMs: 1000
            )
        }
    }

    @Test func `a learner has caught up when it has everything, or after a short round`() {
        #expect(answers([(9, 9, 0)]) == [.caughtUp])
        #expect(answers([(1, 9, 0), (8, 9, 10), (9, 9, 60_000)]) == [.behind, .behind, .caughtUp])
        #expect(answers([(5, 9, 0), (8, 12, 40), (9, 13, 80)]) == [.behind, .behind, .caughtUp])
        #expect(
            answers([(1, 900, 0), (900, 950, 5000), (950, 960, 6001), (960, 970, 6200)]) == [
                .behind, .behind, .behind, .caughtUp,
            ]
        )
    }

    @Test func `a learner that stays too far behind is reported once`() {
        let verdicts = answers([(1, 2, 0), (2, 3, 1200), (3, 4, 2400), (4, 5, 3600), (5, 6, 4800), (6, 7, 6000)])
        #expect(verdicts == [.behind, .behind, .behind, .tooSlow, .behind, .behind])
    }

    /// The last of `count` members is a learner.
    private func changes(_ count: UInt32) -> MemberChanges {
        let members = (1...count).map { member($0, $0 == count ? .learner : .voter) }
        let list = MemberList(MemberSet(stamp: MemberSetStamp(epoch: .first, version: 1), members: members))
        return MemberChanges.start(own: member(1), epoch: .first, list: list, rules: rules, marker: .start).0
    }

    private func tracker(_ voters: ClosedRange<UInt32>, copies: Int, stored: [UInt64]) -> QuorumTracker {
        var quorum = QuorumTracker(own: node(1), voters: Set(voters.map(node)), copies: copies, watermark: .start)
        _ = quorum.masterSynced(to: at(1, 1, stored[0]))
        for (id, sequence) in zip(2..., stored.dropFirst()) {
            _ = quorum.acked(by: node(UInt32(id)), to: at(1, 1, sequence))
        }
        return quorum
    }

    private func view(_ quorum: QuorumTracker) -> MemberChanges.ClusterView {
        MemberChanges.ClusterView(rules: rules, quorum: quorum, logEnd: quorum.position(of: node(1)), present: [])
    }

    @Test(arguments: [(3, 1, [9, 7, 7]), (4, 2, [9, 9, 7, 7])] as [(UInt32, Int, [UInt64])])
    func `acknowledged writes get the further copy before the learner votes`(
        count: UInt32,
        copies: Int,
        stored: [UInt64]
    ) throws {
        var changes = changes(count)
        var quorum = tracker(1...count - 1, copies: copies, stored: stored)
        let voters = Set((1...count).map(node))
        #expect(try changes.promote(node(count), view(quorum)) == [.requireCopies(voters: voters, copies: copies + 1)])
        _ = quorum.configure(voters: voters, copies: copies + 1)
        #expect(throws: MembershipRefusal.notYet(.logNotCommitted)) { try changes.promote(node(count), view(quorum)) }
        #expect(
            changes.countsAbandonedLearner(quorum, candidates: [])
                && !changes.countsAbandonedLearner(quorum, candidates: [node(count)])
        )
        _ = quorum.acked(by: node(count - 1), to: at(1, 1, 9))
        #expect(try changes.promote(node(count), view(quorum)) == [.install(changes.list), .distributeList])
        #expect(!changes.countsAbandonedLearner(quorum, candidates: []))
    }

    @Test func `commits do not wait for a learner whose vote needs no further copy`() throws {
        var changes = changes(5)
        #expect(
            try changes.promote(node(5), view(tracker(1...4, copies: 3, stored: [9, 9, 9, 7, 7]))) == [
                .install(changes.list), .distributeList,
            ]
        )
    }

    @Test func `a promotion does not replace an in-sync set`() {
        var changes = changes(5)
        let quorum = tracker(1...2, copies: 2, stored: [9, 9, 7, 7, 7])
        #expect(throws: MembershipRefusal.notYet(.logNotCommitted)) { try changes.promote(node(5), view(quorum)) }
    }
}

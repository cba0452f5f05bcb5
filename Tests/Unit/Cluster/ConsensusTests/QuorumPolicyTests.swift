import ClusterModel
import Consensus
import Testing

@Suite struct QuorumPolicyTests {
    private func rules(_ acks: CommitAcks) -> ElectionRules {
        ElectionRules(isAutomatic: true, mayLoseWrites: false, acks: acks)
    }

    private func changes(_ count: UInt32, _ acks: CommitAcks) -> MemberChanges {
        let memberSet = MemberSet(
            stamp: MemberSetStamp(epoch: .first, version: 1),
            members: (1...count).map { member($0) },
            policy: QuorumPolicy(acks: [acks])
        )
        return MemberChanges.start(
            own: member(1),
            epoch: .first,
            list: MemberList(memberSet),
            rules: rules(acks),
            marker: .start
        ).0
    }

    /// The master has acknowledged nine writes, and its slaves store this many.
    private func view(wanting acks: CommitAcks, stored: [UInt64], isServing: Bool = true, present: [UInt32] = [])
        -> MemberChanges.ClusterView
    {
        var quorum = QuorumTracker(
            own: node(1),
            voters: Set((1...UInt32(stored.count + 1)).map(node)),
            copies: 2,
            watermark: at(1, 1, 9)
        )
        _ = quorum.masterSynced(to: at(1, 1, 9))
        for (id, sequence) in zip(2..., stored) { _ = quorum.acked(by: node(UInt32(id)), to: at(1, 1, sequence)) }
        return MemberChanges.ClusterView(
            rules: rules(acks),
            quorum: quorum,
            logEnd: at(1, 1, 9),
            present: Set(present.map(node)),
            isServing: isServing
        )
    }

    @Test func `elections begin only when the earlier writes have a majority too`() throws {
        var changes = changes(3, .slaves(0))
        #expect(!rules(.majority).allowsElections(changes.list.memberSet))
        _ = try changes.reviewAcks(view(wanting: .majority, stored: [5, 5]))
        #expect(
            changes.requiredCopies(rules(.majority)) == 2 && !rules(.majority).allowsElections(changes.list.memberSet)
        )
        #expect(try changes.reviewAcks(view(wanting: .majority, stored: [5, 8])) == [])
        #expect(try changes.reviewAcks(view(wanting: .majority, stored: [5, 9], isServing: false)) == [])
        _ = try changes.reviewAcks(view(wanting: .majority, stored: [5, 9]))
        #expect(rules(.slaves(0)).allowsElections(changes.list.memberSet))
    }

    @Test func `commits need a majority until a majority knows that elections have ended`() throws {
        var changes = changes(3, .automatic)
        let facts = view(wanting: .slaves(0), stored: [9, 9])
        _ = try changes.reviewAcks(facts)
        #expect(try changes.reviewAcks(facts) == [] && changes.requiredCopies(facts.rules) == 2)
        #expect(!rules(.automatic).allowsElections(changes.list.memberSet))
        changes.recordInstallation(by: node(3), changes.list.memberSet.stamp)
        #expect(try changes.reviewAcks(view(wanting: .slaves(0), stored: [9, 9], present: [2, 3])) == [])
        _ = changes.reviewElectionRules(facts)
        _ = try changes.reviewAcks(facts)
        #expect(changes.requiredCopies(facts.rules) == 1)
    }

    @Test func `the master of two nodes can do without a slave that is away`() throws {
        var changes = changes(2, .slaves(1))
        for _ in 0..<2 { _ = try changes.reviewAcks(view(wanting: .slaves(0), stored: [0], isServing: false)) }
        #expect(changes.list.memberSet.policy.acks == [.slaves(0)])
    }

    @Test func `a vote is taken at once or not at all, and stays taken`() throws {
        var changes = changes(4, .automatic)
        for id in 2...4 { changes.recordInstallation(by: node(UInt32(id)), changes.list.memberSet.stamp) }
        let before = changes.list
        #expect(throws: MembershipRefusal.self) {
            try changes.setVote(of: node(4), to: false, view(wanting: .automatic, stored: [9, 9, 9], present: [4]))
        }
        #expect(changes.list == before)
        let facts = view(wanting: .automatic, stored: [9, 9, 9], present: [2, 3, 4])
        _ = try changes.setVote(of: node(4), to: false, facts)
        for id in 2...3 { changes.recordInstallation(by: node(UInt32(id)), changes.list.memberSet.stamp) }
        #expect(try changes.promote(node(4), facts) == [] && changes.list.memberSet.voters.count == 3)
        let forced = changes.list.forcing(
            try #require(WriterID(epoch: epoch(2), node: node(4))),
            firstEpochAtRisk: .first,
            nowUnixMs: 0
        )
        #expect(forced.memberSet.policy == QuorumPolicy(acks: [.automatic]))
    }

    @Test func `earlier releases skip the words of a policy`() {
        let policy = QuorumPolicy(acks: [.slaves(0), .majority], nonVoters: [node(4), node(5)])
        let stamp = (["3", "7"] + policy.words).joined(separator: ".")
        #expect(
            QuorumPolicy(words: stamp.split(separator: ".")) == policy
                && MemberSetStamp(text: stamp)?.description == "3.7"
        )
        #expect(QuorumPolicy(words: ["acks-all"]) == nil)
    }

    @Test func `the first peer that votes founds the cluster`() {
        func decision(earlier: Int, votes: Bool, _ answers: [PeerBootstrap.Answer]) -> PeerBootstrap.Decision {
            var machine = PeerBootstrap(earlierPeerCount: earlier, votes: votes)
            _ = machine.roundEnded(answers)
            return machine.roundEnded(answers)
        }
        #expect(decision(earlier: 0, votes: false, [.empty(process: 2), .empty(process: 3)]) == .wait)
        #expect(
            decision(earlier: 1, votes: true, [.empty(process: 1, votes: false), .empty(process: 3)]) == .bootstrap
        )
        #expect(decision(earlier: 2, votes: true, [.empty(process: 1, votes: false), .empty(process: 2)]) == .wait)
    }
}

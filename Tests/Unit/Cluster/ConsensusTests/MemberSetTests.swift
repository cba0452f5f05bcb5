import ClusterModel
import Consensus
import Testing

@Suite struct MemberSetTests {
    @Test func `voters and witnesses make the majority, learners don't`() {
        let mixed = MemberSet(
            stamp: memberSet([]).stamp,
            members: [member(4, .learner), member(3, .witness), member(2), member(1)]
        )
        #expect(mixed.voters == [node(1), node(2), node(3)] && mixed.dataVoters == [node(1), node(2)])
        #expect(mixed.majoritySize == 2)
        #expect(mixed.isMajority([node(1), node(3)]) && !mixed.isMajority([node(1), node(4)]))
        #expect(!MemberSet.unknown.isMajority([]))
    }

    @Test func `of two the one of the later epoch is the later`() {
        #expect(memberSet([1], 1, 9).stamp < memberSet([1], 2, 3).stamp)
        #expect(memberSet([1], 2, 3).stamp < memberSet([1], 2, 4).stamp)
        #expect(memberSet([1], 2, 3).restamped(in: epoch(5)).stamp == memberSet([1], 5, 4).stamp)
    }

    @Test func `fewer copies than a majority need consent to automatic failover`() {
        #expect(memberSet([1, 2, 3]).allowsFailover(copies: 2, mayLoseWrites: false))
        #expect(!memberSet([1, 2, 3]).allowsFailover(copies: 1, mayLoseWrites: false))
        #expect(memberSet([1, 2, 3]).allowsFailover(copies: 1, mayLoseWrites: true))
        #expect(!memberSet([1, 2, 3, 4]).allowsFailover(copies: 1, mayLoseWrites: false))
        #expect(memberSet([1, 2, 3, 4]).allowsFailover(copies: 2, mayLoseWrites: false))
        #expect(memberSet([1]).allowsFailover(copies: 1, mayLoseWrites: false))
    }
}

@Suite struct ReconfigurationTests {
    private let marker = at(2, 1, 10)

    private func begun() -> (Reconfiguration, [Reconfiguration.Action]) {
        Reconfiguration.start(own: node(1), epoch: epoch(2), marker: marker, memberSet: memberSet([1, 2, 3], 1, 4))
    }

    private func quorum(_ acked: Position? = nil) -> QuorumTracker {
        var quorum = QuorumTracker(
            own: node(1),
            voters: [node(1), node(2), node(3)],
            copies: 2,
            watermark: .start,
            epochStart: 10
        )
        _ = quorum.masterSynced(to: at(2, 1, 20))
        if let acked { _ = quorum.acked(by: node(2), to: acked) }
        return quorum
    }

    private func four(_ kind: Member.Kind = .voter) -> [Member] { [member(1), member(2), member(3), member(4, kind)] }

    @Test func `a leader begins with the same members under its own stamp`() {
        let (machine, actions) = begun()
        let stamped = memberSet([1, 2, 3], 2, 5)
        #expect(actions == [.install(stamped), .send(stamped)])
        #expect(machine.memberSet == stamped)
    }

    @Test func `a change waits for the present one, for the epoch and for the log`() {
        var (machine, _) = begun()
        machine.recordInstallation(by: node(1), machine.memberSet.stamp)
        #expect(machine.reasonToWait(quorum(marker)) == .notInstalled)
        machine.recordInstallation(by: node(2), memberSet([], 1, 4).stamp)
        #expect(machine.reasonToWait(quorum(marker)) == .notInstalled, "another stamp")
        machine.recordInstallation(by: node(2), machine.memberSet.stamp)
        #expect(machine.reasonToWait(quorum()) == .epochNotCommitted)
        #expect(machine.reasonToWait(quorum(marker)) == nil)
    }

    @Test func `the new quorum must hold what the old one committed`() throws {
        var (machine, _) = begun()
        for number in [1, 2] as [UInt32] { machine.recordInstallation(by: node(number), machine.memberSet.stamp) }
        var counted = quorum(marker)
        _ = try machine.propose(four(.learner), quorum: counted, logEnd: at(2, 1, 20))
        for number in [1, 2] as [UInt32] { machine.recordInstallation(by: node(number), machine.memberSet.stamp) }
        #expect(machine.reasonToWait(counted) == .logNotCommitted)
        #expect(throws: Reconfiguration.Refusal.logNotCommitted) {
            try machine.propose(four(), quorum: counted, logEnd: at(2, 1, 20))
        }
        _ = counted.acked(by: node(3), to: at(2, 1, 20))
        let next = MemberSet(stamp: MemberSetStamp(epoch: epoch(2), version: 7), members: four())
        #expect(try machine.propose(four(), quorum: counted, logEnd: at(2, 1, 20)) == [.install(next), .send(next)])
    }

    /// Of these, all of which have it.
    private func begun(_ members: [Member]) -> Reconfiguration {
        var (machine, _) = Reconfiguration.start(
            own: node(1),
            epoch: epoch(2),
            marker: marker,
            memberSet: MemberSet(stamp: memberSet([]).stamp, members: members)
        )
        for member in members { machine.recordInstallation(by: member.id, machine.memberSet.stamp) }
        return machine
    }

    @Test func `with a witness the data nodes stay who they are`() {
        let members = [member(1), member(2), member(3, .witness)]
        let counted = quorum(marker)
        for other in [[member(1), member(3, .witness)], [member(1), member(2), member(3)], members + [member(4)]] {
            var machine = begun(members)
            #expect(throws: Reconfiguration.Refusal.blockedByWitness) {
                try machine.propose(other, quorum: counted, logEnd: marker)
            }
        }
        var machine = begun(members)
        #expect(throws: Reconfiguration.Refusal.moreThanOneVoter) {
            try machine.propose([member(1), member(2), member(4, .witness)], quorum: counted, logEnd: marker)
        }
        #expect(throws: Never.self) {
            try machine.propose(members + [member(5, .learner)], quorum: counted, logEnd: marker)
        }
    }

    @Test func `a witness comes to an even number of data nodes`() {
        let counted = quorum(marker)
        var two = begun([member(1), member(2)])
        #expect(throws: Never.self) {
            try two.propose([member(1), member(2), member(4, .witness)], quorum: counted, logEnd: marker)
        }
        var three = begun([member(1), member(2), member(3)])
        #expect(throws: Reconfiguration.Refusal.witnessNeedsEvenVoters) {
            try three.propose(four(.witness), quorum: counted, logEnd: marker)
        }
    }

    @Test func `a witness goes when each majority of the others meets the in-sync set`() {
        var counted = quorum(marker)
        var two = begun([member(1), member(2), member(3, .witness)])
        _ = counted.configure(voters: [node(1)], copies: 1)
        #expect(throws: Never.self) { try two.propose([member(1), member(2)], quorum: counted, logEnd: marker) }
        var three = begun(four(.witness))
        #expect(throws: Reconfiguration.Refusal.logNotCommitted) {
            try three.propose([member(1), member(2), member(3)], quorum: counted, logEnd: marker)
        }
        _ = counted.configure(voters: [node(1), node(2)], copies: 2)
        #expect(throws: Never.self) {
            try three.propose([member(1), member(2), member(3)], quorum: counted, logEnd: marker)
        }
    }

    @Test func `more than one voter at a time is refused, and so is none`() {
        var (machine, _) = begun()
        for number in [1, 2] as [UInt32] { machine.recordInstallation(by: node(number), machine.memberSet.stamp) }
        let counted = quorum(marker)
        #expect(throws: Reconfiguration.Refusal.moreThanOneVoter) {
            try machine.propose([member(1)], quorum: counted, logEnd: marker)
        }
        #expect(throws: Reconfiguration.Refusal.moreThanOneVoter) {
            try machine.propose([member(1), member(2), member(4)], quorum: counted, logEnd: marker)
        }
        #expect(throws: Reconfiguration.Refusal.noVoterLeft) {
            try machine.propose([member(1, .learner)], quorum: counted, logEnd: marker)
        }
    }
}

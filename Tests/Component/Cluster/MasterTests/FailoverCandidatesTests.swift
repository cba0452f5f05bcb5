import ClusterModel
import Consensus
import Testing

@testable import Master

@Suite struct FailoverCandidatesTests {
    private func member(_ id: UInt32, _ kind: Member.Kind = .voter, port: UInt16? = nil) -> Member {
        Member(
            id: NodeID(rawValue: id) ?? .unassigned,
            uuid: "u\(id)",
            address: NodeAddress(host: "h", port: port ?? UInt16(id)),
            kind: kind
        )
    }

    private func at(_ sequence: UInt64) -> Position { Position(GTID(domain: 0, server: 1, sequence: sequence)) }

    private func slave(_ member: Member, received: UInt64 = 9, applied: UInt64 = 9) -> SlaveSummary {
        SlaveSummary(member: member, state: .streaming, received: at(received), applied: at(applied))
    }

    private func memberSet(_ members: [Member]) -> MemberSet {
        MemberSet(stamp: MemberSetStamp(epoch: .first, version: 1), members: [member(1)] + members)
    }

    private func candidates(_ slaves: [SlaveSummary], takeoverEnd: Position? = nil) -> FailoverCandidates {
        FailoverCandidates(
            master: member(1).id,
            memberSet: memberSet(slaves.map(\.member)),
            slaves: slaves,
            takeoverEnd: takeoverEnd
        )
    }

    @Test func `the longest log wins, and then the most applied`() {
        #expect(
            candidates([slave(member(2), received: 8, applied: 8), slave(member(3), applied: 1)]).best == member(3)
        )
        #expect(candidates([slave(member(2), applied: 8), slave(member(3), applied: 1)]).best == member(2))
    }

    @Test func `only a replicating voter with a matching log and automatic failover is a candidate`() {
        let faults: [(inout SlaveSummary) -> Void] = [
            { $0.state = .diskFull }, { $0.hasMatchingLog = false }, { $0.hasManualFailover = true },
        ]
        for fault in faults {
            var unfit = slave(member(2))
            fault(&unfit)
            #expect(candidates([unfit, slave(member(3), received: 1), slave(member(4, .learner))]).best == member(3))
        }
    }

    @Test func `during a takeover, a candidate needs the whole log`() {
        #expect(candidates([slave(member(2))], takeoverEnd: at(10)).best == nil)
        #expect(candidates([slave(member(2), applied: 8)], takeoverEnd: at(9)).bestIfCaughtUp == nil)
        #expect(candidates([slave(member(2))], takeoverEnd: at(9)).bestIfCaughtUp == member(2))
        #expect(candidates([slave(member(2)), slave(member(3))], takeoverEnd: at(9)).electable.isEmpty)
        #expect(candidates([slave(member(2)), slave(member(3))]).electable.count == 2)
    }

    @Test func `a switchover avoids a slave that cannot apply the log`() throws {
        var stuck = slave(member(2))
        stuck.applyFailureReason = "a row is missing"
        let both = candidates([stuck, slave(member(3), received: 1)])
        #expect(try both.switchoverTarget(nil) == member(3))
        for (id, text) in [(1, "is master already"), (2, "a row is missing"), (7, "no node 7")] {
            let error = #expect(throws: ReplyError.self) { try both.switchoverTarget(member(UInt32(id)).id) }
            #expect(error?.messageText.contains(text) == true)
        }
        let error = #expect(throws: ReplyError.self) { try candidates([stuck]).switchoverTarget(nil) }
        #expect(error?.messageText.hasSuffix("node 2 is apply-failed: a row is missing") == true)
    }

    @Test(arguments: [Member.Kind.learner, .voter]) func `a lost voter is replaced only by a voter at its address`(
        kind: Member.Kind
    ) {
        let successor = member(4, kind, port: 2)
        let stale = StaleMembers(memberSet: memberSet([member(2), member(3), successor]), slaves: [slave(successor)])
        #expect(stale.replacement(for: member(2)) == (kind == .voter ? successor : nil))
        #expect(stale.replacement(for: member(3)) == nil)
        #expect(
            stale.hint(for: member(2).id).contains("node 4 runs at its address")
                && stale.hint(for: member(3).id).isEmpty
        )
    }
}

import ClusterModel
import Consensus
import Testing

@Suite struct SentLimitsTests {
    private func gtid(_ sequence: UInt64, server: UInt32 = 1) -> GTID {
        GTID(domain: 0, server: server, sequence: sequence)
    }

    @Test func `a slave that has more than it was sent stays out until it has a new database`() {
        var limits = SentLimits()
        for last in [7, 20] as [UInt64] { for id in [2, 3] as [UInt32] { limits.limit(node(id), to: gtid(last)) } }
        let verdicts = [
            limits.admit(node(3), ends: [gtid(7)]), limits.admit(node(2), ends: [gtid(8)]),
            limits.admit(node(2), ends: [gtid(3)]),
        ]
        #expect(verdicts == [true, false, false])
        #expect(SentLimits(text: limits.text[...]) == limits && limits.forked == [node(2)])
        _ = limits.admit(node(2), ends: [])
        #expect(limits == SentLimits())
    }

    @Test func `a former master shares only what it has sent with its leader`() {
        var limits = SentLimits()
        limits.limit(node(2), to: gtid(7))
        for last in [7, 20] as [UInt64] { limits.limitAll(to: gtid(last)) }
        #expect(SentLimits(text: limits.text[...]) == limits)
        #expect(limits.commonPosition(Position(gtid(9))) == Position(gtid(7)))
        #expect(limits.commonPosition(Position(gtid(6))) == Position(gtid(6)))
        #expect(limits.commonPosition(Position(gtid(9, server: 258))) == Position(gtid(9, server: 258)))
        // Node 3 may have passed the transactions on.
        _ = limits.admit(node(3), ends: [gtid(7)])
        #expect(limits.commonPosition(Position(gtid(9))) == Position(gtid(9)))
    }
}

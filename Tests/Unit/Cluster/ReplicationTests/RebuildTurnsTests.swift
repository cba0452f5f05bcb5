import ClusterModel
import Replication
import Testing

@Suite struct RebuildTurnsTests {
    private let two: NodeID = NodeID(rawValue: 2) ?? .unassigned, three: NodeID = NodeID(rawValue: 3) ?? .unassigned

    @Test func `one slave has the turn until it is done, and one that failed goes to the back`() {
        var turns = RebuildTurns()
        #expect(turns.assign([two: .waiting, three: .waiting], nowMs: 0) == .node(two))
        #expect(turns.assign([two: .running, three: .waiting], nowMs: 1) == .node(two))
        #expect(turns.assign([two: .idle, three: .waiting], nowMs: 2) == .node(three))
        #expect(turns.assign([two: .waiting, three: .waiting], nowMs: 3) == .node(three))
    }

    @Test func `a rebuild from before this master delays the next, until its slave has been away for a while`() {
        var turns = RebuildTurns()
        #expect(turns.assign([two: .running, three: .waiting], nowMs: 0) == .nobody)
        #expect(turns.assign([three: .waiting], nowMs: RebuildTurns.absenceMsMax) == .nobody)
        #expect(turns.assign([three: .waiting], nowMs: RebuildTurns.absenceMsMax + 1) == .node(three))
    }
}

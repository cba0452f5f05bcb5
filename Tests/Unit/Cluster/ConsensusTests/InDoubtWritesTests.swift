import ClusterModel
import Consensus
import Testing

@Suite struct FormerWritesTests {
    /// Node 1 was master up to 1-12; the new master's log parts from that behind 1-10.
    private func history(_ lastOfFormer: UInt64) -> LogHistory {
        var history = LogHistory(isComplete: true)
        history.append(gtid(1, 1, lastOfFormer))
        history.append(gtid(2, 2, 20))
        return history
    }

    @Test func `what the log was cut by is taken back`() {
        #expect(InDoubtWrites(upTo: at(1, 1, 12), history(10), .upTo(at(2, 2, 20))) == .rolledBack)
    }

    @Test func `what the log has waits until enough nodes hold it`() {
        #expect(InDoubtWrites(upTo: at(1, 1, 12), history(12), .upTo(at(1, 1, 11))) == .undecided)
        #expect(InDoubtWrites(upTo: at(1, 1, 12), history(12), .upTo(at(1, 1, 12))) == .kept)
        #expect(InDoubtWrites(upTo: at(1, 1, 12), history(12), .all) == .kept, "commits wait for nobody")
    }

    @Test func `a database that wrote nothing starts as it is`() {
        #expect(InDoubtWrites(upTo: nil, history(10), .upTo(.start)) == .kept)
    }
}

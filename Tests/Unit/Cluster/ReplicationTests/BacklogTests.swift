import ClusterModel
import Replication
import Testing

@Suite struct BacklogTests {
    private func at(_ sequence: Int) -> Position { Position(GTID("0-1-\(sequence)")) }

    @Test func `a large transaction behind many small ones counts by its own size`() {
        var backlog = Backlog()
        var index = JournalIndex.empty
        #expect(
            backlog.estimateBytes(from: at(1), to: at(1)) == 0 && backlog.estimateBytes(from: at(1), to: at(2)) == nil
        )
        index.appendSegment(JournalSegment(number: 1, after: .start, last: at(100), bytes: 1000))
        backlog.takeSample(at: index, applied: at(90))
        #expect(backlog.estimateBytes(from: at(90), to: at(105)) == 150)
        index.updateNewestSegment(to: at(101), bytes: 501_000)
        index.appendSegment(JournalSegment(number: 2, after: at(101), last: at(103), bytes: 20))
        backlog.takeSample(at: index, applied: at(99))
        #expect([99, 101].map { backlog.estimateBytes(from: at($0), to: at(103)) } == [500_030, 20])
    }
}

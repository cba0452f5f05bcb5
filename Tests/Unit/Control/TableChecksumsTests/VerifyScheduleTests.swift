import ClusterModel
import TableChecksums
import Testing

@Suite struct VerifyScheduleTests {
    private let slave: NodeID = NodeID(rawValue: 2) ?? .unassigned
    private let hourMs: Int = 3_600_000

    @Test func `the first run is due after an hour, the next after the interval, and sooner after an incomplete one`() {
        var record = VerifyRecord()
        record.ticked(nowMs: hourMs)
        #expect(record.dueAtMs(intervalMs: 24 * hourMs) == 2 * hourMs)
        record.ended(summary: "done", isComplete: true, nowMs: 2 * hourMs)
        #expect(
            record.dueAtMs(intervalMs: 24 * hourMs) == 26 * hourMs
                && !record.isOverdue(intervalMs: 24 * hourMs, nowMs: 50 * hourMs)
        )
        record.ended(summary: "done", isComplete: false, nowMs: 100 * hourMs)
        #expect(record.dueAtMs(intervalMs: 24 * hourMs) == 106 * hourMs)
        record.ticked(nowMs: 3 * hourMs)
        #expect(record.dueAtMs(intervalMs: 24 * hourMs) == 9 * hourMs, "the clock was wrong")
        record.progressed(to: TableName(database: "a.b", table: "c"), hasGaps: true)
        #expect(VerifyRecord(text: record.text) == record)
    }

    @Test func `differences are checked again after a snapshot, even without a schedule`() {
        var planner = VerifyPlanner()
        #expect(planner.ticked(slaves: [slave: 0], hasDifferences: false, isDue: nil, nowMs: 0) == nil)
        #expect(planner.ticked(slaves: [slave: 0], hasDifferences: true, isDue: nil, nowMs: hourMs) == nil)
        #expect(planner.ticked(slaves: [slave: 1], hasDifferences: true, isDue: nil, nowMs: hourMs) == .recheck)
        planner.ended(isFinished: true, nowMs: hourMs)
        #expect(planner.ticked(slaves: [slave: 1], hasDifferences: true, isDue: false, nowMs: hourMs + 1) == nil)
        #expect(planner.ticked(slaves: [slave: 1], hasDifferences: true, isDue: false, nowMs: 2 * hourMs) == .recheck)
    }

    @Test func `an interrupted run is repeated after a rest, and none begins without a slave`() {
        var planner = VerifyPlanner()
        #expect(planner.ticked(slaves: [:], hasDifferences: false, isDue: true, nowMs: 0) == nil)
        #expect(planner.ticked(slaves: [slave: 0], hasDifferences: false, isDue: true, nowMs: 0) == .allTables)
        #expect(planner.ticked(slaves: [slave: 0], hasDifferences: false, isDue: true, nowMs: 1) == nil)
        planner.ended(isFinished: false, nowMs: 1)
        #expect(planner.ticked(slaves: [slave: 0], hasDifferences: false, isDue: true, nowMs: 2) == nil)
        #expect(
            planner.ticked(slaves: [slave: 0], hasDifferences: false, isDue: true, nowMs: 1 + VerifyPlanner.retryMs)
                == .allTables
        )
        #expect(VerifyPlanner.restMs(afterWorkMs: 200, loadPercent: 10) == 1800)
    }
}

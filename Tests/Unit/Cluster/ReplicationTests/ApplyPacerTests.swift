import Replication
import Testing

struct ApplyPacerTests {
    /// Feeds one transaction every `intervalMs` to a database that applies at once. Returns the number that were
    /// released on arrival.
    private func releasedAtOnce(of count: Int, intervalMs: Int, isUrgent: Bool = false) -> Int {
        var pacer = ApplyPacer()
        return (1...count).count { step in
            pacer.update(
                limit: UInt64(step),
                applied: pacer.releasedSequence,
                isUrgent: isUrgent,
                nowMs: 1000 + step * intervalMs
            ) == nil
        }
    }

    @Test func `transactions are gathered only under load, and only if nothing waits`() {
        #expect(releasedAtOnce(of: 1000, intervalMs: 5) == 1000)
        #expect(releasedAtOnce(of: 1000, intervalMs: 1) < 100)
        #expect(releasedAtOnce(of: 1000, intervalMs: 1, isUrgent: true) == 1000)
    }

    @Test func `a lone transaction after a burst is not delayed`() {
        var pacer = ApplyPacer()
        for step in 1...100 { _ = pacer.update(limit: UInt64(step), applied: 0, isUrgent: false, nowMs: step) }
        #expect(pacer.update(limit: 101, applied: 100, isUrgent: false, nowMs: 130) == nil)
        #expect(pacer.releasedSequence == 101)
    }

    @Test(arguments: [(perTick: 2, unapplied: 256, merged: 8), (perTick: 2000, unapplied: 20_000, merged: 256)])
    func `the backlog and the merges follow the database's speed`(perTick: UInt64, unapplied: UInt64, merged: Int) {
        var pacer = ApplyPacer()
        for tick in 0...100 {
            _ = pacer.update(limit: 1 << 30, applied: UInt64(tick) * perTick, isUrgent: false, nowMs: tick * 20)
        }
        #expect(pacer.releasedSequence == 100 * perTick + unapplied)
        #expect(pacer.mergeCountMax == merged)
    }

    @Test func `an index is built at once only if scanning is certain to cost more`() {
        #expect(
            BulkApplyMethod(changedRows: 10_000, tableRows: 100_000, hasAnyIndex: false, canRollBack: true) == .index
        )
        #expect(BulkApplyMethod(changedRows: 10_000, tableRows: 0, hasAnyIndex: false, canRollBack: true) == .index)
        #expect(
            BulkApplyMethod(changedRows: 1000, tableRows: 1_000_000, hasAnyIndex: false, canRollBack: true)
                == .trial(budgetMs: 3150)
        )
        #expect(
            BulkApplyMethod(changedRows: 10_000, tableRows: 100_000, hasAnyIndex: true, canRollBack: true)
                == .trial(budgetMs: 900)
        )
        #expect(
            BulkApplyMethod(changedRows: 1000, tableRows: 1_000_000, hasAnyIndex: false, canRollBack: false) == .index
        )
        #expect(
            BulkApplyMethod(changedRows: 100, tableRows: 1_000_000, hasAnyIndex: false, canRollBack: false) == .plain
        )
    }
}

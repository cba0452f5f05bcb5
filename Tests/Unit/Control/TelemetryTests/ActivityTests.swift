import JSONCoding
import Testing

@testable import Telemetry

struct ActivityTests {
    private func totals(_ times: [String: Int], _ cause: WaitCause = .running) -> ActivityTotals {
        var totals = ActivityTotals()
        for (text, us) in times {
            totals.statements[text, default: DigestActivity()].time.add(cause, microseconds: us)
            totals.statements[text]?.durations.add(microseconds: us)
        }
        return totals
    }

    private func row(_ id: UInt, _ cause: WaitCause?, blockedBy blocker: UInt? = nil, ms: Int = 60_000)
        -> SessionActivity
    {
        var row = SessionActivity()
        row.session = UInt32(id)
        row.connection = id
        row.cause = cause
        row.blocker = blocker
        row.elapsedMs = ms
        return row
    }

    @Test func `waits that the samples overestimate shrink to the exact total`() {
        var time = TimeByCause()
        time.add(.quorum, microseconds: 1500)
        time.add(.pool, microseconds: 500)
        time.add(.running, microseconds: -1000)
        #expect(time.totalUs == 1000 && time.text == "quorum 75 %, pool 25 %")
    }

    @Test func `trimming loses no time, and the result survives its encoding`() {
        var many = totals(Dictionary(uniqueKeysWithValues: (1...100).map { ("s\($0)", $0) }))
        many.trim(statementsMax: 3, marksMax: 1)
        #expect(
            many.sortedStatements.map(\.key) == [ActivityTotals.othersText, "s100", "s99", "s98"]
                && many.time.totalUs == 5050
        )
        #expect(JSON.decode(JSON.encode(many)) == many)
    }

    @Test func `a line of release 0_4_0 has no database and no codes, and adds up with a newer one`() throws {
        var newer = totals(["s": 1, ActivityKey(statement: "s", database: "a\tb").text: 2])
        newer.statements["s"]?.errorCodes = ["1062": 2]
        let encoded = JSON.encode(totals(["s": 4]))
        #expect(!"\(encoded)".contains("errorCodes"))
        var sum: ActivityTotals = try #require(JSON.decode(encoded))
        sum.add(newer)
        sum.add(newer)
        #expect(sum.sortedStatements.map { ActivityKey(text: $0.key).database } == [nil, "a\tb"])
        #expect(sum.statements["s"]?.errorCodes == ["1062": 4])
    }

    @Test func `each node's history counts once, in its largest copy`() throws {
        let period = try #require(ActivityLevel.covering(since: 1_000_000, until: 1_000_005, now: 1_000_100))
        func report(_ us: Int) -> ActivityReport {
            var report = ActivityReport(period)
            report.add(totals(["s": us]), at: period.since)
            return report
        }
        let merged = ActivityReport(
            period,
            copies: [[1: report(5), 2: report(100)], [1: report(7)], [2: report(100)]]
        )
        #expect(merged.totals.time.totalUs == 107 && merged.steps[period.since]?.totalUs == 107)
    }

    @Test(arguments: [
        (900, 0, 10), (7200, 7100, 60), (10_800, 0, 60), (86_400, 0, 600), (200_000, 199_990, 600),
        (9_000_000, 0, 3600),
    ])
    func `a period is read at the finest level that has it`(since: Int, until: Int, step: Int) {
        let now = 1_800_000_007
        #expect(ActivityLevel.covering(since: now - since, until: now - until, now: now)?.stepSeconds == step)
        #expect(ActivityLevel.covering(since: now - 900_000, until: now - 800_000, now: now) == nil)
    }

    @Test func `the end of a chain is reported after five seconds, unless its transactions change`() {
        var watch = BlockingWatch()
        var busy = BlockingWatch()
        for nowMs in [0, 4000, 6000] {
            _ = watch.sampled(
                [row(1, nil), row(2, .rowLock, blockedBy: 1), row(3, .rowLock, blockedBy: 2)],
                graceMs: 0,
                nowMs: nowMs
            )
            _ = busy.sampled([row(1, .running, ms: 20), row(2, .rowLock, blockedBy: 1)], graceMs: 0, nowMs: nowMs)
            #expect(watch.worst?.waiterCount == (nowMs < 5000 ? nil : 2) && busy.worst == nil)
        }
        #expect([row(1, .rowLock, blockedBy: 2), row(2, .rowLock, blockedBy: 1)].rootBlockers.isEmpty)
    }

    @Test(arguments: [
        (1000, false, false, 1), (0, false, false, 0), (9000, false, false, 0), (1000, true, false, 0),
        (1000, false, true, 0),
    ])
    func `only a certain blocker of queued DDL is ended, after the grace period`(
        graceMs: Int,
        isGuessed: Bool,
        isInAttempts: Bool,
        ended: Int
    ) {
        var watch = BlockingWatch()
        var alter = row(2, .metadataLock, blockedBy: 1)
        alter.isDDL = true
        alter.isBlockerGuessed = isGuessed
        alter.isInAttempts = isInAttempts
        #expect(watch.sampled([row(1, nil), alter], graceMs: graceMs, nowMs: 100_000).isEmpty)
        #expect(watch.sampled([row(1, nil), alter], graceMs: graceMs, nowMs: 102_000).count == ended)
    }
}

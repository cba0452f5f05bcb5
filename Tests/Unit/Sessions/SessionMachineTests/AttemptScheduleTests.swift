import SessionMachine
import Testing

struct AttemptScheduleTests {
    @Test func `attempts grow only while no old transaction blocks them`() {
        var schedule = AttemptSchedule(attemptMs: 150, lockWaitMs: 60_000, statementMs: 0, beganMs: 0)
        #expect(schedule.oldBlockerSeconds(nowMs: 3999) == nil && schedule.oldBlockerSeconds(nowMs: 4000) == 3)
        let steps = [false, false, true].enumerated().map { number, hasOldBlocker in
            schedule.attemptFailed(hasOldBlocker: hasOldBlocker, nowMs: 5000 + 1000 * number)
            return schedule.next(isBehindAnother: false, nowMs: 5750 + 1000 * number)
        }
        #expect(steps == [300, 600, 150].map { .attempt(milliseconds: $0) })
    }

    @Test func `the last attempt ends at the session's timeout`() {
        var schedule = AttemptSchedule(attemptMs: 150, lockWaitMs: 1000, statementMs: 0, beganMs: 0)
        func steps(_ times: Int..., isBehind: Bool = false) -> [AttemptSchedule.Step] {
            times.map { schedule.next(isBehindAnother: isBehind, nowMs: $0) }
        }
        #expect(
            steps(10) + steps(900, 1000, isBehind: true) == [.attempt(milliseconds: 150), .pause, .lockWaitTimeout]
        )
        schedule.attemptFailed(hasOldBlocker: true, nowMs: 150)
        #expect(steps(800, 860) == [.pause, .attempt(milliseconds: 140)])
        schedule.attemptFailed(hasOldBlocker: true, nowMs: 990)
        #expect(steps(995, 1000) == [.pause, .lockWaitTimeout])
        schedule = AttemptSchedule(attemptMs: 150, lockWaitMs: 9000, statementMs: 1100, beganMs: 0)
        schedule.attemptFailed(hasOldBlocker: true, nowMs: 1090)
        #expect(steps(1095, 1100) == [.pause, .statementTimeout])
    }

    @Test func `a column or an alias is not taken for a table`() {
        let names = TableNames(
            digests: [
                "UPDATE orders SET status = ?", "SELECT n AS t FROM e.u JOIN `V` ON a = b",
                "RENAME TABLE p TO q, r TO p",
            ],
            database: "d"
        )
        #expect(
            names.claimed == ["d.p", "d.q", "d.r"] && names.used == names.claimed.union(["d.orders", "e.u", "d.V"])
                && names.possible.contains("d.status")
        )
    }
}

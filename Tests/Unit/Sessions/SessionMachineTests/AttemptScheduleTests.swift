import SessionMachine
import StatementGate
import Testing

struct AttemptScheduleTests {
    @Test(arguments: [
        ("/* why */ alter online table t add c int comment 'wait'", true), ("CREATE UNIQUE INDEX i ON t (`wait`)", true), ("TRUNCATE t", true),
        ("ALTER TABLE t WAIT 5 ADD c INT", false), ("ALTER TABLE t DROP PARTITION p", false), ("CREATE TABLE t SELECT f()", false),
        ("SET STATEMENT lock_wait_timeout=1 FOR DROP TABLE t", false), ("DROP TABLE t /*!99999 NOWAIT */", false), ("DROP DATABASE d", false),
        ("ALTER TABLE t " + String(repeating: "ADD c INT, ", count: 200) + "FORCE PARTITION BY KEY ()", false),
    ])
    func `only the listed kinds are repeated`(sql: String, isRepeated: Bool) {
        #expect(AttemptSchedule.mayRepeat(Array(sql.utf8), mode: LexicalMode(sqlMode: "")) == isRepeated)
    }

    @Test func `an attempt that waits is killed, unless it has worked`() {
        var schedule = AttemptSchedule(attemptMs: 150, nowMs: 0)
        #expect([100, 150].map { schedule.observed(isWaiting: true, hasOldBlocker: true, nowMs: $0) } == [.watch, .kill])
        schedule.attemptBegan(nowMs: 1000)
        #expect([1200, 1400].map { schedule.observed(isWaiting: false, hasOldBlocker: true, nowMs: $0) } == [.watch, .letRun])
    }

    @Test func `the last attempt ends at the session's timeout`() {
        var schedule = AttemptSchedule(attemptMs: 150, nowMs: 0)
        func steps(_ times: Int..., isBehind: Bool = false) -> [AttemptSchedule.Step] {
            times.map { schedule.next(isBehindAnother: isBehind, nowMs: $0) }
        }
        schedule.setTimeouts(lockWaitMs: 1000, statementMs: 0)
        #expect(steps(10) + steps(900, 1000, isBehind: true) == [.attempt, .pause, .lockWaitTimeout])
        _ = schedule.observed(isWaiting: true, hasOldBlocker: true, nowMs: 150)
        #expect(steps(800, 850) == [.pause, .attempt])
        _ = schedule.observed(isWaiting: true, hasOldBlocker: true, nowMs: 990)
        #expect(steps(995, 1000) == [.pause, .lockWaitTimeout])
        schedule.setTimeouts(lockWaitMs: 9000, statementMs: 1100)
        #expect(steps(1000, 1100) == [.pause, .statementTimeout])
    }

    @Test func `a column or an alias is not taken for a table`() {
        let names = TableNames(
            digests: ["UPDATE orders SET status = ?", "SELECT n AS t FROM e.u JOIN `V` ON a = b", "RENAME TABLE p TO q, r TO p"], database: "d")
        #expect(
            names.claimed == ["d.p", "d.q", "d.r"] && names.used == names.claimed.union(["d.orders", "e.u", "d.V"])
                && names.possible.contains("d.status"))
    }
}

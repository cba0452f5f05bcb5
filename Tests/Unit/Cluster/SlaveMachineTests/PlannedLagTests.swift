import SlaveMachine
import Testing

struct PlannedLagTests {
    @Test func `a pause explains the lag for as long again, or until the slave has caught up`() {
        var lag = PlannedLag()
        #expect(!lag.isExpected(nowMs: 0))
        for nowMs in [0, 100_000] { lag.check(isPaused: true, isBehind: true, nowMs: nowMs) }
        #expect(lag.isExpected(nowMs: 199_999) && !lag.isExpected(nowMs: 200_000))
        var endless = lag
        endless.check(isPaused: true, isBehind: true, nowMs: PlannedLag.pauseMsMax)
        lag.check(isPaused: false, isBehind: false, nowMs: 100_001)
        #expect(!lag.isExpected(nowMs: 100_002) && !endless.isExpected(nowMs: PlannedLag.pauseMsMax))
    }
}

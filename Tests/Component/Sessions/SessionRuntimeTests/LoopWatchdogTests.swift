import Testing

@testable import SessionRuntime

struct LoopWatchdogTests {
    @Test func `a loop counts as hung after ten ticks without an answer, and gets no further probe until it answers`() {
        var watchdog = LoopWatchdog()
        for _ in 0..<2 {
            for tick in 0...12 {
                let sendsProbe = watchdog.tick()
                #expect(sendsProbe == (tick == 0))
                #expect(watchdog.isAnyLoopHung == (tick >= 10))
            }
            watchdog.probeAnswered()
            #expect(!watchdog.isAnyLoopHung)
        }
    }
}

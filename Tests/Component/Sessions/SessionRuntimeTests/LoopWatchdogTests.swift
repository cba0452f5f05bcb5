import ComponentHarness
import Dispatch
import EventLoop
import Logging
import NodeLogging
import Testing

@testable import SessionRuntime

struct LoopWatchdogTests {
    @Test(arguments: ["first", "second"]) func `a blocked loop is named until it runs again, each time`(name: String)
        async throws
    {
        let loops = ["first": LoopExecutor("first"), "second": LoopExecutor("second")]
        let watchdog = LoopWatchdog(tickMs: 20)
        watchdog.watch(loops, log: NodeLog(level: .critical, json: false))
        #expect(watchdog.healthProblem == nil)
        for _ in 0..<2 {
            let release = DispatchSemaphore(value: 0)
            loops[name]?.post { release.wait() }
            try await until("the hang is reported") {
                watchdog.healthProblem?.hasPrefix("The event loop \(name) hangs.") == true
            }
            release.signal()
            try await until("the report ends") { watchdog.healthProblem == nil }
        }
    }
}

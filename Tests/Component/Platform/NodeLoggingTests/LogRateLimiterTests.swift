import Testing

@testable import NodeLogging

@Suite struct LogRepeatsTests {
    /// What is written of a line that comes every `periodMs`, as time and count, where the log looks once a second what
    /// is due.
    private func written(every periodMs: Int, for durationMs: Int) -> [(ms: Int, count: Int)] {
        var repeats = LogRateLimiter<Int>()
        var written: [(Int, Int)] = []
        for now in stride(from: 0, through: durationMs, by: 50) {
            if now % periodMs == 0, let count = repeats.recordOccurrence("a", now, nowMs: now) {
                written.append((now, count))
            }
            if now % 1000 == 0 { written += repeats.popDueSummaries(nowMs: now).map { (now, $0.count) } }
        }
        return written
    }

    @Test func `a line is written at once, what repeats it at growing intervals with its count`() {
        let lines = written(every: 100, for: 60_000)
        #expect(lines.map(\.ms) == [0, 1000, 3000, 7000, 15000, 31000])
        #expect(lines.map(\.count).reduce(0, +) == 311)
        #expect(written(every: 2000, for: 20_000).map(\.ms) == [0, 2000, 4000, 8000, 16000])
        // Ten minutes apart at most.
        let gaps = written(every: 1000, for: 7_200_000).map(\.ms)
        #expect(zip(gaps, gaps.dropFirst()).map { $1 - $0 }.max() == 600_000)
    }

    @Test func `what comes again after a long time is news`() {
        var repeats = LogRateLimiter<Int>()
        #expect(repeats.recordOccurrence("a", 1, nowMs: 0) == 1)
        #expect(repeats.recordOccurrence("a", 1, nowMs: 500) == nil)
        #expect(repeats.recordOccurrence("b", 1, nowMs: 500) == 1)
        #expect(repeats.popDueSummaries(nowMs: 1000).map(\.agoMs) == [500])
        #expect(repeats.recordOccurrence("a", 1, nowMs: 60_000) == 1)
        #expect(repeats.recordOccurrence("a", 1, nowMs: 60_100) == nil)
    }

    @Test func `times in a line don't make it another, names and addresses do`() {
        func key(_ why: String, _ slave: String = "2@10.0.0.1:7001") -> String {
            LogRateLimiter<Int>.deduplicationKey("m", [("slave", slave), ("why", why)])
        }
        #expect(key("nothing came for 10023 ms") == key("nothing came for 10011 ms"))
        #expect(key("x") != key("y"))
        #expect(key("x") != key("x", "3@10.0.0.1:7001"))
        #expect(key("at 10.0.0.1:7001 nobody") != key("at 10.0.0.2:7001 nobody"))
    }
}

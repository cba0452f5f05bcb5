import ClusterModel
import Testing

struct BackoffTests {
    @Test func `the delay doubles up to its limit, and a reset starts again`() {
        var backoff = Backoff(initialMs: 100, maxMs: 701)
        #expect((1...6).map { _ in backoff.next() } == [100, 200, 400, 701, 701, 701])
        backoff.reset()
        #expect(backoff.next() == 100)
        backoff.saturate()
        #expect(backoff.next() == 701)
    }

    @Test func `any number of failures gives a delay within the limits`() {
        let backoff = Backoff(initialMs: 100, maxMs: 700)
        #expect([.min, 0, 1, 2, 3, 4, .max].map(backoff.delayMs) == [100, 100, 100, 200, 400, 700, 700])
        #expect(Backoff(initialMs: 1, maxMs: .max).delayMs(afterFailures: .max) == .max)
    }
}

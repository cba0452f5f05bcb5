import Testing

@testable import SessionRuntime

@Suite struct InsertDelayTests {
    @Test func `a replay that stands still delays other inserts, but not those of transactions that may block it`() {
        let delay = InsertDelay()
        delay.masterBegan(nowMs: 0)
        #expect(delay.isActive(nowMs: 10, inTransaction: true))
        delay.requestBegan(nowMs: 39)
        #expect(delay.isActive(nowMs: 60, inTransaction: true))
        #expect(delay.isActive(nowMs: 200, inTransaction: false))
        #expect(!delay.isActive(nowMs: 200, inTransaction: true))
        delay.requestEnded(nowMs: 300)
        #expect(delay.isActive(nowMs: 310, inTransaction: true))
        delay.requestBegan(nowMs: 990)
        #expect(!delay.isActive(nowMs: 1000, inTransaction: false))
    }
}

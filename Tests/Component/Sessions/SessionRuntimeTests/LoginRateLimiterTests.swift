import EventLoop
import Testing

@testable import Authentication

@Suite struct LoginRateLimiterTests {
    /// What is expected of a value can't change it.
    private final class Desk {
        private var limit = LoginRateLimiter()
        var isWaiting: Bool { limit.hasWaitingLogins }

        func came(_ login: UInt64, from host: PeerHost, hasFailed: Bool = false, nowMs: Int) -> [UInt64] {
            limit.enqueue(login, from: host, hasFailed: hasFailed, nowMs: nowMs)
        }
        func ended(from host: PeerHost, isWrong: Bool, nowMs: Int) -> Int {
            limit.recordResult(from: host, isWrong: isWrong, nowMs: nowMs)
        }
        func ticked(nowMs: Int) -> [UInt64] { limit.admitWaitingLogins(nowMs: nowMs) }
        func left(_ login: UInt64, from host: PeerHost) { limit.cancelWaitingLogin(login, from: host) }
        func suspects(nowMs: Int) -> [Int] { limit.guessingAddresses(nowMs: nowMs).map(\.wrong) }
    }

    private let one = PeerHost(bytes: [10, 0, 0, 1])
    private let other = PeerHost(bytes: [10, 0, 0, 2])

    @Test func `wrong passwords of one address go on one after another, however many connections it has`() {
        let limit = Desk()
        var tried = 0
        for login in 0..<1000 as Range<UInt64> {
            for _ in limit.came(login, from: one, nowMs: 0) {
                tried += 1
                _ = limit.ended(from: one, isWrong: true, nowMs: 0)
            }
        }
        #expect(tried == 10)
        for nowMs in stride(from: 0, through: 10_000, by: 50) {
            for _ in limit.ticked(nowMs: nowMs) {
                tried += 1
                _ = limit.ended(from: one, isWrong: true, nowMs: nowMs)
            }
        }
        #expect(tried == 110)
        #expect(limit.came(5000, from: other, nowMs: 10_000) == [5000])
        #expect(limit.suspects(nowMs: 10_000) == [110])
        #expect(limit.suspects(nowMs: 80_000).isEmpty)
    }

    @Test func `right passwords cost nothing`() {
        let limit = Desk()
        for login in 0..<10_000 as Range<UInt64> {
            #expect(limit.came(login, from: one, nowMs: 5) == [login])
            #expect(limit.ended(from: one, isWrong: false, nowMs: 5) == 0)
        }
        #expect(!limit.isWaiting)
    }

    @Test func `who comes new goes before connections that failed, and who is gone is not waited for`() {
        let limit = Desk()
        for login in 0..<10 as Range<UInt64> { _ = limit.came(login, from: one, nowMs: 0) }
        #expect(limit.came(10, from: one, hasFailed: true, nowMs: 0).isEmpty)
        #expect(limit.came(11, from: one, hasFailed: true, nowMs: 0).isEmpty)
        #expect(limit.came(12, from: one, nowMs: 0).isEmpty)
        limit.left(10, from: one)
        #expect(limit.ticked(nowMs: 100) == [12])
        #expect(limit.ticked(nowMs: 200) == [11])
        #expect(!limit.isWaiting)
    }

    @Test func `a hundred thousand addresses take no more room than ten thousand`() {
        let limit = Desk()
        for number in 0..<12_000 {
            let host = PeerHost(bytes: [1, UInt8(number >> 16), UInt8(number >> 8 & 255), UInt8(number & 255)])
            #expect(limit.came(1, from: host, nowMs: number) == [1])
            for _ in 0..<10 { _ = limit.ended(from: host, isWrong: true, nowMs: number) }
        }
        #expect(limit.suspects(nowMs: 12_000).count <= LoginRateLimiter.hostsMax)
    }
}

import ClusterModel
import Consensus
import Testing

struct GracePeriodTests {
    private func term(_ serverID: UInt32, run: UInt32 = 1) -> MasterTerm { MasterTerm(serverID: serverID, run: run) }

    @Test func `a claim from before the former master's restart is refused`() {
        let period = GracePeriod(formerWriter: 7, lastHeardTerm: term(7, run: 2), nowMs: 0)
        #expect(period.acceptsClaim(from: term(7, run: 2)) && !period.acceptsClaim(from: term(7)))
    }

    @Test
    func `the period ends when every claimant has settled, and accepts only claims on the last master until then`() {
        var period = GracePeriod(formerWriter: 7, lastHeardTerm: nil, nowMs: 0)
        period.check([.settled, .reclaiming], isReplayRunning: false, nowMs: 999)
        #expect(period.acceptsClaim(from: term(7)) && !period.acceptsClaim(from: term(6)))
        var late = period
        period.check([.settled, .settled], isReplayRunning: true, nowMs: 999)
        late.check([.reclaiming], isReplayRunning: true, nowMs: 1000)
        #expect(!period.acceptsClaim(from: term(7)) && !late.acceptsClaim(from: term(7)))
        period.check([.reclaiming], isReplayRunning: true, nowMs: 999)
        #expect(!period.isOpen)
    }

    @Test func `after a handover, only a replay that advances extends the period, and only to its limit`() {
        var period = GracePeriod(formerWriter: 7, lastHeardTerm: nil, isHandover: true, nowMs: 0)
        var silent = period
        silent.check([.reclaiming], isReplayRunning: false, nowMs: 1000)
        period.replaysAdvanced(nowMs: 990)
        period.check([.reclaiming], isReplayRunning: false, nowMs: 1200)
        var stalled = period
        stalled.check([.reclaiming], isReplayRunning: false, nowMs: 1240)
        period.check([.reclaiming], isReplayRunning: true, nowMs: 4999)
        #expect(period.isOpen && !silent.isOpen && !stalled.isOpen)
        period.check([.reclaiming], isReplayRunning: true, nowMs: 5000)
        #expect(!period.isOpen)
    }

    @Test func `after a failover, many short replays extend the period to its limit, and a long statement does not`() {
        var period = GracePeriod(formerWriter: 7, lastHeardTerm: nil, nowMs: 0)
        var slow = period
        slow.replaysAdvanced(nowMs: 10)
        slow.check([.reclaiming], isReplayRunning: true, nowMs: 1000)
        period.replaysAdvanced(nowMs: 2900)
        period.check([.reclaiming], isReplayRunning: false, nowMs: 2999)
        #expect(period.isOpen && !slow.isOpen)
        period.check([.reclaiming], isReplayRunning: false, nowMs: 3000)
        #expect(!period.isOpen)
    }

    @Test func `a master that never served is skipped, unless it had restarted in its epoch`() {
        let served = Predecessor(writer: 7, lastHeardTerm: term(7))
        let last = Predecessor(writer: 8, lastHeardTerm: term(8, run: 2))
        var notices = ClaimNotices()
        notices.neverServed(writer: 8, after: Predecessor(writer: 8, lastHeardTerm: nil))
        #expect(notices.servingPredecessor(last) == last)
        notices.neverServed(writer: 8, after: served)
        let later = Predecessor(writer: 9, lastHeardTerm: nil)
        #expect(notices.servingPredecessor(last) == served && notices.servingPredecessor(later) == later)
    }

    @Test func `a claimant of release 0_4_0 is waited for until replays pause`() {
        var period = GracePeriod(formerWriter: 7, lastHeardTerm: nil, nowMs: 0)
        period.check([.unannounced], isReplayRunning: false, nowMs: 39)
        period.replaysAdvanced(nowMs: 39)
        period.check([.unannounced], isReplayRunning: false, nowMs: 98)
        period.check([.unannounced], isReplayRunning: true, nowMs: 200)
        #expect(period.isOpen)
        period.check([.unannounced], isReplayRunning: false, nowMs: 201)
        #expect(!period.isOpen)
    }

    @Test func `claims expire once after a long silence, unless the master is known to have ended`() {
        var expiry = ClaimExpiry()
        expiry.masterHeard(nowMs: 0)
        var ended = expiry
        ended.masterEnded()
        let answers = [3499, 3500, 3501].map { expiry.takeExpiry(afterMs: 3500, nowMs: $0) }
        let hasExpiredAfterEnd = ended.takeExpiry(afterMs: 3500, nowMs: 9000)
        #expect(answers == [false, true, false] && !hasExpiredAfterEnd)
    }
}

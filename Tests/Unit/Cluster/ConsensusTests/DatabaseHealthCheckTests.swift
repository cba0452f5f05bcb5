import Consensus
import Testing

@Suite struct DatabaseFitnessTests {
    private static let room: UInt64 = 1 << 30

    private func watch(_ ticks: [(isAnswered: Bool, free: UInt64?)], silentAfterMs: Int? = 2000) -> DatabaseHealthCheck
    {
        var watch = DatabaseHealthCheck(silentAfterMs: silentAfterMs)
        for tick in ticks { watch.recordTick(isAnswered: tick.isAnswered, freeBytes: tick.free) }
        return watch
    }

    @Test func `a database that answers and has room is well`() {
        #expect(watch(Array(repeating: (true, Self.room), count: 100)).currentProblem == nil)
        #expect(watch([]).currentProblem == nil)
    }

    @Test func `one that has not answered for as long as is set is silent`() {
        #expect(watch(Array(repeating: (false, Self.room), count: 3)).currentProblem == nil)
        #expect(watch(Array(repeating: (false, Self.room), count: 4)).currentProblem == .unresponsive(ms: 2000))
        #expect(watch(Array(repeating: (false, Self.room), count: 100), silentAfterMs: nil).currentProblem == nil)
    }

    @Test func `one that is slow, and answers now and then, is not silent`() {
        let slow = [(false, Self.room), (false, Self.room), (false, Self.room), (true, Self.room)].map {
            ($0.0, Optional($0.1))
        }
        #expect(watch(Array(repeating: slow, count: 20).flatMap { $0 }).currentProblem == nil)
    }

    @Test func `a disk counts as full after a while, and until there is room to spare`() {
        let low = DatabaseHealthCheck.diskFullBelowBytes - 1
        #expect(watch(Array(repeating: (true, low), count: 3)).currentProblem == nil)
        #expect(watch(Array(repeating: (true, low), count: 4)).currentProblem == .diskFull(freeBytes: low))
        let little = DatabaseHealthCheck.diskRecoveredAtBytes - 1
        #expect(
            watch(Array(repeating: (true, low), count: 4) + [(true, little)]).currentProblem
                == .diskFull(freeBytes: little)
        )
        #expect(
            watch(Array(repeating: (true, low), count: 4) + [(true, DatabaseHealthCheck.diskRecoveredAtBytes)])
                .currentProblem == nil
        )
        #expect(watch(Array(repeating: (true, little), count: 9)).currentProblem == nil)
        #expect(watch(Array(repeating: (true, nil), count: 9)).currentProblem == nil)
    }

    @Test func `a disk is stalled only if nothing completes for twice the timeout`() {
        var check = DatabaseHealthCheck(silentAfterMs: 2000)
        for tick in 1...103 {
            check.recordTick(isAnswered: true, freeBytes: Self.room, isDiskProgressing: tick % 8 == 0)
            #expect(check.currentProblem == nil)
        }
        check.recordTick(isAnswered: true, freeBytes: Self.room, isDiskProgressing: false)
        #expect(check.currentProblem == .diskStalled(ms: 4000))
    }

    @Test func `silence comes before a full disk`() {
        #expect(watch(Array(repeating: (false, 0), count: 5)).currentProblem == .unresponsive(ms: 2500))
    }
}

import ClusterModel
import Consensus
import Simulation
import Testing

struct ApplyLagControllerTests {
    @Test(arguments: Array(1...200) + [15389, 50206] as [UInt64])
    func `the best slave stays within the limit, and a slow one costs nothing`(
        seed: UInt64
    ) {
        #expect(FlowSimulation.run(seed: seed) == nil)
    }

    @Test func `slaves that have stopped do not stop writes`() {
        var controller = ApplyLagController()
        for tick in 0..<200 {
            let applied = UInt64(min(tick, 20) * 100)
            controller.update(
                committed: UInt64(tick * 100),
                applied: [NodeID.unassigned: applied],
                limitMs: 1000,
                nowMs: tick * 50
            )
            if tick > 31 { #expect(controller.quota == nil) }
        }
    }

    @Test func `a sudden burst does not throttle a slave that keeps up`() {
        var controller = ApplyLagController()
        var log = [UInt64](repeating: 0, count: 2)
        for tick in 0..<100 {
            log.append(log[log.count - 1] + (tick < 50 ? 1 : 500))
            controller.update(
                committed: log[log.count - 1],
                applied: [NodeID.unassigned: log[log.count - 2]],
                limitMs: 1000,
                nowMs: tick * 50
            )
            #expect(controller.quota == nil)
        }
    }

    @Test func `a limit of zero disables the quota`() {
        var controller = ApplyLagController()
        for tick in 0..<200 {
            controller.update(
                committed: UInt64(tick * 100),
                applied: [NodeID.unassigned: UInt64(tick)],
                limitMs: 0,
                nowMs: tick * 50
            )
            #expect(controller.quota == nil)
        }
    }

    @Test func `admission spaces writes, and bounds their wait`() {
        var admission = WriteAdmission()
        #expect(admission.admit(nowUs: 1_000_000) == 0)
        admission.perSecond = 10
        let delays = (0..<30).map { _ in admission.admit(nowUs: 1_000_000) }
        #expect(delays.prefix(3) == [0, 80_000, 180_000])
        #expect(delays.last == WriteAdmission.delayUsMax)
    }
}

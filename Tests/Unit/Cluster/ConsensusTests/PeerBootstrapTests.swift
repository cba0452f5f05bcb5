import Simulation
import Testing

struct PeerBootstrapTests {
    @Test func `nodes form exactly one cluster through crashes and lost disks`() {
        for seed: UInt64 in 1...500 { #expect(BootstrapSimulation.run(seed: seed) == nil, "seed \(seed)") }
    }

    @Test(arguments: [
        (BootstrapSimulation.Defect.majoritySuffices, UInt64(445)), (.anyNodeFounds, 2), (.joiningNodeSaysEmpty, 332),
        (.oneRoundSuffices, 5711),
    ])
    func `each part of the rule is needed`(defect: BootstrapSimulation.Defect, seed: UInt64) {
        #expect(BootstrapSimulation.run(seed: seed, defect: defect)?.hasPrefix("two clusters") == true)
        #expect(BootstrapSimulation.run(seed: seed) == nil)
    }
}

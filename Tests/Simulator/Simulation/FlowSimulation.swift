import ClusterModel
import Consensus

/// Runs flow control against saturating clients and two slaves of random speeds, in steps of one millisecond.
package enum FlowSimulation {
    private struct Slave {
        /// Transactions per millisecond.
        let speed: Double
        /// The slave applies nothing during this time.
        let pause: Range<Int>
        var applied = 0.0
        var reported: UInt64 = 0
    }

    private static let limitMs = 1000, durationMs = 20_000, settleMs = 5000, reportMs = 20

    /// Returns the first property that failed, or nil.
    package static func run(seed: UInt64) -> String? {
        var random = SplitMix64(seed: seed)
        let masterSpeed = Double(random.number(in: 500..<20_000)) / 1000
        let bestSpeed = masterSpeed * Double(random.number(in: 15..<200)) / 100
        let pauseMs = random.number(in: 0..<Self.durationMs)
        var slaves = [
            Slave(speed: bestSpeed, pause: 0..<0),
            Slave(
                speed: bestSpeed * Double(random.number(in: 0..<100)) / 100,
                pause: pauseMs..<pauseMs + random.number(in: 0..<5000)
            ),
        ]
        var controller = ApplyLagController()
        var admission = WriteAdmission()
        // Each client waits for its admission, and then for its commit.
        let clientCount = random.number(in: 1..<65)
        let commitUs = Int(Double(clientCount) * 1000 / masterSpeed)
        var commitAtUs = (0..<clientCount).map { _ in random.number(in: 0..<commitUs) }
        var committed = 0
        var committedAtSettle = 0

        for nowMs in 0..<durationMs {
            for client in commitAtUs.indices {
                while commitAtUs[client] <= nowMs * 1000 {
                    committed += 1
                    commitAtUs[client] += admission.admit(nowUs: commitAtUs[client]) + commitUs
                }
            }
            for index in slaves.indices {
                if !slaves[index].pause.contains(nowMs) {
                    let jitter = Double(random.number(in: 50..<151)) / 100
                    slaves[index].applied = min(Double(committed), slaves[index].applied + slaves[index].speed * jitter)
                }
                if nowMs % reportMs == index { slaves[index].reported = UInt64(slaves[index].applied) }
            }
            if nowMs % ApplyLagController.intervalMs == 0 {
                let applied = Dictionary(
                    uniqueKeysWithValues: slaves.indices.map {
                        (NodeID(rawValue: UInt32($0 + 2)) ?? .unassigned, slaves[$0].reported)
                    }
                )
                controller.update(
                    committed: UInt64(committed),
                    applied: applied,
                    queuedMs: admission.queuedMs(nowUs: nowMs * 1000),
                    limitMs: limitMs,
                    nowMs: nowMs
                )
                admission.perSecond = controller.quota?.commitsPerSecond
            }
            if nowMs == settleMs { committedAtSettle = committed }
            let backlogMs = (Double(committed) - slaves[0].applied) / bestSpeed
            // The controller needs a moment to notice a load that begins at once.
            if backlogMs > Double(nowMs < settleMs ? 2 * limitMs : limitMs) {
                return "flow control: the best slave is \(Int(backlogMs)) ms behind after \(nowMs) ms"
            }
        }
        let share = Double(committed - committedAtSettle) / Double(durationMs - settleMs) / min(masterSpeed, bestSpeed)
        return share < 0.95 ? "flow control: writes reach only \(Int(share * 100)) % of the possible rate" : nil
    }
}

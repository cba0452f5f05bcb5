import Simulation
import Testing

private func run(_ seed: UInt64, steps: Int, _ broken: BrokenRule? = nil) -> SimulationOutcome {
    SimulatedCluster(SimulationOptions(seed: seed, steps: steps, broken: broken)).run()
}

@Suite struct SimulationTests {
    /// Many more, and longer ones, run with scripts/test/simulate.sh.
    @Test(arguments: 0..<30 as Range<UInt64>) func `no seed breaks a rule`(part: UInt64) {
        var sum = SimulationOutcome()
        for seed in part * 100..<part * 100 + 100 {
            let outcome = run(seed, steps: 500)
            if let violation = outcome.violation {
                Issue.record("seed \(seed), after \(outcome.events) events: \(violation)")
            }
            sum.add(outcome)
        }
        #expect(
            sum.elections > 100 && sum.acknowledged > 1000 && sum.reads > 100 && sum.crashes > 100
                && sum.configurationChanges > 0,
            "something happened at all"
        )
        #expect(
            sum.purges > 0 && sum.snapshots > 0 && sum.suspensions > 0 && sum.gatewayMasters > 0 && sum.reclaims > 0
        )
    }

    private func runSeeds(_ scenario: Scenario, count: UInt64, steps: Int) -> SimulationOutcome {
        var sum = SimulationOutcome()
        for seed in 0..<count {
            let outcome = SimulatedCluster(SimulationOptions(seed: seed, steps: steps, scenario: scenario)).run()
            if let violation = outcome.violation {
                Issue.record("seed \(seed), after \(outcome.events) events: \(violation)")
            }
            sum.add(outcome)
        }
        return sum
    }

    @Test func `after a forced promotion the right side gives way, and cut-off writes are reported`() {
        let sum = runSeeds(.forced, count: 300, steps: 4000)
        #expect(sum.forcedSideWins > 10 && sum.forcedSideLosses > 10, "each side has won")
    }

    @Test func `a node with manual failover hands its log over, and never serves`() {
        #expect(runSeeds(.manual, count: 300, steps: 1000).relays > 10)
    }

    @Test func `votes and the master move as the operator wishes, and commits need no slave without a vote`() {
        let sum = runSeeds(.sites, count: 200, steps: 2000)
        #expect(sum.siteHandovers > 20 && sum.demotions > 20 && sum.acksChanges > 20)
    }

    @Test func `slaves survive purged journals and interrupted snapshots, and a witness its reversion`() {
        let sum = runSeeds(.membership, count: 200, steps: 4000)
        #expect(sum.purges > 100 && sum.snapshots > 20 && sum.interruptedSnapshots > 20 && sum.reversions > 0)
        #expect(sum.stallsAtGap < 5, "the exception stays rare")
    }

    @Test func `a read through a gateway sees every acknowledged write, also after a suspension`() {
        let sum = runSeeds(.gatewayReads, count: 100, steps: 4000)
        #expect(sum.reads > 1000 && sum.suspensions > 100 && sum.gatewayMasters > 200)
    }

    @Test func `a learner that is always one round trip behind gets its vote`() {
        #expect(run(3772, steps: 2000).violation == nil)
    }

    @Test func `a seed gives the same run each time`() {
        var stories: [[String]] = [[], []]
        for number in 0..<2 {
            _ = SimulatedCluster(SimulationOptions(seed: 5, steps: 1000), story: { stories[number].append($0) }).run()
        }
        #expect(stories[0] == stories[1])
        #expect(stories[0].count > 10)
    }
}

/// A check that never fails may be none: each of these rules is broken on purpose, and that is noticed within 1,000
/// seeds.
@Suite struct BrokenRuleTests {
    @Test(arguments: BrokenRule.allCases) func `a broken rule is noticed`(_ rule: BrokenRule) {
        #expect((1...1000).contains { run($0, steps: 2000, rule).violation != nil })
    }
}

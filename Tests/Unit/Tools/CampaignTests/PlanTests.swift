import Testing

@testable import CampaignCore

@Suite struct PlanTests {
    private func faults(_ seed: UInt64, _ rounds: Int, _ change: (inout NemesisPlan.Options) -> Void = { _ in })
        -> [Fault]
    {
        var options = NemesisPlan.Options(seed: seed, rounds: rounds)
        change(&options)
        return NemesisPlan(options).faults
    }

    @Test func `a seed gives the same faults each time, another one others`() {
        #expect(faults(7, 100) == faults(7, 100))
        #expect(faults(7, 100) != faults(8, 100))
    }

    @Test func `more rounds begin as fewer do`() { #expect(Array(faults(7, 100).prefix(64)) == Array(faults(7, 64))) }

    @Test func `a deck has every kind, so that none stays out for long`() {
        for seed in 1...20 as ClosedRange<UInt64> {
            #expect(Set(faults(seed, NemesisPlan.deckSize).map(\.kind)) == Set(Fault.Kind.allCases))
        }
    }

    @Test func `what is impossible on this machine is left out, and its rounds go to the rest`() {
        let possible: Set<Fault.Kind> = [.killNode, .pause, .restartAll]
        let faults = faults(3, 50) { $0.impossible = Set(Fault.Kind.allCases).subtracting(possible) }
        #expect(faults.count == 50)
        #expect(Set(faults.map(\.kind)) == possible)
    }

    @Test func `only some faults may be asked for`() {
        #expect(Set(faults(3, 10) { $0.only = ["kill-node/master"] }.map(\.name)) == ["kill-node/master"])
        #expect(Set(faults(3, 10) { $0.only = ["pause"] }.map(\.name)) == ["pause/master", "pause/slave"])
        #expect(
            faults(3, 10) {
                $0.only = ["partition"]
                $0.impossible = [.partition]
            }.isEmpty
        )
    }

    @Test func `pauses and partitions last longer than an election timeout`() {
        for fault in faults(5, 300, { $0.electionTimeoutMs = 2000 }) {
            switch fault.kind {
            case .pause, .freeze, .partition, .partitionIn, .partitionOut, .hangDatabase: #expect(fault.holdMs >= 3000)
            case .killNode, .killDatabase, .killBoth, .killMajority, .damage, .restartAll, .bulkChange, .blockedDDL,
                .slowSlaves:
                #expect(fault.holdMs <= 6000)
            case .cutLinks, .slowLink, .fullDisk, .clockJump, .founding: #expect(fault.holdMs <= 30_000)
            case .killGateway, .pauseGateway, .partitionGateway: #expect(fault.holdMs <= 14_000)
            }
        }
    }

    @Test func `only where another node can become master it is waited for`() {
        let waiting = faults(9, 800).filter(\.lastsUntilFailover)
        #expect(
            Set(waiting.map(\.name)) == [
                "kill-node/master", "kill-both/master", "pause/master", "freeze/master", "partition/master",
                "hang-database/master", "full-disk/master", "bulk-change/master", "blocked-ddl/master",
                "slow-slaves/master",
            ]
        )
        #expect(faults(9, 400) { $0.failsOver = false }.filter(\.lastsUntilFailover) == [])
        #expect(faults(9, 400).contains { $0.name == "kill-node/master" && !$0.lastsUntilFailover })
    }

    @Test func `a master that is of no use must hand over each time, and soon`() {
        let useless = faults(2, 800).filter { $0.masterLoss == .unfitness }
        #expect(Set(useless.map(\.name)) == ["hang-database/master", "full-disk/master"])
        #expect(useless.allSatisfy { $0.lastsUntilFailover && $0.failoverMsMax(databaseTimeoutMs: 2000) == 15_000 })
    }

    @Test func `variants come up, all of them`() {
        let all = faults(6, 3000)
        #expect(Set(all.filter { $0.kind == .damage }.map { "\(Damage($0.variant))" }).count == 12)
        #expect(Set(all.filter { $0.kind == .slowLink }.map { "\(SlowLink($0.variant))" }).count == 6)
        #expect(Set(all.filter { $0.kind == .clockJump }.map(\.jumpsForward)).count == 2)
        #expect(all.contains { "\($0)".hasPrefix("damage/slave (node.state, the tail cut) for ") })
    }

    @Test func `the short campaign has one of each main kind`() {
        let names = faults(4, NemesisPlan.shortRounds) { $0.isShort = true }.map(\.name)
        #expect(Set(names).count == NemesisPlan.shortRounds)
        #expect(
            names.contains("kill-node/master") && names.contains("hang-database/master")
                && names.contains("damage/slave")
        )
    }

    @Test func `percentiles are values that occurred`() {
        #expect(Summary.percentile(50, of: []) == 0)
        #expect(Summary.percentile(50, of: [9]) == 9)
        #expect(Summary.percentile(50, of: [4, 1, 3, 2]) == 2)
        #expect(Summary.percentile(99, of: Array(1...200)) == 198)
    }

    @Test func `the summary counts rounds by fault and tells what was lost`() {
        var summary = Summary()
        summary.rounds = faults(1, NemesisPlan.deckSize)
        summary.counts = [.acknowledged: 10, .unknown: 2]
        summary.toFirstWriteMs = [.kill: [1200, 900]]
        #expect(summary.isClean)
        summary.violations = [
            Violation(.lost, 3, "on node 1"), Violation(.lost, 3, "on node 2"), Violation(.wrongSum, nil, ""),
        ]
        let lines = summary.lines.map { $0.split(separator: " ").joined(separator: " ") }
        for line in [
            "rounds \(NemesisPlan.deckSize)", "kill-node/master 2", "kills of the master 4", "epochs with a master 0",
            "writes acknowledged 10", "writes refused 0",
            "acknowledged writes lost 1",
            "other checks failed 1", "from a kill of the master to the next write p50 900 ms, p99 1200 ms, max 1200 ms",
            "from a pause or partition of the master to the next write -",
            "from a hung database or full disk of the master to the next write -",
        ] { #expect(lines.contains(line), "\(line)") }
        #expect(!summary.isClean)
    }
}

import CampaignCore
import ClusterHarness
import Glibc
import Synchronization

/// Everything from the first start to the last check.
final class Campaign {
    /// So many broken promises are told in full.
    private static let violationsToldMax = 20
    /// Each node is asked at the end what became of so many writes.
    private static let outcomesMax = 1000

    private let work: String
    private let cluster: Cluster
    private let load: Load
    private let generatorDirectory: String?
    private let plan: NemesisPlan
    private let whyNot: [Cluster.Lack]
    private var summary = Summary()
    /// What was done when, for `history.txt`.
    private var story: [String] = []

    init(_ command: CampaignCommand, in work: String) throws(Failure) {
        self.work = work
        generatorDirectory = command.generated
        let ddbnode = absolute(command.ddbnode)
        let failsOver = command.noFailover ? false : try Cluster.failsOver(ddbnode, in: work)
        summary.seed = command.seed ?? UInt64.random(in: 1...999_999)
        let cluster = try Cluster(
            in: work,
            ddbnode: ddbnode,
            electionTimeoutMs: failsOver ? command.electionTimeoutMs : nil,
            wantsNamespaces: !command.loopback
        )
        self.cluster = cluster
        load = Load(on: cluster.nodes, gateways: cluster.gateways.processes)
        var options = NemesisPlan.Options(
            seed: summary.seed,
            rounds: command.short ? min(command.rounds, NemesisPlan.shortRounds) : command.rounds
        )
        options.isShort = command.short
        options.electionTimeoutMs = command.electionTimeoutMs
        options.failsOver = failsOver
        options.only = command.only
        whyNot = cluster.whyNot
        options.impossible = Set(whyNot.flatMap(\.kinds))
        plan = NemesisPlan(options)
    }

    /// True when no promise was broken.
    func run() throws(Failure) -> Bool {
        tellPlan()
        guard !plan.faults.isEmpty else { throw Failure("none of these faults can be made here") }
        try cluster.start()
        var generated: GeneratedLoad?
        if let generatorDirectory {
            generated = try GeneratedLoad(tests: generatorDirectory, seed: summary.seed, cluster: cluster)
        }
        load.start()
        defer { writeHistory() }
        let isWhole = try runRounds()
        guard load.stop() else { throw Failure("a client did not come to its end") }
        if isWhole {
            if let violation = try generated?.finish() { load.history.withLock { $0.broke(violation) } }
            try cutOff()
            try checkTheEnd()
        }
        let history = load.history.withLock { $0 }
        summary.counts = history.counts
        summary.gatewayWrites = history.writes.count { $0.node > cluster.nodes.count && $0.outcome == .acknowledged }
        summary.reads = history.reads
        summary.epochs = history.masters.count
        summary.violations = history.violations
        tellSummary()
        return summary.isClean
    }

    func end(keeping: Bool) { cluster.remove(keeping: keeping) }

    // MARK: Rounds

    /// False when there is no point in going on to the last checks.
    private func runRounds() throws(Failure) -> Bool {
        let nemesis = Nemesis(cluster: cluster, load: load)
        for (number, fault) in plan.faults.enumerated() {
            let round = try nemesis.run(fault)
            summary.rounds.append(fault)
            if let ms = round.toFirstWriteMs, let loss = fault.masterLoss {
                summary.toFirstWriteMs[loss, default: []].append(ms)
            }
            if let violation = round.violation { load.history.withLock { $0.broke(violation) } }
            let (counts, broken) = load.history.withLock { ($0.counts, $0.violations.count) }
            let explanation = Outcome.allCases.map { "\(counts[$0] ?? 0) \($0.rawValue)" }.joined(separator: ", ")
            story.append("struck at \(round.struckMs) ms, ended at \(round.healedMs) ms: \(round.explanation)")
            say("round \(number + 1)/\(plan.faults.count): \(round.explanation); \(explanation)")
            if broken > 0 { return round.violation == nil }
        }
        return true
    }

    private func cutOff() throws(Failure) {
        guard cluster.network.whyWhole == nil, cluster.electionTimeoutMs != nil else { return }
        if let trouble = try wait(milliseconds: 60_000, until: { cluster.trouble }) {
            return load.history.withLock {
                $0.broke(Violation(.notRecovered, nil, "not whole 60 s after the load ended: \(trouble)"))
            }
        }
        if let violation = try CutOff(cluster: cluster).run() { load.history.withLock { $0.broke(violation) } }
    }

    private func checkTheEnd() throws(Failure) {
        if let trouble = try wait(milliseconds: 60_000, until: { cluster.trouble }) {
            return load.history.withLock {
                $0.broke(Violation(.notRecovered, nil, "not whole 60 s after the load ended: \(trouble)"))
            }
        }
        let history = load.history.withLock { $0 }
        let check = FinalCheck(history, accounts: Tables.accounts, initialBalance: Tables.initialBalance)
        var contents: [NodeContents] = []
        var violations: [Violation] = []
        do throws(NoReply) {
            for node in cluster.nodes {
                let held = try cluster.contents(of: node)
                contents.append(held)
                violations += check.violations(
                    outcomes: try cluster.outcomes(of: history.withIDs(max: Self.outcomesMax), toldBy: node),
                    toldBy: held
                )
            }
        } catch {
            throw Failure("a node can't be read at the end: \(error.explanation)")
        }
        violations += check.violations(contents)
        if let violation = try cluster.verify() { violations.append(violation) }
        if let explanation = try wait(milliseconds: 60_000, until: { cluster.unwell }) {
            violations.append(Violation(.wrongHealth, nil, "60 s after the load ended \(explanation)"))
        }
        if violations.isEmpty {
            violations = try Restores(cluster: cluster).violations(history, check, final: contents[0])
        }
        load.history.withLock { history in for violation in violations { history.broke(violation) } }
    }

    // MARK: Words

    private func tellPlan() {
        say(
            """
            seed \(summary.seed), \(plan.faults.count) rounds; nodes \
            \(cluster.electionTimeoutMs.map { "fail over after \($0) ms" } ?? "don't fail over")
            """
        )
        for lack in whyNot { say("no \(lack.kinds.map(\.rawValue).joined(separator: ", ")): \(lack.why)") }
    }

    private func tellSummary() {
        // Many reads may tell of what one write is the matter with.
        let worstFirst =
            summary.violations.filter { $0.kind != .stale } + summary.violations.filter { $0.kind == .stale }
        for violation in worstFirst.prefix(Self.violationsToldMax) {
            say("BROKEN \(violation.kind.rawValue): \(violation.explanation)")
        }
        let untold = summary.violations.count - Self.violationsToldMax
        if untold > 0 { say("and \(untold) more") }
        for line in summary.lines { say(line) }
    }

    /// For a look: every write and what became of it, and all broken promises.
    private func writeHistory() {
        let history = load.history.withLock { $0 }
        let broken = history.violations.map { "BROKEN \($0.kind.rawValue): \($0.explanation)" }
        let lines =
            ["seed \(summary.seed); 0 ms is \(Clock.startWords)"] + story + broken + history.writes.map(\.explanation)
        try? Files.write(lines.joined(separator: "\n") + "\n", to: work + "/history.txt")
    }
}

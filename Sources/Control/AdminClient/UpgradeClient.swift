import AdminAPI
package import ClusterModel
import Console
import JSONCoding
package import Maintenance
import NodeConfig
import NodeLogging
import SystemIO
import Telemetry

/// `ddbnode upgrade`: runs the steps of an `UpgradePlan`, and reports where the cluster then stands.
package struct UpgradeClient {
    private static let verificationMsMax: Int = 7 * 86_400_000
    /// A node that has just been started gets this time to come up.
    private static let startSeconds: Int = 20
    private static let differencesShownMax: Int = 10

    private let client: ClusterClient
    private let terminal: Terminal
    private let timeoutSeconds: Int
    package var skipsBackup: Bool = false
    package var wantedSeries: ServerSeries?
    /// Whether the upgrade goes on although programs or options will fail.
    package var isForced: Bool = false

    package init(_ client: ClusterClient, _ terminal: Terminal, timeoutSeconds: Int) {
        self.client = client
        self.terminal = terminal
        self.timeoutSeconds = timeoutSeconds
    }

    /// Returns the exit code.
    package func run(_ request: UpgradePlan.Request, isConfirmed: Bool, isDryRun: Bool) throws(CommandFailure) -> Int32
    {
        if !isDryRun { try awaitStartingNodes() }
        let plan: UpgradePlan = try makePlan(request)
        let check: SeriesVerdict = try checkSeries(of: plan)
        guard isForced || !check.hasObstacle else {
            let advice: String = "Correct that, and run ddbnode upgrade again; --force goes on regardless."
            let json: JSON = json(plan, steps: [], isDryRun: isDryRun, check, next: [advice])
            terminal.result(plan.standing + check.lines + ["", "Next: " + advice], json: json)
            return 1
        }
        guard !plan.steps.isEmpty else { return report(plan, after: [], check) }
        terminal.say(
            plan.standing + check.lines + ["", "Plan:"] + plan.steps.enumerated().map { "  \($0 + 1). \($1.sentence)" }
        )
        guard !isDryRun else {
            terminal.result(
                ["This was a dry run, so nothing was changed."],
                json: json(plan, steps: plan.steps, isDryRun: true, check, next: plan.next)
            )
            return 0
        }
        if plan.needsConfirmation, !isConfirmed {
            try terminal.confirm()
            guard try makePlan(request).series == plan.series else {
                throw CommandFailure(
                    """
                    nothing was changed, because the cluster has changed since the plan was shown; run the command \
                    again
                    """
                )
            }
        }
        for (index, step) in plan.steps.enumerated() {
            terminal.say("[\(index + 1)/\(plan.steps.count)] \(step.sentence)")
            try perform(step, of: plan)
        }
        terminal.say("")
        try awaitStartingNodes()
        return report(try makePlan(request), after: plan.steps, check)
    }

    private func awaitStartingNodes() throws(CommandFailure) {
        _ = try client.overview()
        try? client.wait(for: "the nodes", seconds: Self.startSeconds, terminal) {
            guard let cluster = try? client.overview(), cluster.master != nil else {
                return "the cluster has no master"
            }
            return cluster.members.lazy.filter { $0.state != .applyFailed }.compactMap {
                client.obstacle(of: $0.id, in: cluster)
            }.first
        }
    }

    private typealias NodeState = (record: UpgradeRecord, origin: ServerSeries?, installed: ServerSeries?)

    private func state(of node: Int) throws(CommandFailure) -> NodeState {
        guard case .upgradeState(let record, let origin, let installed) = try client.send(.upgradeState, to: node)
        else {
            throw .malformedReply(of: node)
        }
        return (record, origin, installed)
    }

    /// Asks a node that runs the newer series, or else one that has it installed, or else the master.
    private func checkSeries(of plan: UpgradePlan) throws(CommandFailure) -> SeriesVerdict {
        let cluster: ClusterOverview = try client.overview()
        guard let target = plan.target, let master = cluster.master, let former = master.series else {
            return SeriesVerdict()
        }
        let able: [ClusterOverview.Member] = cluster.members.filter {
            $0.isWorking && !$0.isWitness && $0.features.contains(.seriesCheck)
        }
        let newer: ClusterOverview.Member? =
            able.first { $0.series == target } ?? able.first { (try? state(of: $0.id))?.installed == target }
        guard let node = newer ?? able.first(where: \.isMaster) else {
            return SeriesVerdict(method: "The programs and settings were not checked, which needs ddbnode 0.5.0.")
        }
        guard case .findings(let findings) = try client.send(.seriesCheck(from: former, to: target), to: node.id) else {
            throw .malformedReply(of: node.id)
        }
        let guess: String =
            "MariaDB \(target) is not installed yet, so the programs and settings were checked only against what is known "
            + "of it. The run after the first node asks that server."
        let asked: String = "MariaDB \(target) on node \(node.id) has checked the programs and settings."
        return SeriesVerdict(method: newer == nil ? guess : asked, findings: findings)
    }

    private func makePlan(_ request: UpgradePlan.Request) throws(CommandFailure) -> UpgradePlan {
        let cluster: ClusterOverview = try client.overview()
        guard let master = cluster.master?.id else {
            throw CommandFailure("the cluster has no master now; see ddbnode status", .unavailable)
        }
        var facts: UpgradePlan.Facts = UpgradePlan.Facts(now: .now)
        facts.record = try state(of: master).record
        for node in cluster.members where node.isWorking {
            let state: NodeState? = try? state(of: node.id)
            facts.origins[node.id] = state?.origin
            facts.installed[node.id] = state?.installed
        }
        facts.wanted = wantedSeries
        facts.hasBackups = try client.settings(.get, of: master)[ClusterKeys.repository]?.value != nil
        facts.skipsBackup = skipsBackup
        do throws(OperationPlan.Refusal) { return try UpgradePlan(request, in: cluster, facts) } catch {
            throw CommandFailure(error.reason)
        }
    }

    // MARK: Steps

    private func perform(_ step: UpgradePlan.Step, of plan: UpgradePlan) throws(CommandFailure) {
        switch step {
        case .backUp:
            try BackupClient(client, terminal).takeBase()
            fallthrough
        case .awaitNewBackup:
            try BackupClient(client, terminal).prove()
            try changeRecord { $0.backedUpAt = .now }
        case .verify:
            try verify()
            try changeRecord {
                $0.verifiedAt = .now
                $0.verifiedSeries = plan.series
            }
        case .choose(let series): try choose(series)
        case .switchover(let from, let to):
            try OperationRunner(client, terminal, timeoutSeconds: timeoutSeconds).switchOver(
                from: from,
                to: to,
                .eventually
            )
        case .finish: try changeRecord { $0.isFinished = true }
        case .forget:
            try changeRecord {
                $0.chosenSeries = nil
                $0.isFinished = nil
            }
        }
    }

    func choose(_ series: ServerSeries) throws(CommandFailure) {
        try changeRecord {
            $0.chosenSeries = series
            $0.isFinished = nil
        }
    }

    private func changeRecord(_ change: (inout UpgradeRecord) -> Void) throws(CommandFailure) {
        let session: ConfigSession = try ConfigSession(client)
        guard let master = session.cluster.master else {
            throw CommandFailure("the cluster has no master now; run the command again", .unavailable)
        }
        var record: UpgradeRecord = try state(of: master.id).record
        change(&record)
        try session.apply(ConfigChange([UpgradeRecord.key: JSON.line(record)]))
    }

    /// Reads a row of `.verify`. Returns nil unless it reports a problem.
    private static func finding(_ row: inout RowReader) -> String? {
        guard row.fieldCount >= 6 else { return nil }
        let database: String = row.optionalText() ?? "-"
        let table: String = row.optionalText() ?? "-"
        let node: String = row.optionalText() ?? "-"
        // This is the number of rows.
        row.skip()
        let state: String = row.optionalText() ?? "-"
        let detail: String = row.optionalText() ?? "-"
        guard state != "same", state != "skipped" else { return nil }
        return "\(database).\(table) on node \(node) is \(state == "differs" ? "different" : state): \(detail)"
    }

    private func verify() throws(CommandFailure) {
        var findings: [String] = []
        try client.wait(for: "another verification", seconds: timeoutSeconds, terminal) { () throws(CommandFailure) in
            do throws(CommandFailure) {
                findings = try client.request(".verify", timeoutMs: Self.verificationMsMax).rows.decode(Self.finding)
            } catch {
                guard error.refusal == .verifyRunning else { throw error }
                return error.message
            }
            return nil
        }
        guard !findings.isEmpty else { return }
        let lines: [String] = findings.prefix(Self.differencesShownMax).map { "  " + $0 }
        throw CommandFailure(
            ([
                """
                the master was not changed, because the verification has \(findings.count) findings; ddbnode verify \
                lists them all
                """
            ] + lines).joined(
                separator: "\n"
            )
        )
    }

    // MARK: The result

    private func report(_ plan: UpgradePlan, after steps: [UpgradePlan.Step], _ check: SeriesVerdict) -> Int32 {
        let next: [String] =
            plan.next.isEmpty ? ["No upgrade is in progress."] : ["Next: " + plan.next[0]] + plan.next.dropFirst()
        let json: JSON = json(plan, steps: steps, isDryRun: false, check, next: plan.next)
        terminal.result(plan.standing + (steps.isEmpty ? check.lines : []) + [""] + next, json: json)
        return plan.isBlocked ? 1 : 0
    }

    private func json(
        _ plan: UpgradePlan,
        steps: [UpgradePlan.Step],
        isDryRun: Bool,
        _ check: SeriesVerdict,
        next: [String]
    ) -> JSON {
        .object([
            ("stage", .text(plan.stage.rawValue)), ("dry_run", .boolean(isDryRun)),
            (
                "nodes",
                .list(
                    plan.series.sorted { $0.key < $1.key }.map {
                        .object([("id", .number($0)), ("series", .text("\($1)"))])
                    }
                )
            ),
            ("way_back_open", plan.isWayBackOpen.map { .boolean($0) } ?? .text(nil)),
            ("standing", .list(plan.standing.map { .text($0) })), ("steps", .list(steps.map { .text($0.sentence) })),
            ("next", .text(next.isEmpty ? nil : next.joined(separator: " "))),
            ("check", .text(check.method)), ("findings", .list(check.findings.map(\.json))),
        ])
    }
}

/// The result of a `SeriesCheck`, and how it was obtained.
private struct SeriesVerdict {
    var method: String?
    var findings: [ImportFinding] = []

    var hasObstacle: Bool { findings.contains { $0.severity == .obstacle } }
    var lines: [String] { (method.map { [$0] } ?? []) + findings.flatMap { [$0.message, "  Fix: " + $0.fix] } }
}

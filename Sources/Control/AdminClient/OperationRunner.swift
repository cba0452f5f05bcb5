import AdminAPI
import ClusterModel
import Console
import JSONCoding
package import Maintenance
import NodeConfig
package import Telemetry

/// Shows an `OperationPlan`, asks for confirmation, and runs each step until the cluster has recovered from it.
package struct OperationRunner {
    private static let snapshotInUseEvent: String = "the snapshot is in use"
    private static let noSnapshotEvent: String = "there is no snapshot to be had"

    private let client: ClusterClient
    private let terminal: Terminal
    private let timeoutSeconds: Int

    /// Whether a switchover that the operator has asked for cuts running events and dumps.
    package var cutsWork: Bool = false

    package init(_ client: ClusterClient, _ terminal: Terminal, timeoutSeconds: Int) {
        self.client = client
        self.terminal = terminal
        self.timeoutSeconds = timeoutSeconds
    }

    package func run(
        isConfirmed: Bool,
        isDryRun: Bool,
        _ makeRequest: (ClusterOverview) throws(CommandFailure) -> OperationPlan.Request
    )
        throws(CommandFailure)
    {
        let before = try client.overview()
        let request = try makeRequest(before)
        let plan = try makePlan(request, before)
        let shown = plan.steps.enumerated().map { "  \($0 + 1). \($1.sentence)" } + plan.warnings.map { "Note: \($0)" }
        if isDryRun || plan.needsConfirmation {
            terminal.say(Array(StatusScreen.lines(before).dropFirst(2)) + ["", "Plan:"] + shown)
        }
        guard !isDryRun else { return finish(plan, before, isDryRun: true) }
        if plan.needsConfirmation, !isConfirmed {
            try terminal.confirm()
            let now = try client.overview()
            guard now.master?.id == before.master?.id, try makePlan(request, now).warnings.count == plan.warnings.count
            else {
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
            do throws(CommandFailure) {
                if request == .rollingRestart { try waitUntilWorking(before.members.map(\.id)) }
                try perform(step, of: plan, patience: patience(for: request))
            } catch {
                let left = plan.steps.count - index - 1
                throw CommandFailure(error.message + (left > 0 ? "\nThe remaining steps (\(left)) were not run." : ""))
            }
        }
        if !plan.needsConfirmation { terminal.say(plan.warnings) }
        finish(
            plan,
            settledOverview(expectsHealth: request != .pause && before.members.allSatisfy { $0.state != nil }),
            isDryRun: false
        )
    }

    /// The nodes learn of each other's recovery with the next heartbeats, so the cluster reports health a moment after
    /// the last step.
    private func settledOverview(expectsHealth: Bool) -> ClusterOverview? {
        var cluster: ClusterOverview?
        try? client.wait(for: "health", seconds: 3, terminal) {
            cluster = try? client.overview()
            return expectsHealth && cluster?.level != .well ? "the nodes are exchanging their states" : nil
        }
        return cluster
    }

    private func makePlan(_ request: OperationPlan.Request, _ cluster: ClusterOverview) throws(CommandFailure)
        -> OperationPlan
    {
        do throws(OperationPlan.Refusal) { return try OperationPlan(request, in: cluster) } catch {
            throw CommandFailure(error.reason)
        }
    }

    private func finish(_ plan: OperationPlan, _ cluster: ClusterOverview?, isDryRun: Bool) {
        let json = JSON.object([
            ("dry_run", .boolean(isDryRun)), ("steps", .list(plan.steps.map(\.json))),
            ("warnings", .list(plan.warnings.map { .text($0) })), ("master", .number(cluster?.master?.id)),
            ("status", cluster?.json ?? .text(nil)),
        ])
        let master = cluster?.master.map { " Node \($0.id) is master." } ?? ""
        terminal.result([isDryRun ? "This was a dry run, so nothing was changed." : "Done.\(master)"], json: json)
    }

    private func nodeID(_ id: Int) throws(CommandFailure) -> NodeID {
        guard let node = NodeID("\(id)") else { throw CommandFailure("\(id) is not a node ID") }
        return node
    }

    /// A switchover that is a step of another operation must not leave that operation unfinished.
    private func patience(for request: OperationPlan.Request) -> LastingWork.Patience {
        switch request {
        case .switchover, .switchoverToSite: cutsWork ? .force : .wait
        default: .eventually
        }
    }

    private func perform(_ step: OperationPlan.Step, of plan: OperationPlan, patience: LastingWork.Patience)
        throws(CommandFailure)
    {
        let mayRestartMaster: Bool = !plan.steps.contains { if case .switchover = $0 { true } else { false } }
        let followsPromotion: Bool = plan.steps.contains { if case .promote = $0 { true } else { false } }
        let cluster = try client.overview()
        switch step {
        case .switchover(let from, let to): try switchOver(from: from, to: to, patience)
        case .chooseSeries(let series):
            try UpgradeClient(client, terminal, timeoutSeconds: timeoutSeconds).choose(series)
        case .promote(let id, let force, let isSiteLost):
            if try client.run(isSiteLost ? .promoteAfterSiteLoss : .promote(force: force), on: id)["lost"] != nil {
                terminal.warn("acknowledged writes may have been lost")
            }
        case .setVote(let id, let votes): try setVote(of: id, to: votes, followsPromotion: followsPromotion)
        case .preferSite(let site): try ConfigSession(client).apply(ConfigChange([ClusterKeys.preferredSite: site]))
        case .remove(let id): try client.run(.remove(nodeID(id)), on: cluster.master?.id ?? cluster.reportedBy)
        case .rebuild(let id): try rebuild(id, cluster)
        case .restart(let id):
            guard mayRestartMaster || cluster.master?.id != id else {
                throw CommandFailure("node \(id) has become master meanwhile; run the command again")
            }
            guard let node = cluster.member(id) else { throw CommandFailure("node \(id) has been removed meanwhile") }
            try restartWithNewValues(node, cluster)
        case .pause: try client.run(.pause, on: cluster.master?.id ?? cluster.reportedBy)
        case .acknowledge:
            let unanswered: String = try client.run(.acknowledge, on: cluster.reportedBy)["unanswered"] ?? "-"
            if unanswered != "-" {
                terminal.warn("node \(unanswered) did not answer, and keeps its report if it has one")
            }
        case .resume: try client.run(.resume, on: cluster.master?.id ?? cluster.reportedBy)
        }
    }

    func switchOver(from: Int, to: Int, _ patience: LastingWork.Patience) throws(CommandFailure) {
        // Writes wait while the new master catches up, so a large backlog must be gone first.
        try waitUntilWorking([to])
        let cluster: ClusterOverview = try client.overview()
        // A master of release 0.4.0 waits for no work, and no node of that release relays the word.
        let isUnderstood: Bool = [from, cluster.reportedBy].allSatisfy {
            cluster.member($0)?.features.contains(.switchoverPatience) == true
        }
        if let cut = try client.run(.switchover(nodeID(to), isUnderstood ? patience : .wait), on: from)["cut"] {
            terminal.warn("the switchover has cut this work, which may have to be repeated: \(cut)")
        }
        try client.wait(for: "node \(from) to follow node \(to)", seconds: timeoutSeconds, terminal) {
            let now = try? client.overview()
            return now?.member(from)?.isMaster == true
                ? "node \(from) is stepping down" : client.obstacle(of: from, in: now)
        }
    }

    private func waitUntilWorking(_ ids: [Int]) throws(CommandFailure) {
        try client.wait(for: "all nodes to work", seconds: timeoutSeconds, terminal) {
            let now = try? client.overview()
            return ids.lazy.compactMap { client.obstacle(of: $0, in: now) }.first
        }
    }

    private func restart(_ id: Int, _ before: ClusterOverview) throws(CommandFailure) {
        try client.run(.restart, on: id)
        try client.wait(for: "node \(id) to restart", seconds: timeoutSeconds, terminal) {
            let now = try? client.overview()
            let isOldProcess = now?.member(id)?.startedAtUnixMs == before.member(id)?.startedAtUnixMs
            return isOldProcess ? "node \(id) is stopping" : client.obstacle(of: id, in: now)
        }
    }

    private func restartWithNewValues(_ node: ClusterOverview.Member, _ before: ClusterOverview) throws(CommandFailure)
    {
        let withdrawal: Withdrawal = try Withdrawal(client, terminal, of: node)
        do throws(CommandFailure) { try restart(node.id, before) } catch {
            guard let report = try withdrawal.withdrawNewValues(after: error) else { throw error }
            let isBack: Bool = (try? restart(node.id, client.overview())) != nil
            let outcome: String =
                isBack ? "works again after another restart" : "still does not work; see ddbnode status"
            throw CommandFailure("\(error.message)\n\(report) Node \(node.id) \(outcome).")
        }
        try withdrawal.checkRestartedNode()
    }

    private func setVote(of id: Int, to votes: Bool, followsPromotion: Bool) throws(CommandFailure) {
        let change: ConfigChange = ConfigChange([NodeEntry.votes.key(of: id): "\(votes)"])
        let isReachable: Bool = try client.overview().member(id)?.state != nil
        if isReachable, let setting = try client.settings(.check(change), of: id)[ClusterKeys.votes],
            setting.nextValue != "\(votes)"
        {
            let place: String = ConfigClient.place(setting.origin) ?? "its configuration"
            let message: String = "node \(id) has \(ClusterKeys.votes) from \(place); take it out there, and reload it"
            // The cluster works again, and the remaining steps make it safer.
            guard followsPromotion else { throw CommandFailure(message) }
            return terminal.warn(message)
        }
        try changeVoteInMemberList(of: id, to: votes)
        // The node's own default follows this entry.
        try ConfigSession(client).apply(change)
        guard isReachable else { return }
        try client.wait(for: "the vote of node \(id)", seconds: timeoutSeconds, terminal) {
            let now: ClusterOverview? = try? client.overview()
            guard now?.member(id)?.votes != votes else { return nil }
            return client.obstacle(of: id, in: now) ?? "the master has yet to change its list of members"
        }
    }

    private func changeVoteInMemberList(of id: Int, to votes: Bool) throws(CommandFailure) {
        try client.wait(for: "the vote of node \(id)", seconds: timeoutSeconds, terminal) { () throws(CommandFailure) in
            let cluster: ClusterOverview = try client.overview()
            guard let master = cluster.master else { return "the cluster has no master" }
            // Only a master and a relaying node that both know the command report the policy.
            guard cluster.acks != nil else { return nil }
            do throws(CommandFailure) { try client.run(.setVote(nodeID(id), votes), on: master.id) } catch {
                guard error.refusal == .notReady else { throw error }
                return error.message
            }
            return nil
        }
    }

    private func rebuild(_ id: Int, _ cluster: ClusterOverview) throws(CommandFailure) {
        func outcomes() throws(CommandFailure) -> [HistoryEvent] {
            try HistoryEvent.all(from: client).filter {
                $0.node == "\(id)" && [Self.snapshotInUseEvent, Self.noSnapshotEvent].contains($0.name)
            }
        }
        let total = client.snapshotBytes(of: cluster.master?.id)
        let earlier: [HistoryEvent] = try outcomes()
        try client.run(.rebuild, on: id)
        var isInUse = false
        try client.wait(for: "the rebuild of node \(id)", seconds: timeoutSeconds, terminal) {
            () throws(CommandFailure) in
            if !isInUse, let outcome = (try? outcomes())?.last(where: { !earlier.contains($0) }) {
                guard outcome.name == Self.snapshotInUseEvent else {
                    throw CommandFailure("node \(id): \(outcome.summary ?? "")")
                }
                isInUse = true
            }
            return client.obstacle(of: id, in: try? client.overview(), snapshotBytes: total)
                ?? (isInUse ? nil : "node \(id) is requesting a snapshot")
        }
    }
}

package import AdminAPI
import ClusterModel
import Console
import JSONCoding
import Maintenance
import SystemIO
import Telemetry

/// The subcommands of `ddbnode import`. The master does the work, so they continue through a failover, and interrupting
/// them stops nothing.
package struct ImportClient {
    /// The time for which a subcommand waits for a master, or for an error to pass.
    private static let patience: Duration = .seconds(120)
    private static let adviceForDifferences: String =
        "Copy an object again with ddbnode import recopy, or take a difference knowingly with --accept and its name."

    private let client: ClusterClient
    private let terminal: Terminal

    package init(_ client: ClusterClient, _ terminal: Terminal) {
        self.client = client
        self.terminal = terminal
    }

    private func send(_ request: ImportRequest) throws(CommandFailure) -> AdminReply {
        guard let master = try client.overview().master else {
            throw CommandFailure("the cluster has no master now", .unavailable)
        }
        return try client.send(.importing(request), to: master.id)
    }

    private func readStatus(after request: ImportRequest = .status) throws(CommandFailure) -> ImportReport {
        guard case .importStatus(let report) = try send(request) else {
            throw CommandFailure("the master's reply is malformed")
        }
        return report
    }

    private func findings(of request: ImportRequest) throws(CommandFailure) -> [ImportFinding] {
        guard case .findings(let findings) = try send(request) else {
            throw CommandFailure("the master's reply is malformed")
        }
        return findings
    }

    private func wait(until isDone: (ImportReport) -> Bool) throws(CommandFailure) -> ImportReport {
        var lastProgress = ContinuousClock.now
        while true {
            let result = Result { () throws(CommandFailure) in try readStatus() }
            if case .success(let status) = result, isDone(status) { return status }
            let problem: String?
            switch result {
            case .success(let status):
                terminal.progress(status.progress)
                problem = status.problem?.message
                if let problem, !status.isBusy, status.problem?.isTransient == false { throw CommandFailure(problem) }
            case .failure(let failure): problem = failure.message
            }
            if problem == nil { lastProgress = .now }
            if let problem, lastProgress.duration(to: .now) > Self.patience {
                throw CommandFailure(
                    "\(problem)\nThe cluster keeps trying. See ddbnode import status, or run ddbnode import abort."
                )
            }
            SystemThread.pause(milliseconds: 100)
        }
    }

    private func lines(of findings: [ImportFinding]) -> [String] {
        findings.flatMap { ["\($0.severity.rawValue): \($0.message)", "  Fix: \($0.fix)", ""] }
    }

    /// Returns the exit code.
    private func report(_ findings: [ImportFinding]) -> Int32 {
        let obstacles = findings.count { $0.severity == .obstacle }
        let objects = findings.map(\.json)
        let verdict =
            obstacles == 0
            ? "The source can be imported." : "The import cannot start. Obstacles: \(obstacles). Nothing was changed."
        terminal.result(
            lines(of: findings) + [verdict],
            json: .object([("ready", .boolean(obstacles == 0)), ("findings", .list(objects))])
        )
        return obstacles == 0 ? 0 : 1
    }

    private func report(_ status: ImportReport) -> Int32 {
        let source: String = status.source ?? ""
        let summary =
            switch status.phase {
            case .none: "No import has been started."
            case .copying: "The cluster is copying \(source): \(status.progress)."
            case .following:
                "The cluster is following \(source) at \(status.position ?? "-")"
                    + (status.lagMs.map { ", with a lag of \($0 / 1000) s" } ?? "")
                    + ". It refuses writes until the cutover."
            case .copied:
                "The cluster has a copy of \(source), and does not follow it. It refuses writes until the cutover."
            case .cutOver:
                "The cutover is complete: the cluster accepts writes, and \(source) is "
                    + "read-only\(status.isReverse && status.problem == nil ? " and follows it" : ""). "
                        + """
                        Writes were unavailable for \(status.cutoverMs?.description ?? "-") ms. End the import with \
                        ddbnode import finish.
                        """
            case .reverted:
                """
                The source \(source) accepts writes again. The cluster refuses them until ddbnode import abort empties \
                it.
                """
            case .aborted: "The import from \(source) was aborted, and its data was dropped."
            case .finished: "The import from \(source) is finished."
            case .cuttingOver, .reverting, .aborting: "The import from \(source) is \(status.phase.rawValue)."
            }
        let errors = [
            status.problem.map { "Error: \($0.message)." }, status.lastError.map { "The last request failed: \($0)." },
        ].compactMap(\.self)
        let copying: [String] = status.isCopyIncomplete ? ["Some tables are being copied again."] : []
        let fields = status.fields.sorted(by: <).map {
            ($0, $1 == "true" || $1 == "false" ? .boolean($1 == "true") : JSON(inferredFrom: $1))
        }
        terminal.result(
            status.notes.map { "Note: " + $0 } + [summary] + copying + errors,
            json: .object(fields + [("notes", .list(status.notes.map { .text($0) }))])
        )
        return status.problem == nil && (!status.hasSourceWrites || !status.phase.isActive) ? 0 : 1
    }

    package func check(_ source: ImportSource) throws(CommandFailure) -> Int32 {
        report(try findings(of: .check(source)))
    }

    /// `ddbnode gateway allow`. Without addresses, it takes those of the running gateways.
    package func allow(_ accounts: [String], addresses given: [String]) throws(CommandFailure) -> Int32 {
        let cluster: ClusterOverview = try client.overview()
        let addresses: [String] = given.isEmpty ? cluster.remoteGatewayAddresses : Set(given).sorted()
        guard !addresses.isEmpty else {
            throw CommandFailure(
                """
                nothing was changed, because no gateway runs on another machine; start it, or give its address with \
                --address
                """
            )
        }
        let reply: [ImportFinding] = try findings(
            of: .allow(accounts: accounts, addresses: addresses, reportsNoChange: true)
        )
        let missing: [ImportFinding] = reply.filter { $0 != .noChange }
        let summary: String =
            """
            Logins from \(addresses.joined(separator: ", ")) now have the password and \
            \(missing.isEmpty ? "the" : "the other") privileges of \(accounts.joined(separator: ", ")).
            """
        terminal.result(
            lines(of: missing) + [
                summary, "These accounts are copies, so repeat this command after a change of the original.",
            ],
            json: .object([
                ("accounts", .list(accounts.map { .text($0) })), ("addresses", .list(addresses.map { .text($0) })),
                ("missing_grants", .list(missing.map { .text($0.fix) })), ("changed", .boolean(reply != [.noChange])),
            ])
        )
        return missing.isEmpty ? 0 : 1
    }

    /// The accounts that the running gateways lack would fail only after the cutover.
    private func warnAboutLocalAccounts() {
        guard let cluster = try? client.overview(), let master = cluster.master,
            !cluster.remoteGatewayAddresses.isEmpty, let facts = try? client.run(.inspect, on: master.id)
        else { return }
        for finding in Diagnosis.gatewayFindings(cluster, Inspection(rows: facts.rows)) {
            terminal.warn("\(finding.message) \(finding.fix)")
        }
    }

    package func status() throws(CommandFailure) -> Int32 { report(try readStatus()) }

    package func verify(accepting accepted: [String]) throws(CommandFailure) -> Int32 {
        warnAboutLocalAccounts()
        let id: String = "c" + String(UInt64.random(in: 0 ... .max), radix: 16)
        let status = try request(.verify(id: id, accepted: accepted), plan: "", isConfirmed: true)
        guard status.comparison == id else { throw CommandFailure("the comparison did not end: \(reason(status))") }
        let objects: [JSON] = status.differences.map {
            .object(Array(zip(["name", "source", "cluster"], $0.row.map { .text($0) })))
        }
        let verdict: String =
            objects.isEmpty
            ? "The cluster equals the source, apart from what the check has named or --accept allows."
            : "A cutover would fail. \(Self.adviceForDifferences)"
        terminal.result(
            lines(of: status.differences) + [verdict],
            json: .object([("equal", .boolean(objects.isEmpty)), ("differences", .list(objects))])
        )
        return objects.isEmpty ? 0 : 1
    }

    private func lines(of differences: [ImportDifference]) -> [String] {
        differences.flatMap { ["\($0.name) differs.", "  Source:  \($0.source)", "  Cluster: \($0.cluster)", ""] }
    }

    package func recopy(_ table: QualifiedName) throws(CommandFailure) -> Int32 {
        _ = try send(.recopy(table))
        let status = try wait { !$0.isBusy && !$0.isCopyIncomplete }
        guard status.lastError == nil, status.phase.isActive else {
            throw CommandFailure("\(table.quoted) was not copied: \(reason(status))")
        }
        return report(status)
    }

    package func start(_ source: ImportSource) throws(CommandFailure) -> Int32 {
        let findings: [ImportFinding] = try findings(of: .start(source))
        guard !findings.contains(where: { $0.severity == .obstacle }) else { return report(findings) }
        terminal.say(lines(of: findings))
        let status = try wait {
            !$0.isBusy && ![.copying, .aborting].contains($0.phase) && !$0.isCopyIncomplete
                && ($0.phase != .following || $0.lagMs != nil)
        }
        guard status.phase.isActive else {
            throw CommandFailure("the import failed, and the cluster is as before: \(reason(status))")
        }
        return report(status)
    }

    private func reason(_ status: ImportReport) -> String { status.lastError ?? "it was interrupted" }

    private func request(_ request: ImportRequest, plan: String, isConfirmed: Bool) throws(CommandFailure)
        -> ImportReport
    {
        if !isConfirmed {
            terminal.say(plan)
            try terminal.confirm()
        }
        _ = try send(request)
        return try wait { !$0.isBusy && ![.cuttingOver, .reverting, .aborting].contains($0.phase) }
    }

    package func cutOver(_ options: CutoverOptions, isConfirmed: Bool) throws(CommandFailure) -> Int32 {
        // Applications read on the slaves as soon as they have moved.
        try client.wait(for: "the slaves to apply the copy", seconds: 60, terminal) {
            let cluster = try? client.overview()
            return cluster?.members.lazy.filter { $0.state?.isReplicating == true }.compactMap {
                client.obstacle(of: $0.id, in: cluster)
            }.first
        }
        warnAboutLocalAccounts()
        let plan = "This compares both sides, makes the source read-only, and opens the cluster for writes."
        let status = try request(.cutover(options), plan: plan, isConfirmed: isConfirmed)
        guard status.phase == .cutOver else {
            terminal.say(lines(of: status.differences))
            let advice: String = status.differences.isEmpty ? "" : "\n" + Self.adviceForDifferences
            throw CommandFailure(
                """
                the cutover failed, and the source is writable unless you have made it read-only: \
                \(reason(status))\(advice)
                """
            )
        }
        terminal.say("The cluster accepts writes now.")
        // A client that ignores read_only usually writes again within this time.
        let deadline = ContinuousClock.now + .seconds(2)
        while ContinuousClock.now < deadline, (try? readStatus())?.problem == nil {
            SystemThread.pause(milliseconds: 200)
        }
        // `ddbnode gateway take-over` restarts the source now.
        let restarted: ContinuousClock.Instant = .now + Self.patience / 2
        return report(try wait { $0.problem?.isTransient != true || $0.hasSourceWrites || .now > restarted })
    }

    package func abort(isConfirmed: Bool) throws(CommandFailure) -> Int32 {
        let plan = "This drops the imported databases and accounts from the cluster. The source is not changed."
        return try expect(.aborted, try request(.abort, plan: plan, isConfirmed: isConfirmed))
    }

    package func revert(isConfirmed: Bool) throws(CommandFailure) -> Int32 {
        let plan =
            "This stops the cluster's writes, waits until the old server has them all, and makes that server writable."
        return try expect(.reverted, try request(.revert, plan: plan, isConfirmed: isConfirmed))
    }

    package func finish(force: Bool, isConfirmed: Bool) throws(CommandFailure) -> Int32 {
        let plan =
            force
            ? """
            This opens the cluster for writes with the data that it has now. It neither compares the source nor makes \
            it read-only.
            """
            : """
            This disconnects the old server, which stays read-only, and erases its password. There is no way back \
            afterwards.
            """
        let status = try request(.finish(force: force), plan: plan, isConfirmed: isConfirmed)
        return max(try expect(.finished, status), status.lastError == nil ? 0 : 1)
    }

    private func expect(_ phase: ImportPhase, _ status: ImportReport) throws(CommandFailure) -> Int32 {
        guard status.phase == phase else {
            throw CommandFailure("the import is still \(status.phase.rawValue): \(reason(status))")
        }
        return report(status)
    }
}

extension ImportReport {
    fileprivate var isBusy: Bool { request != nil }

    fileprivate var progress: String {
        var parts: [String] = [step ?? (phase.isActive ? phase.rawValue : "starting")]
        if let copiedBytes, let totalBytes {
            parts.insert(
                """
                \(ByteSize.text(copiedBytes)) of about \(ByteSize.text(totalBytes)), \
                \(secondsLeft?.description ?? "-") s left
                """,
                at: 0
            )
        }
        if let lagMs { parts.append("the lag is \(lagMs / 1000) s") }
        return problem?.message ?? parts.joined(separator: "; ")
    }
}

extension ImportFinding {
    var json: JSON { .object(Array(zip(Self.columns, row.map { .text($0) }))) }
}

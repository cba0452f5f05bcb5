import AdminAPI
package import ClusterModel
import Console
import Glibc
import Maintenance
import SystemIO
import Telemetry

/// The subcommands of `ddbnode import`. The master does the work, so they continue through a failover, and interrupting them stops nothing.
package struct ImportClient {
    package struct Source {
        package let address: NodeAddress
        package let user: String
        package var password: String = ""

        /// Parses `mysql://user@host[:port]`. Returns nil if the text is malformed or contains a password.
        package init?(url: String) {
            guard let match = url.wholeMatch(of: /(?:mysql|mariadb):\/\/([^:\/]+)@([^@\/]+)\/?/),
                let address = NodeAddress(String(match.2)) ?? NodeAddress(match.2 + ":3306")
            else { return nil }
            (self.address, user) = (address, String(match.1))
        }

        fileprivate var rows: [[String]] { [["address", "\(address)"], ["user", user], ["password", password]] }
    }

    private struct Status {
        let values: [String: String]
        let notes: [String]

        var phase: ImportPhase { values["phase"].flatMap(ImportPhase.init) ?? .none }
        var isBusy: Bool { values["request"] != nil }

        var progress: String {
            var parts = [values["step"] ?? phase.rawValue]
            if let copied = values["copied_bytes"].flatMap({ Int($0) }), let total = values["total_bytes"].flatMap({ Int($0) }) {
                parts.insert("\(ByteSize.text(copied)) of about \(ByteSize.text(total)), \(values["seconds_left"] ?? "-") s left", at: 0)
            }
            if let lag = values["lag_ms"].flatMap({ Int($0) }) { parts.append("the lag is \(lag / 1000) s") }
            return values["error"] ?? parts.joined(separator: "; ")
        }
    }

    /// The time for which a subcommand waits for a master, or for an error to pass.
    private static let patience: Duration = .seconds(120)

    private let client: ClusterClient
    private let terminal: Terminal

    package init(_ client: ClusterClient, _ terminal: Terminal) { (self.client, self.terminal) = (client, terminal) }

    private func send(_ action: ImportAction, _ rows: [[String]] = []) throws(CommandFailure) -> [[String]] {
        guard let master = try client.overview().master else { throw CommandFailure("the cluster has no master now", .unavailable) }
        return try client.run(.importing(action, message: CommandMessage.encode(rows)), on: master.id).rows.map { $0.map { $0 ?? "" } }
    }

    private func readStatus() throws(CommandFailure) -> Status {
        let rows = try send(.status).filter { $0.count == 2 }
        return Status(values: CommandMessage.values(rows.filter { $0[0] != "note" }), notes: rows.filter { $0[0] == "note" }.map { $0[1] })
    }

    private func wait(until isDone: (Status) -> Bool) throws(CommandFailure) -> Status {
        var lastProgress = ContinuousClock.now
        while true {
            let result = Result { () throws(CommandFailure) in try readStatus() }
            if case .success(let status) = result, isDone(status) { return status }
            let problem: String?
            switch result {
            case .success(let status):
                terminal.progress(status.progress)
                problem = status.values["error"]
                if let problem, !status.isBusy, status.values["error_is_transient"] == "false" { throw CommandFailure(problem) }
            case .failure(let failure): problem = failure.message
            }
            if problem == nil { lastProgress = .now }
            if let problem, lastProgress.duration(to: .now) > Self.patience {
                throw CommandFailure("\(problem)\nThe cluster keeps trying. See ddbnode import status, or run ddbnode import abort.")
            }
            SystemThread.pause(milliseconds: 100)
        }
    }

    private func lines(of findings: [[String]]) -> [String] { findings.flatMap { ["\($0[0]): \($0[2])", "  Fix: \($0[3])", ""] } }

    /// Returns the exit code.
    private func report(_ findings: [[String]]) -> Int32 {
        let obstacles = findings.count { $0[0] == "obstacle" }
        let objects = findings.map { JSONValueTree.object(Array(zip(["severity", "check", "message", "fix"], $0.map { .text($0) }))) }
        let verdict = obstacles == 0 ? "The source can be imported." : "The import cannot start. Obstacles: \(obstacles). Nothing was changed."
        terminal.result(lines(of: findings) + [verdict], json: .object([("ready", .boolean(obstacles == 0)), ("findings", .list(objects))]))
        return obstacles == 0 ? 0 : 1
    }

    private func report(_ status: Status) -> Int32 {
        let (values, source) = (status.values, status.values["source"] ?? "")
        let summary =
            switch status.phase {
            case .none: "No import has been started."
            case .copying: "The cluster is copying \(source): \(status.progress)."
            case .following:
                "The cluster is following \(source) at \(values["position"] ?? "-")"
                    + (values["lag_ms"].flatMap { Int($0) }.map { ", with a lag of \($0 / 1000) s" } ?? "") + ". It refuses writes until the cutover."
            case .copied: "The cluster has a copy of \(source), and does not follow it. It refuses writes until the cutover."
            case .cutOver:
                "The cutover is complete: the cluster accepts writes, and \(source) is read-only\(values["reverse"] == nil ? "" : " and follows it"). "
                    + "Writes were unavailable for \(values["cutover_ms"] ?? "-") ms. End the import with ddbnode import finish."
            case .reverted: "The source \(source) accepts writes again. The cluster refuses them until ddbnode import abort empties it."
            case .aborted: "The import from \(source) was aborted, and its data was dropped."
            case .finished: "The import from \(source) is finished."
            case .cuttingOver, .reverting, .aborting: "The import from \(source) is \(status.phase.rawValue)."
            }
        let errors = [values["error"].map { "Error: \($0)." }, values["last_error"].map { "The last request failed: \($0)." }].compactMap(\.self)
        let fields = values.sorted(by: <).map { ($0, $1 == "true" || $1 == "false" ? .boolean($1 == "true") : JSONValueTree(inferredFrom: $1)) }
        terminal.result(
            status.notes.map { "Note: " + $0 } + [summary] + errors, json: .object(fields + [("notes", .list(status.notes.map { .text($0) }))]))
        return values["error"] == nil && (values["source_writes"] == nil || !status.phase.isActive) ? 0 : 1
    }

    package func check(_ source: Source) throws(CommandFailure) -> Int32 { report(try send(.check, source.rows).filter { $0.count == 4 }) }

    package func status() throws(CommandFailure) -> Int32 { report(try readStatus()) }

    package func start(_ source: Source) throws(CommandFailure) -> Int32 {
        let findings = try send(.start, source.rows).filter { $0.count == 4 }
        guard !findings.contains(where: { $0[0] == "obstacle" }) else { return report(findings) }
        terminal.say(lines(of: findings))
        let status = try wait { !$0.isBusy && ![.copying, .aborting].contains($0.phase) && ($0.phase != .following || $0.values["lag_ms"] != nil) }
        guard status.phase.isActive else { throw CommandFailure("the import failed, and the cluster is as before: \(reason(status))") }
        return report(status)
    }

    private func reason(_ status: Status) -> String { status.values["last_error"] ?? "it was interrupted" }

    private func request(_ action: ImportAction, _ rows: [[String]] = [], plan: String, isConfirmed: Bool) throws(CommandFailure) -> Status {
        if !isConfirmed {
            terminal.say(plan)
            try terminal.confirm()
        }
        _ = try send(action, rows)
        return try wait { !$0.isBusy && ![.cuttingOver, .reverting, .aborting].contains($0.phase) }
    }

    package func cutOver(reverse: Bool, isConfirmed: Bool) throws(CommandFailure) -> Int32 {
        // Applications read on the slaves as soon as they have moved.
        try client.wait(for: "the slaves to apply the copy", seconds: 60, terminal) {
            let cluster = try? client.overview()
            return cluster?.members.lazy.filter { $0.state?.isReplicating == true }.compactMap { client.obstacle(of: $0.id, in: cluster) }.first
        }
        let plan = "This compares both sides, makes the source read-only, and opens the cluster for writes."
        let status = try request(.cutover, [["reverse", "\(reverse)"]], plan: plan, isConfirmed: isConfirmed)
        guard status.phase == .cutOver else { throw CommandFailure("the cutover failed, and the source is writable: \(reason(status))") }
        terminal.say("The cluster accepts writes now.")
        // A client that ignores read_only usually writes again within this time.
        let deadline = ContinuousClock.now + .seconds(2)
        while ContinuousClock.now < deadline, (try? readStatus())?.values["error"] == nil { SystemThread.pause(milliseconds: 200) }
        return report(try wait { _ in true })
    }

    package func abort(isConfirmed: Bool) throws(CommandFailure) -> Int32 {
        let plan = "This drops the imported databases and accounts from the cluster. The source is not changed."
        return try expect(.aborted, try request(.abort, plan: plan, isConfirmed: isConfirmed))
    }

    package func revert(isConfirmed: Bool) throws(CommandFailure) -> Int32 {
        let plan = "This stops the cluster's writes, waits until the old server has them all, and makes that server writable."
        return try expect(.reverted, try request(.revert, plan: plan, isConfirmed: isConfirmed))
    }

    package func finish(force: Bool, isConfirmed: Bool) throws(CommandFailure) -> Int32 {
        let plan =
            force
            ? "This opens the cluster for writes with the data that it has now. It neither compares the source nor makes it read-only."
            : "This disconnects the old server, which stays read-only, and erases its password. There is no way back afterwards."
        let status = try request(.finish, [["force", "\(force)"]], plan: plan, isConfirmed: isConfirmed)
        return max(try expect(.finished, status), status.values["last_error"] == nil ? 0 : 1)
    }

    private func expect(_ phase: ImportPhase, _ status: Status) throws(CommandFailure) -> Int32 {
        guard status.phase == phase else { throw CommandFailure("the import is still \(status.phase.rawValue): \(reason(status))") }
        return report(status)
    }
}

import AdminAPI
import Console
import NodeConfig
import Telemetry

/// Changes the cluster's configuration: every node that answers validates a change before any stores it.
struct ConfigWriter {
    private let client: ClusterClient
    let cluster: ClusterOverview
    /// The settings of the nodes that answer.
    let reports: [Int: ConfigReport]

    private let versionStep: Int

    /// - Parameter outbidsOtherSide: whether a change must prevail over those that excluded nodes make meanwhile.
    init(_ client: ClusterClient, outbidsOtherSide: Bool = false) throws(CommandFailure) {
        versionStep = outbidsOtherSide ? 10_000 : 1
        self.client = client
        cluster = try client.overview()
        var reports: [Int: ConfigReport] = [:]
        for node in cluster.members where node.state != nil && node.hasClusterConfiguration {
            reports[node.id] = try client.configReport(.get, on: node.id)
        }
        self.reports = reports
    }

    /// The nodes that do not answer. They fetch a change from the master when they return.
    var absentNodes: [Int] { cluster.members.filter { $0.state == nil }.map(\.id) }

    /// Returns the text of a change that overrides all earlier ones.
    func stamped(_ changes: [String: String?]) throws(CommandFailure) -> String {
        try cluster.requireCurrentRelease()
        // Any two majorities share a node, so this change gets a later version than the last one that succeeded.
        guard isQuorum(Set(reports.keys)) else {
            throw CommandFailure("nothing was changed, because no majority of the voting nodes answers; see ddbnode status", .unavailable)
        }
        for (key, value) in changes where !ClusterKeys.isFile(key) {
            if let problem = ClusterKeys.formProblem(of: key, value: value) { throw CommandFailure(problem, .usage) }
        }
        let stamp: ClusterConfiguration.Stamp = ClusterConfiguration.Stamp(
            version: (reports.values.map(\.version).max() ?? 0) + versionStep, author: String(UInt32.random(in: 0 ... .max), radix: 16))
        return ClusterConfiguration(changes, at: stamp).text
    }

    /// Fewer than three voters have no other master than the one that an operator chose.
    private func isQuorum(_ nodes: Set<Int>) -> Bool {
        let voters: [Int] = cluster.members.filter(\.votes).map(\.id)
        return 2 * voters.count(where: nodes.contains) > voters.count || voters.count < 3 && cluster.master.map { nodes.contains($0.id) } == true
    }

    /// Returns the settings that each node would have.
    @discardableResult func check(_ changes: String) throws(CommandFailure) -> [Int: ConfigReport] {
        var previews: [Int: ConfigReport] = [:]
        for id in reports.keys.sorted() {
            do throws(CommandFailure) { previews[id] = try client.configReport(.check(changes: changes), on: id) } catch {
                throw CommandFailure("nothing was changed, because node \(id) refuses: \(error.message)", error.code)
            }
        }
        return previews
    }

    /// Returns the settings of the nodes that have stored the change. The others fetch it from the master.
    @discardableResult func store(_ request: ConfigRequest, _ terminal: Terminal) throws(CommandFailure) -> [Int: ConfigReport] {
        var stored: [Int: ConfigReport] = [:]
        var failures: [String] = []
        for id in reports.keys.sorted() {
            do throws(CommandFailure) { stored[id] = try client.configReport(request, on: id) } catch {
                failures.append("node \(id) has not stored the change: \(error.message)")
            }
        }
        guard isQuorum(Set(stored.keys)) else {
            let outcome: String = "Too few nodes have stored it. It may still take effect; see ddbnode config diff."
            throw CommandFailure((failures + [outcome]).joined(separator: "\n"))
        }
        failures.forEach(terminal.warn)
        return stored
    }

    @discardableResult func apply(_ changes: [String: String?], _ terminal: Terminal) throws(CommandFailure) -> [Int: ConfigReport] {
        let text: String = try stamped(changes)
        try check(text)
        return try store(.set(changes: text), terminal)
    }
}

extension ClusterClient {
    func configReport(_ request: ConfigRequest, on node: Int) throws(CommandFailure) -> ConfigReport {
        guard let report = ConfigReport(rows: try run(request.command, on: node).rows) else {
            throw CommandFailure("the reply of node \(node) to .config is malformed")
        }
        return report
    }
}

extension ClusterOverview.Member { var hasClusterConfiguration: Bool { !version.isEmpty && !version.hasPrefix("0.2.") } }

extension ClusterOverview {
    func requireCurrentRelease() throws(CommandFailure) {
        let old: [Int] = members.filter { $0.state != nil && !$0.hasClusterConfiguration }.map(\.id)
        guard !old.isEmpty else { return }
        throw CommandFailure("nothing was changed, because the release on \(nodeList(old)) lacks this command; finish the upgrade first")
    }

    func requireAllNodes(where isNeeded: (Member) -> Bool = { _ in true }) throws(CommandFailure) {
        try requireCurrentRelease()
        let absent: [Int] = members.filter { $0.state == nil && isNeeded($0) }.map(\.id)
        guard !absent.isEmpty else { return }
        throw CommandFailure("nothing was changed, because this command needs every node; start or remove \(nodeList(absent)) first")
    }
}

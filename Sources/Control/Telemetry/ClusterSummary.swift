import ClusterModel
package import Consensus

/// The reports of all reachable nodes, and the cluster health that follows from them.
package struct ClusterSummary: Sendable {
    package enum Level: String, Sendable { case well, warning, critical }

    /// Replication lag and an unresponsive database are reported as problems once they exceed these thresholds.
    private static let lagMs = 750
    private static let silentMs = 750

    private let name: String
    private let configuration: Configuration
    private let own: NodeReport
    private let reports: [NodeReport]

    /// - Parameter others: the reports of the other nodes that responded.
    package init(name: String, _ configuration: Configuration, own: NodeReport, others: [NodeReport]) {
        (self.name, self.configuration, self.own, reports) = (name, configuration, own, [own] + others)
    }

    /// The master's report. A deposed master may still claim the role, so the claim with the highest epoch is used.
    private var master: NodeReport? { reports.filter(\.isMaster).max { $0.epoch < $1.epoch } }
    private var ids: [Int] { Set(configuration.members.map { Int($0.id.rawValue) } + [own.id]).sorted() }
    private func report(_ id: Int) -> NodeReport? { reports.first { $0.id == id } }

    package var verdict: (level: Level, explanation: String) {
        if own.state == .removed { return (.critical, "This node was removed from the cluster, and knows nothing of it: ask another.") }
        let reached = configuration.voters.count { report(Int($0.rawValue)) != nil }
        guard let master else {
            if let next = reports.first(where: { $0.state == .takingOver }) { return (.critical, "Writes wait: node \(next.id) takes over.") }
            if reports.contains(where: \.hearsMaster) { return (.critical, "The master does not answer this node, but was heard a moment ago.") }
            if reached < configuration.majority {
                return (.critical, "No writes through this node: it is cut off from the others, or they are down.")
            }
            if reports.contains(where: \.isPaused) { return (.critical, "Writes have stopped: there is no master, and failover is paused.") }
            return (.critical, "Writes have stopped: there is no master.")
        }
        guard master.takesWrites else { return (.critical, "Writes have stopped: the master, node \(master.id), can't take them.") }
        if master.silentMs > Self.silentMs { return (.critical, "Writes wait: the database of the master, node \(master.id), does not answer.") }
        guard master.failsOver, !reports.contains(where: \.isPaused) else {
            return (.warning, "Writes work. If the master fails, they stop until an operator acts.")
        }
        guard let count = master.tolerated, count > 0 else { return (.warning, "Writes work, but one more failure and writes stop.") }
        let explanation = "Any \(count == 1 ? "one node" : "\(count) nodes") may fail, and writes go on."
        return ids.contains { problem(of: $0) != nil }
            ? (.warning, "Writes work, but not every node is well. \(explanation)") : (.well, "All is well. \(explanation)")
    }

    /// Returns the node's problem as a phrase that follows "node N", or nil if it has none.
    package func problem(of id: Int) -> String? {
        guard let node = report(id) else { return "does not answer" }
        if node.state == .removed { return "was removed from the cluster" }
        if node.state == .takingOver { return "takes over as master" }
        if node.state == .takingSnapshot { return "is being built from a snapshot" }
        if node.silentMs > Self.silentMs { return "has a database that does not answer" }
        if !node.isDatabaseWell, !node.isWitness { return "has no working database (\(node.state))" }
        if !node.isMaster, !node.hearsMaster { return "hears no master" }
        if !node.state.isWorking { return "is in the state \(node.state)" }
        if !node.isServing { return "serves no clients" }
        if let lag = node.lagMs, lag > Self.lagMs { return "is \(max(1, lag / 1000)) s behind the master" }
        if node.lagMs == nil, !node.isMaster, !node.isWitness { return "is behind the master since its start" }
        if node.isPaused { return "has failover paused" }
        return node.troubles.isEmpty ? nil : "needs attention"
    }

    /// Returns the summary as JSON, with Patroni's field names where they exist.
    /// - Parameter isForOperator: whether to include the nodes' health messages, which may name tables, files and errors.
    package func document(isForOperator: Bool) -> JSONValueTree {
        let verdict = verdict
        return .object([
            ("scope", .text(name)), ("told_by", .number(own.id)), ("level", .text(verdict.level.rawValue)), ("verdict", .text(verdict.explanation)),
            ("failures_tolerated", .number(master?.tolerated)), ("pause", .flag(reports.contains(where: \.isPaused))),
            ("members", .list(ids.map { .object(member($0, isForOperator)) })),
        ])
    }

    private func member(_ id: Int, _ isForOperator: Bool) -> [(String, JSONValueTree)] {
        let address = configuration.members.first { $0.id.rawValue == id }?.address.description
        var members: [(String, JSONValueTree)] = [("name", .text("\(id)")), ("address", .text(address)), ("problem", .text(problem(of: id)))]
        guard let node = report(id) else { return members + [("role", .text("unknown")), ("state", .text("unreachable"))] }
        let drivers = NodeAddress(node.mysql)
        members += [
            ("role", .text(node.isMaster ? "leader" : node.isWitness ? "witness" : "replica")),
            ("state", .text(node.state == .serving ? "running" : "\(node.state)")),
            ("host", .text(drivers?.host)), ("port", .number(drivers.map { Int($0.port) })), ("api_url", .text(node.http.isEmpty ? nil : node.http)),
            ("timeline", .number(node.epoch)), ("applied", .text(node.applied)), ("lag", .number(node.lagBytes)), ("lag_ms", .number(node.lagMs)),
            ("sync", .flag(node.isSynchronous)), ("clients", .number(node.clients)),
        ]
        return isForOperator ? members + [("health", .text(node.health)), ("progress", .text(node.progress))] : members
    }
}

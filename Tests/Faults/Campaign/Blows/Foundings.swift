import CampaignCore
import ClusterHarness
import ClusterModel
import Glibc

/// Clusters that begin beside the one that is used, one after another. Their slaves dial a master that is not there
/// yet, are killed and come again.
struct Foundings: Blow {
    private static let wholeMsMax = 60_000

    let cluster: Cluster
    private var number = 0
    private var violation: Violation?

    init(cluster: Cluster) { self.cluster = cluster }

    func strike() {}

    mutating func last(milliseconds: Int) throws(Failure) {
        let untilMs = Clock.nowMs + milliseconds
        repeat {
            number += 1
            let folder = "\(cluster.work)/beside"
            try Files.makeDirectory(folder)
            if let trouble = try found(in: folder) {
                violation = Violation(.harm, nil, "brand-new cluster \(number) in \(folder): \(trouble)")
                return
            }
            _ = try Processes.run(["rm", "-rf", folder], log: cluster.commandLog, within: 60_000)
        } while Clock.nowMs < untilMs
    }

    func harm() -> Violation? { violation }
    var tally: String? { "\(number) clusters" }

    /// Nil when it is as it must be.
    private func found(in folder: String) throws(Failure) -> String? {
        let nodes = try (1...3).map { number throws(Failure) in
            try NodeProcess(
                number,
                at: NodeAddress(host: "127.0.0.1", port: try Ports.free()),
                in: folder,
                ddbnode: cluster.ddbnode,
                through: []
            )
        }
        defer { for node in nodes.reversed() { node.remove() } }
        for node in nodes {
            try cluster.copyEmptyDatabase(to: node)
            let isMaster = node === nodes[0]
            node.configure(
                id: nil,
                master: isMaster ? nil : nodes[0].address,
                Cluster.settings(electionTimeoutMs: cluster.electionTimeoutMs)
            )
        }
        // The master at any place among the slaves' starts.
        let masterTurn = Int.random(in: 0...8)
        for turn in 0...8 {
            if turn == masterTurn { try nodes[0].launch() }
            let slave = nodes[turn % 2 + 1]
            slave.kill()
            try slave.launch()
            pause(milliseconds: Int.random(in: 0...150))
        }
        return try wait(milliseconds: Self.wholeMsMax) { trouble(of: nodes) }
    }

    private func trouble(of nodes: [NodeProcess]) -> String? {
        if let end = nodes.lazy.compactMap(\.end).first { return end }
        let standings = nodes.compactMap(\.standing)
        guard standings.count == nodes.count, standings[0].isMaster else {
            return "not all nodes tell who they are, or the first is no master"
        }
        guard Set(standings.map(\.id)).count == nodes.count else { return "ids are \(standings.map(\.id))" }
        let wanted = standings.map(\.id).sorted().map { "\($0)=voter" }.joined(separator: " ")
        for node in nodes where node.statusField("members") != wanted {
            return "the members are \(wanted), and by node \(node.number) \(node.statusField("members") ?? "not known")"
        }
        let acks = nodes[0].statusField("replication.acks") ?? "-"
        guard acks == "1, with the master 2 of 3 nodes" else { return "replication.acks is \(acks)" }
        guard let health = nodes[0].health, health.hasPrefix("All is well") else {
            return "its master says: \(nodes[0].health ?? "-")"
        }
        return nodes[0].ask("CREATE DATABASE IF NOT EXISTS begun") == nil ? "it takes no write" : nil
    }
}

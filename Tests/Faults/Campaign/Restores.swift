import CampaignCore
import ClusterHarness
import ClusterModel

/// Restores the cluster's repository to random transactions, and checks each result against the history.
struct Restores {
    private static let count: Int = 3

    let cluster: Cluster

    private var repository: String { cluster.work + "/repository" }

    /// The nodes' `backup` settings. Frequent base backups run into the faults too.
    var settings: String { #"{"repository": "\#(repository)", "schedule": "5m", "verifySchedule": "off"}"# }

    func violations(_ history: History, _ check: FinalCheck, final: NodeContents) throws(Failure) -> [Violation] {
        guard let id = cluster.firstHistory, cluster.master?.statusField("backup.history") == id else {
            return [
                Violation(
                    .wrongRestore,
                    nil,
                    "the archive no longer continues its first history, \(cluster.firstHistory ?? "-")"
                )
            ]
        }
        for write in history.writes.filter({ $0.gtid != nil }).shuffled().prefix(Self.count) {
            let gtid = write.gtid ?? ""
            let found = check.violations(restored: try contents(through: gtid, in: id), through: write, final: final)
            guard found.isEmpty else { return found }
            say("the restore through \(gtid) matches the history")
        }
        return []
    }

    private func contents(through gtid: String, in history: String) throws(Failure) -> NodeContents {
        let address = NodeAddress(host: "127.0.0.1", port: try Ports.free())
        let node = try NodeProcess(4, at: address, in: cluster.work, ddbnode: cluster.ddbnode, through: [])
        defer { node.remove() }
        _ = try Processes.run(["rm", "-rf", node.data], log: cluster.commandLog, within: 60_000)
        let words = [
            cluster.ddbnode, "restore", "--repository", repository, "--history", history, "--to-gtid", gtid, "--data",
            node.data,
        ]
        guard try Processes.run(words, log: node.log, within: 600_000) == 0 else {
            throw Failure("the restore through \(gtid) failed:\n\(Files.text(node.log)?.suffix(2000) ?? "")")
        }
        try node.launch()
        if let problem = try wait(
            milliseconds: 60_000,
            until: { node.end ?? (node.ask("SELECT 1") == nil ? "it does not serve" : nil) }
        ) {
            throw Failure("the restored node did not start: \(problem)")
        }
        do throws(NoReply) { return try cluster.contents(of: node) } catch {
            throw Failure("the restored node cannot be read: \(error.explanation)")
        }
    }
}

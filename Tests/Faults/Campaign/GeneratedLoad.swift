import CampaignCore
import ClusterHarness
import Glibc

/// The process that runs generated schemas and workloads (`Tests/Generated/load.py`) alongside the campaign's own
/// clients.
struct GeneratedLoad {
    private let pid: Int32
    private let log: String

    /// Returns when the schemas exist. `tests` is the directory that holds the Python packages.
    init(tests: String, seed: UInt64, cluster: Cluster) throws(Failure) {
        let log = cluster.work + "/generated.log"
        let command = ["/usr/bin/env", "python3", "-B", "-m", "Generated.load", "\(seed)"] + cluster.nodes.map(\.home)
        self.log = log
        pid = try Processes.start(command, in: tests, log: log)
        let problem = try wait(milliseconds: 60_000) {
            Files.text(log)?.hasPrefix("ready\n") == true ? nil : Files.text(log) ?? ""
        }
        if let problem { throw Failure("the generated load did not start: \(problem)") }
    }

    /// Ends the load, which then compares the tables in the nodes' databases.
    func finish() throws(Failure) -> Violation? {
        kill(pid, SIGTERM)
        var code: Int32?
        _ = try wait(milliseconds: 600_000) {
            code = code ?? Processes.ended(pid)
            return code == nil ? "it still runs" : nil
        }
        let report = (Files.text(log) ?? "").split(separator: "\n").dropFirst().joined(separator: "\n")
        guard code == 0 else {
            return Violation(.disagreement, nil, code == nil ? "the generated load did not end" : report)
        }
        say(report)
        return nil
    }
}

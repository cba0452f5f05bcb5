import CampaignCore
import ClusterHarness

/// The campaign's gateways. If a node is partitioned, the first loses it too, and the second still reaches it.
struct Gateways {
    static let count: Int = 2

    let processes: [NodeProcess]
    private let ddbnode: String
    private let work: String

    /// - Parameter nodeCount: the gateways take the hosts after those of the nodes.
    init(after nodeCount: Int, _ network: Network, in work: String, ddbnode: String) throws(Failure) {
        self.ddbnode = ddbnode
        self.work = work
        processes = try (1...Self.count).map { index throws(Failure) in
            let host: Int = nodeCount + index
            let process: NodeProcess = try NodeProcess(
                name: "gateway\(index)",
                number: host,
                at: network.address(of: host),
                in: work,
                binary: ddbnode,
                role: "gateway",
                master: nil,
                settings: [:]
            )
            process.through = network.command(of: host)
            return process
        }
    }

    func victim(of fault: Fault) -> NodeProcess { processes[fault.variant % Self.count] }

    func start(joining node: NodeProcess) throws(Failure) {
        let log: String = work + "/gateway-key.log"
        let script: String = #""$0" token create "$1" --gateway | grep -o 'ddb2:[^ ]*' | "$0" gateway key -"#
        guard try Processes.run(["sh", "-c", script, ddbnode, node.data], log: log, within: 70_000) == 0,
            let key = Files.text(log)?.split(separator: "\n").last
        else { throw Failure("the gateways have received no key; see \(log)") }
        for process in processes {
            process.master = node.address
            process.settings = ["gateway": #"{"key": "\#(key)"}"#]
            try process.launch()
        }
    }
}

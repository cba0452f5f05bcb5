import ClusterHarness
import Testing

extension LongTier {
    /// Nodes whose addresses change.
    @Suite struct AddressChangeTests {
        /// - Parameter masters: whose new address each node is told to look at; nil: it was the first master, and is
        ///   told none.
        @Test(arguments: [[nil, 0, 0], [1, 2, 1]] as [[Int?]])
        func `nodes that all moved at once find each other by the addresses that they are told`(masters: [Int?]) throws
        {
            try Cluster.run(["failover": #"{"mode": "automatic"}"#]) { cluster in
                try waitUntil("all vote") { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.waitForSlaves()
                for node in cluster.nodes.reversed() { try node.stop() }
                let ports = cluster.nodes.map { _ in Ports.next() }
                let moved = try cluster.nodes.enumerated().map { number, old in
                    let node = try NodeProcess(
                        name: "moved-\(ports[number])",
                        port: ports[number],
                        in: cluster.root,
                        role: masters[number] == nil ? old.role : "slave",
                        master: masters[number].map { ports[$0] },
                        settings: old.settings
                    )
                    #expect(Processes.shell("mv \(old.data) \(node.data)").code == 0)
                    return node
                }
                defer { for node in moved { node.kill() } }
                for node in moved { try node.launch() }
                for node in moved { try node.waitUntilServing() }
                for node in moved {
                    try waitUntil("\(node.name) is well") { try node.status("health").hasPrefix("All is well") }
                }
                try moved[2].connect().ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                let addresses = try moved[1].connect().rows(".nodes").map { $0.split(separator: "|")[2] }
                #expect(Set(addresses.map(String.init)) == Set(moved.map { "127.0.0.1:\($0.port)" }))
            }
        }
    }
}

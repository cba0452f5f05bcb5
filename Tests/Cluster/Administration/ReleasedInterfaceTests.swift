import ClusterHarness
import Testing

extension ClusterTier {
    /// The interfaces of all releases, as their golden files list them.
    @Suite struct ReleasedInterfaceTests {
        private func golden(_ name: String) throws -> [String] {
            let golden = repositoryRoot + "/Tests/Unit/ReleasedFormatTests/Golden"
            let texts = ["0543cd3", "a461fd2", "e8fe27b", "205324c"].compactMap {
                Files.text("\(golden)/\($0)/\(name)")
            }
            try #require(!texts.isEmpty)
            return Set(texts.joined().split(separator: "\n").map(String.init)).sorted()
        }

        @Test func `every flag is offered`() throws {
            let lines = try golden("flags.txt").map { $0.split(separator: " ") }
            for (command, flags) in Dictionary(grouping: lines, by: { $0.dropLast().joined(separator: " ") }) {
                let help = Processes.shell("\(NodeProcess.binary) \(command) --help").output
                #expect(command.isEmpty || help.contains("USAGE: ddbnode \(command)"), "\(command)")
                #expect(
                    Set(flags.compactMap(\.last)).subtracting(help.matches(of: /--[a-z-]+/).map(\.0)) == [],
                    "\(command)"
                )
            }
        }

        @Test func `every command, status field, metric and route is offered`() throws {
            try Cluster.run(slaves: 1, NodeProcess.web) { cluster in
                try cluster.master.connect().ok("CREATE DATABASE d")
                for (role, node) in [("master", cluster.master), ("slave", cluster.slave(1))] {
                    try waitUntil("it is well") { try node.status("health").hasPrefix("All is well") }
                    let fields = try node.connect().ok(".status").rows.compactMap { $0[0] }
                    #expect(Set(try golden("status-\(role).txt")).subtracting(fields) == [])
                    let metrics = node.http("/metrics").body.matches(of: /# TYPE (.*)/).map { String($0.1) }
                    #expect(Set(try golden("metrics-\(role).txt")).subtracting(metrics) == [])
                }
                let commands = try cluster.master.connect().ok(".help").rows.compactMap {
                    $0[0]?.split(separator: " ").first.map(String.init)
                }
                #expect(Set(try golden("commands.txt")).subtracting(commands) == [])
                // A method that no route takes does nothing, and the refusal lists the route's methods.
                for route in try golden("routes.txt").map({ $0.split(separator: " ") }) {
                    let answer = cluster.master.http(String(route[1]), "-X DELETE")
                    #expect(answer.status == 405 && answer.body.contains(route[0]), "\(route)")
                }
                let version =
                    "ddbnode \(try cluster.master.status("version")) (\(try cluster.master.status("commit")))\n"
                #expect(Processes.shell("\(NodeProcess.binary) --version").output == version)
                try waitUntil("the nodes agree on the protocol") {
                    try cluster.slave(1).status("protocol.cluster") == "4"
                }
                try Machines.run { try checkGateway(of: cluster, $0) }
            }
        }

        private func checkGateway(of cluster: Cluster, _ machines: Machines) throws {
            let port = Ports.next()
            let web = Ports.next()
            let addresses = [
                "--master", "127.0.0.1:\(cluster.master.port)", "--mysql-listen", "127.0.0.1:\(port)", "--http-listen",
                "127.0.0.1:\(web)",
            ]
            try machines.start("gateway", [], ["--role", "gateway"] + addresses)
            try waitUntil("the gateway serves") { (try? Driver(socket: nil, port: port).run("SELECT 1")) != nil }
            func fetch(_ path: Substring) -> String? {
                let result = Processes.shell("curl -sf --noproxy '*' -m 30 http://127.0.0.1:\(web)\(path)")
                return result.code == 0 ? result.output : nil
            }
            for route in try golden("gateway-routes.txt") {
                #expect(fetch(route.split(separator: " ")[1]) != nil, "\(route)")
            }
            let metrics = try #require(fetch("/metrics")).matches(of: /# TYPE (.*)/).map { String($0.1) }
            #expect(Set(try golden("metrics-gateway.txt")).subtracting(metrics) == [])
        }
    }
}

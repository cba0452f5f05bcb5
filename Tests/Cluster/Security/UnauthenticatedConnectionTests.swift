import ClusterHarness
import Glibc
import Testing
import TextProtocol

extension LongTier {
    /// Connections that never say who they are keep no node and no known client out.
    @Suite struct UnauthenticatedConnectionTests {
        @Test func `a slave joins, and a slave takes over, while clients' places are all taken`() throws {
            let settings = [
                "limits": #"{"connectionsMax": 50}"#, "failover": #"{"electionTimeoutMs": 1000}"#,
            ]
            try Cluster.run(settings) { cluster in
                let master = cluster.master
                let slave = cluster.slave(1)
                let held = try cluster.nodes.map { node in try (0..<150).map { _ in try node.connect(timeout: 10) } }
                let asked = try waitFor("a place among the clients") { held[0].first }
                try asked.ok("CREATE DATABASE d")
                try slave.stop()
                try slave.launch()
                try waitUntil("the slave is back") { (try? slave.status("link").hasPrefix("receiving")) ?? false }
                master.kill()
                try waitUntil("another node leads") {
                    try cluster.slaves.contains { try Self.answers($0, held, cluster) }
                }
            }
        }

        /// Whether that node leads, as one of the clients that hold its places hears, or a new one.
        private static func answers(_ node: NodeProcess, _ held: [[Client]], _ cluster: Cluster) throws -> Bool {
            let index = cluster.nodes.firstIndex { $0 === node } ?? 0
            let reply = try (try? held[index][0].run(".role")) ?? node.connect().run(".role")
            return reply.word("role") == "master"
        }

        @Test func `a web page can't have a browser run SQL`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                let body = "DROP DATABASE d\n"
                let page = try cluster.master.connect()
                try page.send(
                    """
                    POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: text/plain\r\nContent-Length: \
                    \(body.utf8.count)\r\n\r\n\(body)
                    """
                )
                #expect(try page.reply().error?.code == "BAD-REQUEST")
                #expect(throws: ClientError.closed) { try page.reply() }
                #expect(try client.rows("SHOW DATABASES LIKE 'd'") == ["d"])
            }
        }

        @Test func `a slave joins while hundreds of links that say nothing are open`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let slave = cluster.slave(1)
                try slave.stop()
                let silent = try (0..<400).map { _ in
                    let client = try cluster.master.connect(timeout: 10)
                    try client.send(".link 1\n")
                    return client
                }
                try slave.launch()
                try waitUntil("the slave is back", within: 15) {
                    (try? slave.status("link").hasPrefix("receiving")) ?? false
                }
                try waitUntil("those that said nothing are gone") { silent.allSatisfy { $0.isClosedByPeer } }
            }
        }

        @Test func `before a login a line is short, and behind one it is as long as it may be`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let node = cluster.master
                try node.connect().ok("CREATE USER u@localhost IDENTIFIED BY 'right'")
                try node.stop()
                node.settings["authentication"] = #""accounts""#
                try node.launch()
                try waitUntil("it lets the account in") {
                    (try? node.connect().run(".auth u right").error == nil) ?? false
                }
                let before = node.memory
                let piece = [UInt8](repeating: 0x78, count: 1 << 20)
                let clients = try (0..<100).map { number in
                    let client = try node.connect(timeout: 10)
                    if number % 2 == 0 { try client.send(".sql \(15 << 20)\n") }
                    for _ in 0..<4 { try client.send(piece) }
                    return client
                }
                for client in clients { #expect(try client.reply().error?.code == "LINE-TOO-LONG") }
                #expect(node.memory - before < 64 << 20, "grown by \((node.memory - before) >> 20) MB")
                let client = try node.connect()
                let long = String(repeating: "y", count: 1 << 20)
                try client.send(".auth u right\nSELECT LENGTH('\(long)')\n")
                #expect(try client.reply().error == nil)
                #expect(try client.reply().rows == [["\(1 << 20)"]])
            }
        }

        @Test func `who does not log in holds a quarter of the places at most, and not for long`() throws {
            try Cluster.withAccounts(slaves: 0, ["limits": #"{"connectionsMax": 40}"#], making: []) { cluster in
                let node = cluster.master
                let known = try node.login("boss")
                let silent = try (0..<15).map { _ in try node.connect(timeout: 20) }
                for client in silent[..<5] { #expect(try client.reply().error?.code == "TOO-MANY-CONNECTIONS") }
                #expect(try known.value("SELECT 1") == "1")
                #expect(try node.login("boss").value("SELECT 1") == "1")
                let asking = try node.connect()
                let dripping = try node.connect()
                try waitUntil("talking keeps no stranger in", within: 20) {
                    try? dripping.send(" ")
                    return (try? asking.run(".ping").error != nil) ?? true
                }
                #expect(try dripping.reply().error?.code == "IDLE-TIMEOUT")
                #expect(try known.value("SELECT 1") == "1")
            }
        }

        @Test func `who only begins like a node gets no place beyond the clients'`() throws {
            try Cluster.run(slaves: 0, ["limits": #"{"connectionsMax": 16}"#]) { cluster in
                var held: [Client] = []
                try waitUntil("all places are taken") {
                    let client = try cluster.master.connect()
                    if (try? client.run(".ping").error == nil) ?? false { held.append(client) }
                    return held.count == 16
                }
                let stranger = try cluster.master.connect()
                #expect(try stranger.run(".link x").error != nil)
                #expect(throws: ClientError.self) { try stranger.run("SELECT 1") }
                for client in held { try client.ok(".ping") }
            }
        }

        @Test func `the slave's database reaches its journal while others hold connections to it`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let slave = cluster.slave(1)
                let status = try slave.root("SHOW SLAVE STATUS").split(
                    separator: "\t",
                    omittingEmptySubsequences: false
                )
                let port = try #require(UInt16(status[3]), "\(status)")
                let holders = try (0..<60).map { _ in try Client(port: port, timeout: 10) }
                try slave.root("STOP SLAVE; START SLAVE")
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try waitUntil("it is applied", within: 20) { try slave.root("SHOW DATABASES LIKE 'd'") == "d" }
                try waitUntil("the others are gone") { holders.allSatisfy { $0.isClosedByPeer } }
            }
        }
    }
}

import ClusterHarness
import Glibc
import Testing
import TextProtocol

extension LongTier {
    /// Every limit holds, is told in words, and hurts only who meets it.
    @Suite struct LimitTests {
        @Test func `limits of requests, clients and time`() throws {
            let settings = [
                "limits": #"{"lineBytes": 2048, "connectionsMax": 5, "idleMs": 1500, "statementMs": 700}"#,
                "pool": #"{"connectionsMax": 2}"#,
            ]
            try Cluster.run(slaves: 0, settings) { cluster in
                let client = try cluster.master.connect()
                try client.refused("LINE-TOO-LONG", "SELECT '\(String(repeating: "x", count: 5000))'")
                #expect(try client.value("SELECT 1") == "1", "the connection goes on")
                var reply = Reply()
                let took = try timed { reply = try client.run("SELECT SLEEP(20)") }
                #expect(took > .milliseconds(500) && reply.rows != [["0"]], "a sleep that is not interrupted gives 0")
                var others: [Client] = []
                for _ in 0..<4 { others.append(try cluster.master.connect()) }
                for other in others { try other.ok(".ping") }
                #expect(try cluster.master.connect().reply().error?.code == "TOO-MANY-CONNECTIONS")
                others = []
                #expect(try client.reply().error?.code == "IDLE-TIMEOUT")
                #expect(throws: ClientError.closed) { try client.reply() }
            }
        }

        @Test func `a node without descriptors turns new clients away in words, and takes them again later`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let first = try cluster.master.connect()
                #expect(try first.value("SELECT 1") == "1")
                let limit = "$(($(ls /proc/\(cluster.master.pid)/fd | wc -l) + 30))"
                #expect(Processes.shell("prlimit --pid \(cluster.master.pid) --nofile=\(limit)").code == 0)
                var taken: [Client] = []
                var refusals: [String] = []
                for _ in 0..<80 {
                    let client = try cluster.master.connect()
                    // Whoever is turned away may find the connection closed before its request is read.
                    guard let reply = try? client.run(".ping") else { continue }
                    if let error = reply.error { refusals.append(error.code) } else { taken.append(client) }
                }
                #expect(taken.count > 10 && taken.count < 40, "\(taken.count) taken")
                #expect(!refusals.isEmpty && Set(refusals) == ["TOO-MANY-CONNECTIONS"], "\(refusals)")
                for client in taken + [first] { try client.ok(".ping") }
                #expect(cluster.master.logs("no descriptor left for new clients"))
                for client in taken { client.close() }
                try waitUntil("a new client is taken") { (try? cluster.master.connect().run("SELECT 2"))?.error == nil }
            }
        }

        @Test func `a slave joins a master that has no descriptor left for clients, which says so`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let master = cluster.master
                let slave = cluster.slave(1)
                let asked = try master.connect()
                try slave.stop()
                #expect(Processes.shell("prlimit --pid \(master.pid) --nofile=128:128").code == 0)
                let clients = try (0..<150).map { _ in try master.connect(timeout: 5) }
                let codes = clients.map { (try? $0.run(".ping"))?.error?.code }
                #expect(codes.contains("TOO-MANY-CONNECTIONS"), "\(codes)")
                #expect(try asked.ok(".status").rows.last?.last??.contains("no descriptor left") == true)
                try slave.launch()
                try waitUntil("the slave follows") { (try? slave.status("link").hasPrefix("receiving")) ?? false }
                try asked.ok("CREATE DATABASE d")
                try waitUntil("it gets what is written") { slave.mariadb("SHOW DATABASES LIKE 'd'").output == "d" }
                for client in clients { client.close() }
                try waitUntil("all is well again", within: 40) {
                    (try? master.status("health").hasPrefix("All is well")) ?? false
                }
            }
        }

        @Test func `a database that takes no more connections is told of`() throws {
            try Cluster.run(slaves: 0, ["pool": #"{"connectionsMax": 2}"#]) { cluster in
                let most = try #require(Int(try cluster.master.root("SELECT @@max_connections")))
                let held = (0..<most + 20).map { _ in Self.knock(cluster.master.socket) }
                defer { for descriptor in held { close(descriptor) } }
                try waitUntil("it is told") {
                    close(Self.knock(cluster.master.socket))
                    return try cluster.master.status("health").contains("max_connections")
                }
            }
        }

        /// A connection to the database that never logs in.
        private static func knock(_ path: String) -> Int32 {
            let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
            var address = sockaddr_un()
            address.sun_family = sa_family_t(AF_UNIX)
            withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8.prefix($0.count - 1)) }
            _ = withUnsafePointer(to: &address) {
                $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                    connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
                }
            }
            return descriptor
        }

        @Test func `requests that never end take no more memory than all clients may, and small ones are served`()
            throws
        {
            try Cluster.run(slaves: 0, ["limits": #"{"lineBytes": 4194304, "allRequestBytes": 33554432}"#]) { cluster in
                let node = cluster.master
                let before = node.memory
                let piece = [UInt8](repeating: 0x78, count: 1_300_000)
                let clients = try (0..<200).map { number in
                    let client = try node.connect(timeout: 20)
                    // A close ends a line, which is then classified. A debug build needs seconds for so long a word.
                    try client.send(number % 2 == 0 ? ".sql 4000000\n" : "DO '")
                    for _ in 0..<3 { try client.send(piece) }
                    return client
                }
                #expect(node.memory - before < 150 << 20, "grown by \((node.memory - before) >> 20) MB")
                // Which requests are refused depends on the order in which the node reads them.
                let lines = stride(from: 1, to: clients.count, by: 2).map { clients[$0] }
                let refused = try waitFor("a refusal") { lines.last { $0.unreadBytes > 0 } }
                #expect(try refused.reply().error?.code == "MEMORY-LIMIT")
                #expect(try node.connect().value("SELECT 1") == "1")
                #expect(try node.status("health").contains("limits.allRequestBytes"))
                // The rest of it is skipped, and the connection goes on.
                try refused.send("\nSELECT 2\n")
                #expect(try refused.reply().rows == [["2"]])
                for client in clients where client !== refused { client.close() }
                let long = String(repeating: "y", count: 4_000_000)
                try waitUntil("a long one is served again") {
                    try refused.run("SELECT LENGTH('\(long)')").rows == [["4000000"]]
                }
            }
        }

        @Test func `a large row holds up nobody`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let reader = try cluster.master.connect()
                let other = try cluster.master.connect()
                let columns = 3
                let values = (0..<columns).map { "REPEAT('\($0)2345\\n', 2500000)" }
                for format in ["tsv", "json"] {
                    try reader.send(".format \(format)\n")
                    _ = try reader.line()
                    try reader.ask("SELECT \(values.joined(separator: ", "))")
                    var longest = Duration.zero
                    // The columns' names come first.
                    while reader.unreadBytes < 10_000 { longest = max(longest, try timed { try other.ok(".ping") }) }
                    // Each value's line breaks are written in two bytes.
                    for _ in 0..<columns * 17 {
                        try reader.discard(1_000_000)
                        longest = max(longest, try timed { try other.ok(".ping") })
                    }
                    // As one piece the row took more than 15 s here, unoptimized.
                    #expect(longest < .seconds(4), "\(format)")
                    var end = ""
                    while !end.contains("rows") || !end.hasSuffix("\n") {
                        end = String((end + String(decoding: try reader.bytes(), as: UTF8.self)).suffix(100))
                    }
                }
                try reader.send(".format tsv\n")
                _ = try reader.line()
                #expect(try reader.value("SELECT 1") == "1")
            }
        }

        @Test func `replies that nobody reads have a limit together, and all are read to their ends later`() throws {
            try Cluster.run(slaves: 0, ["limits": #"{"outputBufferBytes": 16777216, "allOutputBytes": 8388608}"#]) {
                cluster in
                let node = cluster.master
                let before = node.memory
                let clients = try (0..<8).map { _ in
                    let client = try node.connect()
                    try client.ask("SELECT REPEAT('x', 8000000)")
                    return client
                }
                try waitUntil("it is told") { try node.status("health").contains("limits.allOutputBytes") }
                #expect(try node.connect().value("SELECT 1") == "1")
                let grown = node.memory - before
                #expect(grown < 40 << 20, "grown by \(grown >> 20) MB")
                for client in clients { #expect(try client.reply().rows.first?.first??.utf8.count == 8_000_000) }
                #expect(try clients[0].run("SELECT REPEAT('x', 8000000)").rows.count == 1)
            }
        }

        @Test func `a pool in use is told, and free again later`() throws {
            try Cluster.run(slaves: 0, ["pool": #"{"connectionsMax": 2}"#]) { cluster in
                let holders = try (0..<2).map { _ in try cluster.master.connect() }
                for holder in holders { try holder.ok("BEGIN") }
                try cluster.master.connect().refused("POOL-EXHAUSTED", "SELECT 1")
                #expect(try holders[0].value("SELECT 2") == "2")
                try holders[1].ok("COMMIT")
                #expect(try cluster.master.connect().value("SELECT 3") == "3")
            }
        }

        @Test func `an account that takes all the connections it can leaves some for the others`() throws {
            let accounts = ["greedy", "other", "third"].map { "CREATE USER \($0)@localhost IDENTIFIED BY 'p'" }
            try Cluster.withAccounts(slaves: 0, ["pool": #"{"connectionsMax": 10}"#], making: accounts) { cluster in
                let clients = try (0..<12).map { _ in try cluster.master.login("greedy") }
                for client in clients { try client.ask("BEGIN") }
                for name in ["other", "third"] {
                    let client = try cluster.master.login(name)
                    // The greedy account never lets go, so a client that had to wait for it would get an error.
                    try client.ok("BEGIN")
                }
                let replies = try clients.map { try $0.reply() }
                #expect(replies.filter { $0.error == nil }.count == 8)
                for reply in replies where reply.error != nil {
                    #expect(
                        reply.explanation.hasPrefix("POOL-EXHAUSTED 08004 this account has 8 of"),
                        "\(reply.explanation)"
                    )
                }
            }
        }

        @Test func `2,000 idle clients cost little`() throws {
            try Cluster.run(slaves: 0, master: ["pool": #"{"connectionsMax": 64}"#]) { cluster in
                let before = cluster.master.memory
                var clients: [Client] = []
                for _ in 0..<2000 { clients.append(try cluster.master.connect()) }
                for client in clients { try client.ok(".ping") }
                for client in clients.prefix(200) { #expect(try client.value("SELECT 1") == "1") }
                let grown = cluster.master.memory - before
                #expect(grown < 40 << 20, "grown by \(grown >> 20) MB")
                let connections = try #require(
                    Int(
                        try clients[0].value(
                            "SELECT COUNT(*) FROM information_schema.processlist WHERE user = 'ddbnode_client'"
                        ) ?? ""
                    )
                )
                #expect(connections <= 64)
            }
        }

        @Test func `64 MB of rows come whole, and a client that does not read holds up nobody`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let lazy = try cluster.master.connect()
                try lazy.ok("CREATE DATABASE d")
                try lazy.ok("USE d")
                let sql = "SELECT seq, REPEAT('x', 1024) FROM seq_1_to_65536"
                let before = cluster.master.memory
                try lazy.ask(sql)
                let other = try cluster.master.connect()
                try waitUntil("the node waits for the client") {
                    try other.value("SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE 'SELECT seq%'")
                        == "1"
                }
                for number in 0..<200 {
                    #expect(try other.value("SELECT \(number)") == "\(number)")
                }
                let grown = cluster.master.memory - before
                #expect(grown < 32 << 20, "grown by \(grown >> 20) MB")
                guard case .columns(_) = try lazy.event() else { throw NotInTime(description: "no columns") }
                var rows = 0
                while case .row(let values) = try lazy.event() {
                    rows += 1
                    guard values[1]?.count == 1024 else { throw NotInTime(description: "row \(rows) is not whole") }
                }
                #expect(rows == 65536)
                #expect(cluster.master.memory - before < 48 << 20)
            }
        }
    }
}

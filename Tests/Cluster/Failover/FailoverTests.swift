import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// Nodes that choose their master by themselves.
    @Suite struct FailoverTests {
        private static let automatic = ["failover": #"{"mode": "automatic", "clientWaitMs": 20000}"#]

        /// A master without the others does not give up while it is looked at.
        private static let patient = [
            "failover": #"{"mode": "automatic", "electionTimeoutMs": 3000, "clientWaitMs": 20000}"#
        ]

        private func run(_ settings: [String: String] = [:], _ body: (Cluster) throws -> Void) throws {
            try Cluster.run(Self.automatic.merging(settings) { $1 }) { cluster in
                try waitUntil("all vote") { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                try cluster.waitForSlaves()
                try body(cluster)
            }
        }

        /// All three are back: one is master, the others follow it, all is the same everywhere.
        private func requireWhole(_ cluster: Cluster) throws {
            let master = try cluster.waitForLeader()
            for node in cluster.nodes where node !== master {
                try waitUntil("\(node.name) follows") {
                    try node.status("link").hasPrefix("receiving") && node.status("applied") == master.status("applied")
                }
            }
            try cluster.requireSameEverywhere()
        }

        @Test func `another node takes over, and its clients notice nothing`() throws {
            try run { cluster in
                let old = cluster.master
                let clients = try cluster.slaves.map { try $0.connect() }
                for (number, client) in clients.enumerated() { try client.ok("INSERT INTO d.t VALUES (\(number))") }
                old.kill()
                for (number, client) in clients.enumerated() {
                    try client.ok("INSERT INTO d.t VALUES (\(10 + number))")
                }
                let new = try cluster.waitForLeader()
                #expect(new !== old)
                #expect(try new.connect().ok(".role").word("epoch") == "2")
                try old.launch()
                try old.waitUntilServing()
                #expect(try old.connect().ok(".role").word("role") == "slave")
                try requireWhole(cluster)
                #expect(try old.connect().rows("SELECT v FROM d.t ORDER BY v") == ["0", "1", "10", "11"])
                #expect(try old.connect().value("SELECT GROUP_CONCAT(epoch) FROM ddbnode.epochs") == "2")
            }
        }

        @Test func `what a master alone may do waits while there is none`() throws {
            try run { cluster in
                let alone = cluster.slave(1)
                let client = try cluster.slave(1).connect()
                try cluster.slave(2).hold()
                cluster.master.kill()
                try waitUntil("nobody is master") { try client.ok(".role").word("master") == "-" }
                try client.send("CREATE DATABASE later\n")
                cluster.slave(2).signal(SIGCONT)
                let error = try client.reply().error
                let isMaster = try cluster.waitForLeader() === alone
                #expect(
                    isMaster ? error == nil : error?.message.contains("send it to the master at") ?? false,
                    "\(error?.message ?? "-")"
                )
            }
        }

        @Test func `the death of the master's database alone changes the master`() throws {
            try run { cluster in
                let client = try cluster.slave(1).connect()
                for round in 0..<3 {
                    let old = try cluster.waitForLeader()
                    try old.killDatabase()
                    try waitUntil("another leads") { try cluster.waitForLeader() !== old }
                    try client.ok("INSERT INTO d.t VALUES (\(round))")
                    try requireWhole(cluster)
                }
            }
        }

        @Test func `what a dead master wrote and nobody else has is taken back, and kept for a look`() throws {
            try run(Self.patient) { cluster in
                let old = cluster.master
                for slave in cluster.slaves { slave.kill() }
                let writers = try (1...2).map { _ in try old.connect() }
                for (number, writer) in writers.enumerated() { try writer.send("INSERT INTO d.t VALUES (\(number))\n") }
                try waitUntil("they wait") { try old.root("SELECT @@gtid_binlog_pos").hasSuffix("-4") }
                old.kill()
                for slave in cluster.slaves { try slave.launch() }
                for slave in cluster.slaves { try slave.waitUntilServing() }
                try cluster.slave(1).connect().ok("INSERT INTO d.t VALUES (10)")
                try old.launch()
                try old.waitUntilServing()
                try requireWhole(cluster)
                for node in cluster.nodes {
                    #expect(try node.connect().rows("SELECT v FROM d.t") == ["10"], "\(node.name)")
                }
                #expect(old.logs("transactions=2"), "\(old.logText)")
                let saved = Processes.shell("mariadb-binlog \(old.data)/cut-off/*.binlog | grep -c 'GTID 0-1-[34] '")
                #expect(saved.output == "2\n", "\(saved.output)")
            }
        }

        @Test func `a definition that nobody else has can't be taken back: the node is built again`() throws {
            try run(Self.patient) { cluster in
                let old = cluster.master
                for slave in cluster.slaves { slave.kill() }
                try old.connect().send("CREATE TABLE d.lost (a INT)\n")
                try waitUntil("it waits") { try old.root("SELECT @@gtid_binlog_pos").hasSuffix("-3") }
                old.kill()
                for slave in cluster.slaves { try slave.launch() }
                for slave in cluster.slaves { try slave.waitUntilServing() }
                try cluster.slave(1).connect().ok("INSERT INTO d.t VALUES (1)")
                try old.launch()
                try old.waitUntilServing(within: 90)
                try requireWhole(cluster)
                try old.connect().refused("1146", "SELECT * FROM d.lost")
                #expect(old.logs("built again from a snapshot"))
                let kept = Processes.shell(
                    "mariadb-binlog \(old.data)/cut-off/replaced-*/binlog.* | grep -c 'CREATE TABLE d.lost'"
                )
                #expect(kept.output == "1\n", "\(kept.output)")
            }
        }

        @Test func `a master that is cut off stops serving, and its writes are not seen`() throws {
            try run(["failover": #"{"mode": "automatic", "clientWaitMs": 2000}"#]) { cluster in
                let old = cluster.master
                let reader = try old.connect()
                for slave in cluster.slaves { try slave.hold() }
                try waitUntil("it is no master any more") { try reader.ok(".role").word("role") != "master" }
                #expect(try reader.run("INSERT INTO d.t VALUES (1)").error != nil)
                for slave in cluster.slaves { slave.signal(SIGCONT) }
                try requireWhole(cluster)
                try reader.ok("INSERT INTO d.t VALUES (2)")
                try requireWhole(cluster)
            }
        }

        @Test func `a master that is cut off answers no read after its lease, although it is still in office`() throws {
            let settings = [
                "failover": #"{"mode": "automatic", "electionTimeoutMs": 6000, "clientWaitMs": 0}"#,
                "replication": #"{"heartbeatMs": 200}"#,
            ]
            try run(settings) { cluster in
                let reader = try cluster.master.connect()
                #expect(try reader.value("SELECT COUNT(*) FROM d.t") == "0")
                for slave in cluster.slaves { try slave.hold() }
                defer { for slave in cluster.slaves { slave.signal(SIGCONT) } }
                // The lease lasts two thirds of the election timeout, and the master steps down after all of it.
                sleep(4)
                let isAnswered = try reader.run("SELECT COUNT(*) FROM d.t").error == nil
                let isMaster = try reader.ok(".role").word("role") == "master"
                #expect(!(isAnswered && isMaster), "the master has answered without a lease")
            }
        }

        @Test func `a master that stood still for a while finds another in its place`() throws {
            try run { cluster in
                let old = cluster.master
                let waiting = try old.connect()
                try old.hold()
                let client = try cluster.slave(1).connect()
                try client.ok("INSERT INTO d.t VALUES (1)")
                old.signal(SIGCONT)
                try waitUntil("it follows") { try old.connect().ok(".role").word("role") == "slave" }
                try waiting.ok("INSERT INTO d.t VALUES (2)")
                try requireWhole(cluster)
                #expect(try old.connect().rows("SELECT v FROM d.t ORDER BY v") == ["1", "2"])
            }
        }

        @Test func `after the end of all at once all is there`() throws {
            try run { cluster in
                let client = try cluster.master.connect()
                for value in 1...20 { try client.ok("INSERT INTO d.t VALUES (\(value))") }
                for node in cluster.nodes { node.kill() }
                for node in cluster.nodes { try node.launch() }
                for node in cluster.nodes { try node.waitUntilServing() }
                try cluster.slave(1).connect().ok("INSERT INTO d.t VALUES (21)")
                try requireWhole(cluster)
                #expect(try cluster.slave(2).connect().value("SELECT COUNT(*) FROM d.t") == "21")
                for node in cluster.nodes { try node.stop() }
                for node in cluster.nodes { try node.launch() }
                for node in cluster.nodes { try node.waitUntilServing() }
                try cluster.slave(1).connect().ok("INSERT INTO d.t VALUES (22)")
                try requireWhole(cluster)
            }
        }

        @Test func `a change of master is asked for, and no client sees an error`() throws {
            try run { cluster in
                let load = try cluster.nodes.enumerated().map { number, node in
                    try Writer(node, from: (number + 1) * 100_000)
                }
                let json = try cluster.slave(1).connect()
                try json.send(".format json\n")
                #expect(try json.line().contains("json"))
                for round in 0..<4 {
                    let old = try cluster.waitForLeader()
                    // On its way while the master changes.
                    for value in 0..<20 { try json.send("INSERT INTO d.t VALUES (\(round * 20 + value))\n") }
                    let reply = try old.connect().ok(".switchover")
                    for _ in 0..<20 {
                        let line = try json.line()
                        #expect(!line.contains("error"), "\(line)")
                    }
                    #expect(reply.word("took_ms").flatMap { Int($0) } != nil)
                    try waitUntil("another leads") { try cluster.waitForLeader() !== old }
                    try waitUntil("all follow") {
                        try cluster.nodes.allSatisfy { try $0.connect().ok(".role").word("master") != "-" }
                    }
                }
                for writer in load { #expect(try writer.end() > 0) }
                try requireWhole(cluster)
                let written = load.map(\.acknowledged).reduce(80, +)
                #expect(try cluster.slave(1).connect().value("SELECT COUNT(*) FROM d.t") == "\(written)")
            }
        }

        @Test func `clients log in while the master changes`() throws {
            try Cluster.withAccounts(slaves: 2, Self.automatic, making: []) { cluster in
                let old = try waitFor("a master") {
                    try cluster.nodes.first { try $0.login("boss").ok(".role").word("role") == "master" }
                }
                let operators = try old.login("boss")
                let logins = Background { [port = old.port] in
                    for _ in 0..<200 {
                        try Client(port: port, timeout: 30).ok(".auth boss p")
                        usleep(5000)
                    }
                }
                try operators.ok(".switchover")
                try logins.value()
            }
        }

        /// As drivers of Python have it.
        @Test func `with autocommit off a session goes on between its transactions`() throws {
            try run { cluster in
                let clients = try cluster.nodes.map { try $0.connect() }
                for client in clients { try client.ok("SET autocommit=0") }
                try clients[0].ok("SET SESSION group_concat_max_len = 5555")
                var value = 0
                for round in 0..<6 {
                    for client in clients {
                        value += 1
                        try client.ok("INSERT INTO d.t VALUES (\(value))")
                        try client.ok("COMMIT")
                    }
                    try cluster.waitForLeader().connect().ok(".switchover")
                    for client in clients {
                        #expect(try client.value("SELECT @@autocommit") == "0", "round \(round)")
                        try client.ok("INSERT INTO d.t VALUES (\(1000 + value))")
                        try client.ok("ROLLBACK")
                    }
                    #expect(try clients[0].value("SELECT @@group_concat_max_len") == "5555")
                    for client in clients { try client.ok("COMMIT") }
                }
                try clients[1].ok("SET autocommit=1")
                try cluster.waitForLeader().connect().ok(".switchover")
                #expect(try clients[1].value("SELECT @@autocommit") == "1")
                #expect(try cluster.waitForLeader().connect().value("SELECT COUNT(*) FROM d.t") == "\(value)")
            }
        }

        @Test func `sessions keep their settings over a change of master, and transactions with ids begin after it`()
            throws
        {
            try run { cluster in
                let setters = try cluster.nodes.map { try $0.connect() }
                let beginners = try cluster.nodes.map { try $0.connect() }
                for setter in setters {
                    try setter.ok("SET SESSION group_concat_max_len = 5555, sql_mode = 'ANSI_QUOTES'")
                    try setter.ok("SET NAMES latin1")
                }
                var value = 0
                for _ in 0..<4 {
                    let old = try cluster.waitForLeader()
                    let asker = try old.connect()
                    try asker.ask(".switchover")
                    // Again and again, so that some come at each moment of it.
                    while asker.unreadBytes <= 0 {
                        for client in setters + beginners {
                            value += 1
                            try client.ok("INSERT INTO d.t VALUES (\(value))")
                        }
                        for client in beginners {
                            value += 1
                            for sql in [".id change-\(value)", "BEGIN", "INSERT INTO d.t VALUES (\(value))", "COMMIT"] {
                                try client.ok(sql)
                            }
                        }
                    }
                    #expect(try asker.reply().error == nil)
                    for setter in setters {
                        #expect(
                            try setter.rows(
                                "SELECT @@group_concat_max_len, @@character_set_client FROM \"d\".\"t\" LIMIT 1"
                            ) == ["5555|latin1"]
                        )
                    }
                }
                #expect(try cluster.waitForLeader().connect().value("SELECT COUNT(*) FROM d.t") == "\(value)")
            }
        }

        @Test func `a change of master waits for transactions, and not for ever`() throws {
            try run(["failover": #"{"mode": "automatic", "clientWaitMs": 2000}"#]) { cluster in
                let client = try cluster.master.connect()
                try client.ok("BEGIN")
                try client.ok("INSERT INTO d.t VALUES (1)")
                let words = try cluster.master.connect().refused("NOT-READY", ".switchover")
                #expect(words.contains("1 transactions or writes stayed open"), "\(words)")
                // Whoever forgot it can be ended.
                #expect(words.contains("INSERT INTO"), "\(words)")
                let connection = try #require(words.firstMatch(of: /session (\d+)/)).1
                #expect(
                    Processes.shell("\(NodeProcess.binary) console \(cluster.master.data) -e 'KILL \(connection)'").code
                        == 0
                )
                // One that has only read is not waited for.
                let reader = try cluster.master.connect()
                try reader.ok("SET autocommit=0")
                try reader.ok("SELECT COUNT(*) FROM d.t")
                #expect(try cluster.master.connect().ok(".switchover 2").word("master") == "2")
                #expect(throws: (any Error).self) { try client.run("COMMIT") }
                try reader.refused("CONNECTION-LOST", "SELECT COUNT(*) FROM d.t")
                for sql in ["ROLLBACK", "SELECT COUNT(*) FROM d.t", "ROLLBACK"] { try reader.ok(sql) }
                try waitUntil("it is a slave") { try cluster.master.connect().ok(".role").word("role") == "slave" }
                // It is refused until that one follows.
                try waitUntil("the old one is chosen") {
                    try cluster.slave(1).connect().run(".switchover 1").word("master") == "1"
                }
                try waitUntil("it is master again") {
                    try cluster.master.connect().ok(".role").word("role") == "master"
                }
                try cluster.slave(1).connect().refused("NOT-MASTER", ".switchover")
                try cluster.master.connect().refused("UNKNOWN-NODE", ".switchover 9")
                try waitUntil("another one is chosen") {
                    try cluster.master.connect().run(".switchover 3").word("master") == "3"
                }
                try requireWhole(cluster)
            }
        }
    }
}

import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// A node's own user and root, who reach it by its data folder.
    @Suite struct DataDirectoryConsoleTests {
        /// What the program prints for these statements.
        private func console(_ node: NodeProcess, _ statements: String...) -> Processes.Ended {
            let explanation = statements.map { "-e " + Processes.quoted($0) }.joined(separator: " ")
            return Processes.shell(
                "\(Processes.quoted(NodeProcess.binary)) console \(Processes.quoted(node.data)) \(explanation)"
            )
        }

        @Test
        func
            `a node without its majority, whose database is down and knows no account, is operated by its data folder`()
            throws
        {
            try Cluster.withAccounts(slaves: 2, ["failover": #"{"mode": "automatic"}"#], making: []) { cluster in
                let master = try waitFor("one leads") { () -> NodeProcess? in
                    try cluster.nodes.first { try $0.login("boss").ok(".role").fields["role"] == "master" }
                }
                try waitUntil("all vote") { try master.status(of: "boss", "members") == "1=voter 2=voter 3=voter" }
                for node in cluster.nodes where node !== master { node.kill() }
                try waitUntil("nobody can log in") {
                    try master.connect().run(".auth boss p").error?.code == "DATABASE-DOWN"
                }
                #expect(try master.connect().run(".status").error?.code == "AUTH-REQUIRED")
                let status = console(master, ".status", ".nodes", ".role")
                #expect(
                    status.code == 0 && status.output.contains("health\t") && status.output.contains("role=candidate"),
                    "\(status.output)"
                )
                let promoted = console(master, ".promote force")
                #expect(promoted.code == 0 && promoted.output.contains("OK master="), "\(promoted.output)")
                try waitUntil("it serves") { try master.connect().run(".auth boss p").error == nil }
            }
        }

        @Test func `the first account is made by the data folder, which is closed to everybody else`() throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let master = try cluster.add("master", ["authentication": #""accounts""#])
            try master.launch()
            try waitUntil("it serves") { console(master, "SELECT 1").code == 0 }
            #expect(Processes.shell("stat -c %a \(master.data)/node.sock").output == "600\n")
            let made = console(
                master,
                "CREATE USER app@localhost IDENTIFIED BY 'p'",
                "GRANT ALL ON shop.* TO app@localhost",
                "CREATE DATABASE shop"
            )
            #expect(made.code == 0, "\(made.output)")
            try master.login("app").ok("CREATE TABLE shop.t (a INT)")
            try master.connect().refused("AUTH-REQUIRED", "SELECT 1")
            try master.connect().refused("AUTH-REQUIRED", ".switchover")
            // Every right can be handed on there, also the operators'.
            try master.login("app").refused("ADMIN-REFUSED", ".switchover")
            let granted = console(master, "GRANT REPLICATION MASTER ADMIN ON *.* TO app@localhost")
            #expect(granted.code == 0, "\(granted.output)")
            try master.login("app").refused("UNKNOWN-NODE", ".switchover")
        }

        @Test func `a dump is loaded by any node, which goes on to the master`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let client = try cluster.master.connect()
                for sql in [
                    "CREATE DATABASE shop", "CREATE TABLE shop.t (a INT PRIMARY KEY, b TEXT)",
                    "INSERT INTO shop.t VALUES (1, 'it''s; \\\\')",
                ] {
                    try client.ok(sql)
                }
                let dump = "mariadb-dump --no-defaults --socket=\(cluster.master.socket) -uroot --databases shop"
                let console = "\(NodeProcess.binary) console 127.0.0.1:\(cluster.slave(1).port)"
                let refused = Processes.shell("\(dump) | \(console)")
                #expect(refused.code == 1 && refused.output.contains("send it to the master"), "\(refused.output)")
                let loaded = Processes.shell("\(dump) | \(console) --on-master")
                #expect(loaded.code == 0, "\(loaded.output)")
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `what somebody writes to a slave's database past its node is told, and replaced by a copy`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let slave = cluster.slave(1)
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (a INT PRIMARY KEY)")
                try cluster.waitForSlaves()
                try waitUntil("it was looked at") { try slave.status("health").hasPrefix("All is well") }
                // More than once: what was there at the node's first look it takes for older.
                var value = 0
                try waitUntil("it is told") {
                    value += 1
                    _ = slave.mariadb("INSERT INTO d.t VALUES (\(value))")
                    return slave.logText.contains("somebody wrote to this slave's database past its node")
                }
                // Without a write of the master's, which could not be applied.
                try waitUntil("it is gone", within: 60) { slave.mariadb("SELECT COUNT(*) FROM d.t").output == "0" }
                try slave.waitUntilServing()
                try client.ok("INSERT INTO d.t VALUES (1), (2)")
                try cluster.requireSameEverywhere()
            }
        }
    }
}

import ClusterHarness
import Testing

extension LongTier {
    /// Databases that hold data before they belong to a cluster, or more of it than a small test has.
    @Suite struct ExistingDataTests {
        private let shop =
            """
            CREATE DATABASE d; CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY); INSERT INTO d.t VALUES (1), (2), \
            (3)
            """

        /// Gives the node the files of a server that ran by itself.
        private func adopt(_ node: NodeProcess, in cluster: Cluster, _ options: [String]) throws {
            let server = try ExternalServer(cluster, "former-\(node.name)", options)
            try server.root("DROP DATABASE ddbnode; \(shop); SHUTDOWN")
            let files = "\(cluster.root)/former-\(node.name)/mariadb"
            try waitUntil("the server stops") { Files.text("\(files)/mariadb.pid") == nil }
            #expect(
                Processes.shell(
                    "rm -r \(node.data)/mariadb \(files)/ddbnode.log-origin && mv \(files) \(node.data)/mariadb"
                ).code == 0
            )
        }

        @Test(arguments: [[], ["--log-bin=binlog", "--server-id=1001"]])
        func `slaves get an adopted database by snapshot before they vote`(options: [String]) throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            for name in ["master", "slave1", "slave2"] {
                try cluster.add(name, ["failover": #"{"mode": "automatic"}"#])
            }
            try adopt(cluster.master, in: cluster, options)
            for node in cluster.nodes { try node.launch() }
            try cluster.master.waitUntilServing()
            try waitUntil("all vote", within: 120) { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
            try cluster.master.connect().ok("INSERT INTO d.t VALUES (4)")
            cluster.master.kill()
            let next = try cluster.waitForLeader()
            #expect(try next.connect().value("SELECT COUNT(*) FROM d.t") == "4")
        }

        @Test func `a slave refuses to replace tables, and a node refuses a MariaDB data directory`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let slave = try cluster.add("slave")
                try adopt(slave, in: cluster, [])
                try slave.launch()
                #expect(try slave.waitForEnd() == 1 && slave.logs("holds tables that did not come from this cluster"))
                try slave.launch(["--data", "\(slave.data)/mariadb"])
                #expect(try slave.waitForEnd() == 2 && slave.logs("is a MariaDB data directory"))
            }
        }

        @Test(arguments: [77, 1001]) func `slaves follow an external master whose sessions are older than its node`(
            serverID: Int
        ) throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let server = try ExternalServer(cluster, "db", ExternalServer.right + ["--server-id=\(serverID)"])
            try server.root("SET sql_log_bin=0; \(shop)")
            let application = try Driver(socket: server.socket, user: "ddbnode_admin", password: #"secret "of\ it"#)
            let master = try cluster.add("master", server.settings)
            let slave = try cluster.add("slave")
            for node in cluster.nodes {
                try node.launch()
                try node.waitUntilServing()
            }
            for round in 1...3 {
                for _ in 0..<3 {
                    try master.connect().ok("INSERT INTO d.t VALUES ()")
                    try application.run("INSERT INTO d.t VALUES ()")
                }
                try waitUntil("round \(round) arrives") {
                    try slave.connect().run("SELECT COUNT(*) FROM d.t").rows == [["\(3 + 6 * round)"]]
                }
                guard round < 3 else { break }
                try slave.stop()
                if round == 2 { Processes.shell("rm -r \(slave.data)/journal") }
                try slave.launch()
                try slave.waitUntilServing()
            }
            try waitUntil("all is well") { try slave.status("health").hasPrefix("All is well") }
            #expect(slave.logText.matches(of: /msg="receiving a snapshot" from/).count == 1)
        }

        @Test func `a private slave takes a physical snapshot although the first donor is external`() throws {
            try Cluster.run(slaves: 0) { cluster in
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY)", "INSERT INTO d.t VALUES (1)"]
                {
                    try cluster.master.connect().ok(sql)
                }
                try cluster.master.root("CREATE USER app@localhost")
                let server = try ExternalServer(cluster, "db", ExternalServer.right + ["--server-id=2"])
                let external = try cluster.add("external", server.settings)
                try external.launch()
                try external.waitUntilServing(within: 120)
                // The master also keeps the last 4 MB of its log in memory.
                try cluster.master.root(
                    "CREATE TABLE d.large SELECT seq, REPEAT('x', 60000) AS body FROM d.seq_1_to_100"
                )
                try cluster.waitForSlaves()
                try cluster.master.purgeBinlog()
                let slave = try cluster.add("slave")
                try slave.launch()
                try slave.waitUntilServing(within: 120)
                let masterLog = cluster.master.logText
                #expect(slave.logs("the snapshot is in use") && !masterLog.contains("kind=logical"))
                #expect(
                    try slave.root("SELECT (SELECT COUNT(*) FROM d.t), COUNT(*) FROM mysql.user WHERE user = 'app'")
                        == "1\t1"
                )
            }
        }

        @Test func `a node starts with an option that only check-config refuses`() throws {
            try Cluster.run(slaves: 0, ["database": #"{"options": {"init_connect": "SET NAMES utf8mb4"}}"#]) {
                cluster in
                try cluster.master.connect().ok("SELECT 1")
                #expect(cluster.master.logs("database.options.init_connect: a node reuses its database connections"))
            }
        }

        @Test func `the documented privileges are enough for an external master and slave`() throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let manual = repositoryRoot + "/Docs/ExistingDatabases.md"
            let grants = try #require(Files.text(manual)).matches(of: /(?m)^GRANT [^;`]* TO ddbnode@localhost[^;]*;/)
                .map { String($0.0) }
            try #require(grants.count == 2)
            let servers = try [1, 2].map {
                try ExternalServer(cluster, "db\($0)", ExternalServer.right + ["--server-id=9\($0)"])
            }
            for (name, server) in zip(["master", "slave"], servers) {
                try server.root(
                    """
                    SET sql_log_bin=0; DROP DATABASE ddbnode; CREATE USER ddbnode@localhost IDENTIFIED BY 'p'; \
                    \(grants.joined())
                    """
                )
                let node = try cluster.add(
                    name,
                    [
                        "database":
                            #"{"mode": "external", "socket": "\#(server.socket)", "user": "ddbnode", "password": "p"}"#
                    ]
                )
                try node.launch()
                try node.waitUntilServing()
            }
            try servers[0].root(shop)
            try waitUntil("the slave follows") {
                try cluster.slave(1).connect().run("SELECT COUNT(*) FROM d.t").rows == [["3"]]
            }
            try waitUntil("all is well") { try cluster.slave(1).status("health").hasPrefix("All is well") }
        }

        @Test func `a snapshot replaces 1,500 databases of an external slave`() throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let servers = try [1, 2].map {
                try ExternalServer(cluster, "db\($0)", ExternalServer.right + ["--server-id=\($0)"])
            }
            try servers[0].root("SET sql_log_bin=0; \(shop)")
            try servers[1].root(
                "SET sql_log_bin=0; " + (1...1500).map { "CREATE DATABASE e\($0)" }.joined(separator: ";")
            )
            for (name, server) in zip(["master", "slave"], servers) {
                let node = try cluster.add(name, server.settings)
                try node.launch()
                try node.waitUntilServing(within: 120)
            }
            #expect(try servers[1].root("SHOW DATABASES LIKE 'e%'; SELECT COUNT(*) FROM d.t") == "3")
        }

        @Test func `a slave that restarts gets the rows of 1,500 MEMORY tables again`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let client = try cluster.master.connect()
                let slave = cluster.slave(1)
                try client.ok("CREATE DATABASE d")
                for number in 1...1500 { try client.ok("CREATE TABLE d.m\(number) ENGINE=MEMORY SELECT 1 AS i") }
                try cluster.waitForSlaves()
                try slave.stop()
                try slave.launch()
                let filled = "SELECT SUM(TABLE_ROWS) FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'd'"
                try waitUntil("every table has its row", within: 120) { slave.mariadb(filled).output == "1500" }
            }
        }
    }
}

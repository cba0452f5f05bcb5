import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// A slave merges transactions and keeps them out of its binlog, until something needs that binlog.
    @Suite struct MergedApplyTests {
        private static let schema = [
            "CREATE TABLE counter (id INT PRIMARY KEY, n INT NOT NULL)", "INSERT INTO counter VALUES (1, 0)",
            // Without a key, a transaction that is applied twice goes unnoticed by the database.
            "CREATE TABLE entries (n INT)", "CREATE TABLE plain (n INT) ENGINE=MyISAM",
            "CREATE TABLE parent (id INT PRIMARY KEY)",
            """
            CREATE TABLE child (id INT PRIMARY KEY, parent INT, FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE \
            CASCADE)
            """,
        ]

        private func loop(_ range: ClosedRange<Int>, _ body: String) -> String {
            "BEGIN NOT ATOMIC FOR i IN \(range.lowerBound)..\(range.upperBound) DO \(body); END FOR; END"
        }

        private func waitUntilPartial(_ cluster: Cluster) throws {
            for slave in cluster.slaves {
                try waitUntil("\(slave.name) omits its binlog") { try slave.status("binlog.complete") == "no" }
            }
        }

        private func commitCount(_ node: NodeProcess) throws -> Int {
            try #require(
                Int(
                    try node.root(
                        "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'COM_COMMIT'"
                    )
                )
            )
        }

        @Test func `a backlog is applied in few commits, with the same result`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                try waitUntilPartial(cluster)
                let slave = cluster.slave(1)
                let driver = try Driver(cluster.master, database: "d")
                let before = try commitCount(slave)
                let logged = try slave.root("SELECT @@gtid_binlog_pos")
                try slave.holdDatabase()
                try driver.run(loop(1...500, "UPDATE counter SET n = n + 1; INSERT INTO entries VALUES (i)"))
                slave.signalDatabase(SIGCONT)
                try cluster.waitForSlaves()
                #expect(try (1..<300).contains(commitCount(slave) - before))
                #expect(try slave.root("SELECT @@gtid_binlog_pos") == logged)

                // Each of these ends a merge, or depends on the order within one.
                let mixed = """
                    INSERT INTO parent VALUES (i); INSERT INTO child VALUES (i, i); IF i % 3 = 0 THEN DELETE FROM \
                    parent WHERE id = i - 1; END IF; IF i % 7 = 0 THEN INSERT INTO plain VALUES (i); END IF; IF i % 11 \
                    = 0 THEN SET STATEMENT foreign_key_checks = 0 FOR INSERT INTO child VALUES (-i, -i); END IF; IF i \
                    % 50 = 0 THEN ALTER TABLE entries COMMENT 'again'; END IF; INSERT INTO entries VALUES (i)
                    """
                try slave.holdDatabase()
                try driver.run(loop(1...200, mixed))
                slave.signalDatabase(SIGCONT)
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a database that is killed during merges applies each transaction once`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                try waitUntilPartial(cluster)
                let slave = cluster.slave(1)
                let port = cluster.master.port
                for round in 1...3 {
                    let sql = loop(1...700, "UPDATE d.counter SET n = n + 1; INSERT INTO d.entries VALUES (i)")
                    let load = Background { try Client(port: port).run(sql).error == nil }
                    try waitUntil("it applies") {
                        Int(slave.mariadb("SELECT n FROM d.counter").output) ?? 0 > (round - 1) * 700 + 100
                    }
                    try slave.killDatabase()
                    #expect(try load.value())
                    try slave.waitUntilServing()
                }
                try cluster.requireSameEverywhere()
                #expect(try slave.root("SELECT COUNT(*) FROM d.entries") == "2100")
                #expect(try slave.status("rebuilds") == "0")
            }
        }

        @Test func `a failure inside a merge names the transaction that fails`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                try waitUntilPartial(cluster)
                let slave = cluster.slave(1)
                let client = try cluster.master.connect()
                try slave.root("SET sql_log_bin = 0; INSERT INTO d.parent VALUES (21)")
                try slave.holdDatabase()
                let gtids = try (1...30).map { try client.ok("INSERT INTO d.parent VALUES (\($0))").gtid }
                slave.signalDatabase(SIGCONT)
                try waitUntil("it is rebuilt", within: 90) { try slave.status("rebuilds") == "1" }
                let line = try waitFor("it logs the rebuild") {
                    slave.logText.split(separator: "\n").first { $0.contains("was rebuilt") }
                }
                #expect(line.contains(gtids[19] ?? "?"), "\(slave.logText)")
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a question about the binlog starts it at the applied position`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                try waitUntilPartial(cluster)
                let client = try cluster.master.connect()
                for (slave, question) in zip(
                    cluster.slaves,
                    ["SELECT @@gtid_binlog_pos", "SHOW GLOBAL VARIABLES LIKE 'gtid\\_binlog\\_pos'"]
                ) {
                    for _ in 0..<2 {
                        let gtid = try #require(try client.ok("INSERT INTO d.entries VALUES (1)").gtid)
                        try cluster.waitForSlaves()
                        #expect(try Driver(slave).run(question)[0].hasSuffix(gtid))
                    }
                    #expect(try slave.status("binlog.complete") == "yes")
                }
            }
        }

        @Test func `a promoted slave serves what it never logged, to a node and to a stock replica`() throws {
            let settings = [
                "replication": #"{"journalSegmentBytes": 1048576}"#, "mysql": #"{"listen": "127.0.0.1:0"}"#,
            ]
            try Cluster.run(settings.merging(["failover": #"{"mode": "automatic"}"#]) { $1 }) { cluster in
                let client = try cluster.master.connect()
                for sql in ["CREATE DATABASE d", "USE d", "CREATE TABLE wide (id INT PRIMARY KEY, v TEXT)"] {
                    try client.ok(sql)
                }
                try cluster.waitForSlaves()
                try waitUntilPartial(cluster)
                let successor = cluster.slave(1)
                let absent = cluster.slave(2)
                try absent.stop()
                try client.ok(loop(1...200, "INSERT INTO wide VALUES (i, REPEAT('x', 20000))"))
                try waitUntil("the successor has all") {
                    try successor.connect().value("SELECT COUNT(*) FROM d.wide") == "200"
                }
                try waitUntil("the journal is purged") { try successor.status("journal.files") == "1" }
                cluster.master.kill()
                try absent.launch()
                #expect(try cluster.waitForLeader() === successor)
                try successor.connect().ok("INSERT INTO d.wide VALUES (0, 'new')")
                try waitUntil("the node has all") { absent.mariadb("SELECT COUNT(*) FROM d.wide").output == "201" }
                #expect(!absent.logText.contains("needs a snapshot"))

                let replica = try ExternalServer(cluster, "replica", ["--server-id=99"])
                for node in [successor, absent] {
                    let port = try #require(try node.status("mysql").split(separator: ":").last)
                    try replica.root(
                        """
                        STOP SLAVE; DROP DATABASE IF EXISTS ddbnode; DROP DATABASE IF EXISTS d; SET GLOBAL \
                        gtid_slave_pos = ''; CHANGE MASTER TO master_host='127.0.0.1', master_port=\(port), \
                        master_user='reader', master_use_gtid=slave_pos; START SLAVE
                        """
                    )
                    try waitUntil("the replica has all from \(node.name)") {
                        replica.mariadb("SELECT COUNT(*) FROM d.wide").output == "201"
                    }
                }
                try successor.connect().ok("INSERT INTO d.wide VALUES (-1, 'later')")
                try waitUntil("the replica follows") { replica.mariadb("SELECT COUNT(*) FROM d.wide").output == "202" }
            }
        }
    }
}

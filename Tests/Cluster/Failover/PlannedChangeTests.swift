import ClusterHarness
import Testing

extension ClusterTier {
    /// A switchover leaves the former master's database running, unless it has a write that a quorum may lack.
    @Suite struct PlannedChangeTests {
        private static let schema = [
            "CREATE SEQUENCE s", "CREATE TABLE t (id INT PRIMARY KEY DEFAULT NEXTVAL(s), v INT)",
            "INSERT INTO t (v) VALUES (0)",
        ]
        private static let settings =
            """
            SELECT CONCAT_WS(' ', @@read_only + 0 > 0, @@sync_binlog, @@innodb_flush_log_at_trx_commit, \
            @@rpl_semi_sync_master_enabled)
            """

        @Test func `the former master's database keeps running, as a slave's`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                let servers = cluster.nodes.map(\.databasePID)
                let slaveSettings = try cluster.slave(1).root(Self.settings)
                for target in [cluster.slave(1), cluster.master, cluster.slave(2), cluster.master, cluster.slave(1)] {
                    let old = try cluster.waitForLeader()
                    try cluster.switchOver(to: target)
                    #expect(try old.root(Self.settings) == slaveSettings)
                    for node in cluster.nodes { try Driver(node, database: "d").run("INSERT INTO t (v) VALUES (1)") }
                }
                try cluster.requireSameEverywhere()
                #expect(try cluster.master.root("SELECT COUNT(*) FROM d.t") == "16")
                #expect(cluster.nodes.map(\.databasePID) == servers)
                for node in cluster.nodes { #expect(!node.logText.contains("level=error"), "\(node.name)") }

                try cluster.master.killDatabase()
                try Driver(cluster.slave(1), database: "d").run("INSERT INTO t (v) VALUES (2)")
                try waitUntil("it has restarted as a slave's") {
                    (try? cluster.master.root("SELECT COUNT(*) FROM d.t")) == "17"
                }
                #expect(try cluster.master.root(Self.settings) == slaveSettings)
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a former master keeps only the prepared transactions that are in the log`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                func prepare(_ xid: String, _ statement: String, on node: NodeProcess) throws {
                    let client = try Driver(node, database: "d")
                    for sql in ["XA START '\(xid)'", statement, "XA END '\(xid)'", "XA PREPARE '\(xid)'"] {
                        try client.run(sql)
                    }
                    try client.reset()
                }
                try prepare("empty", "SELECT * FROM t", on: cluster.master)
                try prepare("full", "INSERT INTO t VALUES (-1, 0)", on: cluster.master)
                try cluster.switchOver(to: cluster.slave(1))
                try prepare("empty", "INSERT INTO t VALUES (-2, 0)", on: cluster.slave(1))
                for xid in ["empty", "full"] { try Driver(cluster.slave(1)).run("XA COMMIT '\(xid)'") }
                try cluster.requireSameEverywhere()
                #expect(try cluster.master.root("SELECT COUNT(*) FROM d.t") == "3")
                #expect(!cluster.master.logText.contains("XAER_DUPID"))
            }
        }

        @Test func `a cluster setting returns to its default on a former master`() throws {
            try Cluster.runWithSchema(["SET GLOBAL lock_wait_timeout = 77"]) { cluster in
                try cluster.switchOver(to: cluster.slave(1))
                try Driver(cluster.slave(1)).run("SET GLOBAL lock_wait_timeout = DEFAULT")
                for node in cluster.nodes {
                    try waitUntil("\(node.name) has it") {
                        try node.root("SELECT @@GLOBAL.lock_wait_timeout") == "86400"
                    }
                }
            }
        }

        @Test func `logins on the former master wait for it`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                try waitUntil("all vote") {
                    try cluster.nodes.allSatisfy { try $0.status("members") == "1=voter 2=voter 3=voter" }
                }
                let request = try cluster.master.connect()
                try request.ask(".switchover")
                try waitUntil("it follows") {
                    for _ in 0..<20 { try Driver(cluster.master, database: "d").run("SELECT COUNT(*) FROM t") }
                    return try cluster.master.status("role") == "slave" && cluster.master.status("applier") == "running"
                }
            }
        }

        @Test func `a database that cannot block its commits is killed instead`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                let server = cluster.master.databasePID
                let root = try Driver(socket: cluster.master.socket, user: "root")
                try root.run("BACKUP STAGE START")
                try cluster.switchOver(to: cluster.slave(1))
                try Driver(cluster.master, database: "d").run("INSERT INTO t (v) VALUES (1)")
                try cluster.requireSameEverywhere()
                #expect(cluster.master.databasePID != server)
                #expect(throws: DriverError.self) { try root.run("DO 0") }
            }
        }

        @Test func `a restart reloads the whole cache`() throws {
            try Cluster.runWithSchema([
                "CREATE TABLE t (id INT PRIMARY KEY, v CHAR(200)) SELECT seq AS id, 'x' AS v FROM seq_1_to_300000"
            ]) {
                cluster in
                let pages = {
                    Int(
                        try cluster.master.root(
                            "SELECT COUNT(*) FROM information_schema.INNODB_BUFFER_PAGE_LRU WHERE PAGE_TYPE = 'INDEX'"
                        )
                    ) ?? 0
                }
                let before = try pages()
                try cluster.switchOver(to: cluster.slave(1))
                try cluster.master.stop()
                try cluster.master.launch()
                try cluster.master.waitUntilServing()
                try waitUntil("the pages are back") { try pages() > before * 9 / 10 }
                #expect(before > 2000)
            }
        }

        @Test func `a commit does not time out while the quorum receives it`() throws {
            let settings = ["replication": #"{"ackTimeoutMs": 1000}"#]
            try Cluster.run(slaves: 0, settings) { cluster in
                let proxies = try (0..<2).map { _ in try LinkProxy(to: cluster.master.port, bytesPerSecond: 1_000_000) }
                defer { for proxy in proxies { proxy.stop() } }
                for (number, proxy) in proxies.enumerated() {
                    try cluster.add("slave\(number + 1)", settings, through: proxy.port).launch()
                }
                try waitUntil("all vote") { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
                let large = try cluster.master.connect()
                let small = try Driver(cluster.master)
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY, v BLOB)"] { try large.ok(sql) }
                let position = try cluster.master.root("SELECT @@gtid_binlog_pos")
                try large.ask("INSERT INTO d.t SELECT seq, RANDOM_BYTES(1000) FROM d.seq_1_to_4000")
                try waitUntil("it is in the binlog") { try cluster.master.root("SELECT @@gtid_binlog_pos") != position }
                #expect(try timed { try small.run("INSERT INTO d.t VALUES (0, '')") } > .milliseconds(1500))
                #expect(try large.reply().error == nil)
                for proxy in proxies { proxy.hold(.back) }
                try small.refused(1927, "INSERT INTO d.t VALUES (-1, '')")
                for proxy in proxies { proxy.letGo(.back) }
            }
        }
    }
}

import ClusterHarness
import Testing

extension ClusterTier {
    /// Tables whose rows one node's restart takes from it alone.
    @Suite struct MemoryTableTests {
        private static let settings = [
            "failover": #"{"mode": "automatic", "electionTimeoutMs": 1000, "clientWaitMs": 20000}"#
        ]

        private func run(_ body: (Cluster) throws -> Void) throws {
            try Cluster.run(Self.settings) { cluster in
                try waitUntil("all vote") { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.kept (id INT PRIMARY KEY)")
                try client.ok(
                    """
                    CREATE TABLE d.`my rows` (id INT AUTO_INCREMENT PRIMARY KEY, v INT CHECK (v > 0), `un``seen` INT \
                    INVISIBLE) ENGINE=MEMORY
                    """
                )
                try client.ok("CREATE TABLE d.watched (id INT PRIMARY KEY) ENGINE=MEMORY")
                try client.ok(
                    "CREATE TRIGGER d.seen AFTER INSERT ON d.watched FOR EACH ROW INSERT INTO d.kept VALUES (NEW.id)"
                )
                try client.ok("INSERT INTO d.`my rows` (id, v, `un``seen`) VALUES (1, 1, 5), (2, 2, 6)")
                try client.ok("INSERT INTO d.watched VALUES (7)")
                try cluster.waitForSlaves()
                try body(cluster)
            }
        }

        private static let read = "SELECT id, v FROM d.`my rows` ORDER BY id"

        private func requireEverywhere(_ rows: [String], _ cluster: Cluster) throws {
            // It has a trigger, so that its rows are not written again.
            if let leader = cluster.leader { _ = try leader.connect().run("TRUNCATE TABLE d.watched") }
            for node in cluster.nodes {
                try waitUntil("\(node.name) has \(rows)") { try node.connect().rows(Self.read) == rows }
            }
            // Nothing of it wrote to a slave's binlog under a number of its own, or ended in a rebuild.
            try cluster.requireSameEverywhere()
            #expect(try cluster.nodes.allSatisfy { try Int($0.status("rebuilds")) ?? 0 == 0 })
        }

        @Test func `a restarted slave reads and applies them, and has their rows again`() throws {
            try run { cluster in
                let slave = cluster.slave(1)
                try slave.stop()
                try cluster.master.connect().ok("UPDATE d.`my rows` SET v = 9 WHERE id = 1")
                try slave.launch()
                try slave.waitUntilServing()
                _ = try slave.connect().rows("SELECT table_name, table_rows FROM information_schema.tables")
                try cluster.master.connect().ok("INSERT INTO d.`my rows` (v) VALUES (3)")
                try requireEverywhere(["1|9", "2|2", "3|3"], cluster)
                try slave.killDatabase()
                try waitUntil("its database is back") { (try? slave.connect().run("SELECT 1"))?.rows == [["1"]] }
                try cluster.master.connect().ok("DELETE FROM d.`my rows` WHERE id = 2")
                try cluster.master.connect().ok("DELETE FROM d.watched")
                try requireEverywhere(["1|9", "3|3"], cluster)
                #expect(try slave.connect().rows("SELECT id FROM d.kept") == ["7"], "no trigger ran again")
                #expect(try slave.connect().rows("SELECT `un``seen` FROM d.`my rows` WHERE id = 1") == ["5"])
            }
        }

        @Test func `repairing a slave keeps a large table and its counter on every node, under writes`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let client = try cluster.master.connect()
                let slave = cluster.slave(1)
                try client.ok("CREATE DATABASE d")
                try client.ok("SET max_heap_table_size = 64 << 20")
                try client.ok(
                    """
                    CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, u INT UNIQUE, wide VARCHAR(2000)) \
                    ENGINE=MEMORY CHARSET utf8mb4
                    """
                )
                try client.ok("INSERT INTO d.t SELECT seq, seq, 'x' FROM d.seq_1_to_500")
                try cluster.waitForSlaves()
                try slave.stop()
                // These rows alone exceed the server's default limit.
                try client.ok("INSERT INTO d.t SELECT seq, seq, 'x' FROM d.seq_501_to_3000")
                try client.ok("DELETE FROM d.t WHERE id > 2990")
                try slave.launch()
                try slave.waitUntilServing()
                try waitUntil("the slave has the rows") {
                    try client.ok("UPDATE d.t SET u = u - 1 WHERE id = 1")
                    return try slave.root("SELECT COUNT(*) FROM d.t") == "2990"
                }
                try cluster.requireSameEverywhere()
                let counter = "SELECT AUTO_INCREMENT FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'd'"
                #expect(try cluster.nodes.map { try $0.root(counter) } == ["3001", "3001"])
                #expect(try slave.status("rebuilds") == "0")
            }
        }

        @Test func `health names a table whose rows a slave cannot get, until it has them`() throws {
            try run { cluster in
                let slave = cluster.slave(1)
                try slave.stop()
                try slave.launch()
                try waitUntil("health names the table") {
                    try cluster.master.status("health").contains("MEMORY table `d`.`watched`")
                }
                #expect(try cluster.master.root("SELECT id FROM d.watched") == "7")
                try cluster.master.connect().ok("DROP TRIGGER d.seen")
                try waitUntil("it is well") { try cluster.master.status("health").hasPrefix("All is well") }
                try waitUntil("the slave has the row") { try slave.root("SELECT id FROM d.watched") == "7" }
            }
        }

        @Test
        func `health names a system-versioned table that a restarted slave lacks, and the master keeps its history`()
            throws
        {
            try run { cluster in
                let client = try cluster.master.connect()
                let slave = cluster.slave(1)
                try client.ok("CREATE TABLE d.dated (id INT PRIMARY KEY) ENGINE=MEMORY WITH SYSTEM VERSIONING")
                for sql in ["DROP TRIGGER d.seen", "INSERT INTO d.dated VALUES (1)", "DELETE FROM d.dated"] {
                    try client.ok(sql)
                }
                try cluster.waitForSlaves()
                try slave.stop()
                try slave.launch()
                try waitUntil("health names the table") {
                    try cluster.master.status("health").contains("MEMORY table `d`.`dated`")
                }
                #expect(try client.rows("SELECT id FROM d.dated FOR SYSTEM_TIME ALL") == ["1"])
                try client.ok("DELETE HISTORY FROM d.dated")
                try waitUntil("it is well") { try cluster.master.status("health").hasPrefix("All is well") }
                try requireEverywhere(["1|1", "2|2"], cluster)
            }
        }

        @Test func `rows that a slave lacks are passed over, those of other tables are not`() throws {
            try run { cluster in
                let slave = cluster.slave(1)
                try slave.root("SET sql_log_bin=0; DELETE FROM d.`my rows`; DELETE FROM d.watched")
                let client = try cluster.master.connect()
                try client.ok("UPDATE d.`my rows` SET v = 8")
                try client.ok("DELETE FROM d.watched")
                try cluster.waitForSlaves()
                #expect(try slave.status("rebuilds") == "0")
                #expect(slave.logs("skipping row errors on a MEMORY table whose rows this node lost"))
                try waitUntil("the appliers are strict again") {
                    try slave.root("SELECT @@GLOBAL.slave_exec_mode") == "STRICT"
                }
                #expect(!slave.logText.contains("behind the node's back"))
            }
        }

        @Test
        func
            `a node that dies while it skips row errors is strict again, and verify finds what the skipping has hidden`()
            throws
        {
            try run { cluster in
                let client = try cluster.master.connect()
                let slave = cluster.slave(1)
                // A new master sends the other MEMORY table's rows again, at any moment.
                try slave.root("SET sql_log_bin=0; DELETE FROM d.watched; DELETE FROM d.kept")
                for sql in ["BEGIN", "UPDATE d.watched SET id = 8", "UPDATE d.kept SET id = 8", "COMMIT"] {
                    try client.ok(sql)
                }
                try cluster.waitForSlaves()
                try #require(try slave.root("SELECT @@GLOBAL.slave_exec_mode") == "IDEMPOTENT")
                slave.kill()
                try slave.launch()
                try slave.waitUntilServing()
                try waitUntil("the appliers are strict again") {
                    try slave.root("SELECT @@GLOBAL.slave_exec_mode") == "STRICT"
                }
                #expect(try client.run(".verify d.kept").rows.filter { $0[4] == "differs" }.map { $0[2] } == ["2"])
            }
        }

        @Test func `a switchover to a slave that has just restarted keeps the rows`() throws {
            try run { cluster in
                let client = try cluster.master.connect()
                let slave = cluster.slave(1)
                try slave.stop()
                try slave.launch()
                let deadline = ContinuousClock.now + .seconds(60)
                while try client.run(".switchover 2").word("master") != "2" {
                    try #require(ContinuousClock.now < deadline)
                }
                try waitUntil("it serves as master") { cluster.leader === slave }
                try requireEverywhere(["1|1", "2|2"], cluster)
            }
        }

        @Test func `after a change of master all nodes have what the new one has`() throws {
            try run { cluster in
                // The rows on a restarted slave show that it has been repaired.
                try cluster.slave(2).stop()
                try cluster.slave(2).launch()
                try cluster.slave(2).waitUntilServing()
                try requireEverywhere(["1|1", "2|2"], cluster)
                let old = cluster.master
                let client = try cluster.slave(1).connect()
                old.kill()
                try client.ok("UPDATE d.`my rows` SET v = 5 WHERE id = 2")
                try old.launch()
                try old.waitUntilServing()
                try requireEverywhere(["1|1", "2|5"], cluster)
            }
        }

        @Test func `a restarted master has none of the rows, and so have the others`() throws {
            try Cluster.run { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.`my rows` (id INT PRIMARY KEY, v INT) ENGINE=MEMORY")
                try client.ok("INSERT INTO d.`my rows` VALUES (1, 1)")
                try cluster.waitForSlaves()
                try cluster.master.stop()
                try cluster.master.launch()
                try cluster.master.waitUntilServing()
                try requireEverywhere([], cluster)
                try cluster.master.connect().ok("INSERT INTO d.`my rows` VALUES (1, 2)")
                try requireEverywhere(["1|2"], cluster)
            }
        }
    }
}

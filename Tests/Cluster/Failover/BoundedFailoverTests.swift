import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// The causes of a long takeover: blocking readers, tables without a key, and slaves that are slower than their
    /// master.
    @Suite struct BoundedFailoverTests {
        private func blockDDL(on slave: NodeProcess) throws -> Driver {
            let reader = try Driver(slave, database: "d")
            for sql in ["START TRANSACTION READ ONLY", "SELECT * FROM report"] { try reader.run(sql) }
            return reader
        }

        private static let report = ["CREATE TABLE report (id INT PRIMARY KEY)", "CREATE TABLE t (id INT PRIMARY KEY)"]

        @Test(arguments: ["ALTER TABLE d.report ADD c INT", "RENAME TABLE d.report TO d.old"])
        func `a reader that blocks DDL is ended after its grace, and others stay`(ddl: String) throws {
            try Cluster.runWithSchema(
                Self.report,
                NodeProcess.web.merging(["replication": #"{"readerGraceMs": 500}"#]) { $1 }
            ) { cluster in
                let reader = try blockDDL(on: cluster.slave(1))
                let bystander = try Driver(cluster.slave(1), database: "d")
                for sql in ["START TRANSACTION READ ONLY", "SELECT * FROM t"] { try bystander.run(sql) }
                try cluster.master.connect().ok(ddl)
                try cluster.waitForSlaves(within: 20)
                #expect(throws: DriverError.self) { try reader.run("SELECT * FROM t") }
                #expect(try bystander.run("SELECT COUNT(*) FROM t") == ["0"])
                #expect(cluster.slave(1).metric("blocking_readers_ended_total") == 1)
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `readers on both slaves do not block a takeover`() throws {
            try Cluster.runWithSchema(Self.report, ["replication": #"{"readerGraceMs": 0}"#]) { cluster in
                let readers = try cluster.slaves.map(blockDDL)
                try cluster.master.connect().ok("ALTER TABLE d.report ADD c INT")
                cluster.master.kill()
                try cluster.waitForLeader(within: 15).connect().ok("INSERT INTO d.report VALUES (1, 1)")
                withExtendedLifetime(readers) {}
            }
        }

        @Test func `the slave that has applied the log becomes master`() throws {
            try Cluster.runWithSchema(Self.report) { cluster in
                // This slave has the longest log, so it wins the election.
                let stuck = cluster.slave(1)
                let able = cluster.slave(2)
                try stuck.holdDatabase()
                defer { stuck.signalDatabase(SIGCONT) }
                try able.stop()
                try cluster.master.connect().ok("INSERT INTO d.t VALUES (1)")
                cluster.master.kill()
                try able.launch()
                #expect(try cluster.waitForLeader() === able)
                #expect(try able.connect().rows("SELECT id FROM d.t") == ["1"])
            }
        }

        @Test func `bulk changes of tables without a key are applied with an index that nobody sees`() throws {
            let columns =
                """
                at INT, note VARCHAR(300), body TEXT, price DECIMAL(12,3), seen DATETIME(3), kind ENUM('a','b'), flags \
                BIT(9), tag CHAR(80)
                """
            let tables = [
                "inno": "(\(columns))", "isam": "(\(columns)) ENGINE=MyISAM", "odd name": "(\(columns), KEY (kind))",
            ]
            let schema = tables.flatMap { name, definition in
                [
                    "CREATE TABLE `\(name)` \(definition)",
                    """
                    INSERT INTO `\(name)` SELECT seq DIV 2, MD5(seq DIV 2), NULL, 1.5, '2020-01-01', 'a', 5, 'ü' FROM \
                    seq_1_to_30000
                    """,
                ]
            }
            try Cluster.runWithSchema(schema, NodeProcess.web) { cluster in
                let driver = try Driver(cluster.master, database: "d")
                let watcher = try Driver(cluster.slave(1), database: "d")
                for name in tables.keys {
                    let definition = try watcher.run("SHOW CREATE TABLE `\(name)`")
                    try driver.run("UPDATE `\(name)` SET body = note WHERE at > 5000")
                    try driver.run("DELETE FROM `\(name)` WHERE at % 3 = 0")
                    let goal = try cluster.master.status("applied")
                    try waitUntil("\(name) is applied", within: 40) {
                        #expect(try watcher.run("SHOW CREATE TABLE `\(name)`") == definition)
                        return try cluster.slave(1).status("applied") == goal
                    }
                }
                try driver.run("INSERT INTO inno (at) VALUES (0)")
                try cluster.requireSameEverywhere()
                #expect(cluster.slave(1).metric("temporary_indexes_total") ?? 0 >= 5)
            }
        }

        @Test func `a temporary index does not survive a crash`() throws {
            let schema = [
                "CREATE TABLE samples (at INT, note CHAR(32))",
                "INSERT INTO samples SELECT seq, MD5(seq) FROM seq_1_to_100000",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                let slave = cluster.slave(1)
                try cluster.master.connect().ok("UPDATE d.samples SET note = 'x'")
                try waitUntil("the index exists") { slave.logText.contains("has an index for one bulk change") }
                slave.signalDatabase(SIGKILL)
                slave.kill()
                try slave.launch()
                try slave.waitUntilServing()
                try cluster.master.connect().ok("INSERT INTO d.samples VALUES (0, 'last')")
                try cluster.requireSameEverywhere()
                #expect(try slave.root("SHOW INDEX FROM d.samples") == "")
            }
        }

        @Test func `writes are throttled for the best slave, and not for one slow slave`() throws {
            let schema = [
                "CREATE TABLE t (id INT PRIMARY KEY, n INT)", "INSERT INTO t SELECT seq, 0 FROM seq_1_to_40000",
            ]
            try Cluster.runWithSchema(schema, NodeProcess.web) { cluster in
                let master = cluster.master
                try waitUntil("a failover is possible") { Int(try master.status("failover.estimate_ms")) != nil }
                // Without its key, a slave scans the table for each row.
                func slowDown(_ slave: NodeProcess) throws {
                    try slave.root("SET sql_log_bin = 0; ALTER TABLE d.t DROP PRIMARY KEY")
                }
                let driver = try Driver(master, database: "d")
                func write(_ count: Int) throws {
                    for _ in 0..<count { try driver.run("UPDATE t SET n = n + 1 WHERE id = 40000") }
                }
                try slowDown(cluster.slave(1))
                try write(300)
                // On a busy machine, the other slave may fall behind too. Only a round in which it has kept up proves
                // anything.
                let reader = try Driver(cluster.slave(2), database: "d")
                let throttledSeconds = try waitFor("the other slave keeps up for a round", within: 120) {
                    () -> Double? in
                    try waitUntil("there is no quota") { try master.status("throttle") == "off" }
                    let before = try #require(master.metric("writes_throttled_seconds_total"))
                    for _ in 0..<100 {
                        let elapsed = try timed {
                            for _ in 0..<2 { try reader.run("UPDATE t SET n = n + 1 WHERE id = 40000") }
                            try reader.run("SELECT n FROM t WHERE id = 1")
                        }
                        guard elapsed < .milliseconds(120) else { return nil }
                    }
                    return try #require(master.metric("writes_throttled_seconds_total")) - before
                }
                #expect(throttledSeconds == 0)
                #expect(try cluster.slave(1).status("applied") != master.status("applied"))

                try slowDown(cluster.slave(2))
                try waitUntil("writes are throttled") {
                    try write(20)
                    return try master.status("throttle").contains("node 3, the best electable slave")
                }
                try write(300)
                try waitUntil("the backlog is bounded under load") {
                    try write(20)
                    return try Int(master.status("failover.estimate_ms")) ?? .max < 2500
                }
                #expect(master.metric("write_quota") ?? 0 > 0)
                try waitUntil("the quota ends") { try master.status("throttle") == "off" }
            }
        }
    }
}

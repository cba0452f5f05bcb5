import ClusterHarness
import Testing

extension LongTier {
    /// The cost of an operation depends on the objects that it concerns. These tests count files and rows.
    @Suite struct LargeDatabaseTests {
        private static let tableCount = 600
        /// The server's caches hold only some of the tables, so a scan must open their files.
        private static let smallCaches = [
            "database": #"{"options": {"innodb_file_per_table": "OFF", "sync_frm": "OFF", "table_open_cache": "100"}}"#
        ]
        private static let schema = [
            "CREATE SEQUENCE s NOCACHE", "CREATE TABLE t (id INT PRIMARY KEY DEFAULT NEXTVAL(s), v INT)",
            "CREATE TABLE m (i INT) ENGINE=MEMORY", "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.v = 1",
            "CREATE TABLE history (i INT PRIMARY KEY) WITH SYSTEM VERSIONING", "CREATE PROCEDURE ping() SELECT 1",
            "CREATE DATABASE many",
        ]

        private func counter(_ pattern: String, _ node: NodeProcess) throws -> Int {
            try #require(
                Int(
                    try node.root(
                        """
                        SELECT SUM(VARIABLE_VALUE) FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME LIKE \
                        '\(pattern)'
                        """
                    )
                )
            )
        }

        private func fill(_ cluster: Cluster, _ definition: String) throws {
            try cluster.master.root(
                """
                DELIMITER //\nFOR n IN 1..\(Self.tableCount) DO EXECUTE IMMEDIATE REPLACE('\(definition)', '#', n); \
                END FOR//
                """
            )
            try Driver(cluster.master, database: "d").run("INSERT INTO m VALUES (1)")
            try cluster.waitForSlaves()
            try waitUntil("the new objects are compared", within: 120) {
                try cluster.master.status("verify.definitions") == "current"
            }
        }

        @Test func `no DDL statement and no change of master opens other tables`() throws {
            try Cluster.runWithSchema(Self.schema, Self.smallCaches) { cluster in
                try fill(cluster, "CREATE TABLE many.t# (i INT PRIMARY KEY)")
                // A node reads what DDL has named before it rewrites its MEMORY tables, or takes over.
                for node in [cluster.slave(1), cluster.slave(2), cluster.master] { try cluster.switchOver(to: node) }
                func requireFewFiles(on nodes: [NodeProcess], _ what: String, _ body: () throws -> Void) throws {
                    let before = try nodes.map {
                        try counter("Opened_table_definitions", $0) + counter("Opened_files", $0)
                    }
                    try body()
                    for (node, count) in zip(nodes, before) {
                        let opened =
                            try counter("Opened_table_definitions", node) + counter("Opened_files", node) - count
                        #expect(opened < Self.tableCount * 2 / 3, "\(node.name) has opened \(opened) files for \(what)")
                    }
                }
                func awaitRewrite(_ body: () throws -> Void) throws {
                    let before = try counter("Com_rename_table", cluster.slave(2))
                    try body()
                    try waitUntil("the MEMORY table is rewritten") {
                        try counter("Com_rename_table", cluster.slave(2)) > before
                    }
                    try Driver(cluster.slave(2), database: "d").run("INSERT INTO t (v) VALUES (0)")
                }
                try requireFewFiles(on: cluster.nodes, "DDL") {
                    let driver = try Driver(cluster.master, database: "d")
                    for sql in [
                        "CREATE TABLE c (p INT, s TEXT, FOREIGN KEY (p) REFERENCES t (id) ON DELETE CASCADE)",
                        "ALTER TABLE c ADD j INT, ADD KEY (j)", "CREATE VIEW v AS SELECT p FROM c",
                        "CREATE PROCEDURE q() CALL ping()", "CALL q()", "CREATE SEQUENCE other",
                        "CREATE OR REPLACE DATABASE e", "DROP DATABASE e", "INSERT INTO t (v) VALUES (0)",
                    ] { try driver.run(sql) }
                    try cluster.waitForSlaves()
                }
                try requireFewFiles(on: cluster.nodes, "a switchover") {
                    try awaitRewrite { try cluster.switchOver(to: cluster.slave(1)) }
                }
                try requireFewFiles(on: [cluster.master, cluster.slave(2)], "a failover") {
                    try awaitRewrite {
                        cluster.slave(1).kill()
                        _ = try cluster.waitForLeader()
                    }
                }
                #expect(try Driver(cluster.slave(2), database: "d").run("SELECT SUM(i) FROM t, m") == ["3"])
            }
        }

        @Test func `an inspection opens no table that has statistics, and still knows every size`() throws {
            try Cluster.runWithSchema(Self.schema, Self.smallCaches) { cluster in
                try fill(cluster, "CREATE TABLE many.t# (i INT PRIMARY KEY)")
                let driver = try Driver(cluster.master, database: "d")
                for sql in [
                    "CREATE TABLE parted (i INT PRIMARY KEY) PARTITION BY HASH (i) PARTITIONS 3",
                    "CREATE TABLE `a-b'c` (i INT PRIMARY KEY)",
                    "CREATE TABLE transient (i INT PRIMARY KEY) STATS_PERSISTENT=0",
                    "CREATE TABLE z_large ENGINE=MyISAM SELECT seq FROM seq_1_to_10000",
                ] { try driver.run(sql) }
                // Only the largest tables are listed.
                for number in 1...50 { try driver.run("CREATE TABLE a\(number) (i INT) ENGINE=MyISAM") }
                let before = try counter("Opened_tables", cluster.master)
                let facts = try cluster.master.connect().ok(".inspect").rows.map { ($0[0] ?? "", $0[1] ?? "") }
                #expect(try counter("Opened_tables", cluster.master) - before < Self.tableCount / 3)
                let bytes = try cluster.master.root(
                    """
                    SELECT SUM(DATA_LENGTH + INDEX_LENGTH) FROM information_schema.TABLES WHERE ENGINE = 'InnoDB' AND \
                    TABLE_TYPE <> 'SEQUENCE' AND TABLE_SCHEMA NOT IN ('mysql', 'sys', 'ddbnode')
                    """
                )
                #expect(facts.first { $0.0 == "data.table_bytes" }?.1 == bytes)
                #expect(facts.contains { $0 == ("keyless.`d`.`z_large`", "MyISAM") })
            }
        }

        @Test func `an inspection knows the sizes of compressed tables, and of names that differ only in case`() throws
        {
            try Cluster.runWithSchema([]) { cluster in
                let parted = "(i INT PRIMARY KEY) PARTITION BY HASH (i) PARTITIONS 2"
                for (sql, bytes) in [
                    ("CREATE TABLE d.p \(parted)", 32 << 10), ("CREATE TABLE d.P \(parted)", 64 << 10),
                    ("CREATE TABLE d.`é` (i INT PRIMARY KEY) ROW_FORMAT=COMPRESSED KEY_BLOCK_SIZE=2", 66 << 10),
                ] {
                    let client = try cluster.master.connect()
                    try client.ok(sql)
                    #expect(try client.ok(".inspect").rows.contains(["data.table_bytes", "\(bytes)"]), "\(sql)")
                }
            }
        }

        @Test func `a CALL reads no other routine, and keeps no connection`() throws {
            try Cluster.runWithSchema(Self.schema, ["pool": #"{"connectionsMax": 8}"#]) { cluster in
                try fill(
                    cluster,
                    "CREATE PROCEDURE many.p#() BEGIN CREATE TEMPORARY TABLE r (i INT); CALL d.ping(); END"
                )
                let first = try Driver(cluster.master, database: "d")
                try first.run("CREATE PROCEDURE last() DO 0")
                try first.run("CALL last()")
                // Newer servers keep no statistics for system tables. The node's checksums of the grant tables grow
                // with time, so they do not count.
                let grants = ["global_priv", "db", "tables_priv", "procs_priv", "roles_mapping", "proxies_priv"].map {
                    "(SELECT COUNT(*) FROM mysql.\($0))"
                }
                let grantCount = try #require(Int(try cluster.master.root("SELECT " + grants.joined(separator: " + "))))
                func rowsRead() throws -> Int {
                    try counter("Rows_read", cluster.master) - counter("Com_checksum", cluster.master) * grantCount
                }
                let before = try rowsRead()
                try first.run("CREATE PROCEDURE outer_ping() CALL ping()")
                let idle = try (0..<12).map { _ in try Driver(cluster.master, database: "d") }
                for driver in idle { try driver.run("CALL outer_ping()") }
                try first.run("CREATE OR REPLACE PROCEDURE ping() SET @state = 7")
                try first.run("CALL outer_ping()")
                for driver in idle { try driver.run("CALL last()") }
                #expect(try first.run("SELECT @state") == ["7"])
                #expect(try rowsRead() - before < Self.tableCount / 3)
            }
        }

        @Test func `a takeover reads few transaction IDs, and their expiry keeps up`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t (i INT)"]) { cluster in
                let now = "ROUND(UNIX_TIMESTAMP(NOW(3)) * 1000)"
                try cluster.master.root(
                    """
                    INSERT INTO ddbnode.outcomes SELECT CONCAT(ELT(1 + seq % 3, 'a', 'ddbnode:2', 'z'), seq), NULL, \
                    \(now) FROM d.seq_1_to_30000;
                    INSERT INTO ddbnode.outcomes SELECT CONCAT('old', seq), NULL, \(now) - 90000000 FROM \
                    d.seq_1_to_30000
                    """
                )
                try cluster.waitForSlaves()
                let target = cluster.slave(1)
                try target.root("SET GLOBAL userstat = 1")
                try cluster.switchOver(to: target)
                let client = try target.connect()
                var number = 0
                try waitUntil("the old IDs are gone while a client gives new ones") {
                    number += 1
                    try client.ok(under: "new\(number)", "INSERT INTO d.t VALUES (1)")
                    return try client.outcome("old30000") == "none" && client.outcome("old9999") == "none"
                }
                #expect(try counter("Handler_read_prev", target) <= 600)
                let read = try #require(
                    Int(
                        try target.root(
                            "SELECT ROWS_READ FROM information_schema.TABLE_STATISTICS WHERE TABLE_NAME = 'outcomes'"
                        )
                    )
                )
                #expect(read < 45_000, "it has read the 30,000 old rows, and not the others")
                #expect(try client.outcome("z2") == "committed")
            }
        }
    }
}

import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// Schemas and statements that MariaDB's own replication gets wrong.
    @Suite struct ReplicationHazardTests {
        @Test func `cascades into indexed virtual columns crash no slave, merged or not`() throws {
            let schema = [
                "CREATE TABLE parent (id INT PRIMARY KEY, k INT UNIQUE)", "CREATE TABLE audit (body LONGTEXT)",
                """
                CREATE TABLE child (id INT PRIMARY KEY, p INT, s TEXT, w INT AS (id + 1) VIRTUAL, KEY (w), FULLTEXT \
                (s), FOREIGN KEY (p) REFERENCES parent (id) ON DELETE CASCADE ON UPDATE CASCADE)
                """,
                """
                CREATE TRIGGER noted BEFORE DELETE ON parent FOR EACH ROW INSERT INTO audit VALUES (REPEAT('x', \
                IF(OLD.k = 40, 700000, 1)))
                """,
            ]
            let load = """
                BEGIN NOT ATOMIC FOR i IN 1..40 DO INSERT INTO parent VALUES (i, i); INSERT INTO child (id, p, s) \
                VALUES (i, i, 'some words'); CASE i % 4 WHEN 0 THEN DELETE FROM parent WHERE id = i; WHEN 1 THEN \
                REPLACE INTO parent VALUES (-i, -i), (100 + i, i); WHEN 2 THEN INSERT INTO parent VALUES (-i, -i), (0, \
                i) ON DUPLICATE KEY UPDATE id = 100 + i; ELSE UPDATE parent SET id = 100 + i WHERE id = i; END CASE; \
                END FOR; END
                """
            try Cluster.runWithSchema(schema) { cluster in
                let merging = cluster.slave(1)
                let logging = cluster.slave(2)
                try waitUntil("a slave omits its binlog") { try merging.status("binlog.complete") == "no" }
                try Driver(logging).run("SELECT @@gtid_binlog_pos")
                let servers = cluster.slaves.map(\.databasePID)
                try merging.holdDatabase()
                try Driver(cluster.master, database: "d").run(load)
                merging.signalDatabase(SIGCONT)
                try cluster.requireSameEverywhere()
                #expect(cluster.slaves.map(\.databasePID) == servers)
            }
        }

        @Test func `a table is refused only if a slave would store other values, and doctor names an existing one`()
            throws
        {
            let columns = "id INT PRIMARY KEY, n INT, ts TIMESTAMP NULL, ts2 TIMESTAMP NULL, dt DATETIME"
            let safe = [
                "DATE AS (DATE(dt)) STORED", "DATE AS (DATE(ts)) VIRTUAL",
                "BIGINT AS (UNIX_TIMESTAMP(ts) DIV 60) STORED", "INT AS (IF(ts IS NULL, 1, NULL)) PERSISTENT",
                "BOOL AS (ts <= ts2) STORED", "TIMESTAMP AS (COALESCE(ts2, ts)) STORED",
            ]
            let unsafe = [
                "DATE AS (DATE(ts)) STORED", "DATETIME AS (`TS`) PERSISTENT", "BIGINT AS (UNIX_TIMESTAMP(dt)) STORED",
                "TIMESTAMP AS (dt) STORED", "BOOL AS (ts < dt) STORED", "INT AS (TIMESTAMPDIFF(HOUR, ts, ts2)) STORED",
                "BOOL AS (ts + INTERVAL 1 DAY < ts2) STORED", "DATE AS (DATE(ts)) VIRTUAL UNIQUE",
            ]
            let versioning =
                "rs BIGINT UNSIGNED AS ROW START, re BIGINT UNSIGNED AS ROW END, PERIOD FOR SYSTEM_TIME (rs, re)"
            try Cluster.runWithSchema(["CREATE TABLE t (\(columns), url TEXT UNIQUE)"]) { cluster in
                let driver = try Driver(cluster.master, database: "d")
                for (index, column) in safe.enumerated() {
                    try driver.run("CREATE TABLE safe\(index) (\(columns), g \(column))")
                    try driver.run("ALTER TABLE t ADD g\(index) \(column)")
                }
                for column in unsafe {
                    for sql in ["CREATE TABLE u (\(columns), g \(column))", "ALTER TABLE t ADD g \(column)"] {
                        try driver.refused(1235, sql)
                    }
                }
                for sql in [
                    "ALTER TABLE t MODIFY dt TIMESTAMP NULL", "ALTER TABLE t ADD g INT AS (DAY(g1)) STORED",
                    "CREATE INDEX k ON t (n, g1)", "ALTER TABLE t ADD KEY k (g1 DESC)",
                    "CREATE TABLE u (\(columns), g \(safe[1]), KEY (g))",
                    "CREATE TABLE u (g DATE AS (DATE(ts)) STORED) SELECT * FROM safe0",
                    "CREATE TABLE u (i INT, \(versioning)) WITH SYSTEM VERSIONING",
                    "ALTER TABLE safe0 ADD \(versioning.replacing(", ", with: ", ADD ")), ADD SYSTEM VERSIONING",
                ] {
                    try driver.refused(1235, sql)
                }
                for sql in [
                    "SET time_zone = '+13:00'",
                    "INSERT INTO t (id, ts, dt) VALUES (1, '2026-03-02 01:00:00', '2026-03-02 01:00:00')",
                    "SET time_zone = '-09:00'", "INSERT INTO t (id) VALUES (1) ON DUPLICATE KEY UPDATE n = 1",
                ] {
                    try driver.run(sql)
                }
                try cluster.waitForSlaves()
                let stored = try cluster.nodes.map { try $0.root("SELECT g0, g2, g3, g4, g5 FROM d.t") }
                #expect(Set(stored).count == 1)

                for node in cluster.nodes {
                    try node.root("SET sql_log_bin = 0; CREATE TABLE d.old (\(columns), g \(unsafe[0]))")
                    try node.root(
                        "SET sql_log_bin = 0; CREATE TABLE d.older (i INT, \(versioning)) WITH SYSTEM VERSIONING"
                    )
                }
                for sql in [
                    "ALTER TABLE old MODIFY n BIGINT, ADD h INT AS (n) STORED", "INSERT INTO old (id) VALUES (1)",
                ] { try driver.run(sql) }
                for sql in [
                    "CREATE INDEX k ON t (g0, ts)", "CREATE TABLE history (id INT PRIMARY KEY) WITH SYSTEM VERSIONING",
                    """
                    CREATE TABLE child (p INT, s TEXT UNIQUE, FOREIGN KEY (p) REFERENCES history (id) ON DELETE \
                    CASCADE ON UPDATE CASCADE)
                    """,
                ] { try driver.run(sql) }
                let orphan =
                    """
                    CREATE TABLE orphan (p INT, s TEXT UNIQUE, FOREIGN KEY (p) REFERENCES history (id) ON DELETE \
                    CASCADE)
                    """
                try cluster.master.root("USE d; \(orphan)")
                try driver.run("ALTER TABLE orphan ADD v INT AS (p), ADD KEY (v)")
                for name in ["old", "older"] { try driver.refused(1235, "CREATE TABLE u LIKE \(name)") }
                let report = Processes.shell(
                    """
                    \(NodeProcess.binary) doctor 127.0.0.1:\(cluster.master.port) --output \
                    \(cluster.master.data)/report
                    """
                )
                .output
                #expect(
                    report.matches(of: /The table (\S+) can differ/).map(\.1) == [
                        "`d`.`old`", "`d`.`older`", "`d`.`orphan`",
                    ],
                    "\(report)"
                )
                #expect(report.contains(/its\s+column\s+`s`:/), "\(report)")
            }
        }

        @Test func `a cascade in a transaction that also wrote to a MyISAM table crashes no slave`() throws {
            let schema = [
                "CREATE TABLE parent (id INT PRIMARY KEY, k INT UNIQUE) SELECT seq AS id, seq AS k FROM seq_1_to_3",
                """
                CREATE TABLE child (p INT, w INT AS (p + 1), KEY (w), FOREIGN KEY (p) REFERENCES parent (id) ON DELETE \
                CASCADE)
                """,
                "INSERT INTO child (p) VALUES (1), (2), (3)", "CREATE TABLE journal (i INT) ENGINE=MyISAM",
                "CREATE TRIGGER noted AFTER INSERT ON parent FOR EACH ROW REPLACE INTO journal VALUES (NEW.id)",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                let driver = try Driver(cluster.master, database: "d")
                let servers = cluster.slaves.map(\.databasePID)
                for sql in [
                    "BEGIN", "REPLACE INTO parent VALUES (11, 11), (12, 1)", "COMMIT",
                    "REPLACE INTO parent VALUES (13, 13), (14, 2)",
                ] {
                    try driver.run(sql)
                }
                try cluster.requireSameEverywhere()
                #expect(cluster.slaves.map(\.databasePID) == servers)
            }
        }

        @Test(arguments: ["AFTER", "BEFORE"]) func `a savepoint after a trigger's update stops no slave`(timing: String)
            throws
        {
            let schema = [
                "CREATE TABLE parent (id INT PRIMARY KEY)", "CREATE TABLE totals (n INT PRIMARY KEY) SELECT 0 AS n",
                "CREATE TABLE child (p INT, FOREIGN KEY (p) REFERENCES parent (id) ON UPDATE CASCADE)",
                "CREATE TABLE journal (i INT) ENGINE=Aria",
                "CREATE TRIGGER noted AFTER UPDATE ON child FOR EACH ROW INSERT INTO journal VALUES (NEW.p)",
                "CREATE TRIGGER counted \(timing) INSERT ON parent FOR EACH ROW UPDATE totals SET n = n + 1",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                let driver = try Driver(cluster.master, database: "d")
                for sql in ["BEGIN", "INSERT INTO parent VALUES (1), (2)", "SAVEPOINT s", "COMMIT"] {
                    try driver.run(sql)
                }
                try cluster.requireSameEverywhere()
                for slave in cluster.slaves { #expect(!slave.logText.contains("error_number=1178")) }
            }
        }

        /// 10.11 refuses the row. 11.8 accepts it, although no slave can apply it.
        @Test func `a versioned row without a parent is on every node or on none, as its client was told`() throws {
            let schema = [
                "CREATE TABLE parent (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_2",
                "CREATE TABLE child (id INT PRIMARY KEY, p INT REFERENCES parent (id)) WITH SYSTEM VERSIONING",
                "INSERT INTO child VALUES (1, 1)",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                let client = try cluster.master.connect()
                let refusal = try client.run("REPLACE INTO d.child VALUES (1, 99)").error?.code
                #expect(refusal == nil || refusal == "1452")
                try client.ok("INSERT INTO d.child VALUES (2, 1)")
                try cluster.waitForSlaves()
                try cluster.requireWellAndSameEverywhere()
                for node in cluster.nodes {
                    let parents = try node.root("SELECT GROUP_CONCAT(p ORDER BY id) FROM d.child")
                    #expect(parents == (refusal == nil ? "99,1" : "1,1"))
                }
                let rebuilds = try cluster.slaves.map { try $0.status("rebuilds") }
                try client.ok("UPDATE d.child SET p = 1")
                try client.ok("REPLACE INTO d.child VALUES (1, 2), (3, 2)")
                try cluster.requireSameEverywhere()
                #expect(try cluster.slaves.map { try $0.status("rebuilds") } == rebuilds)
            }
        }

        @Test func `whichever statement completes a crashing cascade from a versioned table, health says so`() throws {
            let schema = [
                "CREATE TABLE `histö-ry` (id INT PRIMARY KEY) WITH SYSTEM VERSIONING",
                "CREATE TABLE plain (id INT PRIMARY KEY)",
                """
                CREATE TABLE middle (id INT PRIMARY KEY, v INT AS (id), s TEXT, FOREIGN KEY (id) REFERENCES `histö-ry` \
                (id) ON DELETE CASCADE)
                """,
                "ALTER TABLE middle ADD a VARCHAR(500) UNIQUE, ADD b VARCHAR(500)",
                "CREATE TABLE isam (id INT, s TEXT UNIQUE) ENGINE=MyISAM",
                "CREATE TABLE PLAIN (id INT PRIMARY KEY) WITH SYSTEM VERSIONING",
                """
                CREATE TABLE leaf (id INT, v INT AS (id), KEY (v), FOREIGN KEY (id) REFERENCES plain (id) ON UPDATE NO \
                ACTION ON DELETE SET NULL)
                """,
            ]
            let unsafe = [
                (
                    """
                    CREATE TABLE u (p INT, s TEXT UNIQUE, FOREIGN KEY (p) REFERENCES d.`histö-ry` (id) ON DELETE SET \
                    NULL ON UPDATE CASCADE)
                    """,
                    "DROP TABLE u"
                ),
                (
                    """
                    CREATE TABLE u (p INT REFERENCES middle (id) ON DELETE CASCADE ON UPDATE CASCADE, s VARCHAR(900), \
                    UNIQUE KEY k (s))
                    """,
                    "DROP TABLE u"
                ),
                ("CREATE INDEX k ON middle (v)", "DROP INDEX k ON middle"),
                ("CREATE UNIQUE INDEX k ON middle (s)", "DROP INDEX k ON middle"),
                ("ALTER TABLE middle ADD w INT AS (id), ADD KEY (w)", "ALTER TABLE middle DROP w"),
                ("ALTER TABLE middle ADD UNIQUE k (a, b)", "DROP INDEX k ON middle"),
                ("ALTER TABLE middle MODIFY a VARCHAR(900)", "ALTER TABLE middle MODIFY a VARCHAR(500), DROP KEY a"),
                ("BEGIN NOT ATOMIC CREATE INDEX k ON middle (v); END", "DROP INDEX k ON middle"),
                (
                    "ALTER TABLE isam ENGINE=InnoDB, ADD FOREIGN KEY (id) REFERENCES middle (id) ON DELETE CASCADE",
                    "DROP TABLE isam"
                ),
                ("ALTER TABLE plain ADD SYSTEM VERSIONING", "ALTER TABLE plain DROP SYSTEM VERSIONING"),
                (
                    "ALTER TABLE plain ADD CONSTRAINT f FOREIGN KEY (id) REFERENCES middle (id) ON DELETE CASCADE",
                    "ALTER TABLE plain DROP FOREIGN KEY f"
                ),
            ]
            let safe = [
                """
                CREATE TABLE same (p INT, s TEXT UNIQUE, FOREIGN KEY (p) REFERENCES `histö-ry` (id) ON UPDATE CASCADE \
                ON DELETE CASCADE)
                """,
                """
                CREATE TABLE restricted (p INT, s TEXT UNIQUE, FOREIGN KEY (p) REFERENCES middle (id) ON UPDATE \
                CASCADE)
                """,
                "CREATE UNIQUE INDEX prefix ON middle (s(9))",
                "ALTER TABLE middle ADD KEY (s), ADD w INT AS (LENGTH(s)) STORED UNIQUE",
                "INSERT INTO `histö-ry` VALUES (1)", "INSERT INTO middle (id, s) VALUES (1, 's')",
                "INSERT INTO same VALUES (1, 's')", "DELETE FROM `histö-ry`",
            ]
            try Cluster.runWithSchema(["SET NAMES utf8mb4"] + schema) { cluster in
                let driver = try Driver(cluster.master, database: "d")
                try driver.run("SET NAMES utf8mb4")
                let isReported = { try cluster.master.status("health").contains("crashes every slave") }
                for (sql, remedy) in unsafe {
                    try driver.run(sql)
                    try waitUntil("health reports \(sql)", isReported)
                    try driver.run(remedy)
                    try waitUntil("health is content after \(remedy)") { try !isReported() }
                }
                for sql in safe { try driver.run(sql) }
                try cluster.requireSameEverywhere()
                #expect(try !isReported())
            }
        }

        @Test func `a new master repeats no value that a column default has drawn`() throws {
            let schema = [
                "CREATE SEQUENCE up NOCACHE", "CREATE SEQUENCE down INCREMENT -2 CACHE 2",
                "CREATE TABLE t (id BIGINT PRIMARY KEY DEFAULT NEXTVAL(up), other INT DEFAULT NEXTVAL(down), v INT)",
                "CREATE TABLE child (p BIGINT, FOREIGN KEY (p) REFERENCES t (id))",
                "INSERT INTO t (v) SELECT seq FROM seq_1_to_8",
                "INSERT INTO t VALUES (9223372036854775807, -2147483648, 0)", "INSERT INTO t (v) VALUES (0)",
                "INSERT INTO t VALUES (-1, NULL, NEXTVAL(down))",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                for count in [12, 13] {
                    if count == 12 { try cluster.replaceMaster() } else { try cluster.switchOver(to: cluster.master) }
                    let driver = try Driver(cluster.waitForLeader(), database: "d")
                    try driver.run("INSERT INTO t (v) VALUES (0)")
                    #expect(try driver.run("SELECT COUNT(DISTINCT IFNULL(other, v)) FROM t") == ["\(count)"])
                }
            }
        }

        private static let keyless = [
            "CREATE TABLE t SELECT seq AS id, 0 AS v FROM seq_1_to_3000", "CREATE TABLE other (i INT PRIMARY KEY)",
        ]

        @Test func `a bulk change whose trigger writes a MyISAM table is applied once`() throws {
            let schema = [
                "CREATE TABLE t (KEY (v)) SELECT 0 AS v, seq AS id FROM seq_1_to_3000",
                "CREATE TABLE journal (id INT) ENGINE=MyISAM",
                "CREATE TRIGGER noted AFTER UPDATE ON t FOR EACH ROW INSERT INTO journal VALUES (NEW.id)",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                try Driver(cluster.master, database: "d").run("UPDATE t SET id = id + 5000 ORDER BY id DESC")
                try cluster.waitForSlaves(within: 120)
                for node in cluster.nodes { #expect(try node.root("SELECT COUNT(*) FROM d.journal") == "3000") }
            }
        }

        @Test func `a slave adds the index once a reader has left`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t SELECT seq AS id, 0 AS v FROM seq_1_to_60000"]) { cluster in
                let slave = cluster.slave(1)
                let reader = try Driver(cluster.slave(1), database: "d")
                for sql in ["START TRANSACTION READ ONLY", "SELECT v FROM t LIMIT 1"] { try reader.run(sql) }
                try Driver(cluster.master, database: "d").run("UPDATE t SET v = 1")
                try waitUntil("the slave has failed to add the index") {
                    slave.logText.contains("applied without an index")
                }
                try reader.run("COMMIT")
                try waitUntil("the slave has added the index") {
                    slave.logText.contains("has an index for one bulk change")
                }
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `XA and readers get no temporary index in their way`() throws {
            try Cluster.runWithSchema(Self.keyless, ["replication": #"{"readerGraceMs": 300}"#]) { cluster in
                let driver = try Driver(cluster.master, database: "d")
                let reader = try Driver(cluster.slave(1), database: "d")
                for sql in ["XA START 'x'", "UPDATE t SET v = 1", "XA END 'x'", "XA PREPARE 'x'", "XA COMMIT 'x'"] {
                    try driver.run(sql)
                }
                try cluster.waitForSlaves()
                for sql in ["START TRANSACTION READ ONLY", "SELECT SUM(v) FROM t"] { try reader.run(sql) }
                try driver.run("UPDATE t SET v = 2")
                try cluster.waitForSlaves()
                #expect(try reader.run("SELECT SUM(v) FROM t") == ["3000"])
                try reader.run("COMMIT")
                try cluster.requireSameEverywhere()
            }
        }

        @Test(arguments: ["commit", "ddl", "promotion"])
        func `an index that a reader holds is dropped later, and stops nothing`(end: String) throws {
            try Cluster.runWithSchema(
                Self.keyless + ["INSERT INTO other VALUES (1)"],
                ["replication": #"{"readerGraceMs": 0}"#]
            ) { cluster in
                let slave = cluster.slave(1)
                let driver = try Driver(cluster.master, database: "d")
                let blocker = try Driver(slave, database: "d")
                let reader = try Driver(slave, database: "d")
                let hasIndex = { try slave.root("SHOW INDEX FROM d.t") != "" }
                // This lock keeps the applier inside the transaction until the reader has begun.
                for sql in [
                    "SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE", "START TRANSACTION READ ONLY",
                    "SELECT * FROM other",
                ] {
                    try blocker.run(sql)
                }
                for sql in ["BEGIN", "UPDATE t SET v = 1", "UPDATE other SET i = 2", "COMMIT"] { try driver.run(sql) }
                try waitUntil("the index exists", hasIndex)
                for sql in [".consistency local", "START TRANSACTION READ ONLY", "SELECT SUM(v) FROM t"] {
                    try reader.run(sql)
                }
                try blocker.run("COMMIT")
                for sql in ["INSERT INTO t VALUES (0, 0)", "ALTER TABLE other ADD j INT"] { try driver.run(sql) }
                try cluster.waitForSlaves(within: 20)
                #expect(try hasIndex() && reader.run("SELECT SUM(v) FROM t") == ["0"])
                switch end {
                case "promotion":
                    try cluster.switchOver(to: slave)
                    #expect(try !hasIndex())
                case "ddl":
                    try driver.run("CREATE TABLE copy LIKE t")
                    fallthrough
                default:
                    try reader.run("COMMIT")
                    try waitUntil("the index is gone") { try !hasIndex() }
                }
                try cluster.requireSameEverywhere()
            }
        }
    }
}

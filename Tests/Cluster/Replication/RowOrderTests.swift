import ClusterHarness
import Testing

extension ClusterTier {
    /// Nodes store the rows of a table without a primary key in different orders, so no DDL may depend on that order.
    @Suite struct RowOrderTests {
        @Test func `DDL is refused only if it would number or drop rows by their order`() throws {
            let number = "ALTER TABLE t ADD id SERIAL"
            let modify = "ALTER TABLE t MODIFY COLUMN a BIGINT AUTO_INCREMENT, ADD KEY (a)"
            let cases: [(table: String, rows: String, ddl: String, isAllowed: Bool)] = [
                ("(a INT)", "(2), (1)", number, false), ("(a INT)", "(2)", number, true),
                ("(a INT NOT NULL UNIQUE)", "(2), (1)", number, true),
                ("(a INT PRIMARY KEY) ENGINE=MyISAM", "(2), (1)", number, false),
                ("(a TEXT NOT NULL UNIQUE)", "(2), (1)", number, false),
                ("(a CHAR(9) NOT NULL, UNIQUE (a(3)))", "(2), (1)", number, false),
                ("(a INT)", "(2), (1)", modify, true), ("(a INT)", "(2), (NULL)", modify, false),
                ("(a INT)", "(2), (0)", modify, false),
                ("(a INT)", "(2), (0)", "SET sql_mode = NO_AUTO_VALUE_ON_ZERO; \(modify)", true),
                (
                    "(a INT)", "(2), (0)",
                    "SET sql_mode = NO_AUTO_VALUE_ON_ZERO; SET STATEMENT sql_mode = '' FOR \(modify)", false
                ),
                ("(a INT AUTO_INCREMENT PRIMARY KEY) ENGINE=MyISAM", "(2), (-1)", modify, true),
                ("(a INT)", "(2), (1)", "LOCK TABLES t WRITE; \(modify)", true),
                ("(a INT)", "(2), (1)", "LOCK TABLES t WRITE; \(number)", false),
                ("(a INT)", "(2), (2)", "ALTER IGNORE TABLE t ADD UNIQUE (a)", false),
                ("(a INT)", "(2), (999)", "ALTER IGNORE TABLE t MODIFY a TINYINT", true),
                ("(a INT UNIQUE)", "(998), (999)", "ALTER IGNORE TABLE t MODIFY a TINYINT", false),
                (
                    "(a INT) WITH SYSTEM VERSIONING", "(2), (1)",
                    "DELETE FROM t; SET system_versioning_alter_history = KEEP; \(number)", false
                ),
            ]
            try Cluster.runWithSchema([]) { cluster in
                for (table, rows, ddl, isAllowed) in cases {
                    let driver = try Driver(cluster.master, database: "d", flags: Driver.multiStatements)
                    try driver.run("CREATE OR REPLACE TABLE t \(table); INSERT INTO t VALUES \(rows)")
                    let last = try #require(driver.results(of: ddl).last)
                    #expect(isAllowed ? last.hasPrefix("ok") : last == "error 1235", "\(table) \(rows) \(ddl): \(last)")
                    try driver.run("UNLOCK TABLES")
                }
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `doctor's fix numbers the rows in the order of their insertion, and changes nothing else`() throws {
            let schema = [
                "CREATE TABLE log (message TEXT, at DATETIME DEFAULT '2020-01-01' ON UPDATE NOW())",
                "CREATE TABLE numbered (n INT AUTO_INCREMENT, KEY (n)) SELECT 1 AS n", "CREATE TABLE audited (i INT)",
                "CREATE TRIGGER g BEFORE UPDATE ON audited FOR EACH ROW SET NEW.i = 0",
                "CREATE TABLE parts (i INT) PARTITION BY HASH (i) PARTITIONS 2",
            ]
            try Cluster.runWithGateway(schema) { cluster, session in
                // The slaves receive these rows in the order of their commits.
                let first = try session("BEGIN", "INSERT INTO log (message) VALUES (REPEAT('z', 2000)), ('same')")
                try session("INSERT INTO log (message) VALUES ('a'), ('same')")
                try first.run("COMMIT")
                let before = try first.run("SELECT * FROM log")
                let report = Processes.shell(
                    "\(NodeProcess.binary) doctor 127.0.0.1:\(cluster.master.port) --output \(cluster.root)/report"
                ).output
                func fix(for table: String) throws -> Substring {
                    try #require(
                        report.split(separator: "`d`.`\(table)` has no").last?.firstMatch(of: /Fix: (.*)/)?.1,
                        "\(report)"
                    )
                }
                #expect(try fix(for: "audited").hasPrefix("Drop its UPDATE triggers"))
                #expect(try fix(for: "parts").contains("partitioned"))
                for table in ["log", "numbered"] {
                    for sql in try fix(for: table).split(separator: "; ") { try first.run(String(sql)) }
                }
                #expect(try first.run("SELECT * FROM log ORDER BY ddb_row_id") == before)
                try first.run("INSERT INTO log VALUES ('later', NULL)")
                #expect(try first.run("SELECT ddb_row_id FROM log WHERE at IS NULL") == ["5"])
                try cluster.requireSameEverywhere()
            }
        }
    }
}

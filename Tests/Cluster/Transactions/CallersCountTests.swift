import ClusterHarness
import Testing

extension ClusterTier {
    /// A routine or a compound statement may read the counts of the session's earlier statements. It gets the right
    /// ones or error 1105.
    @Suite struct CallersCountTests {
        private static let query = "SELECT SQL_CALC_FOUND_ROWS * FROM seq_1_to_7 LIMIT 1",
            insert = "INSERT INTO t (n) VALUES (1), (2), (3)"
        private static let schema = [
            "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT)", "CREATE TABLE kept (n INT)",
            "CREATE PROCEDURE report_found() SELECT FOUND_ROWS()",
            "CREATE FUNCTION get_found() RETURNS INT RETURN FOUND_ROWS()",
            """
            CREATE PROCEDURE report_changed() BEGIN DECLARE n INT; DECLARE EXIT HANDLER FOR 1062 SELECT 0; SET n = \
            ROW_COUNT(); SELECT n; END
            """,
            "CREATE FUNCTION get_changed() RETURNS INT RETURN ROW_COUNT()",
            "CREATE PROCEDURE passing_on() CALL report_found()",
            "CREATE PROCEDURE report_warnings() SELECT @@warning_count", "CREATE PROCEDURE idle() BEGIN END",
            "CREATE PROCEDURE page() \(query)", "CREATE TABLE named (report_found INT)",
            "CREATE PROCEDURE own() BEGIN DECLARE n INT; SELECT COUNT(*) INTO n FROM t; CALL report_found(); END",
        ]
        /// Each reader follows its statement, and returns this value on one server.
        private static let cases: [(first: String, reader: String, value: String)] = [
            (query, "CALL report_found()", "7"), (query, "CALL passing_on()", "7"),
            (query, "EXECUTE IMMEDIATE 'CALL report_found()'", "7"),
            (query, "INSERT INTO kept VALUES (get_found()) RETURNING n", "7"),
            (query, "DO 1; INSERT INTO kept VALUES (FOUND_ROWS()) RETURNING n", "7"),
            (
                query,
                "BEGIN NOT ATOMIC DECLARE n INT; SET n = FOUND_ROWS(); INSERT INTO kept VALUES (n); SELECT n; END", "7"
            ),
            (insert, "CALL report_changed()", "3"), (insert, "SELECT get_changed()", "3"),
            (insert, "BEGIN NOT ATOMIC DECLARE n INT; SET n = ROW_COUNT(); SELECT n; END", "3"),
            ("SELECT 1 / 0", "CALL report_warnings()", "1"),
        ]

        private func session(_ node: NodeProcess, _ statements: String...) throws -> Driver {
            let driver = try Driver(node, database: "d", flags: Driver.multiStatements)
            for sql in statements { try driver.run(sql) }
            return driver
        }

        @Test func `the counts are exact on the master and within a transaction`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                for (first, reader, value) in Self.cases {
                    #expect(try session(cluster.master, first).run(reader) == [value], "\(reader)")
                    let driver = try session(cluster.slave(1), "BEGIN", first)
                    #expect(try driver.run(reader) == [value], "\(reader)")
                    try driver.run("COMMIT")
                }
            }
        }

        @Test func `a procedure replaces the count of found rows only by a query`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                try session(cluster.slave(1), Self.query, "CALL idle()").refused(1105, "SELECT FOUND_ROWS()")
                #expect(try session(cluster.slave(1), "SELECT 1", "CALL page()").run("SELECT FOUND_ROWS()") == ["7"])
                let driver = try session(
                    cluster.master,
                    Self.query,
                    "INSERT IGNORE INTO t (n) VALUES ('1x')",
                    "CALL idle()"
                )
                #expect(try driver.run("SELECT FOUND_ROWS()") == ["7"])
            }
        }

        @Test func `a write that calls no such routine is not refused`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                for sql in [
                    "UPDATE named SET report_found = 1", "EXECUTE IMMEDIATE 'DELETE FROM t'",
                    "DELETE FROM t; SHOW WARNINGS",
                ] {
                    let driver = try session(cluster.slave(1), Self.query, "SELECT 1 / 0")
                    #expect(try driver.run(sql) == [], "\(sql)")
                }
            }
        }

        @Test func `a session that keeps a connection for its counts gives it to one that is already waiting`() throws {
            try Cluster.runWithSchema(Self.schema, ["pool": #"{"connectionsMax": 1}"#]) { cluster in
                let holder = try cluster.master.connect()
                let waiter = try cluster.master.connect()
                try holder.send("SELECT SQL_CALC_FOUND_ROWS SLEEP(1)\n")
                let running = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"
                try waitUntil("the query runs") { try cluster.master.root(running) == "1" }
                #expect(try waiter.value("SELECT COUNT(*) FROM d.t") == "0")
                withExtendedLifetime(holder) {}
            }
        }

        @Test func `DDL in a request does not hide its reads`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                let requests = [
                    "INSERT INTO kept VALUES (ROW_COUNT()); ALTER TABLE t COMMENT 'a'",
                    "CREATE OR REPLACE TABLE copy SELECT ROW_COUNT() AS n",
                ]
                for sql in requests { _ = try session(cluster.master, Self.insert, sql) }
                #expect(try session(cluster.master).run("SELECT kept.n, copy.n FROM kept, copy") == ["3|3"])
                try session(cluster.slave(1), Self.query).refused(
                    1105,
                    "ALTER TABLE t COMMENT 'b'; INSERT INTO kept VALUES (FOUND_ROWS())"
                )
            }
        }

        @Test func `a count that is on another node is refused`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                for (first, reader, _) in Self.cases where first != Self.insert {
                    try session(cluster.slave(1), first).refused(1105, reader)
                }
                let writer = try session(cluster.slave(1), Self.insert)
                // A slave that lacks the session's write would send the read to the master, which has the count.
                try cluster.waitForSlaves()
                try writer.refused(1105, "SELECT get_changed()")
                #expect(try session(cluster.slave(1), Self.query).run("CALL own()") == ["1"])
                try session(cluster.slave(1), Self.query).run(
                    "CREATE PROCEDURE later() BEGIN CALL report_found(); DO FOUND_ROWS(); END"
                )
                #expect(try session(cluster.master).run("SELECT COUNT(*) FROM kept") == ["0"])
            }
        }

        @Test(arguments: [false, true]) func `a count that went with the master is refused`(isKill: Bool) throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                let nodes = (isKill ? [] : [cluster.master]) + [cluster.slave(1), cluster.slave(2)]
                let sessions = try nodes.flatMap { node in
                    try Self.cases.filter { $0.first == Self.query }.map {
                        ($0, try session(node, "BEGIN", $0.first, "COMMIT"))
                    }
                        + Self.cases.filter { $0.first == Self.insert && !$0.reader.hasPrefix("SELECT") }.map {
                            ($0, try session(node, $0.first))
                        }
                }
                if isKill { cluster.master.kill() } else { try cluster.switchOver(to: cluster.slave(1)) }
                for node in nodes {
                    try waitUntil("the node accepts writes") { (try? session(node, "DELETE FROM kept")) != nil }
                }
                for (example, driver) in sessions {
                    try driver.refused(1105, example.reader)
                    #expect(try driver.run("CALL own()") == ["1"])
                }
            }
        }

        @Test func `a parked session keeps its count`() throws {
            try Cluster.runWithSchema(Self.schema, ["pool": #"{"connectionsMax": 1}"#]) { cluster in
                for reader in ["CALL report_found()", "SELECT get_found()", "SELECT FOUND_ROWS()"] {
                    let driver = try session(cluster.master, Self.query)
                    _ = try session(cluster.master, "SELECT SQL_CALC_FOUND_ROWS * FROM seq_1_to_9 LIMIT 1")
                    try driver.run("DO 1")
                    #expect(try driver.run(reader) == ["7"])
                }
            }
        }
    }
}

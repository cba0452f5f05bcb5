import ClusterHarness
import Testing

extension ClusterTier {
    /// A request may run several statements, and may fail after some of them. The session must keep what each has left.
    @Suite struct PartialRequestTests {
        private static let failure = "SIGNAL SQLSTATE '45000'"

        private func session(_ node: NodeProcess) throws -> Driver {
            try Driver(node, database: "d", flags: Driver.multiStatements)
        }

        private func run(_ sql: String, _ driver: Driver) throws {
            if sql.contains(Self.failure) || sql.contains("failing") {
                try driver.refused(1644, sql)
            } else {
                try driver.run(sql)
            }
        }

        @Test func `autocommit survives a switchover wherever it was set`() throws {
            let schema = [
                "CREATE TABLE t (i INT)", "CREATE PROCEDURE switching(v INT) SET autocommit = v",
                "CREATE PROCEDURE failing(v INT) BEGIN SET autocommit = v; \(Self.failure); END",
            ]
            let forms = [
                "SET autocommit = ?; \(Self.failure)", "SET autocommit = ?; COMMIT",
                "IF 1 THEN SET autocommit = ?; END IF", "BEGIN NOT ATOMIC SET autocommit = ?; \(Self.failure); END",
                "CALL switching(?)", "CALL failing(?)",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                var sessions: [(sql: String, value: Int, driver: Driver)] = []
                for node in [cluster.master, cluster.slave(1), cluster.slave(2)] {
                    for (form, value) in forms.flatMap({ [($0, 0), ($0, 1)] }) {
                        let sql = form.replacing("?", with: "\(value)")
                        let driver = try session(node)
                        for sql in ["SET autocommit = \(1 - value)", sql] { try run(sql, driver) }
                        sessions.append((sql, value, driver))
                    }
                }
                try cluster.switchOver(to: cluster.slave(1))
                for (index, (sql, value, driver)) in sessions.enumerated() {
                    for sql in ["INSERT INTO t VALUES (\(index))", "ROLLBACK"] { try driver.run(sql) }
                    #expect(
                        try driver.run("SELECT COUNT(*) FROM t WHERE i = \(index)") == ["\(value)"],
                        "\(index): \(sql)"
                    )
                }
            }
        }

        @Test func `a failed request keeps its database, settings and transaction`() throws {
            let schema = [
                "CREATE TABLE t (i INT)", "CREATE DATABASE other", "CREATE TABLE other.t (i INT) SELECT 7 AS i",
                "CREATE PROCEDURE failing() BEGIN SET time_zone = '+05:00'; \(Self.failure); END",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                for node in [cluster.master, cluster.slave(1)] {
                    let moved = try session(node)
                    try run("DELETE FROM t; USE other; \(Self.failure); USE d", moved)
                    #expect(try moved.run("SELECT i FROM t") == ["7"])
                    #expect(try moved.run("SELECT i FROM t FOR UPDATE") == ["7"])
                    for sql in ["CALL failing()", "BEGIN NOT ATOMIC SET time_zone = '+05:00'; \(Self.failure); END"] {
                        let driver = try session(node)
                        try run(sql, driver)
                        #expect(try driver.run("SELECT ROW_COUNT(), @@error_count") == ["-1|1"], "\(sql)")
                        try driver.run("REPLACE INTO t VALUES (UNIX_TIMESTAMP('1970-01-01 05:00:09'))")
                        #expect(try driver.run("DELETE FROM t RETURNING i, @@time_zone") == ["9|+05:00"], "\(sql)")
                    }
                    let begun = try session(node)
                    for sql in [
                        "IF 1 THEN START TRANSACTION; \(Self.failure); END IF", "INSERT INTO t VALUES (1)", "ROLLBACK",
                    ] {
                        try run(sql, begun)
                    }
                    #expect(try begun.run("SELECT COUNT(*) FROM t") == ["0"])
                }
            }
        }

        @Test func `a transaction that a failed statement has committed is not reported as rolled back`() throws {
            let failures: [(UInt32, String)] = [
                (1050, "CREATE TABLE t (i INT)"), (1146, "TRUNCATE missing"), (1146, "LOCK TABLES missing WRITE"),
            ]
            try Cluster.runWithSchema(["CREATE TABLE t (i INT)"]) { cluster in
                for node in [cluster.master, cluster.slave(2)] {
                    let drivers = try failures.map { number, sql in
                        let driver = try session(node)
                        for sql in ["BEGIN", "INSERT INTO t VALUES (1)"] { try driver.run(sql) }
                        try driver.refused(number, sql)
                        return driver
                    }
                    if node === cluster.master {
                        try cluster.switchOver(to: cluster.slave(1))
                    } else {
                        cluster.slave(1).kill()
                    }
                    for driver in drivers { try driver.run("COMMIT") }
                }
                #expect(try session(cluster.slave(2)).run("SELECT COUNT(*) FROM t FOR UPDATE") == ["6"])
            }
        }

        @Test func `a routine's setting reaches the master, and survives a switchover`() throws {
            let schema = [
                "CREATE PROCEDURE zoned() SET time_zone = '+05:00'",
                "CREATE PROCEDURE failing() BEGIN CALL zoned(); \(Self.failure); END",
                "CREATE FUNCTION zone() RETURNS INT BEGIN SET time_zone = '+05:00'; RETURN 1; END",
                "CREATE FUNCTION failing_zone() RETURNS INT BEGIN DO zone(); \(Self.failure); RETURN 1; END",
                "CREATE TABLE failing_rows (i INT)",
                "CREATE TRIGGER g BEFORE INSERT ON failing_rows FOR EACH ROW CALL failing()",
                "CREATE TABLE t SELECT 1 AS i",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                let requests = [
                    "CALL zoned()", "CALL zoned(); COMMIT", "SET sql_select_limit = 9; CALL zoned()", "CALL failing()",
                    "SELECT zone()", "SELECT failing_zone()", "INSERT INTO failing_rows VALUES (1)",
                    "SET STATEMENT max_statement_time = 50 FOR CALL zoned()",
                    "SET STATEMENT sql_select_limit = 5 FOR SELECT zone()",
                ]
                let sessions = try [cluster.master, cluster.slave(2)].flatMap { node in
                    try requests.map { ($0, try session(node)) }
                }
                for (sql, driver) in sessions { try run(sql, driver) }
                for isAfterSwitchover in [false, true] {
                    if isAfterSwitchover { try cluster.switchOver(to: cluster.slave(1)) }
                    for (sql, driver) in sessions {
                        for lock in ["", " FOR UPDATE"] {
                            #expect(try driver.run("SELECT @@time_zone FROM t\(lock)") == ["+05:00"], "\(sql)")
                        }
                    }
                }
            }
        }

        @Test func `a name that a failed request has prepared again loses its old meaning`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t (i INT)"]) { cluster in
                let driver = try session(cluster.slave(1))
                for sql in ["PREPARE p FROM 'SELECT 1'", "PREPARE p FROM 'SET max_sort_length = 400'; \(Self.failure)"]
                { try run(sql, driver) }
                #expect(try driver.run("EXECUTE p; SELECT @@max_sort_length") == ["400"])
                try run("IF 1 THEN PREPARE p FROM 'SET max_sort_length = 500'; \(Self.failure); END IF", driver)
                #expect(throws: DriverError.self) { try driver.run("EXECUTE p") }
                for sql in ["PREPARE p FROM 'SET max_sort_length = 500'", "EXECUTE p"] { try driver.run(sql) }
                #expect(try driver.run("SELECT @@max_sort_length") == ["500"])
            }
        }

        @Test func `a slave's session reads what its failed procedure has committed`() throws {
            let schema = [
                "CREATE TABLE t (i INT)",
                "CREATE PROCEDURE failing() BEGIN INSERT INTO t VALUES (1); \(Self.failure); END",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                let driver = try session(cluster.slave(1))
                for count in 1...200 {
                    try run("CALL failing()", driver)
                    try #require(try driver.run("SELECT COUNT(*) FROM t") == ["\(count)"])
                }
            }
        }

        @Test(arguments: ["", "ORACLE"]) func `a program reads both counts of earlier statements`(mode: String) throws {
            let schema = [
                "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT)",
                "CREATE PROCEDURE counts() SELECT ROW_COUNT(), FOUND_ROWS()",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                let driver = try session(cluster.master)
                try driver.run("SET sql_mode = '\(mode)'")
                for sql in ["CALL counts()", "IF 1 THEN SELECT ROW_COUNT(), FOUND_ROWS(); END IF"] {
                    for sql in [
                        "SELECT SQL_CALC_FOUND_ROWS * FROM seq_1_to_7 LIMIT 1", "INSERT INTO t (n) VALUES (1), (2)",
                    ] { try driver.run(sql) }
                    #expect(try driver.run(sql) == ["2|7"], "\(sql)")
                    #expect(try driver.run("SHOW WARNINGS") == [], "\(sql)")
                }
            }
        }
    }
}

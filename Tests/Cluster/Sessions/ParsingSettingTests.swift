import ClusterHarness
import Testing

extension ClusterTier {
    /// The settings under which the server parses SQL change within a session.
    @Suite struct ParsingSettingTests {
        private func session(_ node: NodeProcess, _ statements: [String]) throws -> Driver {
            let driver = try Driver(node, database: "d", flags: Driver.multiStatements)
            for sql in statements { try driver.run(sql) }
            return driver
        }

        /// The switchover makes the node prepare the statements again. In latin1, the name `é` has other bytes than the
        /// server reports.
        @Test func `a prepared statement never runs in another database than its own`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t SELECT 1 AS v"]) { cluster in
                let sessions = try ["é", "gone"].map { name in
                    let setup = [
                        "SET NAMES latin1", "CREATE DATABASE `\(name)`", "USE `\(name)`",
                        "CREATE TABLE t SELECT 1 AS v",
                    ]
                    let driver = try session(cluster.master, setup)
                    let statement = try driver.prepare("DELETE FROM t")
                    try driver.run("USE d")
                    return (driver: driver, delete: statement)
                }
                try Driver(cluster.master).run("DROP DATABASE gone")
                try cluster.switchOver(to: cluster.slave(1))
                try sessions[0].delete.run()
                #expect(#expect(throws: DriverError.self) { try sessions[1].delete.run() }?.number == 1049)
                #expect(try sessions[0].driver.run("SELECT COUNT(*) FROM `é`.t") == ["0"])
                for (driver, _) in sessions {
                    #expect(try driver.run("SELECT DATABASE(), COUNT(*) FROM t FOR UPDATE") == ["d|1"])
                }
            }
        }

        @Test func `a statement that was prepared without a database does not see a later one`() throws {
            try Cluster.runWithSchema([]) { cluster in
                let driver = try Driver(cluster.master)
                let statements = [try driver.prepare("SELECT DATABASE() IS NULL"), try driver.prepare("SELECT 1")]
                #expect(try statements[0].run() == ["1"])
                try driver.run("USE d")
                #expect(#expect(throws: DriverError.self) { try statements[0].run() }?.number == 1615)
                #expect(try statements[1].run() == ["1"])
            }
        }

        @Test func `a prepared statement keeps its meaning, or is refused`() throws {
            let changes = [
                ("SET sql_mode = 'PIPES_AS_CONCAT'", "SELECT 0 || 1", "SET sql_mode = ''", "01"),
                ("DO 0", #"SELECT LENGTH('a\\b')"#, "SET sql_mode = CONCAT(@@sql_mode, ',NO_BACKSLASH_ESCAPES')", "3"),
                (
                    "DO 0", #"SELECT "v" FROM (SELECT 1 AS v) AS d"#, "EXECUTE IMMEDIATE 'SET sql_mode = ANSI_QUOTES'",
                    "v"
                ),
                ("DO 0", "SELECT CONCAT(1, NULL) IS NULL", "SET sql_mode = ORACLE", "1"),
                ("DO 0", "SELECT '' IS NULL", "SET sql_mode = EMPTY_STRING_IS_NULL", "0"),
                ("SET NAMES latin1", "SELECT HEX(CONVERT('é' USING utf8mb4))", "SET NAMES utf8mb4", "C383C2A9"),
                ("DO 0", "SELECT 'a' = 'A'", "SET NAMES utf8mb4 COLLATE utf8mb4_bin", "1"),
                ("DO 0", "SELECT 'a' = 'A'", "SET collation_connection = utf8mb4_bin", "1"),
                ("SET @c = 'utf8mb4_bin'", "SELECT 'a' = 'A'", "SET collation_connection = @c", "1"),
                (
                    "DO 0", "SELECT 0 || 1", "SET STATEMENT max_statement_time = 9 FOR SET sql_mode = PIPES_AS_CONCAT",
                    "1"
                ),
                (
                    "DO 0", "SELECT 'a' = 'A'", "BEGIN NOT ATOMIC SET NAMES utf8mb4 COLLATE utf8mb4_bin; SELECT 1; END",
                    "1"
                ),
            ]
            try Cluster.runWithSchema([]) { cluster in
                for node in [cluster.master, cluster.slave(1)] {
                    for state in ["DO 0", "BEGIN"] {
                        for (before, sql, after, answer) in changes {
                            let driver = try session(node, [state, before])
                            let statement = try driver.prepare(sql)
                            #expect(try statement.run() == [answer], "\(sql)")
                            try driver.run(after)
                            #expect(
                                #expect(throws: DriverError.self, "\(after)") { try statement.run() }?.number == 1615,
                                "\(after)"
                            )
                            #expect(try driver.prepare(sql).run() != [answer], "\(after)")
                        }
                    }
                    let driver = try session(node, [])
                    let statement = try driver.prepare("SELECT CONCAT('a', ?)")
                    let restoring = try driver.prepare("SET NAMES 'utf8mb4'")
                    let harmless = [
                        "SET NAMES utf8mb4", "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,PIPES_AS_CONCAT'",
                        "SET STATEMENT sql_mode = ORACLE FOR DO 0",
                    ]
                    for sql in harmless {
                        try driver.run(sql)
                        #expect(try statement.run(["b"]) == ["ab"], "\(sql)")
                    }
                    try driver.run("SET NAMES latin1")
                    try restoring.run()
                    #expect(try statement.run(["c"]) == ["ac"])
                }
            }
        }

        @Test func `a lasting change beside a temporary one is noticed`() throws {
            let schema = [
                "CREATE PROCEDURE p() BEGIN SET sql_mode = ''; SELECT 1; END",
                "CREATE PROCEDURE q() PREPARE s FROM 'SET sql_mode = PIPES_AS_CONCAT'",
            ]
            let requests = [
                "EXECUTE s",
                "SET sql_mode = PIPES_AS_CONCAT; SET STATEMENT sql_mode = '' FOR DO 0",
                "SET sql_mode = PIPES_AS_CONCAT; CALL p()",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                for request in requests {
                    let driver = try session(cluster.master, ["PREPARE s FROM 'DO 0'", "CALL q()"])
                    let statement = try driver.prepare("SELECT 0 || 1")
                    try driver.run(request)
                    #expect(
                        #expect(throws: DriverError.self, "\(request)") { try statement.run() }?.number == 1615,
                        "\(request)"
                    )
                    #expect(try driver.prepare("SELECT 0 || 1").run() == ["01"], "\(request)")
                }
            }
        }

        @Test func `one text that is prepared under two collations has two meanings`() throws {
            try Cluster.runWithSchema([]) { cluster in
                for node in [cluster.master, cluster.slave(1)] {
                    for state in ["DO 0", "BEGIN"] {
                        let driver = try session(node, [state, "SET NAMES utf8mb4 COLLATE utf8mb4_general_ci"])
                        let insensitive = try driver.prepare("SELECT 'a' = 'A'")
                        try driver.run("SET NAMES utf8mb4 COLLATE utf8mb4_bin")
                        #expect(try driver.prepare("SELECT 'a' = 'A'").run() == ["0"])
                        try driver.run("SET NAMES utf8mb4 COLLATE utf8mb4_general_ci")
                        #expect(try insensitive.run() == ["1"], "\(node.name), \(state)")
                    }
                }
            }
        }

        @Test func `the gate does not keep a temporary sql_mode`() throws {
            let schema = [
                "CREATE TABLE t (i INT)",
                "CREATE PROCEDURE p() BEGIN SET sql_mode = NO_BACKSLASH_ESCAPES; SELECT 1; END",
            ]
            let temporary = [
                "SET STATEMENT sql_mode = NO_BACKSLASH_ESCAPES FOR DO 0", "CALL p()",
                "EXECUTE IMMEDIATE 'SET STATEMENT sql_mode = NO_BACKSLASH_ESCAPES FOR SELECT 1'",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                for node in [cluster.master, cluster.slave(1)] {
                    for state in ["DO 0", "BEGIN", "SET time_zone = '+01:00'", "SET @a = 1"] {
                        for sql in temporary {
                            let driver = try session(node, [state, sql])
                            #expect((try? driver.run(#"SELECT 'a\'b'"#)) == ["a'b"], "\(state); \(sql)")
                        }
                    }
                    let insert = "SET STATEMENT sql_mode = ANSI, time_zone = '+02:00' FOR INSERT INTO t VALUES (1), (2)"
                    let count = try session(node, ["SET @a = 1", insert]).run("SELECT ROW_COUNT()")
                    #expect(count == ["2"])
                }
            }
        }
    }
}

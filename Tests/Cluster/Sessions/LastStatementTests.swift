import Testing

extension LongTier {
    /// What a driver finds behind its last statement, and what its errors leave, is as at a server, whoever else works
    /// on the node.
    @Suite struct LastStatementTests {
        @Test func `warnings and errors can be asked for`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let driver = try Driver(cluster.master)
                let other = try Driver(cluster.master)
                let division = ["Warning|1365|Division by 0"]
                try driver.run("CREATE DATABASE d")
                try driver.run("CREATE TABLE d.t AS SELECT 1 AS v")
                try other.run("SELECT 1")
                #expect(try driver.run("SELECT ROW_COUNT()") == ["1"])
                for sql in ["FLUSH TABLES", "CREATE OR REPLACE USER q@localhost", "SELECT 1", "SELECT 2/0"] {
                    try driver.run("SELECT 1/0")
                    try other.run(sql)
                    #expect(try driver.run("SHOW WARNINGS") == division, "after another's \(sql)")
                }
                for _ in 0..<3 {
                    let wrong = (try? driver.run("SELECT EXTRACTVALUE('<a/>', '/a[')")) ?? []
                    #expect(try wrong == [] && driver.run("SHOW ERRORS").count == 1)
                }
                // These run on a connection of the node's.
                try driver.run("ALTER USER IF EXISTS nobody@localhost ACCOUNT LOCK")
                #expect(try driver.run("SHOW WARNINGS").count == 2)
                #expect(try driver.run("show count(*) warnings") == ["2"])
                try driver.refused(1105, "SELECT @@warning_count, User FROM mysql.user")
                // And this nowhere.
                try driver.refused(1227, "RESET MASTER")
                #expect(try driver.run("SHOW ERRORS").first?.hasPrefix("Error|1227|NODE-OWNED: ") == true)
                // What is no SQL the server says best itself.
                for sql in ["SELEKT", "SELECT 1; SELECT 2", "RESET MASTER; SELEKT"] {
                    let explanation = try driver.refused(1064, sql)
                    #expect(explanation.hasPrefix("You have an error in your SQL syntax"), "\(explanation)")
                    #expect(try driver.run("SHOW ERRORS") == ["Error|1064|\(explanation)"])
                }
                try driver.run("SELECT COUNT(*) FROM information_schema.SCHEMATA")
                #expect(try driver.run("SHOW WARNINGS") == [])
            }
        }

        @Test func `cursors of routines, and cursors that fail, leave the connection in step`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let driver = try Driver(cluster.master)
                #expect(
                    try driver.run("BEGIN NOT ATOMIC DECLARE c CURSOR FOR SELECT 1; OPEN c; SELECT 2; END") == ["2"]
                )
                let failing = try driver.prepare(
                    "SELECT 1 FROM (SELECT 1 AS v) AS t WHERE v=(SELECT 1 UNION SELECT 2)",
                    fetching: 1
                )
                #expect(throws: DriverError(number: 1242, state: "21000", text: "Subquery returns more than 1 row")) {
                    try failing.run()
                }
                #expect(try driver.run("SELECT 3") == ["3"])
            }
        }

        @Test func `what was set before another statement of the text failed, holds for later sessions`() throws {
            try Cluster.withAccounts(slaves: 0, making: ["GRANT ALL ON *.* TO a@localhost IDENTIFIED BY 'a'"]) {
                cluster in
                let driver = try Driver(cluster.master, user: "a", password: "a", flags: Driver.multiStatements)
                try driver.refused(1049, "SET GLOBAL sql_mode='NO_ZERO_DATE'; USE nowhere")
                #expect(
                    try Driver(cluster.master, user: "a", password: "a").run("SELECT @@sql_mode") == ["NO_ZERO_DATE"]
                )
            }
        }

        @Test func `a session begins with what was set for the server, and reads dynamic SQL under any collation`()
            throws
        {
            try Cluster.run(slaves: 0) { cluster in
                let driver = try Driver(cluster.master)
                let before = try driver.run("SELECT @@sql_mode")
                try driver.run("SET GLOBAL sql_mode='NO_ZERO_DATE', GLOBAL lock_wait_timeout=77")
                #expect(try Driver(cluster.master).run("SELECT @@sql_mode, @@lock_wait_timeout") == ["NO_ZERO_DATE|77"])
                #expect(try driver.run("SELECT @@sql_mode") == before)
                // How texts are read stays as it is, since some wait that were read so.
                try driver.run("SET GLOBAL sql_mode='ANSI_QUOTES'")
                #expect(try Driver(cluster.master).run(#"SELECT @@sql_mode, "x""#) == ["NO_ZERO_DATE|x"])
                try driver.reset()
                #expect(
                    try driver.run("SELECT @@sql_mode, @@lock_wait_timeout") == ["NO_ZERO_DATE|77"],
                    "a new one, too"
                )
                try driver.run("SET lock_wait_timeout=9")
                let connections = "SELECT ID FROM information_schema.PROCESSLIST WHERE USER='ddbnode_client'"
                for id in try cluster.master.root(connections).split(separator: "\n") {
                    _ = cluster.master.mariadb("KILL \(id)")
                }
                try waitUntil("the database has ended the idle connection") {
                    try cluster.master.root(connections) == ""
                }
                #expect(try driver.run("SELECT @@lock_wait_timeout") == ["9"])
                try driver.run("SET NAMES utf8 COLLATE utf8_unicode_ci")
                try driver.run("SET @q='SELECT 1'")
                try driver.run("PREPARE s FROM @q")
                #expect(try driver.run("EXECUTE s") == ["1"])
            }
        }

        @Test func `a variable that is set without its scope counts as any other`() throws {
            try Cluster.run(slaves: 1) { cluster in
                for node in cluster.nodes {
                    let driver = try Driver(node)
                    try driver.run("SET @@sql_mode='NO_BACKSLASH_ESCAPES', @a=1, @@unique_checks = 0")
                    try driver.refused(1227, #"SELECT '\', LOAD_FILE('/etc/hostname') #'"#)
                    #expect(try driver.run(#"SELECT '\', @@unique_checks"#) == [#"\|1"#])
                    try driver.refused(1064, "EXECUTE IMMEDIATE 'SET @@sql_mode=1'")
                    #expect(
                        try driver.run("SELECT LENGTH('\(String(repeating: "a", count: 1 << 24))')") == ["\(1 << 24)"]
                    )
                }
            }
        }

        @Test func `who guesses passwords on one connection is not heard any more, and keeps it`() throws {
            try Cluster.withAccounts(slaves: 0, making: []) { cluster in
                let driver = try Driver(cluster.master, user: "boss", password: "p")
                for number in [1045, 1045, 1045, 1047] as [UInt32] {
                    #expect {
                        try driver.changeUser("boss", "wrong", nil)
                    } throws: {
                        ($0 as? DriverError)?.number == number
                    }
                }
                #expect(try driver.run("SELECT 1") == ["1"])
            }
        }
    }
}

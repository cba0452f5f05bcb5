import ClusterHarness
import Testing

extension ClusterTier {
    /// Statements that report an error after they have changed something, and DDL that waits for its locks.
    @Suite struct FailedStatementTests {
        private static let related = [
            "CREATE TABLE parent (id INT PRIMARY KEY, a INT, b INT, c INT, e INT)",
            "INSERT INTO parent (id) VALUES (1), (2)",
            "CREATE TABLE child (id INT PRIMARY KEY, n INT, FOREIGN KEY (id) REFERENCES parent (id))",
            "INSERT INTO child VALUES (1, 0), (2, 0)",
        ]

        private func start(_ statements: String..., on cluster: Cluster, user: String = "app") -> Background<UInt32?> {
            let socket = cluster.master.driverSocket
            return Background {
                let driver = try Driver(socket: socket, user: user, password: user == "app" ? "" : "p", database: "d")
                do throws(DriverError) { for sql in statements { try driver.run(sql) } } catch { return error.number }
                return nil
            }
        }

        private func waitUntilWaiting(_ start: String, on cluster: Cluster) throws {
            let waiting =
                """
                SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock' AND INFO LIKE \
                '%\(start)%'
                """
            try waitUntil("\(start) waits") { try cluster.master.root(waiting) != "0" }
        }

        private func session(running start: String, _ client: Driver) throws -> String {
            try waitFor("a session runs \(start)") {
                try client.run("SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE '\(start)%'").first
            }
        }

        @Test func `no kill and no timeout leaves DDL on the master alone`() throws {
            let limit = "SET max_statement_time = 1"
            let cases = [
                ("DO 0", "ALTER TABLE parent WAIT 60 DROP a", "KILL QUERY"),
                ("DO 0", "ALTER TABLE parent WAIT 60 DROP b", "KILL"), (limit, "ALTER TABLE parent WAIT 60 DROP c", ""),
                (limit, "/*!50000 ALTER TABLE parent DROP e */", ""),
                (limit, "EXECUTE IMMEDIATE 'ALTER TABLE parent ADD f INT'", ""),
                (
                    "DO 0",
                    "SET STATEMENT max_statement_time = 0.9, lock_wait_timeout = 60 FOR ALTER TABLE parent ADD g INT",
                    ""
                ),
            ]
            try Cluster.runWithSchema(Self.related) { cluster in
                let client = try Driver(cluster.master, database: "d")
                // WAIT sends each statement into the server's queue, where it reaches InnoDB's commit.
                for (number, (setting, ddl, ending)) in cases.enumerated() {
                    let holder = try Driver(cluster.master, database: "d")
                    for sql in ["BEGIN", "SELECT * FROM child"] { try holder.run(sql) }
                    let trigger = start(
                        "CREATE TRIGGER g\(number) BEFORE INSERT ON child FOR EACH ROW DO 1",
                        on: cluster
                    )
                    try waitUntilWaiting("CREATE TRIGGER", on: cluster)
                    let alter = start(setting, ddl, on: cluster)
                    try waitUntilWaiting("ALTER TABLE", on: cluster)
                    if !ending.isEmpty { try client.run("\(ending) \(try session(running: "ALTER TABLE", client))") }
                    // The kill and the timeout get time to do their harm.
                    try client.run("DO SLEEP(1.3)")
                    try holder.run("COMMIT")
                    _ = (try alter.value(), try trigger.value())
                    try waitUntil("the ALTER has ended") {
                        try !cluster.master.root("SHOW PROCESSLIST").contains("ALTER TABLE")
                    }
                    try cluster.requireSameEverywhere()
                }
                #expect(try cluster.slaves.allSatisfy { try $0.status("rebuilds") == "0" })
            }
        }

        @Test func `DDL whose time the node keeps ends at its limit, and leaves the session's limit as it was`() throws
        {
            try Cluster.runWithSchema(Self.related) { cluster in
                let client = try Driver(cluster.master, database: "d")
                let holder = try Driver(cluster.master, database: "d")
                for sql in ["BEGIN", "SELECT * FROM parent"] { try holder.run(sql) }
                for sql in ["SET max_statement_time = 0.3", "PREPARE s FROM 'ALTER TABLE parent DROP a'"] {
                    try client.run(sql)
                }
                for sql in [
                    "EXECUTE s", "SET STATEMENT max_statement_time=.2 FOR EXECUTE s",
                    "SET STATEMENT max_statement_time=0.1 FOR DROP TABLE parent",
                ] {
                    try client.refused(1969, sql)
                    #expect(try client.run("SELECT @@max_statement_time") == ["0.300000"])
                }
                try holder.run("COMMIT")
                try client.run("SET STATEMENT max_statement_time=60 FOR EXECUTE s")
                try client.refused(1054, "SELECT a FROM parent")
            }
        }

        @Test func `DDL waits aside for its table's children, and after a transaction of its own session`() throws {
            try Cluster.runWithSchema(Self.related) { cluster in
                let client = try Driver(cluster.master, database: "d")
                try client.run("SET max_statement_time = 3")
                for (column, held) in [("a", "UPDATE child SET n = 5 WHERE id = 1"), ("b", "SELECT * FROM parent")] {
                    let holder = try Driver(cluster.master, database: "d")
                    for sql in ["BEGIN", held] { try holder.run(sql) }
                    let alter = start(
                        "SET autocommit = 0",
                        "UPDATE parent SET e = 7 WHERE id = 2",
                        "ALTER TABLE parent DROP \(column)",
                        on: cluster
                    )
                    _ = try session(running: "ALTER TABLE", client)
                    for _ in 1...20 {
                        for sql in [
                            "SELECT id FROM parent", "UPDATE child SET n = n + 1 WHERE id = 2", "DO SLEEP(0.05)",
                        ] { try client.run(sql) }
                    }
                    #expect(try !alter.isDone && client.run("SELECT e FROM parent WHERE id = 2") == ["7"])
                    try holder.run("COMMIT")
                    #expect(try alter.value() == nil)
                }

                // The server commits nothing for a statement that it cannot parse.
                for sql in ["BEGIN", "UPDATE parent SET e = 8"] { try client.run(sql) }
                #expect(throws: DriverError.self) { try client.run("ALTER TABLE parent ADD") }
                try client.run("ROLLBACK")
                #expect(try client.run("SELECT COUNT(*) FROM parent WHERE e = 8") == ["0"])
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `an account that may not alter a table gets its error at once`() throws {
            let accounts = [
                "CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY)",
                "CREATE USER reader@localhost IDENTIFIED BY 'p'",
            ]
            try Cluster.withAccounts(making: accounts + ["GRANT SELECT, LOCK TABLES ON d.* TO reader@localhost"]) {
                cluster in
                let holder = try Driver(cluster.master, user: "boss", password: "p", database: "d")
                for sql in ["BEGIN", "SELECT * FROM t"] { try holder.run(sql) }
                #expect(try start("ALTER TABLE t ADD n INT", on: cluster, user: "reader").value(within: 10) == 1142)
                #expect(throws: DriverError.self) { try holder.run("GRANT reader TO CURRENT_USER") }
            }
        }

        @Test func `a CREATE OR REPLACE that fails only on the master drops its table on every node`() throws {
            let wide = (1...40).map { "c\($0) CHAR(255)" }.joined(separator: ", ")
            let mistakes = [
                "CREATE OR REPLACE TABLE t (\(wide)) CHARSET latin1",
                "/* migration */ create or replace table d.`t`(a INT) KEY_BLOCK_SIZE=3",
                "CREATE OR REPLACE TABLE t (a INT, a INT)", "CREATE OR REPLACE SEQUENCE t ENGINE=CSV",
            ]
            try Cluster.runWithSchema([]) { cluster in
                let client = try Driver(cluster.master, database: "d")
                for sql in mistakes {
                    try client.run("CREATE TABLE t (id INT PRIMARY KEY)")
                    #expect(throws: DriverError.self) { try client.run(sql) }
                    try cluster.waitForSlaves()
                    for node in cluster.nodes { #expect(try node.root("SHOW TABLES FROM d") == "", "\(sql)") }
                }
                #expect(try cluster.slaves.allSatisfy { try $0.status("rebuilds") == "0" })
            }
        }

        @Test func `a queued RENAME runs before the writes that wait with it`() throws {
            try Cluster.runWithSchema([
                "CREATE TABLE orders (id INT PRIMARY KEY)", "CREATE TABLE orders_new (id INT PRIMARY KEY)",
            ]) { cluster in
                let locker = try Driver(cluster.master, database: "d")
                try locker.run("LOCK TABLES orders WRITE")
                let insert = start("INSERT INTO orders VALUES (1)", on: cluster)
                try waitUntilWaiting("INSERT", on: cluster)
                let rename = start("RENAME TABLE orders TO orders_old, orders_new TO orders", on: cluster)
                try waitUntilWaiting("orders_old", on: cluster)
                // An attempt would have stepped aside by now.
                for sql in ["DO SLEEP(0.4)", "UNLOCK TABLES"] { try locker.run(sql) }
                #expect(try insert.value() == nil && rename.value() == nil)
                #expect(try locker.run("SELECT COUNT(*) FROM orders") == ["1"])
            }
        }

        @Test func `accounts are equal after failed statements, a routine for another definer, and a restart`() throws {
            let schema = [
                "CREATE TABLE t (id INT PRIMARY KEY, card INT)",
                "CREATE USER app IDENTIFIED BY 'old', clerk IDENTIFIED BY 'old', `o'x`, gone", "CREATE ROLE r",
                "GRANT SELECT (id) ON d.t TO clerk", "GRANT SELECT ON d.* TO gone",
                "CREATE USER root@'127.0.0.1' IDENTIFIED BY 'p'",
            ]
            let mistakes = [
                "GRANT SELECT, PROCESS ON d.* TO report IDENTIFIED BY 'a password'",
                "GRANT SELECT, RELOAD ON d.* TO app IDENTIFIED BY 'new'", "REVOKE SELECT (id, card) ON d.t FROM clerk",
                "GRANT r TO `o'x`, nobody", "GRANT INSERT ON d.t TO app, nobody",
                "CREATE OR REPLACE USER gone IDENTIFIED VIA no_plugin",
                "GRANT SELECT ON d.* TO 'padded ' IDENTIFIED BY 'p', nobody",
                #"GRANT SELECT ON d.* TO 'back\slash' IDENTIFIED BY 'p', nobody"#,
            ]
            try Cluster.runWithSchema(schema) { cluster in
                func grants(_ node: NodeProcess) -> [String] {
                    ["app", "clerk", "`o'x`", "gone", "report", "r", "padded", #"`back\slash`"#, "root@'127.0.0.1'"]
                        .flatMap { account in
                            node.mariadb("SHOW GRANTS FOR \(account)").output.split(separator: "\n").map(String.init)
                                .sorted()
                        }
                }
                let client = try Driver(cluster.master, database: "d")
                try client.run("SET sql_mode = 'NO_BACKSLASH_ESCAPES,NO_AUTO_CREATE_USER'")
                for sql in mistakes {
                    #expect(throws: DriverError.self) { try client.run(sql) }
                    try cluster.waitForSlaves()
                    for slave in cluster.slaves { #expect(grants(slave) == grants(cluster.master), "\(sql)") }
                }
                #expect(grants(cluster.master).contains { $0.contains("`report`") })

                // A replica grants the routine to its definer, and the master does not.
                try cluster.master.root("CREATE DEFINER = clerk PROCEDURE d.p() DO 1")
                try cluster.waitForSlaves()
                try cluster.slave(1).stop()
                try cluster.slave(1).launch()
                try cluster.slave(1).waitUntilServing()
                #expect(
                    try cluster.slave(1).root(
                        "SELECT COUNT(*) FROM mysql.roles_mapping WHERE User = 'ddbnode_accounts'"
                    ) == "1"
                )
                try waitUntil("they are equal") { cluster.slaves.allSatisfy { grants($0) == grants(cluster.master) } }
                try waitUntil("all is compared") { try cluster.master.status("verify.definitions") == "current" }
                #expect(!cluster.master.logText.contains("a difference was found"))
                #expect(try cluster.slaves.allSatisfy { try $0.status("rebuilds") == "0" })
            }
        }
    }
}

import ClusterHarness
import Testing

extension ClusterTier {
    /// Differences that the cluster finds without being asked. Root makes them on a database's socket, outside the log.
    @Suite struct DifferenceTests {
        private static let schema = [
            "CREATE TABLE customer (id INT PRIMARY KEY, points INT, balance INT)",
            "INSERT INTO customer VALUES (1, 2, 3)", "CREATE TABLE `größe` (id INT PRIMARY KEY)",
            "CREATE VIEW v AS SELECT id FROM customer",
            "CREATE TRIGGER g BEFORE INSERT ON customer FOR EACH ROW SET NEW.id = NEW.id",
            "CREATE PROCEDURE p() SELECT 1", "CREATE EVENT e ON SCHEDULE EVERY 1 YEAR STARTS '2037-01-01' DO DO 1",
            "CREATE USER clerk IDENTIFIED BY 'a'", "CREATE ROLE reader", "CREATE SEQUENCE s",
            "ALTER DATABASE d COLLATE latin2_general_ci",
        ]

        private func waitUntilCompared(_ cluster: Cluster) throws {
            let master = try cluster.waitForLeader()
            try waitUntil("all is compared") { try master.status("verify.definitions") == "current" }
        }

        private func waitUntilWell(_ cluster: Cluster) throws {
            try waitUntil("all is well", within: 90) {
                cluster.nodes.allSatisfy { $0.health?.hasPrefix("All is well") == true }
            }
        }

        private func runBackup(_ arguments: String, of cluster: Cluster) throws {
            let backups = cluster.root + "/backups"
            let flags = "--repository \(backups) --key-file \(backups).key"
            let result = Processes.shell("mkdir -p \(backups) && \(NodeProcess.binary) backup \(arguments) \(flags)")
            try #require(result.code == 0, "\(result.output)")
        }

        private func waitForBaseBackup(of cluster: Cluster, after message: String) throws {
            try waitUntil("a base backup follows \"\(message)\"", within: 90) {
                let parts = cluster.master.logText.split(separator: message)
                return parts.count > 1 && parts.last?.contains("a base backup is complete") == true
            }
        }

        @Test func `each kind of object is reported within ten seconds, until it is equal again`() throws {
            let changes = [
                ("ALTER TABLE `größe` COMMENT 'x'", "ALTER TABLE `größe` COMMENT ''", "table d.größe"),
                ("RENAME TABLE v TO w", "RENAME TABLE w TO v", "table d.v, table d.w"),
                (
                    "CREATE TRIGGER h AFTER DELETE ON customer FOR EACH ROW DO 1", "DROP TRIGGER h",
                    "trigger d.`h` ON `customer`"
                ),
                ("ALTER PROCEDURE p SQL SECURITY INVOKER", "ALTER PROCEDURE p SQL SECURITY DEFINER", "procedure d.p"),
                ("CREATE EVENT f ON SCHEDULE EVERY 1 YEAR DISABLE DO DO 1", "DROP EVENT f", "event d.f"),
                (
                    "GRANT SELECT (id) ON d.customer TO reader", "REVOKE SELECT (id) ON d.customer FROM reader",
                    "account reader"
                ),
                ("ALTER USER clerk IDENTIFIED BY 'b'", "ALTER USER clerk IDENTIFIED BY 'a'", "account clerk@%"),
                ("CREATE DATABASE extra", "DROP DATABASE extra", "database extra"),
                // Another database's change at the same time must not hide this one.
                (
                    "CREATE DATABASE brief; DROP DATABASE brief; ALTER DATABASE d COLLATE latin2_bin",
                    "ALTER DATABASE d COLLATE latin2_general_ci", "database d"
                ),
                ("ALTER SEQUENCE s INCREMENT 2", "ALTER SEQUENCE s INCREMENT 1", "table d.s"),
            ]
            try Cluster.runWithSchema(Self.schema) { cluster in
                try waitUntilCompared(cluster)
                try waitUntilWell(cluster)
                for (change, undo, object) in changes {
                    try cluster.slave(1).root("SET NAMES utf8mb4, sql_log_bin = 0; USE d; \(change)")
                    try waitUntil("\(object) is reported", within: 10) {
                        cluster.master.health?.contains("node 2 (\(object)); run .rebuild") == true
                    }
                    try cluster.slave(1).root("SET NAMES utf8mb4, sql_log_bin = 0; USE d; \(undo)")
                    try waitUntilWell(cluster)
                }
            }
        }

        @Test
        func `values that the server logs inexactly for CREATE TABLE SELECT are reported, and their originals are not`()
            throws
        {
            let columns = "e ENUM('👍', 'ok?'), c VARCHAR(5) DEFAULT '👍', s SET('?', 'é') DEFAULT '?'"
            try Cluster.runWithSchema(["CREATE TABLE original (\(columns)) CHARSET utf8mb4"]) { cluster in
                let client = try cluster.master.connect()
                for column in ["e", "c", "s"] {
                    try client.ok("CREATE TABLE d.\(column) CHARSET utf8mb4 SELECT \(column) FROM d.original")
                }
                try waitUntil("they are reported", within: 10) {
                    cluster.master.health?.contains("node 2 (table d.c, table d.e)") == true
                }
            }
        }

        @Test func `a slave rebuilds if it fails at a row while later rows wait for DDL`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                try waitUntilCompared(cluster)
                try waitUntilWell(cluster)
                try cluster.slave(1).root("SET sql_log_bin = 0; DELETE FROM d.customer")
                let client = try cluster.master.connect()
                for sql in [
                    "DELETE FROM d.customer", "CREATE TABLE d.later (id INT PRIMARY KEY)",
                    "INSERT INTO d.later VALUES (1)",
                ] {
                    try client.ok(sql)
                }
                try waitUntil("the slave has the later row", within: 90) {
                    (try? cluster.slave(1).root("SELECT id FROM d.later")) == "1"
                }
            }
        }

        @Test func `a slave rebuilds if it fails at a bulk change while a later one waits`() throws {
            let schema = ["first", "second"].map {
                "CREATE TABLE \($0) (n INT PRIMARY KEY) SELECT seq AS n FROM seq_1_to_4000"
            }
            try Cluster.runWithSchema(schema) { cluster in
                try cluster.waitForSlaves()
                try waitUntilWell(cluster)
                try cluster.slave(1).root("SET sql_log_bin = 0; DELETE FROM d.first WHERE n = 4000")
                let client = try cluster.master.connect()
                // The approval of the first change covers the second, until the database asks for that one again.
                for rows in ["first WHERE n <= 2000", "first", "second"] { try client.ok("DELETE FROM d.\(rows)") }
                try waitUntil("the slave has the later change", within: 90) {
                    (try? cluster.slave(1).root("SELECT COUNT(*) FROM d.second")) == "0"
                }
            }
        }

        @Test func `a table is compared once its definition is equal again`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                try cluster.waitForSlaves()
                try cluster.slave(1).root("SET sql_log_bin = 0; ALTER TABLE d.customer MODIFY points INT NOT NULL")
                try cluster.master.connect().ok("INSERT INTO d.customer VALUES (2, NULL, 3)")
                try waitUntil("it is reported") { cluster.master.health?.contains("node 2 (table d.customer)") == true }
                try cluster.slave(1).root("SET sql_log_bin = 0; ALTER TABLE d.customer MODIFY points INT")
                try waitUntil("its rows are reported") {
                    cluster.master.health.map { $0.contains("d.customer") && !$0.contains("table d.customer)") } == true
                }
            }
        }

        @Test func `a slave stores no row in a table of another shape, and rebuilds itself from the master`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                try cluster.master.root("SET sql_log_bin = 0; ALTER TABLE d.customer DROP points")
                try cluster.master.connect().ok("INSERT INTO d.customer VALUES (2, 500)")
                for slave in cluster.slaves {
                    try waitUntil("\(slave.name) stops") {
                        slave.logText.contains("table d.customer has 3 columns, but the logged rows have 2")
                    }
                    #expect(slave.mariadb("SELECT COUNT(*) FROM d.customer WHERE balance IS NULL").output != "1")
                }
                // The slaves still acknowledge.
                try cluster.master.connect().ok("INSERT INTO d.customer VALUES (3, 600)")
                try cluster.requireWellAndSameEverywhere()

                // The slave has compared this table before, and no DDL in the log tells it to do so again.
                try cluster.master.connect().ok("INSERT INTO d.customer VALUES (4, 700)")
                try cluster.waitForSlaves()
                try cluster.slave(1).root("SET sql_log_bin = 0; ALTER TABLE d.customer ADD bonus INT AFTER id")
                try cluster.master.connect().ok("INSERT INTO d.customer SELECT seq, seq FROM d.seq_10_to_100000")
                try waitUntil("it stops") {
                    cluster.slave(1).logText.contains("table d.customer has 3 columns, but the logged rows have 2")
                }
                try waitUntil("it is rebuilt again", within: 90) { try cluster.slave(1).status("rebuilds") == "2" }
                try cluster.requireWellAndSameEverywhere()
            }
        }

        @Test
        func `statements that fail halfway on the master's socket are reported, and the master takes a base backup`()
            throws
        {
            let child = "CREATE TABLE orders (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES customer (id))"
            try Cluster.runWithSchema(Self.schema + [child]) { cluster in
                try runBackup("enable \(cluster.master.address)", of: cluster)
                #expect(cluster.master.mariadb("GRANT SELECT, PROCESS ON d.* TO report IDENTIFIED BY 'a'").code != 0)
                try waitUntil("the account is reported", within: 10) {
                    cluster.master.health?.contains("node 2 (account report@%), node 3 (account report@%)") == true
                }
                try waitForBaseBackup(of: cluster, after: "the master's account report@% differs from its log")

                let socket = cluster.master.socket
                let holder = try Driver(socket: socket, user: "root", database: "d")
                for sql in ["BEGIN", "SELECT * FROM orders"] { try holder.run(sql) }
                let statements = try [
                    "CREATE TRIGGER h AFTER DELETE ON orders FOR EACH ROW DO 1", "ALTER TABLE customer DROP points",
                ].map { sql in
                    let running = Background { try Driver(socket: socket, user: "root", database: "d").run(sql) }
                    let waiting =
                        """
                        SELECT ID FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock' AND INFO = \
                        '\(sql)'
                        """
                    return (running, try waitFor("it waits") { try holder.run(waiting).first })
                }
                for sql in ["KILL QUERY \(statements[1].1)", "DO SLEEP(0.2)", "COMMIT"] { try holder.run(sql) }
                #expect(throws: DriverError.self) { try statements[1].0.value() }
                try waitUntil("the table is reported", within: 10) {
                    cluster.master.health?.contains("node 3 (table d.customer, account") == true
                }
            }
        }

        /// Either the master's row is in no log, or the slave that has lost it may be the source of the base backup.
        @Test(arguments: [(0, "INSERT INTO d.customer VALUES (2, 0, 0)"), (1, "DELETE FROM d.customer")])
        func `a transaction that stops a slave causes a base backup, from which later moments are restored`(
            node: Int,
            change: String
        ) throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                try runBackup("enable \(cluster.master.address)", of: cluster)
                try waitForBaseBackup(of: cluster, after: "slave streaming")
                try cluster.nodes[node].root("SET sql_log_bin = 0; \(change)")
                try cluster.master.connect().ok("UPDATE d.customer SET points = 7")
                try waitForBaseBackup(of: cluster, after: "a slave could not apply a transaction")
                try waitUntilWell(cluster)
                try cluster.master.connect().ok("UPDATE d.customer SET points = 8")
                try waitUntil("it is archived") {
                    try cluster.master.status("backup.archived") == cluster.master.status("applied")
                }
                try runBackup("verify", of: cluster)
                try cluster.requireSameEverywhere()
                #expect(cluster.master.logText.split(separator: "a base backup is complete").count == 3)
            }
        }

        /// The third transaction comes while the slaves wait for their second rebuild, so none of them tries it.
        @Test func `a base backup also follows a transaction that the rebuilds have skipped`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                func updateUnloggedRow(_ id: Int) throws {
                    try cluster.master.root("SET sql_log_bin = 0; INSERT INTO d.customer VALUES (\(id), 0, 0)")
                    try cluster.master.connect().ok("UPDATE d.customer SET points = \(id)")
                }
                func waitForRebuilds(_ count: Int) throws {
                    try waitUntil("both are rebuilt", within: 90) {
                        try cluster.slaves.allSatisfy { try $0.status("rebuilds") == "\(count)" }
                    }
                }
                try updateUnloggedRow(10)
                try runBackup("enable \(cluster.master.address)", of: cluster)
                try waitForRebuilds(1)
                try updateUnloggedRow(20)
                try #require(Processes.shell("\(NodeProcess.binary) backup create \(cluster.master.address)").code == 0)
                try updateUnloggedRow(30)
                try waitForRebuilds(2)
                try waitUntilWell(cluster)
                try runBackup("verify", of: cluster)
            }
        }

        @Test func `the base backup after a slave's stop is still taken after a restart of all nodes`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                let backups = cluster.root + "/backups"
                try runBackup("enable \(cluster.master.address)", of: cluster)
                try waitForBaseBackup(of: cluster, after: "slave streaming")
                try #require(Processes.shell("mv \(backups) \(backups).away").code == 0)
                try cluster.master.root("SET sql_log_bin = 0; INSERT INTO d.customer VALUES (2, 0, 0)")
                try cluster.master.connect().ok("UPDATE d.customer SET points = 7")
                try waitUntil("both are rebuilt", within: 90) {
                    try cluster.slaves.allSatisfy { try $0.status("rebuilds") == "1" }
                }
                for node in cluster.nodes { try node.stop() }
                try #require(Processes.shell("mv -T \(backups).away \(backups)").code == 0)
                for node in cluster.nodes { try node.launch() }
                for node in cluster.nodes { try node.waitUntilServing() }
                let master = try cluster.waitForLeader()
                try master.connect().ok("UPDATE d.customer SET points = 8")
                try waitUntil("it is archived") { try master.status("backup.archived") == master.status("applied") }
                try waitUntilWell(cluster)
                try runBackup("verify", of: cluster)
                #expect(!cluster.nodes.contains { $0.logText.contains("the archive starts a new history") })
            }
        }

        @Test func `a slave that differs is no target of a switchover, and loses an election to an equal one`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                try waitUntil("all vote") {
                    try cluster.nodes.allSatisfy { try $0.status("members") == "1=voter 2=voter 3=voter" }
                }
                try cluster.slave(1).root("SET sql_log_bin = 0; DROP TRIGGER d.g; DROP USER clerk")
                try waitUntil("it knows") {
                    cluster.slave(1).health?.contains("trigger d.`g` ON `customer`, account clerk@%") == true
                }
                let refusal = try cluster.master.connect().run(".switchover 2")
                #expect(refusal.explanation.contains("it differs from this one; run .rebuild"))
                let lines = try cluster.slave(2).connect().run(".verify").rows.filter { $0[4] == "differs" }.map {
                    $0[1]
                }
                #expect(lines == ["account clerk@%", "trigger d.`g` ON `customer`"])

                try waitUntilCompared(cluster)
                try cluster.waitForSlaves()
                try cluster.replaceMaster()
                #expect(try cluster.waitForLeader() === cluster.slave(2))
                try cluster.slave(1).connect().ok(".rebuild")
                try waitUntil("it is rebuilt", within: 60) {
                    cluster.slave(1).logText.contains("the snapshot is in use")
                }
                try waitUntilWell(cluster)
            }
        }

        @Test func `the next master finds a difference that the former one has not seen`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                try waitUntil("all vote") {
                    try cluster.nodes.allSatisfy { try $0.status("members") == "1=voter 2=voter 3=voter" }
                }
                try waitUntilCompared(cluster)
                try cluster.master.hold()
                try cluster.master.root("SET sql_log_bin = 0; ALTER TABLE d.customer COMMENT 'on the former master'")
                try cluster.slave(1).root("SET sql_log_bin = 0; DROP PROCEDURE d.p")
                cluster.master.kill()
                let next = try cluster.waitForLeader()
                try waitUntil("the procedure is reported", within: 10) {
                    next.health?.contains("procedure d.p") == true
                }
                try cluster.master.launch()
                try waitUntil("the table is reported", within: 60) { next.health?.contains("table d.customer") == true }
            }
        }

        @Test func `DDL that gives each node other rows is followed by a comparison of that table`() throws {
            let schema = [
                "CREATE TABLE t (id INT PRIMARY KEY)", "INSERT INTO t VALUES (1)",
                """
                CREATE PROCEDURE add_column(c TEXT) BEGIN SET @q = CONCAT('ALTER TABLE t ADD ', c); PREPARE q FROM @q; \
                EXECUTE q; END
                """,
                """
                CREATE TABLE h (id INT PRIMARY KEY, v INT) WITH SYSTEM VERSIONING PARTITION BY SYSTEM_TIME LIMIT 10 \
                PARTITIONS 5
                """,
                "INSERT INTO h SELECT seq, 0 FROM seq_1_to_100",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                let client = try Driver(cluster.master, database: "d")
                try client.run("CALL add_column('token CHAR(36) DEFAULT (UUID())')")
                try waitUntil("t is reported") { cluster.master.health?.contains("node 2 (d.t), node 3 (d.t)") == true }

                // The master counts uncommitted rows when it chooses a partition of history, and the slaves never see
                // those.
                let other = try Driver(cluster.master, database: "d")
                try other.run("BEGIN")
                for id in 1...10 { try other.run("UPDATE h SET v = 1 WHERE id = \(id)") }
                for id in 51...55 { try client.run("UPDATE h SET v = 2 WHERE id = \(id)") }
                try other.run("ROLLBACK")
                try client.run("ALTER TABLE h DROP PARTITION p0")
                try waitUntil("h is reported") { cluster.master.health?.contains("node 2 (d.h, d.t)") == true }
            }
        }

        @Test func `objects that keep changing, hidden columns and a lagging slave cause no report`() throws {
            let schema = [
                """
                CREATE TABLE hidden (id INT, t TEXT, u UUID, z TEXT COMPRESSED, g POINT, b BIT(3), v INT AS (id) \
                VIRTUAL, UNIQUE (t)) WITH SYSTEM VERSIONING
                """,
                "CREATE TABLE heap (id INT PRIMARY KEY) ENGINE=MEMORY", "CREATE SEQUENCE s",
                "CREATE TABLE parent (id INT PRIMARY KEY)",
                "CREATE TABLE child (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES parent (id))",
                "CREATE VIEW v AS SELECT * FROM parent",
            ]
            let round = [
                "CREATE TABLE x (id INT PRIMARY KEY)", "INSERT INTO x VALUES (NEXTVAL(s))", "ALTER TABLE x ADD n INT",
                "UPDATE x SET n = 1", "CREATE TRIGGER g BEFORE INSERT ON x FOR EACH ROW DO 1",
                "CREATE PROCEDURE p() DO 1", "CREATE USER u", "GRANT SELECT ON d.x TO u",
                "CREATE EVENT e ON SCHEDULE AT NOW() + INTERVAL 1 DAY DO DO 1", "RENAME TABLE parent TO moved",
                "ALTER TABLE child COMMENT 'a'", "RENAME TABLE moved TO parent",
                "INSERT INTO hidden (id, t) VALUES (1, UUID())", "REPLACE INTO heap VALUES (1)", "DROP EVENT e",
                "DROP USER u", "DROP PROCEDURE p", "DROP TABLE x",
            ]
            try Cluster.runWithSchema(schema, ["failover": #"{"mode": "automatic", "databaseTimeoutMs": 60000}"#]) {
                cluster in
                let client = try Driver(cluster.master, database: "d")
                // A replica garbles this comment.
                for sql in ["SET NAMES latin1", "CREATE PROCEDURE noted() COMMENT 'größe' DO 1", "SET NAMES utf8mb4"] {
                    try client.run(sql)
                }
                let lock = try Driver(socket: cluster.slave(2).socket, user: "root")
                let end = ContinuousClock.now + .seconds(8)
                for number in 1... {
                    guard ContinuousClock.now < end else { break }
                    try lock.run(number % 8 < 4 ? "FLUSH TABLES WITH READ LOCK" : "UNLOCK TABLES")
                    for sql in round { try client.run(sql) }
                }
                try lock.run("UNLOCK TABLES")
                try cluster.waitForSlaves()
                try waitUntilCompared(cluster)
                try waitUntilWell(cluster)
                for node in cluster.nodes {
                    #expect(!node.logText.contains("a difference was found") && !node.logText.contains("another shape"))
                }
            }
        }
    }
}

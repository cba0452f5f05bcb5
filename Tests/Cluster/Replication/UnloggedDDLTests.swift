import ClusterHarness
import Glibc
import Testing

extension LongTier {
    /// DDL takes effect before it is logged. Behind commits that wait for a quorum, it may never reach the binlog.
    @Suite struct UnloggedDDLTests {
        private static let schema = [
            "CREATE TABLE t (i INT PRIMARY KEY)", "CREATE TABLE kept (i INT PRIMARY KEY) SELECT 1 AS i",
            "CREATE PROCEDURE wipe() TRUNCATE kept", "CREATE PROCEDURE outer_wipe() CALL wipe()",
            "CREATE PROCEDURE add_row() INSERT INTO kept VALUES (2)",
            "CREATE PROCEDURE swap() PREPARE harmless FROM 'TRUNCATE kept'",
        ]

        private func run(_ body: (Cluster) throws -> Void) throws {
            // The master must not step down by itself while its slaves are held.
            try Cluster.runWithSchema(Self.schema, ["failover": #"{"mode": "automatic", "electionTimeoutMs": 8000}"#]) {
                cluster in
                try waitUntil("all vote") {
                    try cluster.nodes.allSatisfy { try $0.status("members") == "1=voter 2=voter 3=voter" }
                }
                try body(cluster)
            }
        }

        /// The first commit waits for a quorum, and the second holds the binlog's lock until the first is done.
        private func replaceMaster(
            of cluster: Cluster,
            during statement: @escaping @Sendable () -> Void,
            showing text: String
        ) throws {
            let master = cluster.master
            var clients: [Background<Void>] = []
            for slave in cluster.slaves { try slave.hold() }
            for value in 1...2 {
                let before = try master.root("SELECT @@gtid_binlog_pos")
                clients.append(
                    Background { [port = master.port] in
                        _ = try? Client(port: port, timeout: 30).run("INSERT INTO d.t VALUES (\(value))")
                    }
                )
                try waitUntil("the commit is logged") { try master.root("SELECT @@gtid_binlog_pos") != before }
            }
            clients.append(Background(statement))
            let waiting =
                "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE '\(text)%' AND TIME_MS > 500"
            try waitUntil("the statement waits") { try master.root(waiting) == "1" }
            try master.killDatabase()
            master.kill()
            for slave in cluster.slaves { slave.signal(SIGCONT) }
            for client in clients { try client.value() }
            _ = try cluster.waitForLeader()
            try master.launch()
            try requireSame(cluster)
        }

        private func requireSame(_ cluster: Cluster) throws {
            try cluster.requireWellAndSameEverywhere()
            for node in cluster.nodes {
                #expect(try node.root("SELECT * FROM d.kept") == "1")
                #expect(try node.root("SELECT COUNT(*) FROM mysql.global_priv WHERE User = 'late'") == "0")
            }
        }

        @Test(arguments: [
            ("TRUNCATE kept", "TRUNCATE"), ("CALL outer_wipe()", "TRUNCATE"), ("CREATE USER late", "CREATE USER"),
            ("CALL sys.execute_prepared_stmt('TRUNCATE d.kept')", "TRUNCATE"), ("EXECUTE harmless", "TRUNCATE"),
        ])
        func `a master that dies before it has logged DDL is rebuilt`(sql: String, shown: String) throws {
            try run { cluster in
                nonisolated(unsafe) let driver = try Driver(cluster.master, database: "d")
                if sql.hasPrefix("EXECUTE") {
                    for sql in ["PREPARE harmless FROM 'DO 1'", "CALL swap()"] { try driver.run(sql) }
                }
                try replaceMaster(of: cluster, during: { _ = try? driver.run(sql) }, showing: shown)
            }
        }

        @Test func `a master whose recovery completes DDL that no client has sent is rebuilt`() throws {
            try run { cluster in
                nonisolated(unsafe) let master = cluster.master
                try replaceMaster(
                    of: cluster,
                    during: { _ = try? master.root("ALTER TABLE d.kept ADD extra INT DEFAULT 91") },
                    showing: "ALTER"
                )
            }
        }

        /// Returns the sessions that hold the lock and wait for it.
        private func beginBlockedDDL(on master: NodeProcess) throws -> [Any] {
            let holder = try Driver(master, database: "d")
            let waiter = try master.connect()
            for sql in ["BEGIN", "SELECT * FROM t"] { try holder.run(sql) }
            try waiter.send("ALTER TABLE d.t ADD j INT\n")
            try waitUntil("it waits") { try master.root("SHOW PROCESSLIST").contains("metadata lock") }
            return [holder, waiter]
        }

        @Test
        func `a master whose failover is paused serves after a crash during DDL, and says so until it is rebuilt`()
            throws
        {
            try run { cluster in
                let master = cluster.master
                try master.connect().ok(".pause")
                let sessions = try beginBlockedDDL(on: master)
                try master.killDatabase()
                master.kill()
                withExtendedLifetime(sessions) {}
                try master.launch()
                try waitUntil("it serves, and reports the doubt", within: 60) {
                    master.health?.contains("This master may differ") == true
                }
                try master.connect().ok("INSERT INTO d.t VALUES (1)")
                try master.connect().ok(".resume")
                try cluster.switchOver(to: cluster.slave(1))
                try requireSame(cluster)
                #expect(master.logs("taking a snapshot"))
            }
        }

        @Test func `a former master that may differ from its log keeps the quorum while it is rebuilt`() throws {
            try run { cluster in
                let former = cluster.master
                let sessions = try beginBlockedDDL(on: former)
                try former.killDatabase()
                former.kill()
                withExtendedLifetime(sessions) {}
                let leader = try cluster.waitForLeader()
                try leader.connect().ok("INSERT INTO d.t VALUES (1)")
                let third = try #require(cluster.nodes.first { $0 !== former && $0 !== leader })
                third.kill()
                // This commit blocks a snapshot until the former master has acknowledged it.
                let writer = try leader.connect()
                try writer.send("INSERT INTO d.t VALUES (2)\n")
                try former.launch()
                try waitUntil("it is rebuilt", within: 60) { (try? former.root("SELECT COUNT(*) FROM d.t")) == "2" }
                try former.waitUntilServing()
                #expect(former.logs("taking a snapshot"))
                try third.launch()
                try requireSame(cluster)
            }
        }

        @Test func `an elected node that may differ from its log waits for a successor, and then serves`() throws {
            try Cluster.run(master: ["failover": #"{"mode": "automatic"}"#]) { cluster in
                let master = cluster.master
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (i INT PRIMARY KEY)"] {
                    try master.connect().ok(sql)
                }
                try waitUntil("all vote") {
                    try cluster.nodes.allSatisfy { try $0.status("members") == "1=voter 2=voter 3=voter" }
                }
                let sessions = try beginBlockedDDL(on: master)
                try master.killDatabase()
                master.kill()
                withExtendedLifetime(sessions) {}
                let began = ContinuousClock.now
                try master.launch()
                try waitUntil("it serves, and reports the doubt", within: 90) {
                    master.health?.contains("This master may differ") == true
                }
                #expect(began.duration(to: .now) > .seconds(30))
                try master.connect().ok("INSERT INTO d.t VALUES (1)")
            }
        }

        @Test(arguments: [false, true])
        func `a single node reports a crash during DDL until its next start, and no clean stop`(isCrash: Bool) throws {
            try Cluster.run(slaves: 0, ["shutdown": #"{"drainMs": 100}"#]) { cluster in
                let master = cluster.master
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (i INT PRIMARY KEY)"] {
                    try master.connect().ok(sql)
                }
                let sessions = try beginBlockedDDL(on: master)
                if isCrash {
                    try master.killDatabase()
                    master.kill()
                } else {
                    try master.stop()
                }
                withExtendedLifetime(sessions) {}
                for isReported in [isCrash, false] {
                    try master.launch()
                    try master.waitUntilServing()
                    #expect(try master.status("health").contains("may differ from its log") == isReported)
                    try master.stop()
                }
            }
        }

        @Test func `a routine is recorded wherever its account statement hides`() throws {
            try Cluster.run(slaves: 0) { cluster in
                nonisolated(unsafe) let driver = try Driver(cluster.master)
                try driver.run("CREATE DATABASE d")
                let bodies = [
                    "SET @a = 1, PASSWORD FOR u = '' ": "1", "SET /* a */ PASSWORD FOR u = ''": "1",
                    "SET # a\n PASSWORD /**/ FOR u = ''": "1", "SET @a = 1, DEFAULT ROLE NONE FOR u": "1",
                    "SET -- a\n DEFAULT /**/ ROLE NONE FOR u": "1",
                    "SELECT 1 FROM t WHERE password = ''": "0",
                ]
                let holder = try Driver(cluster.master)
                for (body, mark) in bodies {
                    try driver.run(
                        """
                        CREATE OR REPLACE PROCEDURE d.p() IF GET_LOCK('held', 60) = 2 THEN \(body); ELSE DO \
                        RELEASE_LOCK('held'); END IF
                        """
                    )
                    try holder.run("DO GET_LOCK('held', 0)")
                    let call = Background { try driver.run("CALL d.p()") }
                    try waitUntil("it runs") { try cluster.master.root("SHOW PROCESSLIST").contains("User lock") }
                    #expect(Processes.shell("cat \(cluster.master.data)/pending-ddl").output == mark, "\(body)")
                    try holder.run("DO RELEASE_LOCK('held')")
                    _ = try call.value()
                }
            }
        }

        @Test func `DDL that has ended, and a routine without DDL, cause no rebuild`() throws {
            try run { cluster in
                nonisolated(unsafe) let driver = try Driver(cluster.master, database: "d")
                try driver.refused(1050, "CREATE TABLE t (i INT PRIMARY KEY)")
                try driver.run("ALTER TABLE t COMMENT 'done'")
                // The connection of this statement is killed while it waits for a lock. With WAIT, no probe waits in
                // its place.
                let holder = try Driver(cluster.master, database: "d")
                let waiter = try cluster.master.connect()
                for sql in ["BEGIN", "SELECT * FROM t"] { try holder.run(sql) }
                try waiter.send("TRUNCATE d.t WAIT 60\n")
                let thread = try waitFor("it waits") {
                    Int(
                        try cluster.master.root(
                            "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock'"
                        )
                    )
                }
                try cluster.master.root("KILL \(thread)")
                #expect(try waiter.reply().error != nil)
                try holder.run("COMMIT")
                try waitUntil("the record is cleared") {
                    Processes.shell("cat \(cluster.master.data)/pending-ddl").output == "0"
                }
                try cluster.waitForSlaves()
                try replaceMaster(
                    of: cluster,
                    during: { _ = try? driver.run("CALL add_row()") },
                    showing: "INSERT INTO kept"
                )
                #expect(!cluster.master.logText.contains("taking a snapshot"))
            }
        }
    }
}

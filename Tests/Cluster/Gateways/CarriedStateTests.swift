import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// User variables, named locks, non-transactional writes and DDL outlive their master, or their session ends.
    @Suite struct CarriedStateTests {
        private static let schema = [
            "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT)", "INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)",
            "CREATE TABLE counted (id INT AUTO_INCREMENT PRIMARY KEY)", "CREATE TABLE m (v INT) ENGINE=MyISAM",
            "CREATE TRIGGER g AFTER INSERT ON counted FOR EACH ROW SELECT IFNULL(@n, 0) + 1 INTO @n",
        ]

        /// Kills the master when it has logged this many requests, which only then reach the slaves.
        private func killMaster(of cluster: Cluster, whenLogged count: Int, _ send: () throws -> Void) throws {
            let sequence = "SELECT SUBSTRING_INDEX(@@gtid_binlog_pos, '-', -1)"
            let before = try #require(Int(try cluster.master.root(sequence)))
            for slave in cluster.slaves { try slave.hold() }
            defer { for slave in cluster.slaves { slave.signal(SIGCONT) } }
            try send()
            try waitUntil("it is logged") { try Int(cluster.master.root(sequence)) == before + count }

            cluster.master.kill()
        }

        @Test func `user variables keep their values and types through a failover`() throws {
            let show = "SELECT @i, @u - 1, @d, @f, HEX(@s), COLLATION(@s), HEX(@b), @`a b`, LENGTH(@long), @z IS NULL"
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let typed = try [sessions()] + cluster.slaves.map { try Driver($0, database: "d") }
                for driver in typed {
                    try driver.run("SET @i = -1, @u = ~0, @d = 1.50, @f = 1e0 / 3, @z = 1, @long = REPEAT('x', 70000)")
                    try driver.run("SELECT _latin1 x'e9', x'00ff', v INTO @s, @b, @'A b' FROM t WHERE id = 1")
                    try driver.run("DO @z := NULL")
                }
                let expected = try typed[0].run(show)
                let counts = try sessions(
                    "SELECT SQL_CALC_FOUND_ROWS id FROM t LIMIT 1",
                    "SET @w = CAST('1x' AS SIGNED)"
                )
                #expect(try counts.run("SELECT FOUND_ROWS(), @@warning_count") == ["3|1"])
                let open = try sessions("SET @n = 10", "BEGIN", "INSERT INTO counted VALUES ()", "SET @n = @n * 2")
                let failing = try sessions("BEGIN", "SELECT UUID()", "SET @kept = 5")
                let unknown = try [
                    sessions("SET @g = POINT(1, 2)"), sessions("EXECUTE IMMEDIATE 'SET @x = 1'"),
                    sessions("SET @big = REPEAT('x', 300000)"),
                ]
                try cluster.replaceMaster()
                for driver in typed { #expect(try driver.run(show) == expected) }
                #expect(try counts.run("SELECT @w") == ["1"])
                try open.run("COMMIT")
                #expect(try open.run("SELECT @n, COUNT(*) FROM counted") == ["22|1"])
                try failing.refused(1213, "SELECT 1")
                try failing.run("ROLLBACK")
                #expect(try failing.run("SELECT @kept") == ["5"])
                for driver in unknown { try driver.refused(1927, "SELECT 1") }
            }
        }

        @Test func `a write in flight assigns its trigger's variable once`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let drivers = try [sessions(), sessions("SET @n = 5")]
                try killMaster(of: cluster, whenLogged: 1) { try drivers[0].send("INSERT INTO counted VALUES ()") }
                try drivers[1].run("INSERT INTO counted VALUES ()")
                _ = try drivers[0].receive()
                #expect(try drivers.map { try $0.run("SELECT @n, COUNT(*) FROM counted") } == [["1|2"], ["6|2"]])
            }
        }

        @Test func `a value that a view has drawn is reported as lost`() throws {
            let view = ["CREATE SEQUENCE s", "CREATE VIEW drawing AS SELECT NEXTVAL(s) AS n"]
            try Cluster.runWithGateway(Self.schema + view) { cluster, sessions in
                let driver = try sessions("SELECT * FROM drawing")
                try cluster.switchOver(to: cluster.slave(1))
                try driver.refused(1105, "SELECT LASTVAL(s)")
            }
        }

        @Test func `a rolled-back write leaves no table map for another session to log`() throws {
            let drawing = ["CREATE SEQUENCE s", "CREATE TABLE drawing (n INT DEFAULT NEXTVAL(s))", "DO NEXTVAL(s)"]
            try Cluster.runWithGateway(Self.schema + drawing) { cluster, sessions in
                _ = try (0..<4).map { _ in try sessions("BEGIN", "INSERT INTO drawing VALUES ()", "ROLLBACK") }
                try sessions("DROP TABLE drawing").run("DROP SEQUENCE s")
                _ = try (0..<8).map { _ in try sessions("INSERT INTO m VALUES (1)") }
                try cluster.requireWellAndSameEverywhere()
                for slave in cluster.slaves { #expect(!slave.logText.contains("replica threads stopped")) }
            }
        }

        @Test func `a query in flight runs again, whatever its table's engine and triggers are`() throws {
            let trigger = [
                "CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 1",
                "CREATE TRIGGER h BEFORE UPDATE ON t FOR EACH ROW SET NEW.v = f()", "INSERT INTO m VALUES (1)",
            ]
            try Cluster.runWithGateway(Self.schema + trigger) { cluster, sessions in
                let drivers = try [sessions("DO 0"), sessions("SET autocommit = 0")]
                try cluster.master.hold()
                for driver in drivers { try driver.send("SELECT COUNT(*) FROM t, m") }
                cluster.master.kill()
                #expect(try drivers.map { try $0.receive() } == [["3"], ["3"]])
            }
        }

        @Test func `named locks stay with their holders through switchovers, and their waiters keep waiting`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let idle = try [sessions()] + cluster.nodes.map { try Driver($0, database: "d") }
                for (number, driver) in idle.enumerated() {
                    try driver.run("SET time_zone = '+01:00'")
                    try driver.run("SELECT GET_LOCK('lock \(number)', 0)")
                    try driver.prepare("SELECT GET_LOCK(?, 0)").run(["lock \(number)"])
                }
                let open = try sessions("SELECT GET_LOCK('open', 0)", "BEGIN", "UPDATE t SET v = 1 WHERE id = 1")
                let waiter = try sessions("SELECT GET_LOCK('own', 0)")
                try waiter.send("SELECT GET_LOCK('open', 100)")
                let uncertain = try sessions("DO GET_LOCK('uncertain', 0)")
                for _ in 0..<3 {
                    try Driver(try cluster.waitForLeader()).run(".switchover")
                    #expect(try sessions().run("SELECT GET_LOCK('lock 0', 0), GET_LOCK('own', 0)") == ["0|0"])
                    try waitUntil("all follow") {
                        try cluster.nodes.allSatisfy { try $0.status("health").hasPrefix("All") }
                    }
                }
                for driver in idle {
                    #expect(try driver.run("SELECT RELEASE_ALL_LOCKS(), @@time_zone") == ["2|+01:00"])
                }
                #expect(throws: DriverError.self) { try uncertain.run("SELECT 1") }
                try open.run("COMMIT")
                #expect(try open.run("SELECT RELEASE_LOCK('open'), SUM(v) FROM t") == ["1|1"])
                #expect(try waiter.receive() == ["1"])
            }
        }

        @Test func `the holder of a named lock is disconnected if its gateway comes late`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let holder = try sessions("SELECT GET_LOCK('a', 0)")
                let gateway = try #require(sessions.pid)
                try Processes.hold(gateway)
                do {
                    defer { kill(gateway, SIGCONT) }
                    try cluster.changeMaster(by: "switchover")
                    let other = try Driver(try cluster.waitForLeader())
                    #expect(try other.run("SELECT GET_LOCK('a', 0), RELEASE_LOCK('a')") == ["1|1"])
                }
                #expect(throws: DriverError.self) { try holder.run("SELECT 1") }
            }
        }

        /// A replay needs the AUTO_INCREMENT values that other inserts would draw meanwhile.
        @Test func `a new master delays inserts while a gateway may still replay`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let gateway = try #require(sessions.pid)
                _ = try sessions("BEGIN", "INSERT INTO t (v) VALUES (1)")
                try Processes.hold(gateway)
                defer { kill(gateway, SIGCONT) }
                let began = Clock.nowMs
                cluster.master.kill()
                try Driver(try cluster.waitForLeader()).run("INSERT INTO d.t (v) VALUES (2)")
                #expect(Clock.nowMs - began >= 1000)
            }
        }

        @Test func `a transaction that has used only MyISAM goes on, and its writes are not repeated`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let implicit = try sessions("SET autocommit = 0", "SELECT COUNT(*) FROM m", "INSERT INTO m VALUES (1)")
                let explicit = try sessions("BEGIN", "INSERT INTO m VALUES (2)")
                let later = try sessions("BEGIN", "INSERT INTO m VALUES (3)")
                let mixed = try sessions("BEGIN", "UPDATE t SET v = 9", "INSERT INTO m VALUES (4)")
                try cluster.replaceMaster()
                try implicit.run("COMMIT")
                try explicit.refused(1105, "SELECT ROW_COUNT()")
                for sql in ["UPDATE t SET v = 1", "ROLLBACK"] { try explicit.run(sql) }
                try mixed.refused(1927, "COMMIT")
                // This replay fails, and the error must not promise that nothing is stored.
                try later.run("SELECT UUID()")
                try cluster.replaceMaster()
                try later.refused(1927, "COMMIT")
                #expect(
                    try implicit.run("SELECT GROUP_CONCAT(v ORDER BY v), (SELECT SUM(v) FROM t) FROM m") == [
                        "1,2,3,4|0"
                    ]
                )
            }
        }

        @Test func `DDL in flight takes effect once`() throws {
            let statements = [
                "RENAME TABLE t TO swap, counted TO t, swap TO counted", "ALTER TABLE m ADD w INT",
                "CREATE VIEW seen AS SELECT 1 AS one", "CREATE PROCEDURE p() SELECT 2", "DROP TABLE gone",
            ]
            for (index, logged) in statements.enumerated() {
                try Cluster.runWithGateway(Self.schema + ["CREATE TABLE gone (i INT)"]) { cluster, sessions in
                    let driver = try index % 2 == 0 ? sessions() : sessions("SET autocommit = 0", "SELECT * FROM t")
                    try killMaster(of: cluster, whenLogged: 1) { try driver.send(logged) }
                    _ = try driver.receive()
                    for sql in statements where sql != logged { try driver.run(sql) }
                    #expect(
                        try driver.run("SELECT COUNT(v), (SELECT COUNT(w) FROM m), one FROM counted, seen") == ["3|0|1"]
                    )
                }
            }
        }

        @Test func `DDL that has begun and is not logged runs on the next master`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let blocker = try Driver(cluster.master, database: "d")
                for sql in ["BEGIN", "SELECT * FROM t", "SELECT * FROM m"] { try blocker.run(sql) }
                let drivers = try [sessions(), sessions("BEGIN", "SELECT * FROM counted"), sessions()]
                try drivers[0].send("RENAME TABLE t TO u")
                try drivers[1].send("ALTER TABLE m WAIT 100 ADD w INT")
                try drivers[2].send("CREATE TABLE copy SELECT SLEEP(100) AS s")
                try waitUntil("they run") {
                    let running =
                        "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO RLIKE '^(RENAME|ALTER|CREATE)'"
                    return try cluster.master.root(running) == "3"
                }
                try cluster.master.killDatabase()
                cluster.master.kill()
                for driver in drivers.prefix(2) { _ = try driver.receive() }
                #expect(throws: DriverError.self) { try drivers[2].receive() }
                #expect(try drivers[0].run("SELECT COUNT(*), (SELECT COUNT(w) FROM m) FROM u") == ["3|0"])
                withExtendedLifetime(blocker) {}
            }
        }
    }
}

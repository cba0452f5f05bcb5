import ClusterHarness
import ClusterModel
import Glibc
import Testing

extension ClusterTier {
    /// What a slave forwards: what the master says to it, and what becomes of the session when one of the two can't
    /// follow.
    @Suite struct ForwardingTests {
        /// A master and a slave, with a table.
        private func run(
            _ settings: [String: String] = [:],
            master: [String: String] = [:],
            _ body: (Cluster, Client) throws -> Void
        ) throws {
            try Cluster.run(slaves: 1, settings, master: master) { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(80))")
                try cluster.waitForSlaves()
                try body(cluster, try cluster.slave(1).connect())
            }
        }

        @Test func `a setting that the master alone refuses is told once, and then writes go on`() throws {
            let options = #""innodb_buffer_pool_size": "64M", "innodb_log_file_size": "32M""#
            // What a session may set of the query cache hangs on the server's own setting.
            let with = #"{"options": {\#(options), "query_cache_type": "1"}}"#
            let without = #"{"options": {\#(options), "query_cache_type": "0"}}"#
            try run(["database": with], master: ["database": without]) { cluster, client in
                try client.ok("SET SESSION time_zone = '+03:00'")
                try client.ok("SET SESSION query_cache_type = 2")
                try client.ok("SET SESSION sql_select_limit = 77")
                let told = try client.refused("1925", "INSERT INTO d.t (v) VALUES ('not run')")
                #expect(told.hasPrefix("1925 HY000 Query cache is globally disabled"), "\(told)")
                #expect(told.contains("SET SESSION query_cache_type = 2"), "\(told)")
                try client.ok("INSERT INTO d.t (v) VALUES (CONCAT(@@time_zone, ' ', @@sql_select_limit))")
                #expect(try client.rows("SELECT v FROM d.t") == ["+03:00 77"])
                #expect(try client.value("SELECT @@query_cache_type") == "DEMAND", "here it counts all the same")

                let other = try cluster.slave(1).connect()
                try other.send(
                    """
                    .format json\nSET query_cache_type = 2\nINSERT INTO d.t (v) VALUES ('not run')\nINSERT INTO d.t \
                    (v) VALUES ('x')\n
                    """
                )
                for beginning in [
                    #"{"ok":{"format""#, #"{"ok":{"affected""#, #"{"error":{"code":1925,"state":"HY000""#,
                    #"{"ok":{"affected":1"#,
                ] {
                    let line = try other.line()
                    #expect(line.hasPrefix(beginning), "\(line)")
                }
            }
        }

        @Test func `a database that the master does not have is MariaDB's own error`() throws {
            try run { cluster, client in
                try cluster.slave(1).root(
                    """
                    SET sql_log_bin = 0; CREATE DATABASE early; CREATE TABLE early.t (a INT); INSERT INTO early.t \
                    VALUES (5)
                    """
                )
                try client.ok("USE early")
                #expect(try client.rows("SELECT a FROM t") == ["5"])
                for _ in 0..<2 {
                    let told = try client.refused("1049", "INSERT INTO d.t (v) VALUES ('x')")
                    #expect(told.hasPrefix("1049 42000 Unknown database 'early'"), "\(told)")
                }
                try client.ok("USE d")
                try client.ok("INSERT INTO t (v) VALUES ('y')")
                #expect(try client.rows("SELECT v FROM t") == ["y"])
            }
        }

        @Test func `an account that the master does not let in is told so`() throws {
            try run { cluster, _ in
                try cluster.slave(1).root(
                    """
                    SET sql_log_bin = 0; CREATE USER early@localhost IDENTIFIED BY 'p'; GRANT SELECT, INSERT ON d.* TO \
                    early@localhost
                    """
                )
                for node in cluster.nodes {
                    try node.stop()
                    node.settings["authentication"] = #""accounts""#
                    try node.launch()
                }
                let client = try waitFor("early is let in") { () -> Client? in
                    guard let client = try? cluster.slave(1).connect() else { return nil }
                    return try client.run(".auth early p").error == nil ? client : nil
                }
                try waitUntil("the master answers") { (try? cluster.master.connect().ok(".ping")) != nil }
                for _ in 0..<2 {
                    // While the master starts it can't say yes or no.
                    let told = try waitFor("the master has decided") { () -> String? in
                        let reply = try client.run("INSERT INTO d.t (v) VALUES ('x')")
                        return reply.error?.code == "DATABASE-DOWN" ? nil : reply.explanation
                    }
                    #expect(told.hasPrefix("AUTH 28000 the master does not let this account in"), "\(told)")
                }
                #expect(try client.value("SELECT COUNT(*) FROM d.t") == "0", "reads go on")
            }
        }

        @Test func `settings come back with the master, after its database's end and its own`() throws {
            try run { cluster, client in
                let insert = "INSERT INTO d.t (v) VALUES (@@time_zone)"
                try client.ok("SET time_zone = '+05:00'")
                try client.ok(insert)
                let master = cluster.master
                let old = try #require(master.databasePID)
                try master.killDatabase()
                try waitUntil("the database is started again") { master.databasePID.map { $0 != old } ?? false }
                try master.waitUntilServing()
                try client.refused("CONNECTION-LOST", insert)
                try client.ok(insert)
                try cluster.waitForSlaves()
                master.kill()
                try waitUntil("the slave knows") { try cluster.slave(1).status("link").hasPrefix("away") }
                try client.refused("MASTER-UNREACHABLE", insert)
                #expect(try client.value("SELECT COUNT(*) FROM d.t") == "2")
                try master.launch()
                try master.waitUntilServing()
                try client.ok(insert)
                #expect(try client.rows("SELECT v FROM d.t") == ["+05:00", "+05:00", "+05:00"])
            }
        }

        @Test func `a SET counts for the master once it has succeeded here`() throws {
            let options = #""innodb_buffer_pool_size": "64M", "innodb_log_file_size": "32M""#
            let with = #"{"options": {\#(options), "query_cache_type": "1"}}"#
            let without = #"{"options": {\#(options), "query_cache_type": "0"}}"#
            try run(["database": without], master: ["database": with]) { _, client in
                try client.refused("1298", "SET time_zone = 'Mars/Phobos'")
                try client.refused("1925", "SET query_cache_type = 2")
                try client.ok("INSERT INTO d.t (v) VALUES (CONCAT(@@time_zone, ' ', @@query_cache_type))")
                #expect(try client.rows("SELECT v FROM d.t") == ["SYSTEM ON"])
            }
        }

        @Test func `user variables are the same wherever a slave's session reads them`() throws {
            try run { cluster, client in
                let insert = "INSERT INTO d.t (v) VALUES (@x)"
                try client.ok("SET @x = UUID()")
                let value = try #require(try client.value("SELECT @x"))
                try client.ok(insert)
                try client.ok("START TRANSACTION READ ONLY")
                try client.ok("SET @x = (SELECT MAX(v) FROM d.t)")
                #expect(try client.value("SELECT @x") == value, "it runs on the master")
                try client.ok("COMMIT")
                try client.ok(insert)
                #expect(try client.rows("SELECT DISTINCT v FROM d.t") == [value])
                try client.ok("SELECT 'y' INTO @x")
                try client.ok(insert)
                try client.ok("SELECT @x := 'z'")
                try client.ok(insert)
                #expect(try client.rows("SELECT v FROM d.t WHERE id > 2") == ["y", "z"])
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a slave's session has its sequences' values and its last GTID from the master`() throws {
            try run { cluster, client in
                try cluster.master.connect().ok("CREATE SEQUENCE d.s")
                try cluster.waitForSlaves()
                let here = try #require(try client.value("SELECT @@server_id"))
                #expect(try client.value("SELECT LASTVAL(d.s)") == nil)
                let own = try #require(try client.value("SELECT NEXTVAL(d.s)"))
                let others = [try cluster.slave(1).connect(), try cluster.master.connect()]
                for other in others {
                    try other.ok("SELECT NEXTVAL(d.s)")
                    try other.ok("INSERT INTO d.t (v) VALUES ('x')")
                }
                #expect(try client.value("SELECT LASTVAL(d.s)") == own)
                #expect(try client.value("SELECT @@server_id") == here, "other reads stay on the slave")
                let newcomer = try cluster.slave(1).connect()
                // This clears its connection on the master, which another session may have used.
                #expect(try newcomer.value("SELECT LASTVAL(d.s) FOR UPDATE") == nil)
                try newcomer.ok("INSERT INTO d.t (v) VALUES ('x')")
                #expect(try newcomer.value("SELECT PREVIOUS VALUE FOR d.s") == nil)
                let gtid = try #require(try client.ok("INSERT INTO d.t (v) VALUES ('x')").gtid)
                #expect(try client.value("SELECT @@last_gtid") == "\(gtid)")
                #expect(try cluster.slave(1).connect().value("SELECT @@last_gtid") == "")
            }
        }

        @Test func `a slave's session drops its own temporary tables, and no others`() throws {
            try run { cluster, client in
                try client.ok("CREATE TABLE d.base (v INT)")
                try cluster.waitForSlaves()
                let slave = try cluster.slave(1).connect()
                try slave.refused("DROP-REFUSED", "DROP TABLE d.base")
                try slave.ok("USE d")
                for name in ["own", "base"] { try slave.ok("CREATE TEMPORARY TABLE \(name) (v INT)") }
                try slave.ok("INSERT INTO base VALUES (7)")
                try slave.ok("drop /* mine */ table if exists `own`;")
                try slave.refused("1146", "SELECT * FROM own")
                // The one that hides the other goes, the other stays.
                try slave.ok("DROP TABLE d.base")
                #expect(try slave.value("SELECT COUNT(*) FROM base") == "0")
                try slave.ok("CREATE TEMPORARY TABLE another (v INT)")
                for sql in ["DROP TABLE base", "DROP TABLE IF EXISTS base", "DROP TABLE nowhere"] {
                    let words = try slave.refused("DROP-REFUSED", sql)
                    #expect(words.contains("no temporary table of that name"), "\(words)")
                }
                #expect(try client.value("SELECT COUNT(*) FROM d.base") == "0")
            }
        }

        @Test func `what a database says of its role is told in the node's words, or run again`() throws {
            try run { cluster, client in
                try client.ok("CREATE TABLE d.w (v INT)")
                try client.ok("CREATE FUNCTION d.writes() RETURNS INT BEGIN INSERT INTO d.w VALUES (1); RETURN 1; END")
                try cluster.waitForSlaves()
                let slave = try cluster.slave(1).connect()
                for sql in ["SELECT d.writes()", "SELECT 1 FROM d.w WHERE d.writes() = 1 UNION SELECT d.writes()"] {
                    let words = try slave.refused("NOT-MASTER", sql)
                    #expect(words.contains("127.0.0.1:\(cluster.master.port)"), "\(words)")
                }
                try slave.ok("START TRANSACTION READ ONLY")
                try slave.refused("1792", "SELECT d.writes()")
                // As in the moment of a change of master: the node sets it right.
                try cluster.master.root("SET GLOBAL read_only = 1")
                try client.ok("INSERT INTO d.w VALUES (2)")
                #expect(try client.value("SELECT COUNT(*) FROM d.w") == "1")
            }
        }

        @Test func `a READ ONLY transaction on a slave assigns no user variable`() throws {
            try run { cluster, client in
                try cluster.master.connect().ok("CREATE PROCEDURE d.p(OUT o INT)\nSET o = 5")
                try cluster.waitForSlaves()
                try client.ok("START TRANSACTION READ ONLY")
                for sql in [
                    "SET @x = UUID()", "SET @x = 1", "SET time_zone = '+02:00', @x = 1", "SELECT @x := 1",
                    "SELECT 1 INTO @x", "CALL d.p(@x)", "EXECUTE IMMEDIATE 'SET @x = 1'",
                    "GET DIAGNOSTICS @x = NUMBER",
                ] { try client.refused("VARIABLE-REFUSED", sql) }
                try client.ok("SET time_zone = '+05:00'")
                #expect(try client.rows("SELECT @x, @@time_zone") == ["NULL|+05:00"])
                try client.ok("COMMIT")
                try client.ok("INSERT INTO d.t (v) VALUES (CONCAT(COALESCE(@x, 'none'), ' ', @@time_zone))")
                #expect(try client.rows("SELECT v FROM d.t") == ["none +05:00"])
            }
        }

        @Test func `the counts of a read on the slave reach an assignment on the master`() throws {
            try run { cluster, client in
                try client.ok("INSERT INTO d.t (v) VALUES ('a'), ('b'), ('c')")
                try client.ok("SELECT ROW_COUNT() INTO @x")
                #expect(try client.value("SELECT @x") == "3", "the last statement was the master's")
                try client.ok(".reset")
                try cluster.waitForSlaves()
                try client.ok("SELECT SQL_CALC_FOUND_ROWS v FROM d.t LIMIT 1")
                try client.refused("DIAGNOSTICS-GONE", "GET DIAGNOSTICS @x = NUMBER")
                try client.ok("SET @x = FOUND_ROWS()")
                #expect(try client.value("SELECT @x") == "3")
                let local = try cluster.master.connect()
                #expect(try local.run("SELECT nothing").error != nil)
                try local.ok("GET DIAGNOSTICS @n = NUMBER")
                let other = try cluster.master.connect()
                #expect(try other.value("SELECT @n") == nil)
                #expect(try local.value("SELECT @n") == "1")
            }
        }

        @Test func `a master that tells of a session without end is hung up on`() throws {
            try run { cluster, client in
                cluster.master.kill()
                let port = cluster.master.port
                let slave = cluster.slave(1)
                for (answer, more) in [
                    ("OK\n", String(repeating: "x", count: 1 << 16)), ("OK\n. hold=none\n", ""),
                    ("OK\n\u{1}\0\0\0\0", ""),
                ] {
                    let liar = try FalseMaster(port: port, answer: answer, more: more)
                    defer { liar.stop() }
                    // The session's identity comes first, so the statement has not been sent.
                    try client.refused("MASTER-UNREACHABLE", "INSERT INTO d.t (v) VALUES ('x')")
                    #expect(try client.value("SELECT COUNT(*) FROM d.t") == "0", "reads go on")
                }
                #expect(slave.logs("the peer at 127.0.0.1:\(port) does not follow the forwarding protocol"))
                #expect(slave.memory < 300 << 20, "\(slave.memory)")
            }
        }

        @Test func `the way a session on the master reads quotes hides nothing from the slave's rules`() throws {
            try run(["session": #"{"multiStatements": true}"#]) { cluster, client in
                for (mode, hidden) in [
                    ("ANSI_QUOTES", #"SELECT 1 AS "a\"; DROP TABLE d.t; -- ""#),
                    ("NO_BACKSLASH_ESCAPES", #"SELECT 'a\'; DROP TABLE d.t; -- '"#),
                ] {
                    try client.ok(hidden)
                    try client.ok("BEGIN")
                    try client.ok("SET sql_mode = '\(mode)'")
                    try client.refused("DROP-REFUSED", hidden)
                    try client.ok("COMMIT")
                    try client.refused("DROP-REFUSED", hidden)
                    // The other way round: by the slave's own mode this would be a DROP.
                    try client.ok(".reset")
                    try client.ok("BEGIN")
                    try client.ok(hidden)
                    try client.ok("ROLLBACK")
                    try client.ok(".reset")
                }
                #expect(try cluster.master.connect().value("SELECT COUNT(*) FROM d.t") == "0")
            }
        }

        @Test func `clients that go in the middle of a large row take nobody along`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let slave = cluster.slave(1)
                for round in 0..<12 {
                    let client = try slave.connect()
                    for request in ["BEGIN", "SELECT REPEAT('x', 15000000) FROM information_schema.engines LIMIT 4"] {
                        try client.ask(request)
                    }
                    try client.discard(100_000 + round * 900_000)
                    client.abort()
                }
                #expect(try slave.connect().value("SELECT 1") == "1")
                #expect(slave.isRunning)
            }
        }

        @Test func `a slave that freezes within a transaction keeps nothing locked on the master`() throws {
            try run(["replication": #"{"heartbeatMs": 200, "peerTimeoutMs": 1500}"#]) { cluster, client in
                try client.ok("INSERT INTO d.t VALUES (1, 'before')")
                try client.ok("BEGIN")
                try client.ok("UPDATE d.t SET v = 'frozen' WHERE id = 1")
                try cluster.slave(1).hold()
                defer { cluster.slave(1).signal(SIGCONT) }
                let other = try cluster.master.connect()
                try other.ok("SET innodb_lock_wait_timeout = 20")
                try other.ok("UPDATE d.t SET v = CONCAT(v, ', after') WHERE id = 1")
                cluster.slave(1).signal(SIGCONT)
                try client.refused("CONNECTION-LOST", "COMMIT")
                #expect(try other.value("SELECT v FROM d.t") == "before, after")
                try waitUntil("the slave forwards again") {
                    try client.run("UPDATE d.t SET v = 'on' WHERE id = 1").error == nil
                }
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a driver is disconnected after the wait_timeout that it has set`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let drivers = try cluster.nodes.map { try Driver($0) }
                for driver in drivers { try driver.run("SET wait_timeout = 1") }
                for node in cluster.nodes {
                    try waitUntil("only the observer is left") { try node.status("clients") == "1" }
                }
                for driver in drivers { #expect(throws: DriverError.self) { try driver.run("SELECT 1") } }
            }
        }

        @Test func `a session goes on with its settings where the master's database ended its idle connection`() throws
        {
            try Cluster.run(slaves: 1) { cluster in
                for autocommit in ["1", "0"] {
                    let driver = try Driver(cluster.slave(1))
                    for sql in ["SET time_zone = '+01:00'", "SET autocommit = \(autocommit)", "BEGIN"] {
                        try driver.run(sql)
                    }
                    let id = try cluster.master.root(
                        """
                        SELECT MAX(id) FROM information_schema.processlist WHERE user = 'ddbnode_client' AND command = \
                        'Sleep'
                        """
                    )
                    try driver.run("COMMIT")
                    try cluster.master.root("KILL \(id)")
                    try waitUntil("it is ended") {
                        try cluster.master.root("SELECT id FROM information_schema.processlist WHERE id = \(id)") == ""
                    }
                    try driver.run("BEGIN")
                    #expect(
                        try driver.run("SELECT @@time_zone, @@read_only, @@autocommit") == ["+01:00|0|\(autocommit)"]
                    )
                }
            }
        }
    }
}

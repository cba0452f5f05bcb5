import ClusterHarness
import Testing

extension ClusterTier {
    /// Each statement of a request is judged and run as if it came alone, and the client gets a server's results.
    @Suite struct SplitRequestTests {
        private static let table = "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(20))"

        private func session(_ node: NodeProcess) throws -> Driver {
            try Driver(node, database: "d", flags: Driver.multiStatements)
        }

        private func session(_ gateway: GatewaySessions) throws -> Driver {
            try Driver(socket: nil, port: gateway.port, database: "d", flags: Driver.multiStatements)
        }

        private func waitUntilBlocked(_ node: NodeProcess) throws {
            let blocked =
                "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE IN ('User lock', 'User sleep')"
            try waitUntil("the request is blocked") { try node.root(blocked) == "1" }
        }

        @Test func `a request gives the results of a server`() throws {
            try Cluster.runWithGateway([]) { cluster, gateway in
                let file = cluster.root + "/rows"
                try Processes.write("5\tfile\n", to: file)
                let insert = "INSERT INTO t (v) VALUES ('a')"
                let requests = [
                    "\(insert); SELECT LAST_INSERT_ID(), ROW_COUNT(); UPDATE t SET v = 'b'; SELECT ROW_COUNT();",
                    """
                    SELECT SQL_CALC_FOUND_ROWS * FROM seq_1_to_7 LIMIT 1; \(insert); SELECT FOUND_ROWS(); SELECT 1 / \
                    0; SHOW WARNINGS
                    """,
                    "BEGIN; \(insert); COMMIT; BEGIN; \(insert); ROLLBACK",
                    "\(insert); SELECT * FROM missing; \(insert)", "\(insert); SELEKT; \(insert)",
                    "\(insert);; \(insert)", "\(insert); /* c */; \(insert)", "\(insert); \(insert); -- c\n;",
                    "\(insert); /*!80000 DO 1 */; \(insert)", "\(insert); /*!50000 \(insert); \(insert) */",
                    "\(insert); DELETE FROM t --; DO 1", "\(insert); /*!50000 \(insert) */; SELECT '",
                    "SELEKT; \(insert)",
                    #"SET sql_mode = NO_BACKSLASH_ESCAPES; INSERT INTO t (v) VALUES ('\'); SET sql_mode = ''; SELECT '\'; DELETE FROM t; -- '"#,
                    #"SET @old = @@sql_mode, sql_mode = ANSI; SELECT 1 AS "a\"; SET sql_mode = @old; SELECT "a\"; DO 1""#,
                    "SET sql_mode = ORACLE; BEGIN \(insert); END; SET sql_mode = ''; BEGIN; \(insert); COMMIT",
                    "SET NAMES latin1; SELECT LENGTH(CONVERT('é' USING utf8mb4)); SET NAMES utf8mb4; SELECT 'é'",
                    """
                    CREATE PROCEDURE p() BEGIN SELECT 1; \(insert); SELECT 2; END; CALL p(); DROP PROCEDURE p; IF 1 \
                    THEN SELECT 3; END IF
                    """,
                    "DO 1; LOAD DATA LOCAL INFILE '\(file)' INTO TABLE t; \(insert)",
                    """
                    SET @sql = 'ALTER TABLE t ADD n INT'; PREPARE s FROM @sql; EXECUTE s; DEALLOCATE PREPARE s; \
                    \(insert)
                    """,
                    """
                    CREATE TABLE u (i INT); ALTER TABLE u ADD id SERIAL; LOCK TABLES u WRITE; INSERT INTO u () VALUES \
                    (); UNLOCK TABLES; DROP TABLE u
                    """,
                ]
                try cluster.master.root("SET sql_log_bin = 0; CREATE DATABASE stock")
                for request in requests {
                    let stock = try Driver(
                        socket: cluster.master.socket,
                        user: "root",
                        database: "stock",
                        flags: Driver.multiStatements
                    )
                    try stock.run("SET sql_log_bin = 0")
                    let results = try [stock, session(cluster.master), session(gateway)].map { driver in
                        try driver.run("DROP TABLE IF EXISTS t; \(Self.table)")
                        return driver.results(of: request) + driver.results(of: "SELECT * FROM t")
                    }
                    #expect(results[1] == results[0], "\(request)")
                    #expect(results[2] == results[0], "\(request)")
                }
                try cluster.master.root("SET sql_log_bin = 0; DROP DATABASE stock")
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a statement gets the verdict and the privileges that it would get alone`() throws {
            try Cluster.runWithGateway([Self.table, "INSERT INTO t VALUES (1, 'a')"]) { cluster, gateway in
                for driver in [try session(cluster.master), try session(gateway)] {
                    try driver.refused(
                        1235,
                        """
                        SET @sql = 'ALTER TABLE t ADD u UUID DEFAULT UUID()'; PREPARE s FROM @sql; EXECUTE s; DELETE \
                        FROM t
                        """
                    )
                    try driver.refused(1227, "UPDATE t SET v = 'b'; RESET MASTER; DELETE FROM t")
                    #expect(try driver.run("SELECT * FROM t") == ["1|b"])
                    try driver.run("DO 1; SET session_track_schema = 0; USE d")
                    #expect(driver.toldDatabase == [])
                }
                for driver in [try session(cluster.master), try session(gateway)] {
                    let user = try driver.run("SELECT CURRENT_USER()")
                    let request =
                        """
                        DO 1; CREATE USER u; SELECT CURRENT_USER(); BEGIN; DELETE FROM t; FLUSH TABLES; SELECT \
                        CURRENT_USER(); DROP USER u
                        """
                    #expect(try driver.run(request) == user + user)
                }
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a request that a slave refuses has no effect there`() throws {
            try Cluster.runWithSchema([Self.table]) { cluster in
                let driver = try session(cluster.slave(1))
                let insert = "INSERT INTO t (v) VALUES ('a')"
                let endings = [
                    "DROP TABLE t", "CREATE USER u", "SELEKT",
                    #"SET sql_mode = NO_BACKSLASH_ESCAPES; DO '\'; DROP TABLE t; -- '"#,
                ]
                for ending in endings {
                    #expect(
                        driver.results(of: "\(insert); \(ending)").map { $0.hasPrefix("error") } == [true],
                        "\(ending)"
                    )
                }
                #expect(try driver.run("SELECT COUNT(*) FROM t FOR UPDATE") == ["0"])
                #expect(try driver.run("\(insert); SELECT ROW_COUNT(); SELECT COUNT(*) FROM t") == ["1", "1"])
            }
        }

        @Test func `every part of a text reply but the last says that more follows`() throws {
            try Cluster.runWithSchema([Self.table], ["session": #"{"multiStatements": true}"#]) { cluster in
                for node in [cluster.master, cluster.slave(1)] {
                    let client = try node.connect()
                    try client.send("DELETE FROM d.t; SELECT 7; DO 1\nDO 1; SELECT * FROM d.missing; DO 2\nSELECT 8\n")
                    let lines = try (0..<10).map { _ in try client.line() }
                    let shapes = lines.map { "\($0.split(separator: " ")[0])\($0.contains("more=1") ? "+" : "")" }
                    #expect(
                        shapes == ["OK+", "ROWS", "7", #"\.+"#, "OK", "OK+", "ERR", "ROWS", "8", #"\."#],
                        "\(lines)"
                    )
                }
            }
        }

        @Test func `a KILL ends the request, even if its statement absorbs the interruption`() throws {
            try Cluster.runWithGateway([Self.table]) { cluster, gateway in
                let killer = try Driver(cluster.master)
                for driver in [try session(cluster.master), try session(cluster.slave(1)), try session(gateway)] {
                    nonisolated(unsafe) let victim = driver
                    let id = victim.threadID
                    let request = Background {
                        victim.results(of: "BEGIN; INSERT INTO t () VALUES (); DO SLEEP(60); COMMIT")
                    }
                    try waitUntilBlocked(cluster.master)
                    try killer.run("KILL QUERY \(id)")
                    #expect(try request.value().last == "error 1317")
                    #expect(try victim.run("ROLLBACK; SELECT COUNT(*) FROM t") == ["0"])
                }
                let other = try session(cluster.master)
                #expect(try session(gateway).run("SELECT 1; KILL \(other.threadID); SELECT 2") == ["1", "2"])
                #expect(throws: DriverError.self) { try other.run("DO 1") }
            }
        }

        @Test func `a transaction is replayed in the middle of its request`() throws {
            try Cluster.runWithGateway([Self.table]) { cluster, gateway in
                nonisolated(unsafe) let driver = try session(gateway)
                // Only the first master sleeps.
                let pause = "DO SLEEP(IF(@@server_id = \(try cluster.master.root("SELECT @@server_id")), 60, 0))"
                let sql =
                    """
                    INSERT INTO t VALUES (1, 'a'); BEGIN; INSERT INTO t VALUES (2, 'b'); \(pause); COMMIT; SELECT v \
                    FROM t
                    """
                let request = Background { driver.results(of: sql) }
                try waitUntilBlocked(cluster.master)
                try cluster.replaceMaster()
                let results = try request.value()
                #expect(results.count == 6 && results.last == "a,b", "\(results)")
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a statement finds the counts of the previous one although other sessions wait for the pool`() throws
        {
            try Cluster.runWithGateway(
                [Self.table, "INSERT INTO t VALUES (1, '0')"],
                ["pool": #"{"connectionsMax": 1}"#]
            ) { cluster, gateway in
                let drivers = [
                    try session(cluster.master), try session(gateway), try session(gateway),
                    try session(cluster.slave(1)),
                ]
                let runs = drivers.map { driver in
                    nonisolated(unsafe) let driver = driver
                    return Background {
                        try (0..<50).flatMap { _ in try driver.run("UPDATE t SET v = v + 1; SELECT ROW_COUNT()") }
                    }
                }
                for run in runs { #expect(try run.value() == Array(repeating: "1", count: 50)) }
            }
        }

        @Test func `a request waits for a client that does not read`() throws {
            try Cluster.run(slaves: 0, ["session": #"{"multiStatements": true}"#]) { cluster in
                let client = try cluster.master.connect()
                try client.send(String(repeating: "SELECT SPACE(100000);", count: 400) + "CREATE DATABASE late\n")
                try waitUntil("it waits") {
                    try cluster.master.connect().rows(".sessions").contains { $0.contains("to read the reply") }
                }
                #expect(try cluster.master.root("SHOW DATABASES LIKE 'late'") == "")
                for _ in 0..<400 * 3 { _ = try client.line() }
                #expect(try client.line().hasPrefix("OK"))
            }
        }

        @Test func `a setting that affects DDL blocks only a CALL that can reach DDL`() throws {
            let schema = [
                Self.table, "CREATE PROCEDURE divides() SELECT 1 / 3",
                "CREATE PROCEDURE alters() ALTER TABLE t ADD q DOUBLE DEFAULT (1 / 3)",
                "CREATE PROCEDURE indirect() CALL alters()", "CREATE PROCEDURE dynamic() EXECUTE IMMEDIATE 'DO 1'",
            ]
            try Cluster.runWithGateway(schema) { cluster, gateway in
                for driver in [try session(cluster.master), try session(cluster.slave(1)), try session(gateway)] {
                    #expect(try driver.run("SET STATEMENT div_precision_increment = 2 FOR CALL divides()") == ["0.33"])
                    try driver.refused(1235, "SET STATEMENT div_precision_increment = 2 FOR CALL alters()")
                    #expect(try driver.run("SET div_precision_increment = 6; CALL divides()") == ["0.333333"])
                    #expect(
                        #expect(throws: DriverError.self) { try driver.prepare("CALL alters()").run() }?.number == 1235
                    )
                    for call in [
                        "CALL alters()", "CALL indirect()", "CALL dynamic()", "IF 1 THEN CALL d.alters(); END IF",
                        "EXECUTE IMMEDIATE 'CALL alters()'",
                    ] {
                        try driver.refused(1235, call)
                    }
                }
                #expect(try session(cluster.master).columns(of: "t") == ["id", "v"])
            }
        }
    }
}

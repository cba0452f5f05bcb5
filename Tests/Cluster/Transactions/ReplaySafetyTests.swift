import ClusterHarness
import Glibc
import Synchronization
import Testing

extension ClusterTier {
    /// After a change of master, a session stores what it would have stored on one server, or gets an error.
    @Suite struct ReplaySafetyTests {
        private func session(_ node: NodeProcess, _ statements: String...) throws -> Driver {
            let driver = try Driver(node, database: "d")
            for sql in statements { try driver.run(sql) }
            return driver
        }

        private func counters(_ name: String) -> String {
            """
            CREATE TABLE \(name) (id INT AUTO_INCREMENT PRIMARY KEY, k INT UNIQUE, n INT) SELECT seq AS k, 0 AS n FROM \
            seq_1_to_3
            """
        }

        private static let patient = ["failover": #"{"mode": "automatic", "clientWaitMs": 60000}"#]

        /// Starts a switchover, and returns once every client event loop of the master delays new writes.
        private func beginSwitchover(_ cluster: Cluster) throws -> Background<Void> {
            nonisolated(unsafe) let cluster = cluster
            let switchover = Background { try cluster.switchOver(to: cluster.slave(1)) }
            try waitUntil("the switchover has begun") { cluster.master.logText.contains("changing the master") }
            // The log line comes first. Each event loop lists its sessions only after it has learnt of the switchover.
            try Driver(cluster.master).run(".sessions")
            return switchover
        }

        @Test func `SET TRANSACTION holds or fails, even after a commit in the same request`() throws {
            let schema = [
                counters("t"), "CREATE PROCEDURE p() BEGIN UPDATE t SET n = 1; SET TRANSACTION READ ONLY; END",
            ]
            let requests = [
                ["ALTER TABLE t FORCE; SET TRANSACTION READ ONLY"],
                ["UPDATE t SET n = n + 1; SET TRANSACTION READ ONLY"],
                ["BEGIN", "UPDATE t SET n = n + 1", "COMMIT; SET TRANSACTION READ ONLY"],
                ["BEGIN NOT ATOMIC UPDATE t SET n = n + 1; SET TRANSACTION READ ONLY; END"], ["CALL p()"],
            ]
            try Cluster.runWithSchema(schema, Self.patient) { cluster in
                let sessions = try [cluster.master, cluster.slave(2)].flatMap { node in
                    try requests.map { statements in
                        let driver = try Driver(node, database: "d", flags: Driver.multiStatements)
                        for sql in statements { try driver.run(sql) }
                        return (driver, statements)
                    }
                }
                try cluster.switchOver(to: cluster.slave(1))
                for (driver, statements) in sessions {
                    #expect(throws: DriverError.self, "\(statements)") {
                        for sql in ["BEGIN", "DELETE FROM t WHERE k = 0", "COMMIT"] { try driver.run(sql) }
                    }
                }
            }
        }

        @Test func `an insert ID reaches no other row, and hidden writes happen once`() throws {
            let schema =
                ["upserted", "replaced", "bumped", "viewed", "untouched"].map(counters) + [
                    "CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY)",
                    "CREATE TABLE notes (id INT AUTO_INCREMENT PRIMARY KEY, v INT)",
                    "CREATE TABLE outbox (id INT AUTO_INCREMENT PRIMARY KEY) AUTO_INCREMENT=900",
                    "CREATE TABLE isam (i INT) ENGINE=MyISAM", "CREATE TABLE guarded (i INT PRIMARY KEY) SELECT 1 AS i",
                    "CREATE TRIGGER announce AFTER INSERT ON orders FOR EACH ROW INSERT INTO outbox VALUES ()",
                    "CREATE TRIGGER attempt BEFORE INSERT ON guarded FOR EACH ROW INSERT INTO isam VALUES (2)",
                    """
                    CREATE FUNCTION bump() RETURNS INT BEGIN INSERT INTO bumped (k) VALUES (3) ON DUPLICATE KEY UPDATE \
                    n = n + 1; RETURN 1; END
                    """,
                    "CREATE FUNCTION spill() RETURNS INT BEGIN INSERT INTO isam VALUES (1); RETURN 1; END",
                    "CREATE VIEW spilling AS SELECT spill()",
                    "CREATE FUNCTION touch() RETURNS INT BEGIN UPDATE viewed SET n = n + 1; RETURN 1; END",
                    "CREATE VIEW touching AS SELECT touch()",
                ]
            try Cluster.runWithSchema(schema) { cluster in
                let slave = cluster.slave(1)
                let continuing = try [
                    """
                    INSERT INTO upserted (k, n) VALUES (1, 10), (2, 20), (3, 30) ON DUPLICATE KEY UPDATE n = n + \
                    VALUES(n)
                    """,
                    "INSERT INTO orders VALUES (2)", "INSERT INTO notes (v) VALUES (bump())", "SELECT * FROM touching",
                ].map { try session(slave, "BEGIN", $0) }
                let spilled = try session(slave, "BEGIN", "SELECT * FROM spilling")
                let failed = try session(slave, "BEGIN")
                try failed.refused(1062, "INSERT INTO guarded VALUES (1)")
                try cluster.waitForSlaves()
                try cluster.replaceMaster()
                for driver in continuing { try driver.run("COMMIT") }
                // This transaction has used only MyISAM, so it continues without its statements.
                try spilled.run("COMMIT")
                try failed.refused(1927, "COMMIT")
                let checker = try session(cluster.waitForLeader())
                #expect(try checker.run("SELECT n FROM upserted ORDER BY k") == ["10", "20", "30"])
                #expect(try checker.run("SELECT id FROM outbox") == ["900"])
                #expect(try checker.run("SELECT n FROM bumped ORDER BY k") == ["0", "0", "1"])
                #expect(try checker.run("SELECT n FROM viewed") == ["1", "1", "1"])
                #expect(try checker.run("SELECT i FROM isam ORDER BY i") == ["1", "2"])
            }
        }

        @Test(arguments: ["kill", "switchover"]) func `session values survive exactly, or their use fails`(
            change: String
        ) throws {
            let schema = [
                counters("t"), "CREATE SEQUENCE s START 100", "CREATE TABLE drawn (id INT DEFAULT NEXTVAL(s))",
                "CREATE TABLE child (parent INT)",
                "CREATE TRIGGER link BEFORE INSERT ON child FOR EACH ROW SET NEW.parent = LASTVAL(s)",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                let nodes = change == "kill" ? Array(cluster.slaves) : cluster.nodes
                var checks: [() throws -> Void] = []
                for (index, node) in nodes.enumerated() {
                    let inserter = try session(node, "INSERT INTO t (n) VALUES (0)")
                    let generated = inserter.insertID
                    for sql in [
                        "INSERT INTO t (id) VALUES (\(-1 - index))",
                        "INSERT INTO t (k) VALUES (2) ON DUPLICATE KEY UPDATE n = n + 1",
                    ] {
                        try inserter.run(sql)
                    }
                    let drawer = try session(node, "INSERT INTO drawn VALUES ()")
                    let hidden = try session(node, "DO NEXTVAL(s)")
                    let counter = try session(
                        node,
                        "SELECT SQL_CALC_FOUND_ROWS k FROM t LIMIT 1 FOR UPDATE",
                        "UPDATE t SET n = n + 1"
                    )
                    let dump = try session(
                        node,
                        "SET time_zone = '+05:00'",
                        "START TRANSACTION READ WRITE, WITH CONSISTENT SNAPSHOT"
                    )
                    checks.append {
                        #expect(try inserter.run("SELECT LAST_INSERT_ID()") == ["\(generated)"])
                        try drawer.refused(1105, "SELECT LASTVAL(s)")
                        #expect(try drawer.run("SELECT NEXTVAL(s)") == drawer.run("SELECT LASTVAL(s)"))
                        try hidden.refused(1927, "INSERT INTO child VALUES ()")
                        for sql in ["SELECT ROW_COUNT()", "SELECT FOUND_ROWS()"] { try counter.refused(1105, sql) }
                        try dump.ping()
                        #expect(dump.isInTransaction)
                        try dump.refused(1213, "SELECT * FROM t")
                        try dump.run("ROLLBACK")
                        #expect(try dump.run("SELECT @@time_zone") == ["+05:00"] && !dump.isInTransaction)
                    }
                }
                if change == "kill" {
                    try cluster.replaceMaster()
                } else {
                    try cluster.switchOver(to: cluster.slave(1))
                }
                for check in checks { try check() }
            }
        }

        @Test func `a trigger gets no NULL for a sequence value that went with a killed connection`() throws {
            let schema = [
                "CREATE SEQUENCE s START 100", "CREATE TABLE drawn (id INT DEFAULT NEXTVAL(s))",
                "CREATE TABLE child (parent INT)",
                "CREATE TRIGGER link BEFORE INSERT ON child FOR EACH ROW SET NEW.parent = LASTVAL(s)",
            ]
            try Cluster.runWithGateway(schema) { cluster, gateway in
                let root = try Driver(socket: cluster.master.socket, user: "root")
                let openings = ["DO 0", "BEGIN", "SET autocommit = 0", "SET time_zone = '+05:00'", "SET @v = 1"]
                for socket in [cluster.master.driverSocket, cluster.slave(1).driverSocket, nil] {
                    for (opening, isIdle) in openings.flatMap({ [($0, true), ($0, false)] }) {
                        let drawer = try Driver(socket: socket, port: gateway.port, database: "d")
                        for sql in ["INSERT INTO drawn VALUES ()", opening] { try drawer.run(sql) }
                        try killConnection(of: drawer, whileIdle: isIdle, by: root)
                        for sql in ["SELECT 1", "ROLLBACK"] { _ = try? drawer.run(sql) }
                        // The loss of other state may have ended the session already.
                        let expected: UInt32 = (try? drawer.ping()) == nil ? 2006 : 1927
                        let error = #expect(throws: DriverError.self) { try drawer.run("INSERT INTO child VALUES ()") }
                        _ = try? drawer.run("COMMIT")
                        let label: Comment = "\(socket ?? "gateway"), \(opening), idle: \(isIdle)"
                        #expect(error?.number == expected, label)
                        #expect(try root.run("SELECT COUNT(*) FROM d.child") == ["0"], label)
                    }
                }
            }
        }

        /// Finds the session's connection in the master's database by letting it wait for the table `child`.
        private func killConnection(of session: Driver, whileIdle: Bool, by root: Driver) throws {
            let threads = "SELECT id FROM information_schema.processlist"
            let waiting = "\(threads) WHERE state = 'Waiting for table metadata lock' AND db = 'd'"
            try root.run("LOCK TABLES d.child WRITE")
            try session.send("SELECT * FROM child FOR UPDATE")
            let thread = try waitFor("it waits") { try root.run(waiting).first }
            if whileIdle {
                try root.run("UNLOCK TABLES")
                _ = try session.receive()
            }
            try root.run("KILL \(thread)")
            try waitUntil("it has ended") { try !root.run(threads).contains(thread) }
            try root.run("UNLOCK TABLES")
            if !whileIdle { _ = try? session.receive() }
        }

        @Test func `LAST_INSERT_ID outlasts the rollback of a transaction whose replay failed`() throws {
            try Cluster.runWithSchema([counters("t")]) { cluster in
                let drivers = try cluster.slaves.map { try session($0, "BEGIN", "INSERT INTO t (n) VALUES (0)") }
                let generated = drivers.map { "\($0.insertID)" }
                for driver in drivers { try driver.run("SELECT UUID()") }
                try cluster.replaceMaster()
                for driver in drivers { try driver.run("ROLLBACK") }
                #expect(try drivers.flatMap { try $0.run("SELECT LAST_INSERT_ID()") } == generated)
            }
        }

        @Test func `a session whose ROLLBACK chains never writes under autocommit`() throws {
            let schema = ["CREATE TABLE t (i INT)", "CREATE PROCEDURE chained() SET completion_type = 1"]
            let settings = [
                "SET completion_type = 1", "SET @@session.completion_type = CONCAT('CH', 'AIN')",
                "EXECUTE IMMEDIATE 'SET completion_type = CHAIN'", "CALL chained()",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                #expect(throws: DriverError.self) { try session(cluster.master, "SET GLOBAL completion_type = CHAIN") }
                var open: [Driver] = []
                for node in cluster.slaves {
                    for setting in settings {
                        _ = try session(node, setting, "COMMIT", "INSERT INTO t VALUES (1)", "ROLLBACK AND NO CHAIN")
                        open.append(try session(node, setting, "BEGIN", "INSERT INTO t VALUES (2)"))
                    }
                }
                let plain = try session(
                    cluster.slave(2),
                    "SET completion_type = NO_CHAIN",
                    "BEGIN",
                    "INSERT INTO t VALUES (3)"
                )
                try cluster.replaceMaster()
                for driver in open { try driver.refused(1927, "ROLLBACK") }
                try plain.run("COMMIT")
                #expect(try session(cluster.waitForLeader()).run("SELECT i FROM t") == ["3"])
            }
        }

        @Test func `user variables keep their values and types through switchovers`() throws {
            let schema = [
                "CREATE PROCEDURE p(OUT x INT) SET x = 7, @inside = 'set by p'", "CREATE TABLE t (i INT)",
                "CREATE TRIGGER counted AFTER INSERT ON t FOR EACH ROW SET @count = IFNULL(@count, 0) + 1",
            ]
            let values = [
                "-5", "18446744073709551615", "1/3", "CAST(5 AS DECIMAL)", "1e0/3", "_latin1 x'e4' COLLATE latin1_bin",
                "x'00ff'", "''", "NULL", "CAST(NULL AS SIGNED)", "REPEAT('ü', 5000)", "UUID()",
            ]
            let names = values.indices.map { "@v\($0)" } + ["@`odd name`", "@out", "@inside", "@count"]
            let queries = [
                "SELECT " + names.map { "MD5(\($0)), COLLATION(\($0)) = 'latin1_bin'" }.joined(separator: ", "),
                "SELECT VARIABLE_NAME, VARIABLE_TYPE FROM information_schema.USER_VARIABLES ORDER BY 1",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                let assignments = "SET " + zip(names, values).map { "\($0) = \($1)" }.joined(separator: ", ")
                let drivers = try cluster.nodes.map {
                    try session(
                        $0,
                        "SET NAMES utf8mb4",
                        "INSERT INTO t VALUES (1)",
                        assignments,
                        "SELECT @`odd name` := 1",
                        "CALL p(@out)"
                    )
                }
                let before = try drivers.map { try queries.map($0.run) }
                for target in [cluster.slave(1), cluster.slave(2)] {
                    try cluster.switchOver(to: target)
                    #expect(try drivers.map { try queries.map($0.run) } == before)
                }
                for driver in drivers {
                    try driver.run("INSERT INTO t VALUES (2)")
                    #expect(try driver.run("SELECT @count") == ["2"])
                }
            }
        }

        @Test func `user variables are carried whatever the connection's character set is`() throws {
            try Cluster.runWithSchema([]) { cluster in
                let values = "SET @text = 'é', @whole = 12, @decimal = 1.50, @double = 25e-1"
                let drivers = try cluster.nodes.map { try session($0, values, "SET character_set_connection = utf16") }
                try cluster.switchOver(to: cluster.slave(1))
                for driver in drivers {
                    #expect(try driver.run("SELECT @text, @whole, @decimal, @double") == ["é|12|1.50|2.5"])
                }
            }
        }

        @Test func `a function's assignment to a carried variable reaches the next write`() throws {
            let schema = [
                "CREATE TABLE t (i INT)",
                "CREATE FUNCTION keep(a INT) RETURNS INT BEGIN SELECT a INTO @x; RETURN a; END",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                let driver = try session(cluster.slave(2), "SET @x = 1")
                try cluster.switchOver(to: cluster.slave(1))
                for sql in ["SELECT keep(6)", "INSERT INTO t VALUES (@x)"] { try driver.run(sql) }
                try cluster.switchOver(to: cluster.master)
                #expect(try driver.run("SELECT i + @x FROM t") == ["12"])
            }
        }

        @Test func `the clock advances in a replay, so that no history row is lost`() throws {
            let middles = [
                [
                    "SELECT SQL_CALC_FOUND_ROWS * FROM seq_1_to_2 LIMIT 1", "UPDATE h SET v = FOUND_ROWS()",
                    "UPDATE h SET v = 3",
                ],
                ["UPDATE h SET v = 2; UPDATE h SET v = 3"],
                ["BEGIN NOT ATOMIC UPDATE h SET v = 2; UPDATE h SET v = 3; END"],
            ]
            let schema = middles.indices.map {
                "CREATE TABLE h\($0) (k INT PRIMARY KEY, v INT) WITH SYSTEM VERSIONING SELECT 1 AS k, 0 AS v"
            }
            try Cluster.runWithSchema(schema, Self.patient) { cluster in
                let drivers = try middles.enumerated().map { index, middle in
                    let driver = try Driver(cluster.slave(1), database: "d", flags: Driver.multiStatements)
                    for sql in ["BEGIN", "UPDATE h SET v = 1"] + middle + ["UPDATE h SET v = 4"] {
                        try driver.run(sql.replacing("UPDATE h", with: "UPDATE h\(index)"))
                    }
                    return driver
                }
                cluster.master.kill()
                for (index, driver) in drivers.enumerated() {
                    try driver.run("COMMIT")
                    let history = try driver.run("SELECT v FROM h\(index) FOR SYSTEM_TIME ALL ORDER BY row_start")
                    #expect(history == ["0", "1", "2", "3", "4"], "\(middles[index])")
                }
            }
        }

        @Test func `the node's own queries leave the count of found rows alone`() throws {
            let schema = [counters("t"), "CREATE TABLE plain (i INT)", "CREATE SEQUENCE s"]
            try Cluster.runWithSchema(schema) { cluster in
                for node in [cluster.master, cluster.slave(1)] {
                    let driver = try session(
                        node,
                        "INSERT INTO plain VALUES (0)",
                        "PREPARE found FROM 'SELECT FOUND_ROWS()'",
                        "BEGIN"
                    )
                    for sql in ["SELECT SQL_CALC_FOUND_ROWS * FROM seq_1_to_7 LIMIT 1", "INSERT INTO t (n) VALUES (1)"]
                    { try driver.run(sql) }
                    #expect(try driver.run("EXECUTE found") == ["7"])
                    for sql in ["INSERT INTO t (n) VALUES (1)", "INSERT INTO plain SELECT * FROM seq_1_to_5"] {
                        try driver.run(sql)
                    }
                    #expect(try driver.run("SELECT FOUND_ROWS()") == ["5"])
                    try driver.run("COMMIT")
                }
                let forwarded = try session(
                    cluster.slave(1),
                    "SELECT SQL_CALC_FOUND_ROWS k FROM t WHERE k > 0 LIMIT 1 FOR UPDATE"
                )
                try forwarded.run("INSERT INTO t (n) VALUES (1)")
                #expect(try forwarded.run("SELECT FOUND_ROWS()") == ["3"])
                let driver = try session(cluster.slave(2), "INSERT INTO plain VALUES (0)")
                try cluster.switchOver(to: cluster.slave(1))
                try driver.run("PREPARE last FROM 'SELECT LASTVAL(s)'")
                try driver.refused(1105, "EXECUTE last")
                #expect(try driver.run("SELECT NEXTVAL(s)") == driver.run("EXECUTE last"))
            }
        }

        @Test func `a savepoint that precedes a transaction's first table survives`() throws {
            try Cluster.runWithSchema([counters("t")]) { cluster in
                let drivers = try cluster.nodes.map { try session($0, "SET autocommit = 0", "SAVEPOINT s") }
                try cluster.switchOver(to: cluster.slave(1))
                for driver in drivers {
                    for sql in ["UPDATE t SET n = 1", "ROLLBACK TO s", "COMMIT", "SAVEPOINT s", "COMMIT"] {
                        try driver.run(sql)
                    }
                    try driver.refused(1305, "ROLLBACK TO s")
                    #expect(try driver.run("SELECT SUM(n) FROM t") == ["0"])
                }
            }
        }

        @Test func `a COMMIT succeeds after a failed statement that began no transaction`() throws {
            try Cluster.runWithSchema([]) { cluster in
                let driver = try session(cluster.slave(1), "SET autocommit = 0")
                try driver.refused(1146, "SELECT * FROM missing")
                try driver.run("COMMIT")
            }
        }

        @Test func `a session with user variables ends the transaction that it began as a switchover did`() throws {
            try Cluster.runWithSchema([counters("t")], Self.patient) { cluster in
                nonisolated(unsafe) let driver = try session(cluster.master, "SET @x = 1", "SET autocommit = 0")
                let blocker = try session(cluster.master, "XA START 'blocker'", "UPDATE t SET n = 2")
                let client = Background {
                    for sql in ["UPDATE t SET n = @x WHERE k = 1", "COMMIT"] { try driver.run(sql) }
                }
                try waitUntil("the update runs") { try cluster.master.root("SHOW PROCESSLIST").contains("SET n = @x") }
                let switchover = try beginSwitchover(cluster)
                for sql in ["XA END 'blocker'", "XA ROLLBACK 'blocker'"] { try blocker.run(sql) }
                try switchover.value()
                try client.value()
                #expect(try driver.run("SELECT n + @x FROM t WHERE k = 1") == ["2"])
            }
        }

        @Test func `autocommit stays on if it was switched on during a switchover`() throws {
            try Cluster.runWithSchema([counters("t"), "CREATE SEQUENCE s"], Self.patient) { cluster in
                nonisolated(unsafe) let driver = try session(
                    cluster.slave(2),
                    "SET autocommit = 0",
                    "UPDATE t SET n = 1",
                    "COMMIT"
                )
                let blocker = try session(cluster.master, "XA START 'blocker'", "UPDATE t SET n = 2")
                let switchover = try beginSwitchover(cluster)
                let client = Background { try driver.run("SET autocommit = 1") }
                try waitUntil("the statement waits") {
                    try blocker.run("SHOW PROCESSLIST").contains { $0.contains("SET autocommit = 1") }
                }
                for sql in ["XA END 'blocker'", "XA ROLLBACK 'blocker'"] { try blocker.run(sql) }
                try switchover.value()
                _ = try client.value()
                try driver.refused(1105, "SELECT LASTVAL(s)")
                #expect(try driver.run("SELECT @@autocommit FROM t WHERE k = 1 FOR UPDATE") == ["1"])
            }
        }

        @Test func `new sessions set their variables and read through switchovers`() throws {
            try Cluster.runWithSchema([counters("t")]) { cluster in
                let isOver = Atomic(false)
                nonisolated(unsafe) let nodes = cluster.nodes
                let clients = Background {
                    for round in 0..<100_000 where !isOver.load(ordering: .relaxed) {
                        let driver = try Driver(nodes[round % 3], database: "d")
                        for sql in [
                            "SET SESSION tx_isolation = 'READ-COMMITTED'", "SET NAMES utf8mb4", "SELECT * FROM t",
                        ] { try driver.run(sql) }
                    }
                }
                defer { isOver.store(true, ordering: .relaxed) }
                for index in 1...4 { try cluster.switchOver(to: nodes[index % 3]) }
                isOver.store(true, ordering: .relaxed)
                try clients.value()
            }
        }

        @Test func `recording changes neither counts nor random numbers`() throws {
            try Cluster.runWithSchema([counters("t"), "CREATE PROCEDURE counted() SELECT ROW_COUNT()"]) { cluster in
                for node in [cluster.master, cluster.slave(1)] {
                    let driver = try session(node, "BEGIN", "SELECT SQL_CALC_FOUND_ROWS seq FROM seq_1_to_7 LIMIT 1")
                    let insert = "INSERT IGNORE INTO t (n) VALUES ('x'), (RAND())"
                    for _ in 0..<2 { try driver.run(insert) }
                    #expect(try driver.run("SELECT ROW_COUNT(), FOUND_ROWS(), @@warning_count") == ["2|7|1"])
                    try driver.run(insert)
                    #expect(try driver.run("CALL counted()") == ["2"])
                    for sql in [insert, "GET DIAGNOSTICS @rows = ROW_COUNT, @conditions = NUMBER"] {
                        try driver.run(sql)
                    }
                    #expect(try driver.run("SELECT @rows, @conditions") == ["2|1"])
                    try driver.run("ROLLBACK")
                }
                let driver = try session(cluster.master, "BEGIN")
                let tenths = try Dictionary(
                    grouping: (0..<4000).map { _ in try driver.run("SELECT FLOOR(RAND() * 10)") }
                ) { $0 }
                // The bounds are six standard deviations from the mean.
                #expect(tenths.count == 10 && tenths.values.allSatisfy { (286...514).contains($0.count) })
            }
        }
    }
}

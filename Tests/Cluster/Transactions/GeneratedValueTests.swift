import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// A value that a client has received stays its own after a change of master.
    @Suite struct GeneratedValueTests {
        /// The master keeps its role while the test holds the slaves.
        private static let slowElections = [
            "failover": #"{"mode": "automatic", "electionTimeoutMs": 3000, "clientWaitMs": 30000}"#
        ]

        private func waitForCommits(_ count: Int, on master: NodeProcess) throws {
            let waiting =
                """
                SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE IN ('Waiting for semi-sync ACK from \
                slave', 'Commit')
                """
            try waitUntil("\(count) commits wait") { try Int(master.root(waiting)) ?? 0 >= count }
        }

        @Test(arguments: [false, true]) func `LAST_INSERT_ID() is that of a write whose reply was lost`(
            isExplicit: Bool
        ) throws {
            try Cluster.runWithGateway(["CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)"], Self.slowElections) {
                cluster,
                session in
                nonisolated(unsafe) let driver = try session("INSERT INTO t VALUES (NULL)")
                let before = try driver.run("SELECT @@last_gtid")
                try driver.reset()
                try driver.run("INSERT INTO t VALUES (NULL)")
                try cluster.waitForSlaves()
                let sent = try cluster.master.root("SELECT @@gtid_binlog_pos")
                for slave in cluster.slaves { try slave.hold() }
                let insert = Background { try driver.run("INSERT INTO t VALUES (\(isExplicit ? "50" : "NULL"))") }
                try waitForCommits(1, on: cluster.master)
                // The node has shipped the transaction by the time that it answers a later request.
                _ = try cluster.master.status("role")
                cluster.master.kill()
                for slave in cluster.slaves { slave.signal(SIGCONT) }
                _ = try insert.value()
                #expect(
                    try driver.run("SELECT LAST_INSERT_ID(), MAX(id), COUNT(*) FROM t") == [
                        isExplicit ? "2|50|3" : "3|3|3"
                    ]
                )
                #expect(try ![before, [sent], [""]].contains(driver.run("SELECT @@last_gtid")))
            }
        }

        @Test(arguments: [false, true]) func `a write with RETURNING gives the rows of the run that has committed`(
            isShipped: Bool
        ) throws {
            let schema = ["CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v CHAR(36))"]
            try Cluster.runWithGateway(schema, Self.slowElections) { cluster, session in
                nonisolated(unsafe) let driver = try session("INSERT INTO t VALUES ()")
                try cluster.waitForSlaves()
                let root = try Driver(socket: cluster.master.data + "/mariadb.sock", user: "root")
                // The server keeps the commit out of its binlog.
                if !isShipped {
                    try root.run("SET GLOBAL binlog_commit_wait_count = 100, binlog_commit_wait_usec = 60000000")
                }
                for slave in cluster.slaves { try slave.hold() }
                let insert = Background {
                    try driver.run("INSERT INTO t (v) VALUES (UUID()), (UUID()) RETURNING id, v")
                }
                try waitForCommits(1, on: cluster.master)
                _ = try cluster.master.status("role")
                cluster.master.kill()
                for slave in cluster.slaves { slave.signal(SIGCONT) }
                let rows = try insert.value()
                #expect(try rows.count == 2 && rows == driver.run("SELECT id, v FROM t WHERE id > 1"))
            }
        }

        @Test(arguments: [false, true]) func `a commit whose connection is killed is stored once`(isAutocommit: Bool)
            throws
        {
            try Cluster.runWithGateway(["CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)"], Self.slowElections) {
                cluster,
                session in
                let root = try Driver(socket: cluster.master.data + "/mariadb.sock", user: "root")
                // The server ends the wait below if anyone waits for the commit's locks. So the expiry of outcomes must
                // stop at an earlier row.
                for sql in ["BEGIN", "INSERT INTO ddbnode.outcomes (id, at_ms) VALUES ('ddbnode:0', 0)"] {
                    try root.run(sql)
                }
                nonisolated(unsafe) let driver =
                    try isAutocommit ? session("DO 0") : session("BEGIN", "INSERT INTO t VALUES ()")
                // A KILL closes the socket at once, but does not end this wait.
                try root.run("SET GLOBAL binlog_commit_wait_count = 100, binlog_commit_wait_usec = 3000000")
                let commit = Background { try driver.run(isAutocommit ? "INSERT INTO t VALUES ()" : "COMMIT") }
                try waitForCommits(1, on: cluster.master)
                try root.run("KILL \(cluster.master.process(running: "COMMIT"))")
                _ = try commit.value()
                #expect(try driver.run("SELECT id FROM t") == ["1"])
            }
        }

        @Test func `a replay that other writers have overtaken fails, whether or not they have had its IDs`() throws {
            let taken = [
                "single": "VALUES (NULL)", "several": "VALUES (NULL), (NULL), (NULL)",
                "returned": "VALUES (), (), () RETURNING id", "mixed": "VALUES (NULL), (10), (NULL)",
            ]
            let schema =
                (taken.keys + ["passed"]).map { "CREATE TABLE \($0) (id SMALLINT AUTO_INCREMENT PRIMARY KEY)" }
                + ["CREATE TABLE shared (id INT AUTO_INCREMENT, KEY (id))"]
            try Cluster.runWithGateway(schema, Self.slowElections) { cluster, session in
                // Each replay stops at the gate, which a session without the gateway closes first.
                let wait = "SELECT GET_LOCK('gate', 60)"
                func begin(_ insert: String) throws -> Driver {
                    try session("BEGIN", wait, "SELECT RELEASE_LOCK('gate')", "INSERT INTO \(insert)")
                }
                let losers = try (taken.map { "\($0) \($1)" } + ["shared VALUES (NULL)"]).map(begin)
                let passed = try begin("passed VALUES (NULL), (NULL)")
                try session("INSERT INTO passed VALUES (NULL)")
                try cluster.waitForSlaves()
                let gateway = try #require(session.pid)
                try Processes.hold(gateway)
                defer { kill(gateway, SIGCONT) }
                cluster.master.kill()
                let other = try Driver(cluster.waitForLeader(), database: "d")
                try other.run(wait)
                kill(gateway, SIGCONT)
                for sql in [
                    "INSERT INTO single VALUES (NULL)", "INSERT INTO several VALUES (3)",
                    "INSERT INTO returned VALUES (3)", "INSERT INTO shared VALUES (NULL)",
                    "INSERT INTO passed VALUES (NULL)", "INSERT INTO mixed VALUES (11)",
                ] + (taken.keys + ["passed"]).map({ "DELETE FROM \($0)" }) + ["SELECT RELEASE_LOCK('gate')"] {
                    try other.run(sql)
                }
                for driver in losers + [passed] { try driver.refused(1213, "COMMIT") }
                #expect(try other.run("SELECT COUNT(*) FROM passed") == ["0"])
            }
        }

        private static let sequenceSchema = [
            "CREATE SEQUENCE s CACHE 100", "CREATE TABLE t (id INT PRIMARY KEY DEFAULT NEXTVAL(s))",
            "CREATE VIEW v AS SELECT NEXTVAL(s)", "CREATE FUNCTION f() RETURNS INT RETURN NEXTVAL(s)",
            "CREATE PROCEDURE p() SELECT f()", "CREATE TABLE u (id INT)",
            "CREATE TRIGGER number BEFORE INSERT ON u FOR EACH ROW SET NEW.id = NEXT VALUE FOR s",
        ]

        /// The statement that has refilled the cache is still running, so the log has nothing of the refill.
        @Test(arguments: [
            "SELECT NEXTVAL(s)", "SELECT f()", "CALL p()", "SELECT * FROM v", "INSERT INTO t VALUES () RETURNING id",
            "INSERT INTO u VALUES (0) RETURNING id", "EXECUTE IMMEDIATE 'SELECT NEXTVAL(d.s)'",
        ])
        func `a value from another statement's refill is not given out again`(draw: String) throws {
            try Cluster.runWithGateway(Self.sequenceSchema) { cluster, session in
                // The node reads the definitions in the meantime.
                for _ in 0..<100 { try session("SELECT NEXTVAL(s)") }
                nonisolated(unsafe) let slow = try Driver(cluster.master, database: "d")
                let refill = Background { try? slow.run("SELECT NEXTVAL(s), SLEEP(60)") }
                try waitUntil("the cache is refilled") {
                    try cluster.master.root("SELECT next_not_cached_value FROM d.s") == "201"
                }
                #expect(try session().run(draw) == ["102"])
                cluster.master.kill()
                #expect(try session().run(draw) == ["201"])
                _ = try refill.value()
            }
        }

        @Test(arguments: [1, -1])
        func `a transaction draws while DDL waits for it, and its values are not given out again`(step: Int) throws {
            try Cluster.runWithGateway(["CREATE SEQUENCE s INCREMENT \(step) CACHE 2"]) { cluster, session in
                let drivers = try (0..<2).map { _ in try session("BEGIN", "SELECT NEXTVAL(s)") }
                nonisolated(unsafe) let admin = try Driver(cluster.master, database: "d")
                let alter = Background { try? admin.run("ALTER SEQUENCE s CACHE 50") }
                let waiting =
                    """
                    SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'Waiting for table metadata lock'
                    """
                try waitUntil("the DDL waits") { try cluster.master.root(waiting) == "1" }
                for value in 3...5 { #expect(try drivers[value % 2].run("SELECT NEXTVAL(s)") == ["\(value * step)"]) }
                #expect(try drivers[0].refused(1105, "SELECT FOUND_ROWS()").contains("DIAGNOSTICS-GONE"))
                #expect(try drivers[1].run("SELECT @@lock_wait_timeout = @@GLOBAL.lock_wait_timeout") == ["1"])
                #expect(try drivers[1].run("SELECT FOUND_ROWS()") == ["1"])
                #expect(try cluster.master.root("SELECT next_value FROM ddbnode.sequences") == "\(7 * step)")
                for driver in drivers { try driver.run("COMMIT") }
                #expect(try alter.value() == [])
                cluster.master.kill()
                #expect(try session().run("SELECT NEXTVAL(s)") == ["\(7 * step)"])
            }
        }

        @Test func `DDL on several sequences in turn ends no transaction`() throws {
            try Cluster.runWithGateway(["CREATE SEQUENCE s0 CACHE 2", "CREATE SEQUENCE s1 NOCACHE"]) { _, session in
                nonisolated(unsafe) let drivers = try (0..<4).map { _ in
                    try session("SET character_set_results = utf16")
                }
                let clients = (0..<4).map { index in
                    Background {
                        for _ in 0..<40 {
                            for sql in ["BEGIN", "DO NEXTVAL(s\(index % 2))", "COMMIT"] { try drivers[index].run(sql) }
                        }
                    }
                }
                let admin = try session()
                for round in 0..<60 { try admin.run("ALTER SEQUENCE s\(round % 2) CACHE 3") }
                for client in clients { #expect(throws: Never.self) { try client.value() } }
            }
        }

        @Test func `a lock on a sequence does not wait for itself`() throws {
            try Cluster.runWithGateway(Self.sequenceSchema) { _, session in
                let driver = try session("CREATE TABLE other (i INT)", "LOCK TABLES s WRITE")
                #expect(try driver.run("SELECT NEXTVAL(s)") == ["1"])
            }
        }

        @Test(arguments: [
            ("SELECT NEXTVAL(s); LOCK TABLES s WRITE", true), ("LOCK TABLES s WRITE; SELECT NEXTVAL(s)", false),
        ])
        func `a draw in a request leaves its mark unless the sequence is locked by then`(sql: String, leavesMark: Bool)
            throws
        {
            try Cluster.runWithGateway(Self.sequenceSchema) { cluster, _ in
                let driver = try Driver(cluster.master, database: "d", flags: Driver.multiStatements)
                let before = try cluster.master.root("SELECT next_value FROM ddbnode.sequences")
                #expect(try driver.run(sql) == ["1"])
                #expect(
                    try cluster.master.root("SELECT next_value FROM ddbnode.sequences") == (leavesMark ? "101" : before)
                )
            }
        }

        @Test func `a streamed row follows its mark`() throws {
            try Cluster.runWithGateway([
                "CREATE SEQUENCE s CACHE 500", "CREATE VIEW v AS SELECT NEXTVAL(s) AS n FROM seq_1_to_2000",
            ]) {
                cluster,
                session in
                let driver = try session()
                let marks = try Driver(cluster.master)
                var expected = 0
                for (sql, count) in [
                    ("SELECT NEXTVAL(s), SPACE(1000) FROM seq_1_to_3000", 3000), ("SELECT n, SPACE(1000) FROM v", 2000),
                    ("SELECT NEXTVAL(s), SPACE(3000000) FROM seq_1_to_2", 2),
                    ("SELECT NEXTVAL(s), SPACE(20000), SLEEP(0.1) FROM seq_1_to_5", 5),
                ] {
                    let last = expected + count
                    try driver.stream(sql) { value in
                        expected += 1
                        try #require(value == "\(expected)")
                        guard expected % 500 == 1 else { return }
                        try #require(try marks.run("SELECT next_value > \(value) FROM ddbnode.sequences") == ["1"])
                    }
                    #expect(expected == last)
                }
            }
        }

        /// The master's node finds the replies and the new epoch at the same time.
        @Test func `a reply that is read during the step down gives no value twice`() throws {
            try Cluster.runWithGateway(
                Self.sequenceSchema + ["CREATE TABLE gate (id INT PRIMARY KEY)", "INSERT INTO gate VALUES (1)"]
            ) {
                cluster,
                session in
                for _ in 0..<100 { try session("SELECT NEXTVAL(s)") }
                let former = cluster.master
                let gate = try Driver(socket: former.data + "/mariadb.sock", user: "root", database: "d")
                for sql in ["BEGIN", "SELECT * FROM gate FOR UPDATE"] { try gate.run(sql) }
                nonisolated(unsafe) let drivers = try (0...24).map { _ in try Driver(former, database: "d") }
                let refill = Background { try? drivers[0].run("SELECT NEXTVAL(s), SLEEP(60)") }
                try waitUntil("the cache is refilled") {
                    try former.root("SELECT next_not_cached_value FROM d.s") == "201"
                }
                let draws = (1...24).map { index in
                    Background {
                        var values: [String] = []
                        try? drivers[index].stream("SELECT NEXTVAL(s) FROM gate LOCK IN SHARE MODE") {
                            values.append($0)
                        }
                        return values
                    }
                }
                let waiting =
                    """
                    SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = \
                    'INNODB_ROW_LOCK_CURRENT_WAITS'
                    """
                try waitUntil("all wait at the gate") { try former.root(waiting) == "24" }
                try former.hold()
                try gate.run("ROLLBACK")
                try waitUntil("a slave is master") { cluster.slaves.contains { (try? $0.status("role")) == "master" } }
                former.signal(SIGCONT)
                let given = try draws.flatMap { try $0.value() } + session().run("SELECT NEXTVAL(s) FROM seq_1_to_100")
                #expect(Set(given).count == given.count)
                _ = try refill.value()
            }
        }

        @Test func `no value is given out before a quorum has its refill`() throws {
            try Cluster.runWithGateway(Self.sequenceSchema, Self.slowElections) { cluster, session in
                try session("SELECT NEXTVAL(s) FROM seq_1_to_100")
                nonisolated(unsafe) let drivers = try (0..<3).map { _ in try Driver(cluster.master, database: "d") }
                for slave in cluster.slaves { slave.kill() }
                let draws = ["SELECT NEXTVAL(s)", "SELECT f()", "CALL p()"].enumerated().map { index, sql in
                    Background {
                        var values: [String] = []
                        return (try? drivers[index].stream(sql) { values.append($0) }) == nil ? values : ["no error"]
                    }
                }
                #expect(try draws.map { try $0.value() } == [[], [], []])
            }
        }

        @Test func `a server's first sequence gets its mark, although a routine has only just created it`() throws {
            let make =
                """
                CREATE PROCEDURE make() BEGIN CREATE SEQUENCE s CACHE 10; CREATE TABLE numbered (id INT PRIMARY KEY \
                DEFAULT NEXTVAL(s)); END
                """
            try Cluster.runWithGateway([make]) { cluster, session in
                let drawn = try session("CALL make()").run("INSERT INTO numbered () VALUES () RETURNING id")
                #expect(drawn == ["1"])
                #expect(try cluster.master.root("SELECT next_value FROM ddbnode.sequences") == "11")
            }
        }

        @Test
        func `refills that are logged in the wrong order move no sequence back, and a restart of a sequence holds`()
            throws
        {
            try Cluster.runWithGateway(["CREATE SEQUENCE s NOCACHE", "CREATE SEQUENCE again", "CREATE SEQUENCE gone"]) {
                cluster,
                session in
                let gate = try session("SELECT GET_LOCK('gate', 60)", "DO NEXTVAL(again), NEXTVAL(gone)")
                nonisolated(unsafe) let slow = try session()
                let first = Background {
                    try slow.run("SELECT NEXTVAL(s), GET_LOCK('gate', 60) + RELEASE_LOCK('gate')")
                }
                try waitUntil("the first has drawn") {
                    try cluster.master.root("SELECT next_not_cached_value FROM d.s") == "2"
                }
                #expect(try gate.run("SELECT NEXTVAL(s)") == ["2"])
                for sql in [
                    "DO RELEASE_LOCK('gate')", "ALTER SEQUENCE again RESTART", "DROP SEQUENCE gone",
                    "CREATE SEQUENCE gone",
                ] {
                    try gate.run(sql)
                }
                #expect(try first.value() == ["1|2"])
                for index in [1, 2] { try cluster.switchOver(to: cluster.slave(index)) }
                try Driver(cluster.slave(2)).run(".verify")
                #expect(try session().run("SELECT NEXTVAL(s), NEXTVAL(again), NEXTVAL(gone)") == ["3|1|1"])
            }
        }
    }
}

import ClusterHarness
import Testing

extension ClusterTier {
    /// Statements whose effect outlives them on a connection: their session keeps it until that is gone.
    @Suite struct PinnedStateTests {
        private struct Case: CustomStringConvertible {
            let statements: [String]
            /// What ends it, short of `.reset`.
            var end: [String] = []
            var description: String { statements.joined(separator: "; ") }

            init(_ statements: String..., end: String...) {
                self.statements = statements
                self.end = end
            }
        }

        private static let kept = [
            Case("BACKUP STAGE START", end: "BACKUP STAGE END"),
            Case("BACKUP STAGE START", "BACKUP STAGE BLOCK_COMMIT", end: "BACKUP STAGE END"),
            Case("BACKUP LOCK d.t", end: "BACKUP UNLOCK"), Case("EXECUTE IMMEDIATE 'BACKUP LOCK d.t'"),
            Case("BACKUP STAGE START", "BACKUP LOCK d.t", "BACKUP STAGE END", end: "BACKUP UNLOCK"),
            Case("FLUSH TABLES WITH READ LOCK", end: "UNLOCK TABLES"),
            Case("FLUSH LOCAL TABLES WITH READ LOCK", end: "UNLOCK TABLES"),
            Case("FLUSH TABLES d.t WITH READ LOCK", end: "UNLOCK TABLES"),
            Case("FLUSH TABLES d.t FOR EXPORT", end: "UNLOCK TABLES"),
            Case("LOCK TABLES d.t READ", end: "UNLOCK TABLES"), Case("LOCK TABLES d.t WRITE", end: "UNLOCK TABLES"),
            Case("LOCK TABLE d.t AS x READ LOCAL", end: "UNLOCK TABLE"),
            Case("HANDLER d.t OPEN"), Case("HANDLER d.t OPEN AS h"),
            Case("SELECT GET_LOCK('a', 0)"), Case("DO GET_LOCK('a', 0)"),
            Case("SELECT 1 FROM DUAL WHERE GET_LOCK('a', 0)"), Case("SET @x = GET_LOCK('a', 0)"),
            Case("INSERT INTO d.t (v) VALUES (GET_LOCK('a', 0))"),
            Case("PREPARE p FROM 'SELECT 1'", end: "DEALLOCATE PREPARE p"),
            Case("PREPARE p FROM 'SELECT 1'", end: "DROP PREPARE p"), Case("CREATE TEMPORARY TABLE d.m (a INT)"),
            Case("CREATE OR REPLACE TEMPORARY TABLE d.m SELECT 1 AS a"),
            Case("CREATE TEMPORARY TABLE d.m LIKE d.t"), Case("CREATE TEMPORARY SEQUENCE d.m"),
            Case("SET @x = 1"), Case("SELECT 1 INTO @x"), Case("SELECT @x := 1"),
            Case("SELECT v INTO @x FROM d.t LIMIT 1"), Case("UPDATE d.t SET v = (@x := 5)"),
            Case("EXECUTE IMMEDIATE 'SELECT 1 INTO @x'"), Case("BEGIN NOT ATOMIC SET @x = 1; END"),
            Case("GET DIAGNOSTICS @n = NUMBER"), Case("CALL d.assigns()"), Case("USE d", "SELECT assigned()"),
            Case("SET SESSION sort_buffer_size = 65536"), Case("SET sort_buffer_size = 65536"),
            Case("SET @@sort_buffer_size = 65536"), Case("SET LOCAL sql_select_limit = 5"), Case("SET NAMES utf8mb4"),
            Case("SET ROLE NONE"), Case("SET timestamp = 5"), Case("SET profiling = 1"), Case("SET insert_id = 5"),
            Case("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE"),
            Case("SET SESSION TRANSACTION READ ONLY"), Case("BEGIN NOT ATOMIC SET sort_buffer_size = 65536; END"),
            Case("BEGIN", end: "COMMIT"), Case("START TRANSACTION READ ONLY", end: "ROLLBACK"),
            Case("START TRANSACTION WITH CONSISTENT SNAPSHOT", end: "COMMIT"), Case("COMMIT AND CHAIN", end: "COMMIT"),
            Case("SET autocommit = 0", "SELECT v FROM d.t"),
            Case("XA START 'a'", end: "XA END 'a'", "XA ROLLBACK 'a'"),
            Case(
                "XA START 'a'",
                "INSERT INTO d.t (v) VALUES (1)",
                "XA END 'a'",
                "XA PREPARE 'a'",
                end: "XA ROLLBACK 'a'"
            ),
            Case("SELECT NEXTVAL(d.s)"), Case("SELECT @@last_gtid"),
        ]

        private static let notKept = [
            Case("SELECT v FROM d.t"), Case("INSERT INTO d.t (v) VALUES (1)"),
            Case("SET STATEMENT sort_buffer_size = 65536 FOR SELECT 1"), Case("USE d"),
            Case("FLUSH TABLES"), Case("FLUSH STATUS"), Case("SELECT IS_FREE_LOCK('a')"), Case("SAVEPOINT a"),
            Case("CREATE TABLE d.w (a INT)"), Case("DROP TABLE d.w"), Case("SELECT v FROM d.t FOR UPDATE"),
            Case("DO SLEEP(0)"), Case("ANALYZE TABLE d.t"), Case("SHOW PROFILES"),
        ]

        @Test func `a session never waits for its own locks, and keeps none that it did not get`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let client = try cluster.master.connect()
                for sql in [
                    "CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY)", "CREATE SEQUENCE d.s",
                    "SET lock_wait_timeout = 20",
                    "CREATE FUNCTION d.f() RETURNS INT BEGIN INSERT INTO d.t VALUES (99); RETURN 1; END",
                ] { try client.ok(sql) }
                for sql in [
                    "FLUSH TABLES WITH READ LOCK, d.t", "FLUSH TABLES WITH EXPORT", "LOCK TABLES d.t READ WRITE READ",
                ] {
                    #expect(try client.run(sql).error?.code == "1064", "\(sql)")
                    try client.ok("CREATE OR REPLACE TABLE d.u (id INT)")
                }
                try client.ok("SET GLOBAL autocommit = 0")
                for sql in [
                    "CREATE USER u@localhost", "CREATE USER v@localhost", "INSERT INTO d.t VALUES (9)",
                    "SET GLOBAL autocommit = 1",
                ] {
                    try client.ok(sql)
                }
                try client.ok("DELETE FROM d.t")
                try client.ok("HANDLER d.t OPEN")
                #expect(try client.run("FLUSH TABLE d.t").error?.code == "1205")
                try client.ok("FLUSH STATUS")
                try client.ok(".reset")
                try client.ok("SET lock_wait_timeout = 20")
                try client.ok("FLUSH TABLES WITH READ LOCK")
                for sql in [
                    "LOCK TABLES d.t WRITE", "SELECT NEXTVAL(d.s)", "SELECT d.f()", "SET @x = d.f()",
                    "INSERT INTO d.t VALUES (1)", "XA START 'a'",
                ] {
                    let code = try client.run(sql).error?.code
                    #expect(code == "1223", "\(sql)")
                }
                // What was to run in it must not run without it.
                try client.ok("ROLLBACK")
                try client.ok("UNLOCK TABLES")
                try client.ok("INSERT INTO d.t VALUES (1)")
            }
        }

        @Test func `an XA transaction that a deadlock has rolled back refuses work until its client ends it`() throws {
            try Cluster.runWithSchema([
                "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "INSERT INTO t SELECT seq, 0 FROM seq_1_to_9",
            ]) { cluster in
                let ends = ["XA ROLLBACK 'a'", "XA ROLLBACK 'a'; SELECT 1"]
                for (node, end) in [cluster.master, cluster.slave(1)].flatMap({ node in ends.map { (node, $0) } }) {
                    nonisolated(unsafe) let winner = try Driver(cluster.master, database: "d")
                    let loser = try Driver(node, database: "d", flags: Driver.multiStatements)
                    for sql in ["BEGIN", "UPDATE t SET v = v + 1 WHERE id > 2"] { try winner.run(sql) }
                    for sql in ["XA START 'a'; SELECT 1", "UPDATE t SET v = -1 WHERE id = 1"] { try loser.run(sql) }
                    let waiting = Background { try winner.run("UPDATE t SET v = v + 1 WHERE id = 1") }
                    try waitUntil("it waits") {
                        try cluster.master.root("SHOW STATUS LIKE 'Innodb_row_lock_current_waits'").hasSuffix("1")
                    }
                    try loser.refused(1213, "UPDATE t SET v = -1 WHERE id = 3")
                    _ = try waiting.value()
                    try winner.run("COMMIT")
                    for sql in ["DO 1", "XA RECOVER"] { try loser.run(sql) }
                    for sql in ["INSERT INTO t VALUES (10, -1)", "SELECT * FROM t", "COMMIT", "XA END 'a'"] {
                        try loser.refused(1399, sql)
                    }
                    try loser.run(end)
                    #expect(try loser.run("SELECT COUNT(*), @@in_transaction FROM t WHERE v < 0") == ["0|0"])
                    #expect(try !cluster.master.connect().rows(".sessions").contains { $0.contains("transaction") })
                }
            }
        }

        @Test func `a session keeps its connection as long as something of it is there, and no longer`() throws {
            try Cluster.run(slaves: 0, ["session": #"{"files": true}"#]) { cluster in
                let client = try cluster.master.connect()
                let watcher = try cluster.master.connect()
                for sql in [
                    "CREATE DATABASE d", "CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, v INT)",
                    "CREATE SEQUENCE d.s", "CREATE PROCEDURE d.assigns() SET @x = 5",
                    "CREATE FUNCTION d.assigned() RETURNS INT BEGIN SET @x = 5; RETURN 1; END",
                ] { try client.ok(sql) }
                try Processes.write("1\n", to: cluster.master.files + "/rows.txt", mode: 0o644)
                func inUse() throws -> String? { try watcher.rows(".status").first { $0.hasPrefix("pool.in_use|") } }
                try client.ok(".reset")
                let none = "pool.in_use|0"
                #expect(try inUse() == none)
                let rows = "LOAD DATA INFILE '\(cluster.master.files)/rows.txt' INTO TABLE d.t (@x) SET v = @x"
                for item in Self.kept + [Case(rows)] {
                    let replies = try item.statements.map { try client.run($0) }
                    #expect(replies.allSatisfy { $0.error == nil }, "\(item): \(replies.map(\.explanation))")
                    #expect(try inUse() == "pool.in_use|1", "\(item)")
                    for end in item.end { try client.ok(end) }
                    if !item.end.isEmpty { #expect(try inUse() == none, "\(item), ended by \(item.end)") }
                    try client.ok(".reset")
                    #expect(try inUse() == none, "\(item), reset")
                    #expect(try client.run("DELETE FROM d.t WHERE 0").error == nil, "\(item)")
                }
                for item in Self.notKept {
                    for sql in item.statements { try client.ok(sql) }
                    #expect(try inUse() == none, "\(item)")
                }
            }
        }

        @Test func `what a session locks for its backup stays locked, and goes with its client`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let backup = try cluster.master.connect()
                let writer = try cluster.master.connect()
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (v INT)"] { try writer.ok(sql) }
                for stage in ["START", "FLUSH", "BLOCK_DDL", "BLOCK_COMMIT"] { try backup.ok("BACKUP STAGE \(stage)") }
                // Others use the connections that are free.
                for _ in 0..<5 { try writer.ok("SELECT 1") }
                try writer.ask("INSERT INTO d.t VALUES (1)")
                try waitUntil("it waits") {
                    try cluster.master.root("SHOW PROCESSLIST").contains("Waiting for backup lock")
                }
                backup.abort()
                #expect(try writer.reply().error == nil)
                let locker = try cluster.master.connect()
                try locker.ok("BACKUP LOCK d.t")
                for _ in 0..<5 { try writer.ok("SELECT 1") }
                try writer.ask("ALTER TABLE d.t ADD COLUMN w INT")
                try waitUntil("it waits") {
                    try cluster.master.root("SHOW PROCESSLIST").contains("Waiting for table metadata lock")
                }
                try locker.ok("BACKUP UNLOCK")
                #expect(try writer.reply().error == nil)
            }
        }
    }
}

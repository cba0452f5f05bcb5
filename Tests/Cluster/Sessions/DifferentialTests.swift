import ClusterHarness
import Consensus
import Glibc
import Testing

extension LongTier {
    /// Sends the same random session to a plain server and through a node, and compares every reply.
    @Suite struct DifferentialTests {
        private static let schema = [
            "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v BIGINT, s VARCHAR(8), at TIMESTAMP NULL)",
            "CREATE TABLE k (id INT PRIMARY KEY, v INT)",
            "INSERT INTO k VALUES (1, 0), (2, 0), (3, 0)",
            "CREATE PROCEDURE bump() UPDATE k SET v = v + 1 WHERE id < 3",
            "CREATE PROCEDURE remember() SELECT SUM(v) INTO @a FROM k",
            "CREATE PROCEDURE zone() SET time_zone = '-02:00'",
        ]

        /// `DDBNODE_SEEDS` sets the number of sessions.
        @Test func `a session through any node gets the replies of a plain server`() throws {
            try Cluster.runWithSchema([]) { cluster in
                let server = try ExternalServer(
                    cluster,
                    "plain",
                    ["--character-set-server=utf8mb4", "--collation-server=utf8mb4_general_ci"]
                )
                let seeds = getenv("DDBNODE_SEEDS").flatMap { UInt64(String(cString: $0)) } ?? 24
                for seed in 0..<seeds {
                    var generator = SessionGenerator(seed: seed)
                    let plain = try Driver(
                        socket: server.socket,
                        user: "ddbnode_admin",
                        password: ExternalServer.password
                    )
                    for driver in [plain, try Driver(cluster.waitForLeader())] {
                        for sql in ["CREATE OR REPLACE DATABASE d", "USE d"] + Self.schema { try driver.run(sql) }
                    }
                    let node = try Driver(cluster.nodes[Int(seed % 3)])
                    // A write through the node makes its reads wait for the schema.
                    for driver in [plain, node] {
                        for sql in ["UPDATE d.k SET v = 1", "USE d"] { try driver.run(sql) }
                    }

                    var history: [String] = []
                    func compare(_ requests: [SessionGenerator.Request]) -> Bool {
                        requests.allSatisfy { request in
                            let expected = request.reply(from: plain)
                            let actual = request.reply(from: node)
                            history.append("\(request.sql) \(request.values ?? [])")
                            #expect(actual == expected, "seed \(seed):\n\(history.joined(separator: "\n"))")
                            return actual == expected
                        }
                    }
                    guard compare(generator.requests(40, onlyMovableState: true) + [.init("COMMIT")]) else { continue }
                    if seed % 8 < 3 {
                        let leader = try cluster.waitForLeader()
                        try cluster.switchOver(
                            to: try #require(
                                cluster.nodes.filter { $0 !== leader }.randomElement(using: &generator.random)
                            )
                        )
                        history.append("-- switchover")
                    }
                    _ = compare([.init("SELECT COUNT(*) FROM k")] + generator.requests(80, onlyMovableState: false))
                    for driver in [plain, node] { try driver.reset() }
                }
            }
        }
    }
}

/// Generates the requests of a session whose replies are deterministic.
private struct SessionGenerator {
    struct Request {
        let sql: String
        /// The parameters, if it is sent as a prepared statement.
        var values: [String]?

        init(_ sql: String, _ values: [String]? = nil) {
            self.sql = sql
            self.values = values
        }

        func reply(from driver: Driver) -> String {
            do throws(DriverError) {
                let rows = if let values { try driver.prepare(sql).run(values) } else { try driver.run(sql) }
                let counts =
                    values == nil
                    ? "affected \(driver.affected), id \(driver.insertID), warnings \(driver.warnings)" : ""
                return "\(rows) \(counts), autocommit \(driver.isAutocommit)"
            } catch {
                // A slave words the error for a write in a READ ONLY transaction itself.
                return "error \(error.number)"
                    + (error.number != 1792 && error.text.contains(/^[A-Z-]+:/) ? " \(error.text)" : "")
            }
        }
    }

    var random: SplitMix64

    init(seed: UInt64) { random = SplitMix64(seed: seed) }

    /// - Parameter onlyMovableState: whether the session ends with no state that a change of master would lose, once it
    ///   has committed.
    mutating func requests(_ count: Int, onlyMovableState: Bool) -> [Request] {
        (0..<count).flatMap { _ in
            let groups =
                [settings, reads, reads, writes, writes, transactions, finishedWork]
                + (onlyMovableState ? [] : [heldState, heldState])
            let group = groups.randomElement(using: &random) ?? []
            return group.randomElement(using: &random) ?? []
        }
    }

    private func each(_ texts: String...) -> [[Request]] { texts.map { [Request($0)] } }
    private func sequence(_ texts: String...) -> [[Request]] { [texts.map { Request($0) }] }

    private var settings: [[Request]] {
        each(
            "SET time_zone = '+03:00'",
            "SET @@time_zone = CONCAT('+0', 1 + (SELECT COUNT(*) FROM k), ':00')",
            "SET SESSION time_zone = DEFAULT",
            "SET sql_mode = 'ANSI_QUOTES'",
            "SET sql_mode = CONCAT(@@sql_mode, ',STRICT_ALL_TABLES')",
            "SET sql_mode = ''",
            "SET NAMES latin1",
            "SET CHARACTER SET utf8mb4",
            "SET group_concat_max_len = @@group_concat_max_len + 4",
            "SET LOCAL max_sort_length = 2000, sql_notes = 0",
            "/*!40101 SET lc_time_names = 'de_DE' */",
            "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
            "SET tx_isolation = 'SERIALIZABLE'",
            "SET SESSION TRANSACTION READ ONLY",
            "SET SESSION TRANSACTION READ WRITE",
            "SET @@session.tx_read_only = 0",
            "SET time_zone = 'nowhere'",
            "SET autocommit = 1, sql_select_limit = 2",
            "SET sql_select_limit = DEFAULT",
            "EXECUTE IMMEDIATE 'SET lc_messages = de_DE'",
            "SET timestamp = 1000000",
            "USE d"
        ) + [[Request("SET time_zone = ?", ["+05:00"])], [Request("SET lc_time_names = ?", ["fr_FR"])]]
    }

    private var reads: [[Request]] {
        each(
            "SELECT id, v, s, at FROM t ORDER BY id DESC LIMIT 3",
            "SELECT * FROM k",
            "SELECT v FROM k WHERE id = 1 FOR UPDATE",
            "SELECT LAST_INSERT_ID()",
            """
            SELECT @@time_zone, @@sql_mode, @@group_concat_max_len, @@max_sort_length, @@lc_messages, \
            @@collation_connection, @@tx_isolation, @@tx_read_only, @@read_only, DATABASE()
            """,
            "SELECT 1 / 3, MONTHNAME('2020-01-01'), WEEK('2021-01-01'), @@autocommit FROM k LIMIT 1",
            "SELECT * FROM missing",
            "SELECT IS_FREE_LOCK('a'), IS_USED_LOCK('a') = CONNECTION_ID()"
        )
            + sequence("SELECT 1 / 0 FROM k", "SHOW WARNINGS")
            + sequence("SELECT SQL_CALC_FOUND_ROWS * FROM k LIMIT 1", "SELECT FOUND_ROWS()")
            + [[Request("SELECT v FROM k WHERE id = ?", ["2"])]]
    }

    private var writes: [[Request]] {
        each(
            "INSERT INTO t (v, at) VALUES (1, '2024-01-01 12:00:00')",
            "INSERT INTO t (v, s) VALUES (1 / 3 * 1000000, MONTHNAME('2020-03-01'))",
            "INSERT INTO t (v) VALUES (LAST_INSERT_ID())",
            "UPDATE k SET v = v + 1",
            "INSERT INTO k VALUES (1, 1)",
            "SELECT LAST_INSERT_ID(77)"
        )
            + sequence("UPDATE k SET v = v + 1 WHERE id > 1", "SELECT ROW_COUNT()")
            + sequence("UPDATE IGNORE k SET v = 'x' WHERE id = 3", "SHOW WARNINGS")
            + sequence("SELECT SQL_CALC_FOUND_ROWS * FROM k LIMIT 1", "INSERT INTO t (v) VALUES (FOUND_ROWS())")
            + [[Request("INSERT INTO t (at) VALUES (?)", ["2024-06-01 08:00:00"])]]
    }

    private var transactions: [[Request]] {
        each(
            "BEGIN",
            "COMMIT",
            "COMMIT",
            "SET autocommit = 0",
            "SET autocommit = 1",
            "SET autocommit = 1",
            "SAVEPOINT s",
            "ROLLBACK TO s"
        )
            + sequence("START TRANSACTION READ ONLY", "SELECT * FROM k", "UPDATE k SET v = 0", "COMMIT")
            + sequence("BEGIN", "UPDATE k SET v = 0", "ROLLBACK")
            + sequence(
                "COMMIT",
                "SET TRANSACTION READ ONLY",
                "BEGIN",
                "UPDATE k SET v = 5",
                "COMMIT",
                "UPDATE k SET v = 6"
            )
    }

    private var finishedWork: [[Request]] {
        sequence("CALL bump()", "SELECT ROW_COUNT()") + sequence("SELECT GET_LOCK('b', 0)", "SELECT RELEASE_LOCK('b')")
            + sequence(
                "SET SESSION TRANSACTION READ WRITE",
                "CREATE TEMPORARY TABLE y (i INT)",
                "INSERT INTO y VALUES (1)",
                "DROP TEMPORARY TABLE y"
            )
    }

    private var heldState: [[Request]] {
        each(
            "SET @a = 5",
            "SELECT @a := SUM(v) FROM k",
            "SELECT @a, @b",
            "INSERT INTO t (v) VALUES (@a)",
            "SET @b = @@time_zone, time_zone = '+09:00'",
            "CALL remember()",
            "CALL zone()",
            "DEALLOCATE PREPARE p",
            "SELECT GET_LOCK('a', 0)",
            "SELECT RELEASE_LOCK('a')",
            "DO RELEASE_ALL_LOCKS()",
            "CREATE TEMPORARY TABLE x (i INT)",
            "INSERT INTO x VALUES (1)",
            "SELECT * FROM x",
            "DROP TEMPORARY TABLE x",
            "SET TRANSACTION ISOLATION LEVEL READ COMMITTED",
            "SET TRANSACTION READ ONLY"
        )
            + sequence("SELECT SQL_CALC_FOUND_ROWS * FROM k LIMIT 1", "SET @a = FOUND_ROWS()")
            + sequence("PREPARE p FROM 'SELECT v FROM k WHERE id = ?'", "SELECT * FROM k", "EXECUTE p USING 1")
            + sequence("LOCK TABLES k WRITE", "SELECT * FROM t", "UNLOCK TABLES")
    }
}

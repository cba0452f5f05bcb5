import ComponentHarness
import EventLoop
import MariaDBConnector
import Testing

/// A connection that the pool has reset is compared with a new one.
@Suite(.serialized, .server)
@LoopActor struct ReusedConnectionTests {
    private static let setup = """
        CREATE OR REPLACE ROLE usual; CREATE OR REPLACE ROLE special; SET DEFAULT ROLE usual; CREATE OR REPLACE \
        SEQUENCE test.drawn;
        CREATE OR REPLACE TABLE test.rows_of (id INT AUTO_INCREMENT PRIMARY KEY)
        """
    /// The variables that differ between any two connections are left out.
    private static let questions = [
        """
        SELECT FOUND_ROWS(), ROW_COUNT(), LAST_INSERT_ID(), @@warning_count, DATABASE(), CURRENT_USER(), \
        CURRENT_ROLE(), @@in_transaction
        """,
        """
        SELECT LASTVAL(test.drawn), IS_USED_LOCK('held'), @@pseudo_thread_id > 1000000, @@timestamp < 2000, COUNT(*) \
        FROM test.rows_of
        """,
        """
        SELECT * FROM information_schema.SESSION_VARIABLES \
        WHERE VARIABLE_NAME NOT RLIKE '^(PSEUDO_THREAD_ID|TIMESTAMP|RAND_SEED.|GTID_.*_(POS|STATE))$' ORDER BY 1
        """,
        "SELECT * FROM information_schema.USER_VARIABLES", "SHOW PROFILES", "EXECUTE kept", "HANDLER opened READ FIRST",
        "SELECT * FROM test.own", "SELECT * FROM information_schema.OPTIMIZER_TRACE",
    ]
    private nonisolated static let changes = [
        [
            "USE test", "SET NAMES latin2",
            "SET sql_mode=ANSI, time_zone='+03:00', autocommit=0, timestamp=1000, insert_id=70",
        ],
        [
            "SET @a=1", "DO GET_LOCK('held', 0)", "CREATE TEMPORARY TABLE test.own (n INT)", "PREPARE kept FROM 'DO 1'",
            "DO NEXTVAL(test.drawn)",
        ],
        [
            "SET pseudo_thread_id=2000000", "SET SESSION TRANSACTION READ ONLY",
            "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE",
        ],
        [
            "BEGIN", "INSERT INTO test.rows_of VALUES ()", "HANDLER test.rows_of OPEN AS opened",
            "SELECT 1/0 UNION SELECT 2",
        ],
        ["LOCK TABLES test.rows_of WRITE"], ["SET optimizer_trace='enabled=on'", "SELECT * FROM test.rows_of"],
    ]
    /// A reset may not undo these, and the pool then opens another connection.
    private nonisolated static let lastingChanges = [
        ["SET ROLE special"], ["SET ROLE NONE"], ["SET profiling=1", "SELECT 'a secret'"],
    ]

    @Test(arguments: changes + lastingChanges) func `a reused connection answers like a new one`(change: [String])
        async throws
    {
        let server = try #require(TestServer.shared)
        try await server.sql(Self.setup)
        let pool = try await onLoop { loop in
            let pool = ConnectionPool(loop, limits: PoolLimits(connectionsMax: 1, idleMs: 60_000, waitMs: 10_000))
            var target = server.target(setup: ["SET SESSION session_track_schema=1"])
            target.keepsAccountLimits = true
            pool.use(target)
            return pool
        }
        let callers = PoolCallers()
        try await onLoop { _ in for name in ["first", "second"] { callers.ask(pool, name) } }
        let first = try await until("the first caller") { callers.connections["first"] }
        let expected = try await answers(of: first)
        for sql in change { #expect(try await first.run(sql).error == nil, "\(sql)") }
        try await onLoop { _ in callers.giveBack(pool, "first") }
        let second = try await until("the second caller") { callers.connections["second"] }
        let found = try await answers(of: second)
        #expect(Set(found).symmetricDifference(expected) == [])
        #expect(second === first || Self.lastingChanges.contains(change))
        try await onLoop { _ in
            callers.giveBack(pool, "second")
            pool.close()
        }
    }

    private func answers(of connection: MariaDBConnection) async throws -> [String] {
        var lines: [String] = []
        for sql in Self.questions {
            let reply = try await connection.run(sql)
            lines += reply.text.map { "\(sql.prefix(30)): \($0)" } + ["\(sql): \(reply.error?.number ?? 0)"]
        }
        return lines
    }
}

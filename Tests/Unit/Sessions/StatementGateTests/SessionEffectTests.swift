import Testing

@testable import StatementGate

@Suite struct SessionEffectTests {
    private func kind(_ sql: String) throws -> Classification {
        try Array(sql.utf8).withUnsafeBytes { classify($0, mode: .standard, prepared: PreparedStatements()) }.get()
    }

    @Test(
        arguments: [
            ("SHOW EVENTS FROM d", MetadataTopics.events), ("/* dump */ show create event `e`", .events),
            ("SELECT * FROM INFORMATION_SCHEMA.`EVENTS`", .events), ("SELECT * FROM events", []),
            ("SHOW CREATE TABLE events", .indexes), ("DESC t", .indexes),
            ("SELECT @@GLOBAL.gtid_binlog_state", .binlogPosition),
            (#"SHOW STATUS LIKE 'binlog\_snapshot%'"#, .binlogPosition), ("SELECT 'gtid_binlog_pos'", []),
            ("SHOW DATABASES", []),
        ] as [(String, MetadataTopics)]
    )
    func `metadata that differs on a slave is recognized`(sql: String, topics: MetadataTopics) throws {
        #expect(MetadataTopics(of: Array(sql.utf8), try kind(sql), mode: .standard) == topics)
    }

    @Test(
        arguments: [
            ("SET time_zone = '+01:00', @@session.sql_mode = ANSI", ["time_zone", "sql_mode"], true),
            ("SET NAMES latin1", ["character_set_client", "character_set_results", "collation_connection"], true),
            ("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", ["tx_isolation"], true),
            ("SET SESSION TRANSACTION READ ONLY", ["tx_read_only"], false),
            ("SET transaction_read_only = 1", ["tx_read_only"], false), ("SET time_zone = ?", ["time_zone"], false),
            ("SET time_zone = DEFAULT", ["time_zone"], false),
            ("SET autocommit = 1, wait_timeout = 5", ["wait_timeout"], false),
            ("EXECUTE IMMEDIATE 'SET wait_timeout = 5'", ["wait_timeout"], false),
            ("SET TRANSACTION READ ONLY", [], true), ("SET STATEMENT sql_select_limit = 1 FOR SELECT 1", [], true),
        ] as [(String, Set<String>, Bool)]
    )
    func `a SET names its variables, and is constant only with literals`(
        _ sql: String,
        _ names: Set<String>,
        _ isConstant: Bool
    ) throws {
        let assignments = try kind(sql).assignments
        #expect(assignments.names == names && assignments.isConstant == isConstant)
    }

    @Test(
        arguments: [
            ("SELECT GET_LOCK('a', 0)", .acquire(name: [0x61], returnsResult: true)),
            ("DO GET_LOCK(?, 0);", .acquire(name: nil, returnsResult: false)),
            ("SELECT RELEASE_LOCK('a') AS r", .release(name: [0x61], returnsResult: true)),
            ("SELECT RELEASE_ALL_LOCKS()", .releaseAll),
            ("SELECT IF(GET_LOCK('a', 0), 1, 2), GET_LOCK('b', 0)", .acquireAtMost(2)),
            ("SELECT RELEASE_LOCK('a') + 1", .acquireAtMost(0)), ("SELECT GET_LOCK(name, 0) FROM t", .unknown),
            ("IF 1 THEN SELECT GET_LOCK('a', 0); END IF", .unknown),
        ] as [(String, NamedLockUse)]
    )
    func `the use of named locks is never underestimated`(_ sql: String, _ expected: NamedLockUse) throws {
        #expect(NamedLockUse(Array(sql.utf8), try kind(sql), mode: .standard) == expected)
    }

    @Test(
        arguments: [
            ("SELECT GET_LOCK('a', -1) AS got", .acquire(name: [0x61], .result)),
            ("DO GET_LOCK(?, ?)", .acquire(name: nil, .nothing)),
            ("SELECT /* c */ RELEASE_LOCK('a') r;", .release(name: [0x61])),
            ("SELECT IF(GET_LOCK('a',0.5),UNIX_TIMESTAMP(SYSDATE(6)),NULL) AS acquired", .acquire(name: [0x61], .time)),
            ("SELECT IF(GET_LOCK('a', 0), UUID(), NULL)", nil), ("SELECT IF(GET_LOCK('a', 0), SYSDATE(), 0)", nil),
            ("SELECT IF(GET_LOCK('a', 0) = 0, SYSDATE(), NULL)", nil),
            ("SELECT IF(RELEASE_LOCK('a'), SYSDATE(), NULL)", nil), ("SELECT GET_LOCK('a' 'b', 0)", nil),
            ("SELECT GET_LOCK(f(), 0)", nil), ("SELECT GET_LOCK('a', (SELECT v FROM t))", nil),
            ("SELECT GET_LOCK('a', 0) FROM t", nil), ("SELECT GET_LOCK('a', 0) INTO @v", nil),
            ("SELECT RELEASE_LOCK('a'); DO 1", nil), ("SELECT RELEASE_LOCK()", nil),
            ("SELECT RELEASE_ALL_LOCKS()", nil), ("SELECT IF(GET_LOCK('a', 0))", nil),
        ] as [(String, PlainLockCall?)]
    )
    func `a plain call of a lock function has nothing but constants`(_ sql: String, _ expected: PlainLockCall?) throws {
        #expect(PlainLockCall(Array(sql.utf8), try kind(sql), mode: .standard) == expected)
    }

    @Test(
        arguments: [
            ("SELECT connection_id()", "SELECT CAST(7 AS UNSIGNED) AS `connection_id()`"),
            (
                "SELECT CONNECTION_ID() id, 1 + CONNECTION_ID() FROM t",
                "SELECT CAST(7 AS UNSIGNED) id, 1 + CAST(7 AS UNSIGNED) AS `1 + CONNECTION_ID()` FROM t"
            ),
            (
                "INSERT INTO t VALUES (FOUND_ROWS(), @@session.warning_count)",
                "INSERT INTO t VALUES (CAST(3 AS SIGNED),  CAST(0 AS SIGNED))"
            ),
            ("DO IS_USED_LOCK(?)", "DO (CASE IFNULL(IS_USED_LOCK(?),0) WHEN 0 THEN NULL WHEN 2 THEN 7 ELSE 1 END)"),
            (
                "SELECT id FROM information_schema.`PROCESSLIST` WHERE 1",
                "SELECT id AS `id` FROM (P) PROCESSLIST WHERE 1"
            ),
            ("SELECT p.id FROM INFORMATION_SCHEMA.processlist p", "SELECT p.id AS `id` FROM (P) p"),
            (
                "SELECT `User`, db state, 1 + p.time, p.*, info AS id, NULL FROM information_schema.processlist p",
                "SELECT `User` AS `User`, db state, 1 + p.time, p.*, info AS id, NULL FROM (P) p"
            ),
            ("SELECT 'CONNECTION_ID()', d.connection_id()", nil), ("CREATE VIEW v AS SELECT CONNECTION_ID()", nil),
            ("KILL CONNECTION_ID()", nil),
            ("SELECT 1 FROM information_schema.innodb_trx WHERE trx_mysql_thread_id = CONNECTION_ID()", nil),
        ] as [(String, String?)]
    )
    func `functions of the connection become values of the session`(_ sql: String, _ expected: String?) throws {
        var functions = SessionFunctions()
        functions.sessionID = 7
        functions.lockHolders = [2: 7]
        functions.processList = "(P)"
        functions.counts = ["found_rows": 3, "warning_count": 0]
        #expect(
            functions.substituting(in: Array(sql.utf8), try kind(sql), mode: .standard).map {
                String(decoding: $0, as: UTF8.self)
            } == expected
        )
    }
}

import StatementGate
import Testing

struct TableDDLTests {
    private func read(_ sql: String) -> TableDDL? {
        TableDDL(Array(sql.utf8), database: "d", mode: LexicalMode(sqlMode: ""))
    }

    @Test(
        arguments: [
            ("/*!50000 DROP TABLE t */", "SET STATEMENT max_statement_time=0 FOR /*!50000 DROP TABLE t */", nil),
            ("SET STATEMENT a=(1) FOR EXECUTE s", "SET STATEMENT a=(1) , max_statement_time=0 FOR EXECUTE s", nil),
            (
                "SET STATEMENT Max_Statement_Time = 1.5 for DROP TABLE t",
                "SET STATEMENT Max_Statement_Time = 1.5 , max_statement_time=0 for DROP TABLE t", 1500
            ),
            ("/*!999999 DROP TABLE t */", nil, nil),
            ("SET STATEMENT max_statement_time=1+1 FOR DROP TABLE t", nil, nil), ("CALL p()", nil, nil),
            ("SET STATEMENT a=1 FOR SET STATEMENT b=1 FOR DROP TABLE t", nil, nil),
            ("SET STATEMENT FOR DROP TABLE t", nil, nil),
        ] as [(String, String?, Int?)]
    )
    func `the server's timeout is switched off only where the text is understood`(
        sql: String,
        expected: String?,
        limitMs: Int?
    ) {
        let untimed = UntimedDDL(Array(sql.utf8), mode: LexicalMode(sqlMode: ""), serverVersion: "10.11.6-MariaDB")
        #expect(untimed.map { String(decoding: $0.sql, as: UTF8.self) } == expected)
        #expect(untimed?.ownLimitMs == limitMs)
    }

    @Test(arguments: [
        ("/* why */ alter online table t add c int comment 'wait'", true),
        ("CREATE UNIQUE INDEX i ON t (`wait`)", true), ("TRUNCATE t", true), ("ALTER TABLE t DROP PARTITION p;", true),
        ("DROP TABLE IF EXISTS t, e.u", true), ("ALTER TABLE t RENAME COLUMN a TO b", true),
        ("ALTER TABLE t WAIT 5 ADD c INT", false), ("CREATE TABLE t SELECT f()", false), ("RENAME TABLE t TO u", false),
        ("ALTER TABLE t RENAME u", false), ("SET STATEMENT lock_wait_timeout=1 FOR DROP TABLE t", false),
        ("DROP DATABASE d", false), ("DROP TABLE t /*!99999 NOWAIT */", false), ("DROP TEMPORARY TABLE t", false),
        ("ALTER TABLE t ADD c INT DEFAULT ?", false), ("CREATE TABLE t (INDEX (a), a INT)", false),
        ("DROP TABLE t; DROP TABLE u", false),
    ])
    func `only the listed kinds wait outside the server's queue`(sql: String, waitsAside: Bool) {
        #expect((read(sql)?.mayWaitAside == true) == waitsAside)
    }

    @Test(arguments: [
        "CREATE INDEX i ON t (a)",
        "ALTER TABLE t ADD a INT NOT NULL DEFAULT -1, ADD COLUMN b TEXT DEFAULT 'x' AFTER a, DROP c, ALGORITHM=INSTANT",
        "ALTER TABLE IF EXISTS e.t NOWAIT ADD UNIQUE (a), RENAME TO u",
        "ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4", "TRUNCATE t",
    ])
    func `DDL that computes no value has one result`(sql: String) { #expect(read(sql)?.outcome == .sameOnEveryNode) }

    @Test(arguments: [
        "ALTER TABLE t ADD a CHAR(36) DEFAULT (UUID())", "ALTER TABLE t ADD (a INT, b DOUBLE DEFAULT RAND())",
        "ALTER TABLE t ADD id SERIAL", "ALTER IGNORE TABLE t ADD UNIQUE (a)", "ALTER TABLE t DROP a, MODIFY b DATETIME",
        "ALTER TABLE t ADD a INT AS (b) STORED", "ALTER TABLE t DROP SYSTEM VERSIONING", "ALTER TABLE t SOMETHING NEW",
        "SET STATEMENT sql_mode='' FOR ALTER TABLE t CHANGE a b INT",
    ])
    func `any other ALTER may have a result of its own on each node`(sql: String) {
        #expect(read(sql)?.outcome == .unknown)
    }

    @Test(arguments: [
        "ALTER TABLE t DROP PARTITION p, q", "ALTER TABLE t TRUNCATE PARTITION p",
        "ALTER TABLE t CONVERT PARTITION p TO TABLE u",
    ])
    func `partitions differ only for history`(sql: String) { #expect(read(sql)?.outcome == .sameUnlessVersioned) }

    @Test func `a password is no candidate for an account's name`() {
        let sql = "GRANT r TO 'a'@'h' IDENTIFIED BY 'secret', `b` IDENTIFIED VIA ed25519 USING PASSWORD('secret')"
        let names = AccountNames.candidates(in: Array(sql.utf8), mode: LexicalMode(sqlMode: "")).map {
            String(decoding: $0, as: UTF8.self)
        }
        #expect(Set(names).isSuperset(of: ["r", "a", "b"]) && !names.contains("secret"))
    }
}

import StatementGate
import Testing

struct ReplaySafetyTests {
    private func insert(_ sql: String) -> PlainInsert? {
        sorted(sql).classification.flatMap { PlainInsert(Array(sql.utf8), $0, mode: .standard) }
    }

    @Test(arguments: [
        "INSERT INTO t VALUES (1), (NULL)", "insert t (a, b) value (now(), 'select')",
        "INSERT LOW_PRIORITY INTO d.`t` SET a = ?", "INSERT INTO t (a) VALUES (REPLACE('a', 'b', 'c')) RETURNING id",
    ])
    func `an insert of its own rows is plain`(sql: String) { #expect(insert(sql)?.table == Array("t".utf8)) }

    @Test(arguments: [
        "REPLACE INTO t VALUES (1)", "INSERT IGNORE INTO t VALUES (1)", "INSERT LOW_PRIORITY IGNORE t VALUES (1)",
        "INSERT DELAYED t VALUES (1)", "INSERT INTO t VALUES (1) ON DUPLICATE KEY UPDATE a = 2",
        "INSERT INTO t SELECT * FROM u", "INSERT INTO t VALUES ((SELECT a FROM v))", "INSERT INTO t VALUES (d.f())",
        "INSERT /*!50000 IGNORE */ INTO t VALUES (1)", "INSERT INTO t VALUES (LAST_INSERT_ID(5))",
        "SET STATEMENT sql_mode='' FOR INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (1); INSERT INTO t VALUES (2)",
    ])
    func `any other insert is not`(sql: String) { #expect(insert(sql) == nil) }

    @Test(arguments: [
        ("(a) VALUES (1), (?)", false, false),
        ("(a, `ID`) VALUES (f(1, 2), NULL), (2, DEFAULT) RETURNING a, id", false, false),
        ("() VALUES (), ()", false, false), ("(id) VALUE (1), (7)", false, false),
        ("VALUES (NULL, 1), (NULL, 2)", false, true), ("VALUES (NULL), (10), (NULL)", true, true),
        ("(id) VALUES (0), (10), (0)", true, true), ("(id) VALUES (0.1), (10)", true, true),
        ("(id) VALUES (?)", true, true), ("(id) VALUES (NULL), (NULL IS NULL)", true, true),
        ("(t.id) VALUES (NULL), (9)", true, true), ("(_rowid) VALUES (NULL), (9)", true, true),
        ("SET id = ?", true, true), ("PARTITION (p) VALUES (NULL), (9)", true, true),
        ("VALUES (NULL) UNION ALL VALUES (10), (NULL)", true, true),
        ("(id) (VALUES (NULL)) UNION ALL (VALUES (10), (NULL))", true, true),
        ("(id) VALUES (NULL), (NULL) UNION ALL (VALUES (10))", true, true),
    ])
    func `generated values follow one another only if no row can give its own`(
        rest: String,
        asFirst: Bool,
        asLater: Bool
    ) throws {
        let plain = try #require(insert("INSERT INTO t " + rest))
        #expect([true, false].map { plain.mayMixExplicitValues(inColumn: "Id", isFirst: $0) } == [asFirst, asLater])
    }

    @Test func `the names that may be stored functions are listed`() {
        #expect(
            insert("INSERT INTO t (a) VALUES (`f`(1) + g (2))")?.calledNames
                == Set(["VALUES", "f", "g"].map { Array($0.utf8) })
        )
    }

    @Test(arguments: [
        ("SELECT LASTVAL(s), PREVIOUS VALUE FOR d.u", ["s", "u"]),
        ("INSERT INTO t VALUES (NEXTVAL(s), LASTVAL(s), LASTVAL(u))", ["u"]), ("SELECT LASTVAL(s), NEXTVAL(s)", ["s"]),
        ("CREATE TRIGGER x BEFORE INSERT ON t FOR EACH ROW SET NEW.a = LASTVAL(s)", []),
        ("CREATE TABLE t (i INT DEFAULT LASTVAL(u)); SELECT LASTVAL(s)", ["s"]),
        ("CREATE TABLE t SELECT LASTVAL(s)", ["s"]),
        ("DROP PROCEDURE p; CREATE PROCEDURE p() BEGIN DO 1; DO LASTVAL(s); END", []),
        ("IF 1 THEN PREPARE p FROM 'SELECT 1'; EXECUTE p; SELECT LASTVAL(s); END IF", ["s"]),
        ("DO 1; EXECUTE IMMEDIATE 'SELECT LASTVAL(u)'", ["u"]),
        (
            """
            IF 1 THEN PREPARE p FROM 'SELECT LASTVAL(u) + ?'; EXECUTE p USING LASTVAL(s); EXECUTE IMMEDIATE 'DO 1'; \
            END IF
            """,
            ["u", "s"]
        ),
    ])
    func `a statement needs the sequence values that it has not drawn itself`(sql: String, names: [String]) throws {
        let values = EarlierValues(Array(sql.utf8), try #require(sorted(sql).classification), mode: .standard)
        #expect(values.sequences?.map { String(decoding: $0.name, as: UTF8.self) } == names)
    }
}

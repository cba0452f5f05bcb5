import ClusterModel
import StatementGate
import Testing

/// PL/SQL, which the server reads in the sql_mode ORACLE.
struct OracleTests {
    static let oracle = LexicalMode(sqlMode: "ORACLE")

    private static let table: [(StatementClass, String)] = [
        (
            .read,
            #"""
            BEGIN NULL; END
            BEGIN NOT ATOMIC NULL; END;
            DECLARE x INT := 5; BEGIN SELECT x; END
            DECLARE server_id INT; BEGIN server_id := 5; END
            DECLARE a, b VARCHAR2(10); c t.a%TYPE; r t%ROWTYPE; BEGIN a := 'x' || b; r.a := 5; SET c = 1; END
            DECLARE CURSOR c(p INT) IS SELECT a FROM t WHERE a = p; BEGIN OPEN c(1); FETCH c INTO x; CLOSE c; END
            DECLARE e EXCEPTION; BEGIN RAISE e; EXCEPTION WHEN e THEN NULL; WHEN NO_DATA_FOUND THEN NULL; WHEN OTHERS THEN RAISE; END
            BEGIN FOR i IN 1..10 LOOP SELECT i; END LOOP; END
            BEGIN FOR i IN REVERSE a..b LOOP EXIT WHEN i = 2; CONTINUE WHEN i = 3; END LOOP; END
            BEGIN FOR r IN (SELECT a FROM t) LOOP SELECT r.a; END LOOP; END
            BEGIN <<outer>> LOOP <<inner>> LOOP EXIT outer WHEN 1 = 1; END LOOP inner; END LOOP outer; END
            BEGIN <<a>> <<b>> NULL; GOTO a; END
            BEGIN <<a>> BEGIN NULL; END a; END
            BEGIN <<a>> DECLARE x INT; BEGIN NULL; END; END
            BEGIN IF a THEN NULL; ELSIF b THEN NULL; ELSE NULL; END IF; END
            BEGIN CASE a WHEN 1 THEN NULL; ELSE SELECT CASE WHEN 1 THEN 2 END; END CASE; END
            BEGIN WHILE a LOOP NULL; END LOOP; END
            WHILE 1 = 0 LOOP NULL; END LOOP
            SELECT SQL%ROWCOUNT, c%FOUND, "a" || 'b' FROM t MINUS SELECT 1, 2, 3
            BEGIN EXECUTE IMMEDIATE 'SELECT :a' USING 5; END
            """#
        ),
        (
            .session,
            #"""
            max_error_count := 5
            "time_zone" := '+00:00'
            BEGIN max_error_count := 5; END
            """#
        ),
        (
            .write,
            #"""
            BEGIN DELETE FROM t; END
            BEGIN p; END
            BEGIN p(1, 2); END
            BEGIN d.pkg.p(1); END
            BEGIN "p" (1); EXCEPTION WHEN OTHERS THEN NULL; END
            DECLARE x INT; BEGIN x := 1; INSERT INTO t VALUES (x); END
            CALL pkg.p()
            EXECUTE IMMEDIATE 'BEGIN DELETE FROM t; END'
            """#
        ),
        (
            .tableDefinition,
            #"""
            CREATE PROCEDURE p AS BEGIN NULL; END
            CREATE OR REPLACE PROCEDURE d.p (a INT, b OUT VARCHAR2, c IN OUT t.a%TYPE) IS x INT := 1; BEGIN a := x; b := a; END d.p
            CREATE PROCEDURE p(server_id OUT INT) AUTHID CURRENT_USER AS BEGIN server_id := 1; SET server_id = 2; END
            CREATE FUNCTION f RETURN INT DETERMINISTIC IS BEGIN RETURN 1; END f
            CREATE FUNCTION f(a VARCHAR2) RETURN VARCHAR2(10) AS b INT; BEGIN RETURN a || b; END;
            CREATE TRIGGER r BEFORE INSERT ON t FOR EACH ROW BEGIN :NEW.a := :OLD.a; END
            CREATE TRIGGER r BEFORE INSERT ON t FOR EACH ROW DECLARE x INT; BEGIN :NEW.server_id := x; END
            CREATE OR REPLACE PACKAGE g AS PROCEDURE p(a INT); FUNCTION f RETURN INT; END
            CREATE PACKAGE BODY g IS v INT := 1; PROCEDURE p(a INT) AS BEGIN v := a; END; FUNCTION f RETURN INT IS x INT; BEGIN RETURN x; END f; END g
            CREATE PACKAGE BODY d.g AS PROCEDURE q; PROCEDURE q AS BEGIN p; END; BEGIN q; EXCEPTION WHEN OTHERS THEN NULL; END
            """#
        ),
        (
            .drop,
            #"""
            DROP PACKAGE BODY g
            BEGIN DROP TABLE t; END
            BEGIN NULL; EXCEPTION WHEN OTHERS THEN DROP TABLE t; END
            BEGIN <<a>> DROP TABLE t; END
            BEGIN IF a THEN NULL; ELSIF b THEN DROP TABLE t; END IF; END
            BEGIN FOR i IN 1..2 LOOP DROP TABLE t; END LOOP; END
            CREATE PROCEDURE p AS BEGIN DROP TABLE t; END
            CREATE PACKAGE BODY g AS PROCEDURE p AS BEGIN NULL; END; PROCEDURE q AS BEGIN DROP TABLE t; END; END
            CREATE PACKAGE BODY g AS PROCEDURE p AS BEGIN NULL; END; BEGIN DROP TABLE t; END
            BEGIN EXECUTE IMMEDIATE 'DROP TABLE t'; END
            EXECUTE IMMEDIATE 'BEGIN DROP TABLE t; END'
            """#
        ),
        (
            .breaksReplication,
            #"""
            sql_log_bin := 0
            "sql_log_bin" := 0
            `sql_log_bin` := 0
            BEGIN sql_log_bin := 0; END
            DECLARE x INT; BEGIN x := 1; sql_log_bin := 0; END
            BEGIN DECLARE sql_log_bin INT; BEGIN NULL; END; sql_log_bin := 0; END
            DECLARE sql_log_bin EXCEPTION; BEGIN sql_log_bin := 0; END
            DECLARE CURSOR sql_log_bin IS SELECT 1; BEGIN SET sql_log_bin = 0; END
            DECLARE sql_log_bin INT; BEGIN SET SESSION sql_log_bin = 0; END
            DECLARE sql_log_bin INT; BEGIN SET @@sql_log_bin = 0; END
            CREATE PROCEDURE p(a sql_log_bin.b%TYPE) AS BEGIN sql_log_bin := 0; END
            EXECUTE IMMEDIATE 'sql_log_bin := 0'
            """#
        ),
        (
            .opaque,
            #"""
            EXECUTE IMMEDIATE 'DROP ' || 'TABLE t'
            BEGIN EXECUTE IMMEDIATE 'DR' || x || ' TABLE t'; END
            DECLARE s VARCHAR2(20) := 'DROP TABLE t'; BEGIN EXECUTE IMMEDIATE s; END
            CREATE PROCEDURE p(s VARCHAR2) AS BEGIN EXECUTE IMMEDIATE s; END
            """#
        ),
        (.serverFiles, #"SELECT s.nextval INTO OUTFILE 'x'"#),
        (.lockingRead, "BEGIN SELECT s.nextval; END"),
    ]

    @Test func `PL/SQL is sorted by all that is in it`() {
        for (statementClass, lines) in Self.table {
            for line in lines.split(separator: "\n") {
                #expect(
                    sorted(String(line), mode: Self.oracle).classification?.statementClass == statementClass,
                    "\(line)"
                )
            }
        }
    }

    @Test func `a slave refuses in Oracle's mode what it refuses otherwise`() {
        let refused: [StatementClass: RefusalCode] = [
            .drop: .drop, .breaksReplication: .nodeOwned, .opaque: .dynamic, .serverFiles: .files,
        ]
        for (statementClass, lines) in Self.table {
            guard let code = refused[statementClass] else { continue }
            for line in lines.split(separator: "\n") {
                #expect(verdict(sorted(String(line), mode: Self.oracle), .slave).word == code.rawValue, "\(line)")
            }
        }
    }

    @Test func `what is no PL/SQL is refused`() {
        for text in [
            "BEGIN", "BEGIN WORK", "x", "p(1)", "<<a>> BEGIN NULL; END", "@x := 5", "BEGIN NULL END", "BEGIN 1; END",
            "BEGIN a b; END", "CREATE PROCEDURE p() SELECT 1", "CREATE PACKAGE g AS DROP TABLE t; END",
            "CREATE PACKAGE BODY g AS PROCEDURE p AS DROP TABLE t; END", "BEGIN FOR i IN 1..2 DO NULL; END FOR; END",
            ":NEW.a := 1",
        ] {
            #expect(sorted(text, mode: Self.oracle).reason != nil, "\(text)")
        }
        #expect(
            sorted("CREATE PACKAGE g AS PROCEDURE p; END").reason == .unexpectedWord,
            "MariaDB has packages in this mode alone"
        )
        #expect(sorted("BEGIN NULL; END").reason == .unexpectedWord)
    }

    @Test func `a variable that a body declares is no system variable`() {
        let own = [
            "CREATE PROCEDURE p(IN server_id INT) SET server_id = 5",
            "CREATE FUNCTION f(a INT, slave_x INT) RETURNS INT BEGIN SET slave_x = a; RETURN 1; END",
            "CREATE PROCEDURE p() BEGIN DECLARE a, log_bin_size INT; SET log_bin_size = 1, a = 2; END",
            "CREATE TRIGGER r BEFORE INSERT ON t FOR EACH ROW SET NEW.server_id = 5",
        ]
        for text in own { #expect(sorted(text).classification?.statementClass == .tableDefinition, "\(text)") }
        #expect(sorted("BEGIN NOT ATOMIC DECLARE x INT; SET x = 1; SELECT x; END").classification?.sessionFacts == [])
        let servers = [
            "CREATE PROCEDURE p(IN a INT) SET server_id = 5",
            "CREATE PROCEDURE p(IN server_id INT) SET SESSION server_id = 5",
            "CREATE PROCEDURE p(IN server_id INT) SET @@server_id = 5",
            "CREATE PROCEDURE p() BEGIN DECLARE sql_log_bin CONDITION FOR 1; SET sql_log_bin = 0; END",
            "CREATE PROCEDURE p() BEGIN BEGIN DECLARE sql_log_bin INT; END; SET sql_log_bin = 0; END",
            "CREATE PROCEDURE p() BEGIN DECLARE sql_log_bin CURSOR FOR SELECT 1; SET sql_log_bin = 0; END",
            "CREATE PROCEDURE p(sql_log_bin INT) SET STATEMENT sql_log_bin = 0 FOR INSERT INTO t VALUES (1)",
        ]
        for text in servers { #expect(sorted(text).classification?.statementClass == .breaksReplication, "\(text)") }
    }

    @Test func `a sql_mode that a text sets holds for the dynamic SQL and the bodies in it`() {
        let quoted = #""DROP TABLE t""#
        #expect(
            sorted("SET STATEMENT sql_mode='ANSI_QUOTES' FOR SELECT \(quoted)").classification?.statementClass == .read
        )
        #expect(
            sorted("SET STATEMENT sql_mode='ORACLE' FOR EXECUTE IMMEDIATE 'BEGIN DROP TABLE t; END'").classification?
                .statementClass == .drop
        )
        #expect(
            sorted("SET STATEMENT sql_mode='' FOR EXECUTE IMMEDIATE 'BEGIN DROP TABLE t; END'").reason
                == .unexpectedWord
        )
        #expect(
            sorted("SET STATEMENT sql_mode=@x FOR EXECUTE IMMEDIATE 'SELECT 1'").classification?.statementClass
                == .opaque
        )
        #expect(sorted("SET STATEMENT sql_mode=@x FOR SELECT 1").classification?.statementClass == .read)
        // The server stores this body, and can't read it again.
        #expect(sorted("SET STATEMENT sql_mode='ORACLE' FOR CREATE PROCEDURE p() SELECT 1").reason == .unexpectedWord)
        let hidden =
            #"SET STATEMENT sql_mode='NO_BACKSLASH_ESCAPES' FOR CREATE PROCEDURE p() BEGIN SELECT '\'; DROP TABLE t; -- '; END"#
        #expect(sorted(hidden).classification?.classes.contains(.drop) != false)
        #expect(
            sorted("CREATE PROCEDURE p() BEGIN SET sql_mode='ANSI_QUOTES'; SELECT 1; END").classification?
                .statementClass == .tableDefinition
        )
        #expect(
            sorted("CREATE PROCEDURE p() BEGIN SET sql_mode=@x; EXECUTE IMMEDIATE 'SELECT 1'; END").classification?
                .statementClass == .opaque
        )
        #expect(
            sorted("CREATE PROCEDURE p(x TEXT) BEGIN SET sql_mode=x; EXECUTE IMMEDIATE 'SELECT 1'; END").classification?
                .statementClass == .opaque
        )
        #expect(sorted("BEGIN NOT ATOMIC SET sql_mode='ANSI'; END; SELECT 1").classification?.statementCount == 2)
    }
}

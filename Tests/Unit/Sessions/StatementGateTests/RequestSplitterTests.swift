import StatementGate
import Testing

@Suite struct RequestSplitterTests {
    /// - Parameter modes: the `sql_mode` before each statement. The last one stays.
    private func split(_ sql: String, modes: [String] = [""], version: String = "10.11.6-MariaDB") -> [String] {
        var splitter = RequestSplitter(Array(sql.utf8), mode: .standard, serverVersion: version)
        let modes = modes.map { LexicalMode(sqlMode: $0) }
        var statements: [String] = []
        while !splitter.isAtEnd {
            statements.append(
                String(
                    decoding: splitter.nextStatement(mode: modes[min(statements.count, modes.count - 1)]),
                    as: UTF8.self
                )
            )
        }
        return statements
    }

    @Test func `a request is cut at the semicolons between its statements`() {
        #expect(
            split(" SELECT 1;\n SELECT ';' -- ;\n; SELECT `;` /* ; */ ; ;\n") == [
                "SELECT 1", "SELECT ';' -- ;\n", "SELECT `;` /* ; */",
            ]
        )
        #expect(split("SELECT 1; SELECT 2;\0") == ["SELECT 1", "SELECT 2"])
        #expect(split("SELECT 1; -- the end\n") == ["SELECT 1", "-- the end"])
    }

    @Test(arguments: [
        "BEGIN NOT ATOMIC DECLARE n INT; IF n THEN SELECT 1; END IF; END",
        "CREATE PROCEDURE p() a: LOOP DO 1; LEAVE a; END LOOP",
        "/*!50003 CREATE*/ /*!50003 TRIGGER g BEFORE INSERT ON t FOR EACH ROW BEGIN DO 1; DO 2; END */",
        "CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO BEGIN DO 1; END", "EXECUTE IMMEDIATE 'SELECT /*!110400 1, */ 2'",
    ]) func `a statement with a body stays whole`(statement: String) {
        #expect(split("BEGIN; \(statement); COMMIT") == ["BEGIN", statement, "COMMIT"])
    }

    @Test func `each statement is read in the mode that the previous one has left`() {
        let sql = #"DO 1; SELECT 'a\'; DROP TABLE t; -- '"#
        #expect(split(sql) == ["DO 1", #"SELECT 'a\'; DROP TABLE t; -- '"#])
        #expect(split(sql, modes: ["", "NO_BACKSLASH_ESCAPES"]) == ["DO 1", #"SELECT 'a\'"#, "DROP TABLE t", "-- '"])
        #expect(split("DO 1; BEGIN NULL; END; DO 2", modes: ["", "ORACLE"]) == ["DO 1", "BEGIN NULL; END", "DO 2"])
    }

    @Test(arguments: [
        "; DO 2", "/* c */; DO 2", "/*!80000 DO 1 */; DO 2", "/*!50000 DO 1; DO 2 */; DO 3", "DO 1 --; DO 2",
        "SELEKT; DO 2", "DO '; DO 2",
    ])
    func `nothing is cut off after a syntax error`(rest: String) {
        #expect(split("DO 0; \(rest)") == ["DO 0", rest])
    }

    @Test func `the server's version decides what a version comment contains`() {
        let sql = "/*!110400 DO 1 */; DO 2"
        #expect(split(sql) == [sql])
        #expect(split(sql, version: "11.8.2-MariaDB-log") == ["/*!110400 DO 1 */", "DO 2"])
        #expect(split("DO 1 /*!110400 ; */; DO 2") == ["DO 1 /*!110400 ; */", "DO 2"])
    }

    @Test func `a text that must be one statement is not read beyond the start of a second`() {
        func reason(_ sql: String) -> ClassificationError.Reason? {
            let result = Array(sql.utf8).withUnsafeBytes {
                classify($0, mode: .standard, prepared: PreparedStatements(), isSingle: true)
            }
            return if case .failure(let error) = result { error.reason } else { nil }
        }
        #expect(reason("DO 1; DO '") == .severalStatements)
        #expect(reason("DO 1 /*!110400 ; DO 2 */") == .severalStatements)
        #expect(reason("DO 1; -- c") == nil)
    }

    @Test(.timeLimit(.minutes(1))) func `a long request takes linear time`() {
        let statement = "ALTER TABLE t /*!110400 FORCE, */ ADD KEY (c) COMMENT '\(String(repeating: "x", count: 200))'"
        #expect(split(String(repeating: statement + ";\n", count: 20_000)).count == 20_000)
    }
}

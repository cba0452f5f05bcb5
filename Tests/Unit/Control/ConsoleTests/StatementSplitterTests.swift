import Testing

@testable import Console

@Suite struct StatementSplitterTests {
    @Test(arguments: [
        ("SELECT 1", ["SELECT 1"]), ("SELECT 1;", ["SELECT 1"]), ("SELECT 1; SELECT 2 ;;", ["SELECT 1", "SELECT 2"]),
        ("SELECT\n1;\nSELECT 2", ["SELECT\n1", "SELECT 2"]),
        ("SELECT ';', \"a;b\", `c;d`;", ["SELECT ';', \"a;b\", `c;d`"]),
        (#"SELECT 'it''s; \'x;', `\`; SELECT 2"#, [#"SELECT 'it''s; \'x;', `\`"#, "SELECT 2"]),
        ("SELECT 1 -- one; \n, 2 # two;\n;", ["SELECT 1 -- one; \n, 2 # two;"]), ("SELECT 1--1;", ["SELECT 1--1"]),
        ("SELECT /* ; ' */ 1; SELECT 2", ["SELECT /* ; ' */ 1", "SELECT 2"]), ("-- nothing\n# at all\n\n/* ; */;", []),
        ("/*!40101 SET a=1 */;", ["/*!40101 SET a=1 */"]), ("-- about it\nSELECT 1;", ["SELECT 1"]), ("  ;;\n", []),
        ("SELECT 'a\\\n;';", ["SELECT 'a\\\n;'"]),
        (
            "DELIMITER //\nBEGIN NOT ATOMIC SELECT 1; END//\ndelimiter ;\nSELECT 2;",
            ["BEGIN NOT ATOMIC SELECT 1; END", "SELECT 2"]
        ),
        (
            "/*M!999999\\- enable the sandbox mode */ \n-- dump\n\n/*!40101 SET a=1 */;\nSELECT 1;",
            ["/*!40101 SET a=1 */", "SELECT 1"]
        ),
        ("/*!50003 SET a=1; SET b='*/;' */; SELECT 1", ["/*!50003 SET a=1; SET b='*/;' */", "SELECT 1"]),
        (
            "/*!50003 A -- don't; */\n/* ' ; */ \"*/\" # ' \n; */;;SELECT 1",
            ["/*!50003 A -- don't; */\n/* ' ; */ \"*/\" # ' \n; */", "SELECT 1"]
        ),
        (
            "DELIMITER ;;\n/*!50003 CREATE*/ /*!50017 DEFINER=a*/ /*!50003 TRIGGER t B;;\n*/;;\nDELIMITER ;\nSELECT 2;",
            ["/*!50003 CREATE*/ /*!50017 DEFINER=a*/ /*!50003 TRIGGER t B;;\n*/", "SELECT 2"]
        ),
        ("SELECT 1\n.ping\n;", ["SELECT 1\n.ping"]), ("SELECT 1; junk \\c SELECT 2;", ["SELECT 1", "SELECT 2"]),
    ])
    func `statements end where MariaDB ends them`(text: String, statements: [String]) {
        #expect(pieces(text) == statements.map { .statement(Array($0.utf8), vertical: false) })
    }

    // The expectations follow `read_and_execute`, `add_line` and `get_arg` in MariaDB's client/mysql.cc.
    @Test(arguments: [
        ("\u{FEFF}-- saved on Windows\r\nSELECT 1;\r\n", ["SELECT 1"]), ("----------\nSELECT 1;", ["SELECT 1"]),
        ("--it's; a note\nSELECT 1; --note\nSELECT 2", ["SELECT 1", "SELECT 2"]), ("SELECT 1\n--1;", ["SELECT 1\n--1"]),
        ("/* a */ --note\nSELECT 1;", ["SELECT 1"]), ("SELECT 1; /* open", ["SELECT 1"]),
        ("SELECT \\\n1;", ["SELECT \n1"]), ("DELIMITER // -- from here on\nSELECT 1//", ["SELECT 1"]),
        ("  DeLiMiTeR\t$$\r\nSELECT 1$$", ["SELECT 1"]),
        ("DELIMITER 'a b'\nSELECT 1 a b SELECT 2", ["SELECT 1", "SELECT 2"]), ("\\d |\nSELECT 1|", ["SELECT 1"]),
        ("DO 1; DELIMITER //;\nDO 2//", ["DO 1", "DO 2"]), ("SELECT 1\ndelimiter\n;", ["SELECT 1\ndelimiter"]),
        ("/*!999999\\- enable the sandbox mode */\nSELECT 1;", ["SELECT 1"]),
        ("use my-shop\nuse 'a b' -- note\nSELECT 1", ["USE `my-shop`", "USE `a b`", "SELECT 1"]),
    ])
    func `scripts are split as the mariadb client splits them`(text: String, statements: [String]) {
        #expect(pieces(text) == statements.map { statement($0) })
    }

    @Test(arguments: [
        ("DO 1; DO ';'; -- a; b\n//", ["DO 1", "DO ';'"]), ("DO 1 -- a; b\n; DO 2", ["DO 1 -- a; b", "DO 2"]),
        ("DO 1; BEGIN NOT ATOMIC DO 2; DO 3; END; DO 4//", ["DO 1", "BEGIN NOT ATOMIC DO 2; DO 3; END", "DO 4"]),
        (
            "DROP PROCEDURE p;\nCREATE PROCEDURE p() BEGIN DO 1; END//",
            ["DROP PROCEDURE p", "CREATE PROCEDURE p() BEGIN DO 1; END"]
        ),
        ("DO 1; bad; DO 2//", ["DO 1", "bad; DO 2"]), (";//", []),
    ])
    func `statements before one custom delimiter are separated`(text: String, statements: [String]) {
        #expect(pieces("DELIMITER //\n" + text) == statements.map { statement($0) })
    }

    @Test(arguments: [
        ("", #"DO 'a\'; DO 2"#, 1), ("NO_BACKSLASH_ESCAPES", #"DO 'a\'; DO 2"#, 2),
        ("ANSI_QUOTES", #"DO 'a\'; DO 2"#, 1), ("", #"DO "a\"; DO 2"#, 1), ("ANSI_QUOTES", #"DO "a\"; DO 2"#, 2),
        ("NO_BACKSLASH_ESCAPES", "DO 'a\n\\'; DO 2", 2),
    ])
    func `the SQL mode decides whether a backslash escapes a quote`(sqlMode: String, text: String, count: Int) {
        #expect(pieces(text, sqlMode: sqlMode).count == count)
    }

    @Test func `a client command may follow a statement on its line`() {
        #expect(pieces("DO 1; source a.sql; quit;") == [statement("DO 1"), .source("a.sql"), .quit])
    }

    @Test func `sandbox mode forbids source`() {
        #expect(
            pieces("/*M!999999\\- enable the sandbox mode */\nsource a.sql") == [
                .refused("source is not allowed in sandbox mode")
            ]
        )
    }

    @Test func `a backslash and G asks for the vertical form`() {
        #expect(pieces("SELECT 1\\G SELECT 2\\g") == [statement("SELECT 1", vertical: true), statement("SELECT 2")])
        #expect(pieces("SELECT '\\G';") == [statement("SELECT '\\G'")])
    }

    @Test func `a line that begins with a dot is a command at once`() {
        #expect(
            pieces(".ping\n  .wait 0-1-2;\nSELECT 1;") == [
                .command(Array(".ping".utf8)), .command(Array(".wait 0-1-2;".utf8)), statement("SELECT 1"),
            ]
        )
    }

    @Test(arguments: ["quit", "EXIT", "quit;", "exit ;", "\\q", ".quit", "SELECT 1 \\q"])
    func `there are several ways to leave`(text: String) {
        #expect(pieces(text) == [.quit])
    }

    @Test func `what the mariadb client does without a delimiter needs none`() {
        for text in ["help", "\\h", "?", "HELP;"] { #expect(pieces(text) == [.command(Array(".help".utf8))]) }
        for text in ["status", "\\s"] { #expect(pieces(text) == [.command(Array(".status".utf8))]) }
        for text in ["use shop", "USE shop;", "\\u shop"] { #expect(pieces(text) == [statement("USE shop")]) }
        for text in ["source /tmp/a b.sql", "\\. /tmp/a b.sql", "source /tmp/a b.sql;"] {
            #expect(pieces(text) == [.source("/tmp/a b.sql")])
        }
        #expect(pieces("help 'SELECT';") == [statement("help 'SELECT'")])
        #expect(pieces("use shop; SELECT 1;") == [statement("use shop"), statement("SELECT 1")])
    }

    @Test func `a column named quit is no way to leave`() {
        #expect(pieces("SELECT\nquit\nFROM t;") == [statement("SELECT\nquit\nFROM t")])
        #expect(pieces("quit now;") == [statement("quit now")])
    }

    @Test func `the prompt knows whether a statement was begun`() {
        var splitter = StatementSplitter()
        for (line, isInStatement) in [
            ("", false), ("-- x", false), ("SELECT", true), ("1;", false), ("/* a", true), ("*/", false), ("'", true),
        ] {
            _ = splitter.add(line.utf8)
            #expect(splitter.isInStatement == isInStatement, "\(line)")
        }
    }

    @Test func `a statement that is too long is not kept, and the next one is run`() {
        var splitter = StatementSplitter(statementBytesMax: 20)
        #expect(splitter.add("SELECT 'a rather long text;".utf8) == [])
        #expect(splitter.add("'; SELECT 2;".utf8) == [.tooLong, statement("SELECT 2")])
    }
}

private func statement(_ text: String, vertical: Bool = false) -> StatementSplitter.Piece {
    .statement(Array(text.utf8), vertical: vertical)
}

private func pieces(_ text: String, sqlMode: String = "") -> [StatementSplitter.Piece] {
    var splitter = StatementSplitter()
    let pieces = text.utf8.split(separator: 0x0A, omittingEmptySubsequences: false).flatMap {
        splitter.add($0, sqlMode: sqlMode)
    }
    splitter.endInput()
    return pieces + splitter.remainingPieces(sqlMode: sqlMode)
}

extension StatementSplitter {
    fileprivate mutating func add(_ line: some Sequence<UInt8>, sqlMode: String = "") -> [Piece] {
        feed(line)
        return remainingPieces(sqlMode: sqlMode)
    }

    fileprivate mutating func remainingPieces(sqlMode: String) -> [Piece] {
        var pieces: [Piece] = []
        while let piece = next(in: SQLDialect(sqlMode: sqlMode)) { pieces.append(piece) }
        return pieces
    }
}

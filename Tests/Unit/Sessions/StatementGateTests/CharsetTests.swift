import StatementGate
import Testing

/// Texts in the character sets that a client may choose.
struct CharsetTests {
    private func sortedIn(_ charset: String, _ parts: [UInt8]...) throws -> Result<Classification, ClassificationError>
    {
        let mode = LexicalMode(sqlMode: "", charset: try #require(ClientCharset(name: charset)))
        return sorted(Array(parts.joined()), mode: mode)
    }

    private func ascii(_ text: String) -> [UInt8] { Array(text.utf8) }

    @Test func `a character's second byte can be a backslash, which hides no quote then`() throws {
        // In UTF-8 and latin1 the backslash is one, and all of the text is a string.
        let text: [[UInt8]] = [ascii("SELECT '"), [0xBF, 0x5C], ascii("'; DROP TABLE t; -- '")]
        for charset in ["gbk", "big5"] {
            #expect(
                try sortedIn(charset, text[0], text[1], text[2]).classification?.classes.contains(.drop) == true,
                "\(charset)"
            )
        }
        for charset in ["utf8mb4", "latin1", "binary", "euckr", "ujis"] {
            #expect(
                try sortedIn(charset, text[0], text[1], text[2]).classification?.statementClass == .read,
                "\(charset)"
            )
        }
        #expect(try sortedIn("cp932", text[0], [0x95, 0x5C], text[2]).classification?.classes.contains(.drop) == true)
        #expect(
            try sortedIn("sjis", text[0], [0x95, 0x5C, 0x5C], ascii("'; DROP TABLE t; -- '")).classification?
                .statementClass == .read
        )
    }

    @Test func `a character's second byte can be a backquote, which ends no name then`() throws {
        let name: [UInt8] = [0x60, 0x95, 0x60, 0x60]
        #expect(try sortedIn("sjis", ascii("SELECT "), name, ascii(" FROM t")).classification?.statementClass == .read)
        #expect(try sortedIn("utf8mb4", ascii("SELECT "), name, ascii(" FROM t")).reason == .unterminatedQuote)
        // Without quotes, too.
        #expect(
            try sortedIn("gbk", ascii("SELECT "), [0x95, 0x60], ascii(" INTO OUTFILE 'x'")).classification?
                .statementClass == .serverFiles
        )
    }

    @Test func `names may be in the client's character set without quotes`() throws {
        #expect(
            try sortedIn("koi8r", ascii("CREATE TABLE "), [0xD4, 0xC1, 0xC2], ascii(" (a INT)")).classification?
                .statementClass == .tableDefinition
        )
        #expect(try sortedIn("latin1", ascii("DROP TABLE "), [0xE9]).classification?.statementClass == .drop)
        #expect(try sortedIn("utf8mb4", ascii("DROP TABLE "), [0xE9]).reason == .invalidUTF8)
    }

    @Test func `a blank of the character set's own separates words`() throws {
        #expect(try sortedIn("latin1", ascii("DROP"), [0xA0], ascii("TABLE t")).classification?.statementClass == .drop)
        #expect(
            try sortedIn("latin1", ascii("SELECT 1"), [0xA0], ascii("INTO"), [0xA0], ascii("OUTFILE 'x'"))
                .classification?.statementClass
                == .serverFiles
        )
        #expect(
            try sortedIn("cp866", ascii("SELECT a."), [0xFF], ascii("b INTO"), [0xFF], ascii("OUTFILE 'x'"))
                .classification?.statementClass
                == .serverFiles
        )
        #expect(try sortedIn("cp1251", ascii("DROP"), [0xA0], ascii("TABLE t")).reason == .unknownVerb)
        // To some this begins a comment, to some it doesn't.
        #expect(
            try sortedIn("latin2", ascii("SELECT 1 --"), [0x80], ascii("'\n; DROP TABLE t -- '")).reason
                == .strayCharacter
        )
    }

    @Test func `dynamic SQL with more than ASCII can't be read beforehand but in UTF-8`() throws {
        let text = ascii("EXECUTE IMMEDIATE 'SELECT \"é\"'")
        #expect(try sortedIn("utf8mb4", text).classification?.statementClass == .read)
        #expect(try sortedIn("gbk", text).classification?.statementClass == .opaque)
        #expect(try sortedIn("gbk", ascii("EXECUTE IMMEDIATE 'DROP TABLE t'")).classification?.statementClass == .drop)
        #expect(
            sorted("CREATE PROCEDURE p() BEGIN SET NAMES gbk; EXECUTE IMMEDIATE 'SELECT \"é\"'; END").classification?
                .statementClass == .opaque
        )
    }

    @Test func `dynamic SQL that is written as bytes is read in the client's character set`() throws {
        // DROP TABLE `é`, in latin1 and with a blank of that character set
        for introducer in ["", "_binary "] {
            let text = ascii("EXECUTE IMMEDIATE \(introducer)x'44524F50A05441424C4520E9'")
            #expect(try sortedIn("latin1", text).classification?.statementClass == .drop)
            #expect(try sortedIn("latin1", text).classification?.dynamicText == nil)
        }
        #expect(
            try sortedIn("latin1", ascii("EXECUTE IMMEDIATE _latin2 x'53454C45435420E9'")).classification?.dynamicText
                != nil
        )
        #expect(
            sorted("CREATE PROCEDURE p() BEGIN SET NAMES gbk; EXECUTE IMMEDIATE x'53454C4543542022C3A922'; END")
                .classification?.statementClass
                == .opaque
        )
    }
}

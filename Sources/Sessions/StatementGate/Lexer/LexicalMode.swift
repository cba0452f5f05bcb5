/// The session settings that change how MariaDB parses SQL: some `@@sql_mode` flags, and `@@character_set_client`.
package struct LexicalMode: Hashable, Sendable {
    /// Whether `"…"` is a quoted identifier instead of a string.
    package var ansiQuotes: Bool
    /// Whether a backslash in a string is an ordinary character.
    package var noBackslashEscapes: Bool
    /// Whether the syntax is PL/SQL instead of SQL/PSM. In that mode `sequence.NEXTVAL` advances a sequence.
    package var isOracleMode: Bool
    package var charset: ClientCharset

    /// MariaDB's default: `"…"` is a string and a backslash escapes.
    package static let standard = LexicalMode(sqlMode: "")

    /// Parses a comma-separated `@@sql_mode`, ignoring case. Combination modes such as ANSI are expanded, and unknown
    /// names are ignored.
    package init(sqlMode: String, charset: ClientCharset = .utf8) {
        self.charset = charset
        let names = sqlMode.split(separator: ",").map { $0.filter { $0 != " " }.uppercased() }
        ansiQuotes = names.contains { Self.impliesANSIQuotes.contains($0) }
        noBackslashEscapes = names.contains("NO_BACKSLASH_ESCAPES")
        isOracleMode = names.contains("ORACLE")
    }

    /// Takes the values that a query event of the binlog records.
    package init(sqlModeBits bits: UInt64, clientCollationID: UInt16?) {
        ansiQuotes = bits & 1 << 2 != 0
        isOracleMode = bits & 1 << 9 != 0
        noBackslashEscapes = bits & 1 << 20 != 0
        // A NO PAD collation has the ID of its PAD SPACE twin plus 1024.
        charset =
            switch clientCollationID.flatMap({ $0 < 2048 ? $0 % 1024 : nil }) {
            case 1, 84: .big5
            case 28, 87: .gbk
            case 13, 88, 95, 96: .sjis
            case 5, 8, 15, 31, 47, 48, 49, 94: .blankA0
            default: .plain
            }
    }

    private static let impliesANSIQuotes: Set<String> = [
        "ANSI_QUOTES", "ANSI", "ORACLE", "DB2", "MSSQL", "POSTGRESQL", "MAXDB",
    ]
}

import StatementGate

/// The syntax that a session's `sql_mode` selects, which determines where strings and statements end.
struct SQLDialect {
    private static let variableName = Array("sql_mode".utf8)

    private let mode: LexicalMode

    init(sqlMode: String = "") { mode = LexicalMode(sqlMode: sqlMode) }

    /// Whether a backslash escapes the next byte between two `quote` characters.
    func hasEscapes(inside quote: UInt8) -> Bool {
        !mode.noBackslashEscapes && (quote == 0x27 || (quote == 0x22 && !mode.ansiQuotes))
    }

    /// Whether the text is exactly one complete statement, which may be a compound statement.
    func isOneStatement(_ text: ArraySlice<UInt8>) -> Bool { classification(of: text)?.statementCount == 1 }

    /// Whether the session may have another dialect after the statement.
    func mayBeChanged(by statement: [UInt8]) -> Bool {
        // Search for the name first, to avoid parsing every statement of a dump.
        let namesVariable = statement.indices.contains { index in
            statement[index] == 0x5F && index >= 3
                && statement[(index - 3)...].starts(with: Self.variableName) { ($0 | 0x20) == ($1 | 0x20) }
        }
        guard namesVariable else { return false }
        return classification(of: statement[...])?.sessionFacts.contains(.setsSQLMode) ?? true
    }

    private func classification(of text: ArraySlice<UInt8>) -> Classification? {
        let result = text.withUnsafeBytes { classify($0, mode: mode, prepared: PreparedStatements()) }
        return try? result.get()
    }
}

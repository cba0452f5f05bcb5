import TextProtocol

/// Tab completion for the node's commands and common SQL keywords.
enum Completion {
    private static let commands = CommandHelp.all.map(\.name).filter { $0 != ".sql" }

    private static let keywords = [
        "ALTER", "AND", "ANALYZE", "AS", "ASC", "BEGIN", "BETWEEN", "BY", "CALL", "COMMIT", "COUNT", "CREATE",
        "DATABASE", "DATABASES", "DELETE", "DESC", "DESCRIBE", "DISTINCT", "DROP", "EXPLAIN", "EXISTS", "FROM", "GRANT",
        "GROUP", "HAVING", "INDEX", "INNER", "INSERT", "INTO", "JOIN", "KEY", "LEFT", "LIKE", "LIMIT", "NOT", "NULL",
        "ORDER", "PRIMARY", "PROCEDURE", "RENAME", "REPLACE", "ROLLBACK", "SELECT", "SET", "SHOW", "START", "STATUS",
        "TABLE", "TABLES", "TRANSACTION", "TRUNCATE", "UNION", "UPDATE", "USE", "VALUES", "VARIABLES", "VIEW", "WHERE",
        "WITH",
    ]

    /// Returns the completions of `word`, matching its letter case. Commands are offered only at the start of a line.
    static func candidates(for word: String, atLineStart: Bool) -> [String] {
        if word.hasPrefix(".") { return atLineStart ? commands.filter { $0.hasPrefix(word) } : [] }
        guard !word.isEmpty else { return [] }
        let found = keywords.filter { $0.hasPrefix(word.uppercased()) }
        return word == word.lowercased() ? found.map { $0.lowercased() } : found
    }
}

import MariaDBConnector
import StatementGate

enum Charsets {
    static let clientVariableName = "character_set_client"
    static let resultsVariableName = "character_set_results"

    /// Returns the character set in which the gate parses SQL. An unsupported one gives UTF-8, because the node resets such a session to UTF-8.
    static func parsingCharset(_ name: String?) -> ClientCharset {
        let charset = name.map { ClientCharset(name: $0) ?? .unreadable } ?? .utf8
        return charset == .unreadable ? .utf8 : charset
    }

    /// Returns the name of the connection's client character set if the gate cannot parse SQL in it.
    static func unreadableCharset(of connection: MariaDBConnection) -> String? {
        connection.session.variables[clientVariableName].flatMap { (ClientCharset(name: $0) ?? .unreadable) == .unreadable ? $0 : nil }
    }
}

/// Derives the lexical mode from a connection's variables, and parses them again only when they change.
struct LexicalModeCache {
    private var sqlMode: String?
    private var charset: String?
    private var mode = LexicalMode.standard

    mutating func mode(of connection: MariaDBConnection, default defaultMode: LexicalMode) -> LexicalMode {
        let sqlMode = connection.session.sqlMode
        let charset = connection.session.variables[Charsets.clientVariableName]
        // The server reports only the variables that the session has changed.
        guard sqlMode != nil || charset != nil else { return defaultMode }
        if sqlMode != self.sqlMode || charset != self.charset {
            self.sqlMode = sqlMode
            self.charset = charset
            mode = sqlMode.map { LexicalMode(sqlMode: $0) } ?? defaultMode
            mode.charset = Charsets.parsingCharset(charset)
        }
        return mode
    }
}

extension MariaDBConnection {
    /// The character set of the statements on this connection.
    var charset: String { session.variables[Charsets.clientVariableName] ?? "utf8mb4" }
}

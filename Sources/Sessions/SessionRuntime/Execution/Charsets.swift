import MariaDBConnector
import StatementGate

enum Charsets {
    static let resultsVariableName = "character_set_results"

    /// Returns the name of the connection's client character set if the gate cannot parse SQL in it.
    static func unreadableCharset(of connection: MariaDBConnection) -> String? {
        guard let name = connection.session.clientCharset else { return nil }
        let charset: ClientCharset = ClientCharset(name: name) ?? .unreadable
        return charset == .unreadable ? name : nil
    }
}

/// Derives the lexical mode from a connection's variables, and parses them again only when they change.
struct LexicalModeCache {
    /// The cache retains the session, so that no other can have its identity.
    private var session: ReportedSession?
    private var changeCount: UInt = 0
    private var sqlMode: String?
    private var charset: String?
    /// It is nil if the session has the default mode.
    private var mode: LexicalMode?

    mutating func mode(of connection: MariaDBConnection, default defaultMode: @autoclosure () -> LexicalMode)
        -> LexicalMode
    {
        let reported: ReportedSession = connection.session
        guard reported !== session || reported.changeCount != changeCount else { return mode ?? defaultMode() }
        session = reported
        changeCount = reported.changeCount
        if reported.sqlMode != sqlMode || reported.clientCharset != charset {
            sqlMode = reported.sqlMode
            charset = reported.clientCharset
            // The server reports only the variables that the session has changed.
            mode = sqlMode.map { LexicalMode(sqlMode: $0) } ?? (charset == nil ? nil : defaultMode())
            mode?.charset = ClientCharset(parsing: charset)
        }
        return mode ?? defaultMode()
    }
}

extension MariaDBConnection {
    /// The character set of the statements on this connection.
    var charset: String { session.clientCharset ?? "utf8mb4" }
}

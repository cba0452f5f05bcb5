import EventLoop
import MariaDBConnector
import NodeCore
import StatementGate
import TextProtocol

/// How the server reads texts on a connection, as it told last; worked out again only where that has changed.
struct ConnectionReading {
    private var sqlMode: String?
    private var charset: String?
    private var mode = LexicalMode.standard

    mutating func mode(on connection: MariaDBConnection, else usual: LexicalMode) -> LexicalMode {
        let (sqlMode, charset) = (connection.sqlMode, connection.variables[Charsets.client])
        // What the session has not changed, the server has not told.
        guard sqlMode != nil || charset != nil else { return usual }
        if sqlMode != self.sqlMode || charset != self.charset {
            (self.sqlMode, self.charset) = (sqlMode, charset)
            mode = sqlMode.map { LexicalMode(sqlMode: $0) } ?? usual
            mode.charset = Charsets.reading(charset)
        }
        return mode
    }
}

enum Charsets {
    static let client = "character_set_client"
    static let results = "character_set_results"

    /// What the session is set back from is read as what it is set to.
    static func reading(_ name: String?) -> ClientCharset {
        let charset = name.map { ClientCharset(name: $0) ?? .unreadable } ?? .utf8
        return charset == .unreadable ? .utf8 : charset
    }

    static func isUnreadable(_ name: String) -> Bool { (ClientCharset(name: name) ?? .unreadable) == .unreadable }
}

extension LocalSession {
    /// Clients say how their own texts are to be read. Replies are in UTF-8 whatever they say, where they don't tell the client what they are in.
    func overruleCharsets(_ connection: MariaDBConnection) {
        if let name = connection.variables[Charsets.client], Charsets.isUnreadable(name) {
            connection.query("SET NAMES utf8mb4") { _ in }
        } else if !keepsConnection, let name = connection.variables[Charsets.results], name != "utf8mb4" {
            connection.query("SET SESSION character_set_results=utf8mb4") { _ in }
        }
    }

    /// The statement chose a character set by a value that only the server knew, and the gate can't read on in it: the session goes back.
    func refusesCharset(_ connection: MariaDBConnection, _ statement: LocalStatement, _ stream: ReplyStream) -> Bool {
        guard statement.what.facts.contains(.setsCharset), let name = connection.variables[Charsets.client], Charsets.isUnreadable(name) else {
            return false
        }
        let words = "in the character set \(name) the node can't tell where names end, so the session was set back to utf8mb4; use utf8mb4"
        stream.fail(ReplyError(.unknownStatement, words))
        note(statement.what, connection)
        settle(connection)
        statement.done(false)
        return true
    }
}

extension MariaDBConnection {
    /// What statements on it are in.
    var charset: String { variables[Charsets.client] ?? "utf8mb4" }
}

/// The options that a client chooses at login for the lifetime of its connection.
package struct LoginOptions: Hashable, Sendable {
    /// Statements report the rows matched instead of the rows changed (CLIENT_FOUND_ROWS).
    package var countsFoundRows = false
    /// Whether the client can send files for LOAD DATA LOCAL.
    package var allowsLocalInfile = false
    /// Spaces are allowed between a function name and its parenthesis (CLIENT_IGNORE_SPACE).
    package var ignoresSpace = false
    /// The initial collation, which also implies the character set. Nil for utf8mb4's default collation.
    package var collation: String?
    /// The default `sql_mode` at the time of the login. Nil unless the server's default has changed since then.
    package var sqlMode: String?

    package init(countsFoundRows: Bool = false, sendsFiles: Bool = false, collation: String? = nil) {
        self.countsFoundRows = countsFoundRows
        self.allowsLocalInfile = sendsFiles
        self.collation = collation
    }

    package var isAllDefaults: Bool { !countsFoundRows && !allowsLocalInfile && collation == nil && sqlMode == nil && !ignoresSpace }

    /// The character set of the collation, such as `latin1` for `latin1_swedish_ci`.
    package var charset: String? { collation.map { String($0.prefix { $0 != "_" }) } }

    /// The statements that apply these options to a new connection.
    package var setupStatements: [String] {
        let names = collation.map { "SET NAMES \(charset ?? "") COLLATE \($0)" }
        return [
            names, sqlMode.map { "SET SESSION sql_mode='\($0)'" }, ignoresSpace ? "SET SESSION sql_mode=CONCAT(@@sql_mode,',IGNORE_SPACE')" : nil,
        ].compactMap { $0 }
    }
}

/// The options that a client chooses at login for the lifetime of its connection.
package struct LoginOptions: Hashable, Sendable {
    /// Statements report the rows matched instead of the rows changed (CLIENT_FOUND_ROWS).
    package var countsFoundRows = false
    /// Whether the client can send files for LOAD DATA LOCAL.
    package var allowsLocalInfile = false
    /// Spaces are allowed between a function name and its parenthesis (CLIENT_IGNORE_SPACE).
    package var ignoresSpace = false
    /// Whether `interactive_timeout` applies in place of `wait_timeout` (CLIENT_INTERACTIVE).
    package var isInteractive: Bool = false
    /// The initial collation, which also implies the character set. Nil for utf8mb4's default collation.
    package var collation: String?
    /// The default `sql_mode` at the time of the login. Nil unless the server's default has changed since then.
    package var sqlMode: String?

    package init(countsFoundRows: Bool = false, sendsFiles: Bool = false, collation: String? = nil) {
        self.countsFoundRows = countsFoundRows
        self.allowsLocalInfile = sendsFiles
        self.collation = collation
    }

    package var isAllDefaults: Bool {
        !countsFoundRows && !allowsLocalInfile && collation == nil && sqlMode == nil && !ignoresSpace && !isInteractive
    }

    /// While `wait_timeout` or `interactive_timeout` has this default of MariaDB, only `limits.idleMs` ends an idle
    /// session.
    package static let defaultWaitTimeoutS: Int = 28_800

    /// Returns the assignment that gives a session the timeout of this global variable, or the longest if that has its
    /// default.
    package static func waitTimeoutSQL(from variable: String) -> String {
        "wait_timeout=IF(@@GLOBAL.\(variable)=\(defaultWaitTimeoutS), 31536000, @@GLOBAL.\(variable))"
    }

    /// The character set of the collation, such as `latin1` for `latin1_swedish_ci`.
    package var charset: String? { collation.map { String($0.prefix { $0 != "_" }) } }

    /// The statements that apply these options to a new connection.
    package var setupStatements: [String] {
        let names = collation.map { "SET NAMES \(charset ?? "") COLLATE \($0)" }
        return [
            names, sqlMode.map { "SET SESSION sql_mode='\($0)'" },
            ignoresSpace ? "SET SESSION sql_mode=CONCAT(@@sql_mode,',IGNORE_SPACE')" : nil,
            isInteractive ? "SET SESSION " + Self.waitTimeoutSQL(from: "interactive_timeout") : nil,
        ].compactMap { $0 }
    }
}

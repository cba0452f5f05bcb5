import ByteCoding

/// A client's `SET session_track_…`, which selects the session state changes that the server reports.
///
/// The node needs every report, so its database connections always track everything. The client's SET is rewritten to
/// keep the node's values, and the node filters the reports by the client's choice when it writes replies.
package struct TrackingSettings: Sendable, Equatable {
    package enum Variables: Sendable, Equatable {
        case all
        case serverDefault
        case named(Set<String>)
    }

    package private(set) var rewrittenSQL: [UInt8]
    /// The variables that the client wants tracked, or nil if the statement does not set them.
    package private(set) var variables: Variables?
    package private(set) var tracksSchema: Bool?
    package private(set) var tracksStateChange: Bool?

    private static let variablePrefix = Array("session_track_".utf8)
    /// The value of `session_track_system_variables` on a node's connections: all variables, with two registered first.
    ///
    /// MariaDB 11.8 reports all variables that share their storage under the name that was registered first.
    /// `last_gtid` shares with `last_insert_id` and `timestamp`, and `unique_checks` with `autocommit` and the other
    /// option bits.
    package static let trackedVariables = "'last_gtid,unique_checks,*'"
    /// Returns the variables in the text whose changes the node needs to know, but which the server's session tracking
    /// may not report.
    package static func untrackedVariables(in sql: [UInt8]) -> [String] {
        let text = sql.map(lowercased)
        return ["insert_id", "sql_auto_is_null"].filter { text.contains(text: $0) }
    }

    /// The values that the node's connections use.
    static let nodeValues = [
        "session_track_schema": "1", "session_track_state_change": "1",
        "session_track_system_variables": trackedVariables,
    ]

    /// Whether the assignment sets the node's own value. `value` is the content of a literal, or nil for any other
    /// expression.
    static func isNodeValue(_ name: String?, _ value: String?) -> Bool {
        guard let name, let value, let own = nodeValues[name] else { return false }
        return own == value || own == "'\(value)'" || own == trackedVariables && value == "*"
    }

    /// Returns nil if the text sets no tracking variable for its session.
    package init?(_ sql: [UInt8], mode: LexicalMode) {
        guard let start = sql.firstIndex(where: { $0 > 0x20 }), sql.count - start > Self.variablePrefix.count,
            lowercased(sql[start]) == UInt8(ascii: "s"), lowercased(sql[start + 2]) == UInt8(ascii: "t")
        else { return nil }
        self.rewrittenSQL = []
        guard
            (try? sql.withUnsafeBytes { (text) throws(ClassificationError.Reason) in try parseAndRewrite(text, mode) })
                ?? false
        else { return nil }
    }

    private mutating func parseAndRewrite(_ text: UnsafeRawBufferPointer, _ mode: LexicalMode)
        throws(ClassificationError.Reason) -> Bool
    {
        var lexer = Lexer(text, mode: mode, assumedVersion: nil)
        guard try lexer.next().keyword == .set else { return false }
        var copied = 0
        var depth = 0
        var isValue = false
        while true {
            let token = try lexer.next()
            if token.kind == .end { break }
            if token.isPunctuation("(") { depth += 1 }
            if token.isPunctuation(")") { depth -= 1 }
            if depth == 0, token.isPunctuation(",") { isValue = false }
            if Self.isAssignment(token) { isValue = true }
            guard token.isName, !isValue else { continue }
            let name = String(decoding: text[token.range].map(lowercased), as: UTF8.self)
            // A client may not set tracking variables globally or for a single statement.
            if name == "global" || name == "statement" { return false }
            guard let own = Self.nodeValues[name], try Self.isAssignment(lexer.next()) else { continue }
            let start = lexer.position
            let (literal, end) = try Self.readValue(&lexer)
            recordSetting(name, literal)
            rewrittenSQL += text[copied..<start] + Array(" \(own)".utf8)
            copied = end
        }
        guard copied > 0 else { return false }
        rewrittenSQL += text[copied...]
        return true
    }

    private static func isAssignment(_ token: Token) -> Bool { token.kind == .assign || token.isPunctuation("=") }

    /// Consumes a value up to the next comma or the end. Also returns its text if it is a single word, string or
    /// number.
    private static func readValue(_ lexer: inout Lexer) throws(ClassificationError.Reason) -> (
        literal: String?, end: Int
    ) {
        var depth = 0
        var count = 0
        var literal = String?.none
        while true {
            let end = lexer.position
            var ahead = lexer
            let token = try ahead.next()
            if token.kind == .end || depth == 0 && (token.isPunctuation(",") || token.isPunctuation(";")) {
                return (count == 1 ? literal : nil, end)
            }
            lexer = ahead
            if token.isPunctuation("(") { depth += 1 }
            if token.isPunctuation(")") { depth -= 1 }
            count += 1
            if token.isNameOrString || token.kind == .number {
                literal = String(decoding: lexer.text[token.range].map(lowercased), as: UTF8.self)
            }
        }
    }

    private mutating func recordSetting(_ name: String, _ value: String?) {
        switch name {
        case "session_track_schema": tracksSchema = SystemVariable.isOn(value)
        case "session_track_state_change": tracksStateChange = value != "default" && SystemVariable.isOn(value)
        default:
            guard let value, !value.contains("*") else { return variables = .all }
            let names = value.split(separator: ",").map { String($0.filter { $0 != " " }) }
            variables = value == "default" ? .serverDefault : .named(Set(names))
        }
    }
}

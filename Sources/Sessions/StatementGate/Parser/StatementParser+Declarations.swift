/// Parses declarations in stored programs and compound statements. A local variable shadows a system variable of the same name.
extension StatementParser {
    /// Parses DECLARE of variables, a condition, a cursor or a handler.
    mutating func declaration() throws(ClassificationError.Reason) {
        try advance()
        try declared()
    }

    /// Parses one declaration: after DECLARE or, in Oracle mode, between DECLARE, IS or AS and BEGIN.
    mutating func declared() throws(ClassificationError.Reason) {
        if at(.continue) || at(.exit) || at(.undo), try following().keyword == .handler { return try handler() }
        if lexer.mode.oracle, at(.cursor) { return try scan() }
        var names: [[UInt8]] = []
        repeat {
            names.append(lowercasedContent(token))
            _ = try name()
        } while try accept(",")
        // Cursor and condition names shadow nothing: `SET` of such a name sets the system variable.
        if !at(.cursor), !at(.condition), !at(.exception) { locals += names }
        try scan()
    }

    /// Parses {CONTINUE | EXIT | UNDO} HANDLER FOR conditions statement.
    private mutating func handler() throws(ClassificationError.Reason) {
        try advance()
        try advance()
        try expect(.for)
        repeat { try handledCondition() } while try accept(",")
        try bodyStatement()
    }

    /// Consumes SQLSTATE [VALUE] '…', SQLWARNING, NOT FOUND, SQLEXCEPTION, an error number or a condition name.
    private mutating func handledCondition() throws(ClassificationError.Reason) {
        if try accept(.sqlstate) {
            _ = try accept(.value)
            guard token.kind == .string else { throw .unexpectedWord }
            try advance()
        } else if try accept(.not) {
            try expect(.found)
        } else if token.kind == .number {
            try advance()
        } else {
            _ = try name()
        }
    }

    /// Parses an optional parameter list: ( [IN | OUT | INOUT] name type, … ) or, in Oracle mode, ( name [IN | OUT | IN OUT] type, … ).
    mutating func parameters() throws(ClassificationError.Reason) {
        guard token.isPunctuation("(") else { return }
        var ahead = self
        try scanParentheses()
        var open = 0
        var namesNext = false
        repeat {
            if ahead.token.isPunctuation("(") { open += 1 }
            if ahead.token.isPunctuation(")") { open -= 1 }
            if open == 1, ahead.token.isPunctuation("(") || ahead.token.isPunctuation(",") {
                namesNext = true
            } else if namesNext, !Self.directions.contains(lowercasedContent(ahead.token)) {
                locals.append(lowercasedContent(ahead.token))
                namesNext = false
            }
            try ahead.advance()
        } while open > 0
    }

    private static let directions = ["in", "out", "inout"].map { Array($0.utf8) }

    /// Returns the token's unquoted content in lowercase.
    func lowercasedContent(_ name: Token) -> [UInt8] { lexer.decoded(name).map(lowercased) }

    /// Whether the token is a local variable of an enclosing body, or a trigger's NEW or OLD row.
    var isLocal: Bool {
        guard isInBody, token.isName else { return false }
        let name = lowercasedContent(token)
        return locals.contains(name) || Self.rows.contains(name) && lexer.peeks(".")
    }

    private static let rows = ["new", "old"].map { Array($0.utf8) }
}

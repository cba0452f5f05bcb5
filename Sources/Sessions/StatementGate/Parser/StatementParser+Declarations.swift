/// Parses declarations in stored programs and compound statements. A local variable shadows a system variable of the
/// same name.
extension StatementParser {
    /// Parses DECLARE of variables, a condition, a cursor or a handler.
    mutating func parseDeclare() throws(ClassificationError.Reason) {
        try advance()
        try parseDeclaration()
    }

    /// Parses one declaration: after DECLARE or, in Oracle mode, between DECLARE, IS or AS and BEGIN.
    mutating func parseDeclaration() throws(ClassificationError.Reason) {
        if isAt(.continue) || isAt(.exit) || isAt(.undo), try peekNextToken().keyword == .handler {
            return try parseHandler()
        }
        if lexer.mode.isOracleMode, isAt(.cursor) { return try scan() }
        var names: [[UInt8]] = []
        repeat {
            names.append(lowercasedContent(token))
            _ = try parseName()
        } while try accept(",")
        // Cursor and condition names shadow nothing: `SET` of such a name sets the system variable.
        if !isAt(.cursor), !isAt(.condition), !isAt(.exception) { localVariableNames += names }
        try scan()
    }

    /// Parses {CONTINUE | EXIT | UNDO} HANDLER FOR conditions statement.
    private mutating func parseHandler() throws(ClassificationError.Reason) {
        try advance()
        try advance()
        try expect(.for)
        repeat { try parseHandlerCondition() } while try accept(",")
        try parseBodyStatement()
    }

    /// Consumes SQLSTATE [VALUE] '…', SQLWARNING, NOT FOUND, SQLEXCEPTION, an error number or a condition name.
    private mutating func parseHandlerCondition() throws(ClassificationError.Reason) {
        if try accept(.sqlstate) {
            _ = try accept(.value)
            guard token.kind == .string else { throw .unexpectedWord }
            try advance()
        } else if try accept(.not) {
            try expect(.found)
        } else if token.kind == .number {
            try advance()
        } else {
            _ = try parseName()
        }
    }

    /// Parses an optional parameter list: ( [IN | OUT | INOUT] name type, … ) or, in Oracle mode, ( name [IN | OUT | IN
    /// OUT] type, … ).
    mutating func parseParameters() throws(ClassificationError.Reason) {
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
            } else if namesNext, !Self.parameterModes.contains(lowercasedContent(ahead.token)) {
                localVariableNames.append(lowercasedContent(ahead.token))
                namesNext = false
            }
            try ahead.advance()
        } while open > 0
    }

    private static let parameterModes = ["in", "out", "inout"].map { Array($0.utf8) }

    /// Returns the token's unquoted content in lowercase.
    func lowercasedContent(_ name: Token) -> [UInt8] { lexer.decoded(name).map(lowercased) }

    /// Whether the token is a local variable of an enclosing body, or a trigger's NEW or OLD row.
    var isAtLocalVariable: Bool {
        guard isInBody, token.isName else { return false }
        let name = lowercasedContent(token)
        return localVariableNames.contains(name) || Self.triggerRowNames.contains(name) && lexer.hasCharacter(".")
    }

    private static let triggerRowNames = ["new", "old"].map { Array($0.utf8) }
}

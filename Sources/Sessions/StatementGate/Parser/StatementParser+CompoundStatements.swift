/// Parses compound statements. A "body" is the content of a compound statement or stored program; all its statements
/// count in the classification.
extension StatementParser {
    /// Parses a top-level compound statement, such as BEGIN NOT ATOMIC … END.
    mutating func parseCompoundStatement() throws(ClassificationError.Reason) {
        result.hasCompoundStatement = true
        try parseBody()
        if result.classes.isEmpty { record(.read) }
    }

    /// Parses one simple or compound statement with `isInBody` set.
    mutating func parseBody() throws(ClassificationError.Reason) {
        try withBodyContext { (parser) throws(ClassificationError.Reason) in try parser.parseBodyStatement() }
    }

    /// Runs `read` with `isInBody` set. The statements of a compound statement or stored program may execute in any
    /// order or not at all.
    mutating func withBodyContext(_ read: (inout StatementParser) throws(ClassificationError.Reason) -> Void)
        throws(ClassificationError.Reason)
    {
        let wasInBody = isInBody
        let textsBefore = dynamicLiteralsSeen
        let modeBefore = result.sessionFacts.contains(.setsSQLMode)
        let givenBefore = explicitSQLMode
        isInBody = true
        dynamicLiteralsSeen = (false, false)
        try read(&self)
        // If the body changes sql_mode or the character set, its dynamic SQL may be parsed under either setting, so
        // treat it as unknown SQL.
        if dynamicLiteralsSeen.any && result.sessionFacts.contains(.setsSQLMode)
            || dynamicLiteralsSeen.foreign && result.sessionFacts.contains(.setsCharset)
        {
            mergeOpaqueSQL()
        }
        // The server restores sql_mode at the end of the body.
        if !modeBefore { result.sessionFacts.remove(.setsSQLMode) }
        explicitSQLMode = givenBefore
        isInBody = wasInBody
        dynamicLiteralsSeen = (
            dynamicLiteralsSeen.any || textsBefore.any, dynamicLiteralsSeen.foreign || textsBefore.foreign
        )
    }

    /// Runs `body` one nesting level deeper. Throws if that exceeds `nestingDepthMax`.
    mutating func withNestingLimit(_ body: (inout StatementParser) throws(ClassificationError.Reason) -> Void)
        throws(ClassificationError.Reason)
    {
        nestingDepth += 1
        guard nestingDepth <= Self.nestingDepthMax else { throw .tooDeep }
        try body(&self)
        nestingDepth -= 1
    }

    /// Parses one body statement up to its semicolon. Its declarations go out of scope afterwards.
    mutating func parseBodyStatement() throws(ClassificationError.Reason) {
        let declaredBefore = localVariableNames.count
        try withNestingLimit { (parser) throws(ClassificationError.Reason) in try parser.parseBlockLoopOrStatement() }
        localVariableNames.removeLast(localVariableNames.count - declaredBefore)
    }

    private mutating func parseBlockLoopOrStatement() throws(ClassificationError.Reason) {
        let labelled = try acceptLabel()
        let isOracle = lexer.mode.isOracleMode
        switch token.keyword {
        case .begin: try parseBlock()
        case .declare where isOracle:
            try advance()
            try parseDeclarationsAndBlock()
        case .loop:
            try advance()
            try parseLoopBody(endedBy: .loop)
        case .while:
            try parseCondition(upTo: isOracle ? .loop : .do)
            try parseLoopBody(endedBy: isOracle ? .loop : .while)
        case .for:
            localVariableNames.append(try lowercasedContent(peekNextToken()))
            try parseCondition(upTo: isOracle ? .loop : .do)
            try parseLoopBody(endedBy: isOracle ? .loop : .for)
        case .repeat:
            try advance()
            try parseStatements(upTo: .until)
            try parseCondition(upTo: .end)
            try parseEndSuffix(of: .repeat)
        default:
            guard !labelled || isOracle else { throw .unexpectedWord }
            try parseUnlabelledStatement()
        }
    }

    private mutating func parseLoopBody(endedBy keyword: Keyword) throws(ClassificationError.Reason) {
        try parseStatements(upTo: .end)
        try parseEnd(of: keyword)
    }

    private mutating func parseUnlabelledStatement() throws(ClassificationError.Reason) {
        switch token.keyword {
        case .if: try parseIf()
        case .case: try parseCase()
        case .leave, .iterate, .return, .open, .fetch, .close: try scan()
        case .exit, .continue, .goto, .raise, .null:
            guard lexer.mode.isOracleMode else { throw .unknownVerb }
            try scan()
        default: try parseStatement()
        }
    }

    /// Consumes a `name:` label or, in Oracle mode, any number of `<<name>>` labels.
    private mutating func acceptLabel() throws(ClassificationError.Reason) -> Bool {
        guard !lexer.mode.isOracleMode else {
            var labelled = false
            while try accept("<") {
                try expect("<")
                _ = try parseName()
                try expect(">")
                try expect(">")
                labelled = true
            }
            return labelled
        }
        guard token.isName, try peekNextToken().isPunctuation(":") else { return false }
        try advance()
        try advance()
        return true
    }

    /// Parses semicolon-terminated statements up to one of the keywords.
    mutating func parseStatements(upTo keywords: Keyword...) throws(ClassificationError.Reason) {
        while true {
            if let keyword = token.keyword, keywords.contains(keyword), try !isLabel() { return }
            if isAt(.declare), !lexer.mode.isOracleMode { try parseDeclare() } else { try parseBodyStatement() }
            try expect(";")
        }
    }

    private func isLabel() throws(ClassificationError.Reason) -> Bool { try peekNextToken().isPunctuation(":") }

    /// Consumes a keyword, an expression, and the keyword that ends the expression.
    private mutating func parseCondition(upTo keyword: Keyword) throws(ClassificationError.Reason) {
        try advance()
        try scan(to: keyword)
        try advance()
    }

    private mutating func parseEnd(of keyword: Keyword) throws(ClassificationError.Reason) {
        try expect(.end)
        try parseEndSuffix(of: keyword)
    }

    private mutating func parseEndSuffix(of keyword: Keyword) throws(ClassificationError.Reason) {
        try expect(keyword)
        if token.isName { try advance() }
    }

    /// Parses BEGIN [NOT ATOMIC] … [EXCEPTION WHEN … THEN …] END [name].
    mutating func parseBlock() throws(ClassificationError.Reason) {
        try expect(.begin)
        if try accept(.not) { try expect(.atomic) }
        if lexer.mode.isOracleMode {
            try parseStatements(upTo: .end, .exception)
            if try accept(.exception) {
                repeat {
                    guard isAt(.when) else { throw .unexpectedWord }
                    try parseCondition(upTo: .then)
                    try parseStatements(upTo: .when, .end)
                } while isAt(.when)
            }
        } else {
            try parseStatements(upTo: .end)
        }
        try expect(.end)
        if token.isName { try parseQualifiedName() }
    }

    /// Parses IF … THEN … ELSEIF … THEN … ELSE … END IF.
    private mutating func parseIf() throws(ClassificationError.Reason) {
        let another = lexer.mode.isOracleMode ? Keyword.elsif : .elseif
        repeat {
            try parseCondition(upTo: .then)
            try parseStatements(upTo: another, .else, .end)
        } while isAt(another)
        if try accept(.else) { try parseStatements(upTo: .end) }
        try parseEnd(of: .if)
    }

    /// Parses CASE [value] WHEN … THEN … ELSE … END CASE.
    private mutating func parseCase() throws(ClassificationError.Reason) {
        try advance()
        try scan(to: .when)
        repeat {
            try parseCondition(upTo: .then)
            try parseStatements(upTo: .when, .else, .end)
        } while isAt(.when)
        if try accept(.else) { try parseStatements(upTo: .end) }
        try parseEnd(of: .case)
    }
}

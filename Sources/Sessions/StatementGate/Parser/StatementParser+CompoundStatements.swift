/// Parses compound statements. A "body" is the content of a compound statement or stored program; all its statements count in the classification.
extension StatementParser {
    /// Parses a top-level compound statement, such as BEGIN NOT ATOMIC … END.
    mutating func compound() throws(ClassificationError.Reason) {
        try body()
        if result.classes.isEmpty { found(.read) }
    }

    /// Parses one simple or compound statement with `isInBody` set.
    mutating func body() throws(ClassificationError.Reason) {
        try inBody { (parser) throws(ClassificationError.Reason) in try parser.bodyStatement() }
    }

    /// Runs `read` with `isInBody` set. The statements of a compound statement or stored program may execute in any order or not at all.
    mutating func inBody(_ read: (inout StatementParser) throws(ClassificationError.Reason) -> Void) throws(ClassificationError.Reason) {
        let (wasInBody, textsBefore, modeBefore, givenBefore) = (isInBody, dynamicLiteralsSeen, result.facts.contains(.setsSQLMode), givenMode)
        (isInBody, dynamicLiteralsSeen) = (true, (false, false))
        try read(&self)
        // If the body changes sql_mode or the character set, its dynamic SQL may be parsed under either setting, so treat it as unknown SQL.
        if dynamicLiteralsSeen.any && result.facts.contains(.setsSQLMode) || dynamicLiteralsSeen.foreign && result.facts.contains(.setsCharset) {
            joinOpaque()
        }
        // The server restores sql_mode at the end of the body.
        if !modeBefore { result.facts.remove(.setsSQLMode) }
        givenMode = givenBefore
        (isInBody, dynamicLiteralsSeen) = (
            wasInBody, (dynamicLiteralsSeen.any || textsBefore.any, dynamicLiteralsSeen.foreign || textsBefore.foreign)
        )
    }

    /// Runs `body` one nesting level deeper. Throws if that exceeds `nestingDepthMax`.
    mutating func nested(_ body: (inout StatementParser) throws(ClassificationError.Reason) -> Void) throws(ClassificationError.Reason) {
        nesting += 1
        guard nesting <= Self.nestingMax else { throw .tooDeep }
        try body(&self)
        nesting -= 1
    }

    /// Parses one body statement up to its semicolon. Its declarations go out of scope afterwards.
    mutating func bodyStatement() throws(ClassificationError.Reason) {
        let declaredBefore = locals.count
        try nested { (parser) throws(ClassificationError.Reason) in try parser.unguardedBodyStatement() }
        locals.removeLast(locals.count - declaredBefore)
    }

    private mutating func unguardedBodyStatement() throws(ClassificationError.Reason) {
        let labelled = try acceptLabel()
        let isOracle = lexer.mode.oracle
        switch token.keyword {
        case .begin: try block()
        case .declare where isOracle:
            try advance()
            try declaredBlock()
        case .loop:
            try advance()
            try loopBody(endedBy: .loop)
        case .while:
            try condition(upTo: isOracle ? .loop : .do)
            try loopBody(endedBy: isOracle ? .loop : .while)
        case .for:
            locals.append(try lowercasedContent(following()))
            try condition(upTo: isOracle ? .loop : .do)
            try loopBody(endedBy: isOracle ? .loop : .for)
        case .repeat:
            try advance()
            try statements(upTo: .until)
            try condition(upTo: .end)
            try afterEnd(of: .repeat)
        default:
            guard !labelled || isOracle else { throw .unexpectedWord }
            try unlabelledBodyStatement()
        }
    }

    private mutating func loopBody(endedBy keyword: Keyword) throws(ClassificationError.Reason) {
        try statements(upTo: .end)
        try end(of: keyword)
    }

    private mutating func unlabelledBodyStatement() throws(ClassificationError.Reason) {
        switch token.keyword {
        case .if: try branches()
        case .case: try caseBranches()
        case .leave, .iterate, .return, .open, .fetch, .close: try scan()
        case .exit, .continue, .goto, .raise, .null:
            guard lexer.mode.oracle else { throw .unknownVerb }
            try scan()
        default: try statement()
        }
    }

    /// Consumes a `name:` label or, in Oracle mode, any number of `<<name>>` labels.
    private mutating func acceptLabel() throws(ClassificationError.Reason) -> Bool {
        guard !lexer.mode.oracle else {
            var labelled = false
            while try accept("<") {
                try expect("<")
                _ = try name()
                try expect(">")
                try expect(">")
                labelled = true
            }
            return labelled
        }
        guard token.isName, try following().isPunctuation(":") else { return false }
        try advance()
        try advance()
        return true
    }

    /// Parses semicolon-terminated statements up to one of the keywords.
    mutating func statements(upTo keywords: Keyword...) throws(ClassificationError.Reason) {
        while true {
            if let keyword = token.keyword, keywords.contains(keyword), try !isLabel() { return }
            if at(.declare), !lexer.mode.oracle { try declaration() } else { try bodyStatement() }
            try expect(";")
        }
    }

    private func isLabel() throws(ClassificationError.Reason) -> Bool { try following().isPunctuation(":") }

    /// Consumes a keyword, an expression, and the keyword that ends the expression.
    private mutating func condition(upTo keyword: Keyword) throws(ClassificationError.Reason) {
        try advance()
        try scan(to: keyword)
        try advance()
    }

    private mutating func end(of keyword: Keyword) throws(ClassificationError.Reason) {
        try expect(.end)
        try afterEnd(of: keyword)
    }

    private mutating func afterEnd(of keyword: Keyword) throws(ClassificationError.Reason) {
        try expect(keyword)
        if token.isName { try advance() }
    }

    /// Parses BEGIN [NOT ATOMIC] … [EXCEPTION WHEN … THEN …] END [name].
    mutating func block() throws(ClassificationError.Reason) {
        try expect(.begin)
        if try accept(.not) { try expect(.atomic) }
        if lexer.mode.oracle {
            try statements(upTo: .end, .exception)
            if try accept(.exception) {
                repeat {
                    guard at(.when) else { throw .unexpectedWord }
                    try condition(upTo: .then)
                    try statements(upTo: .when, .end)
                } while at(.when)
            }
        } else {
            try statements(upTo: .end)
        }
        try expect(.end)
        if token.isName { try qualifiedName() }
    }

    /// Parses IF … THEN … ELSEIF … THEN … ELSE … END IF.
    private mutating func branches() throws(ClassificationError.Reason) {
        let another = lexer.mode.oracle ? Keyword.elsif : .elseif
        repeat {
            try condition(upTo: .then)
            try statements(upTo: another, .else, .end)
        } while at(another)
        if try accept(.else) { try statements(upTo: .end) }
        try end(of: .if)
    }

    /// Parses CASE [value] WHEN … THEN … ELSE … END CASE.
    private mutating func caseBranches() throws(ClassificationError.Reason) {
        try advance()
        try scan(to: .when)
        repeat {
            try condition(upTo: .then)
            try statements(upTo: .when, .else, .end)
        } while at(.when)
        if try accept(.else) { try statements(upTo: .end) }
        try end(of: .case)
    }
}

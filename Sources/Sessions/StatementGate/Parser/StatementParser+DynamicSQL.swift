/// Parses PREPARE, EXECUTE and DEALLOCATE. The embedded SQL is classified as a separate text.
extension StatementParser {
    /// Parses PREPARE name FROM text.
    mutating func parsePrepare() throws(ClassificationError.Reason) {
        let start = token.range.lowerBound
        try advance()
        let name = try parseASCIIName()
        let before = token.range.upperBound
        try expect(.from)
        var statement = try classifyDynamicSQL(from: start, after: before)
        record(.session, .preparesStatement)
        result.classes.formUnion(statement.classes)
        // A PREPARE in a compound statement or stored program may be skipped, so the name may still refer to the
        // earlier statement.
        if isInBody, let earlier = preparedInText.statement(named: name) ?? preparedInSession.statement(named: name) {
            statement.classes.formUnion(earlier.classes)
            statement.sessionFacts.formUnion(earlier.sessionFacts)
            statement.dynamicReads = nil
            statement.dynamicStatement = nil
        }
        try record(.init(name: name, statement: statement))
    }

    /// Parses EXECUTE name [USING values] or EXECUTE IMMEDIATE text [USING values].
    mutating func parseExecute() throws(ClassificationError.Reason) {
        let start = token.range.lowerBound

        try advance()
        if isAt(.immediate), try !peekNextToken().isEndOrUsing {
            let before = token.range.upperBound
            try advance()
            mergeClassification(try classifyDynamicSQL(from: start, after: before))
        } else {
            let name = try parseASCIIName()
            record(.session, .executesPrepared)
            let statement = preparedInSession.statement(named: name)
            let here = preparedInText.statement(named: name)
            if let statement { mergeClassification(statement) }
            if let here { mergeClassification(here) }
            if statement == nil, here == nil { mergeClassification(Self.opaqueClassification) }
        }
        if try accept(.using) { try scan() }
        try expectStatementEnd()
    }

    /// Parses the rest of DEALLOCATE PREPARE name or DROP PREPARE name.
    mutating func parseDeallocate() throws(ClassificationError.Reason) {
        try expect(.prepare)
        let name = try parseASCIIName()
        try expectStatementEnd()
        record(.session, .deallocatesStatement)
        if !isInBody { try record(.init(name: name, statement: nil)) }
    }

    private mutating func record(_ preparation: Classification.Preparation) throws(ClassificationError.Reason) {
        guard result.preparations.count < PreparedStatements.countMax else { throw .tooManyPreparations }
        result.preparations.append(preparation)
        preparedInText.apply(preparation)
    }

    mutating func mergeOpaqueSQL() { mergeClassification(Self.opaqueClassification) }

    private mutating func mergeClassification(_ inner: Classification) {
        result.classes.formUnion(inner.classes)
        result.sessionFacts.formUnion(inner.sessionFacts)
        result.dynamicReads = inner.dynamicReads
        if !isInBody { result.dynamicStatement = inner.dynamicStatement }
        if inner.sessionFacts.contains(.readsLastSequenceValue) {
            result.dynamicSequences = result.dynamicSequences.flatMap { known in
                inner.dynamicReads?.sequences.map { known + $0 }
            }
        }
        mergeDeterminism(inner.determinism)
        result.assignments.addIndirect(inner.assignments)
        // A routine may have prepared another text under the name, so this must not remove a setting.
        if !isInBody {
            result.globalAssignments += inner.globalAssignments.map {
                GlobalAssignment(name: $0.name, isDefault: false)
            }
        }
        result.changesEvents = result.changesEvents || inner.changesEvents
        result.hasCompoundStatement = result.hasCompoundStatement || inner.hasCompoundStatement
        if let transaction = inner.transactionVerb { recordTransactionVerb(transaction) }
        if let database = inner.database { result.database = database }
    }

    private static let opaqueClassification: Classification = {
        var classification = Classification()
        classification.classes = StatementClasses(.opaque)
        classification.determinism.ddlKinds = .callOrDynamicSQL
        classification.statementCount = 1
        return classification
    }()

    /// Classifies the SQL that the expression yields. Unless the expression is a literal, that SQL is unknown and gets
    /// the class `opaque`.
    private mutating func classifyDynamicSQL(from start: Int, after before: Int) throws(ClassificationError.Reason)
        -> Classification
    {
        var ahead = self
        let binary = try ahead.parseBinaryLiteral()
        if binary == nil { ahead = self }
        let literal: [UInt8]?
        if let binary { literal = binary } else { literal = try ahead.parseLiteralOrConcat() }
        if let text = literal, ahead.token.isEndOrUsing {
            // Unless the literal is binary, the server first converts it to the client's character set.
            let isForeign = text.contains { $0 >= 0x80 }
            dynamicLiteralsSeen = (true, dynamicLiteralsSeen.foreign || isForeign)
            if let dynamicSQLMode, !isForeign || binary != nil || dynamicSQLMode.charset == .utf8 {
                ahead.dynamicLiteralsSeen = dynamicLiteralsSeen
                self = ahead
                var statement = try parseStatement(in: text, dynamicSQLMode)
                let isReading = !statement.sessionFacts.isDisjoint(with: [.readsLastSequenceValue, .readsDiagnostics])
                statement.dynamicReads = isReading ? EarlierValues(text, statement, mode: dynamicSQLMode) : nil
                statement.dynamicStatement = DynamicStatement(
                    identifiers: SessionFunctions.identifiers(in: text, mode: dynamicSQLMode)
                )
                return statement
            }
        }
        let end = try endOfExpression()
        if !isInBody, dynamicSQLDepth == 0 {
            result.dynamicText = .init(statementOffset: start, expressionRange: before..<end)
        }
        let facts = result.sessionFacts
        result.sessionFacts.remove(.callsFunction)
        try scan(to: .using, orEnd: true)
        // MariaDB rejects a stored function here. The node evaluates the expression separately, which would run the
        // function, so it refuses too.
        if result.sessionFacts.contains(.callsFunction) { throw .functionGivesText }
        result.sessionFacts.formUnion(facts)
        return Self.opaqueClassification
    }

    /// Returns the offset just past the expression's last token.
    private func endOfExpression() throws(ClassificationError.Reason) -> Int {
        var ahead = lexer
        var end = token.range.upperBound
        var open = 0
        var next = token
        while next.kind != .end, open > 0 || !next.isEndOrUsing {
            if next.isPunctuation("(") { open += 1 }
            if next.isPunctuation(")") { open -= 1 }
            end = next.range.upperBound
            // A token's range excludes its closing quote.
            let isQuoted = [.string, .quotedName, .userVariable].contains(next.kind)
            if isQuoted, end < lexer.text.count, [0x22, 0x27, 0x60].contains(lexer.text[end]) { end += 1 }
            next = try ahead.next()
        }
        return end
    }

    private func parseStatement(in text: [UInt8], _ mode: LexicalMode) throws(ClassificationError.Reason)
        -> Classification
    {
        let inner: Classification
        do throws(ClassificationError.Reason) {
            inner = try classifyDynamic(
                text,
                mode: mode,
                prepared: preparedInSession,
                reading: versionCommentPass,
                depth: dynamicSQLDepth + 1
            )
        } catch {
            throw error == .empty ? .dynamicText : error
        }
        guard inner.statementCount == 1, inner.preparations.isEmpty else { throw .dynamicText }
        return inner
    }

    /// Consumes a hexadecimal literal, which the server does not convert. Otherwise returns nil and leaves the position
    /// undefined.
    private mutating func parseBinaryLiteral() throws(ClassificationError.Reason) -> [UInt8]? {
        if token.kind == .word, String(decoding: lexer.text[token.range].map(lowercased), as: UTF8.self) == "_binary" {
            try advance()
        }
        return try parseHexLiteral()
    }

    /// Consumes adjacent strings, a hexadecimal literal, or a CONCAT of these, and returns the text. Returns nil for
    /// anything else.
    private mutating func parseLiteralOrConcat() throws(ClassificationError.Reason) -> [UInt8]? {
        if isAt(.concat), try peekNextToken().isPunctuation("(") { return try parseConcat() }
        return try parseLiteral()
    }

    private mutating func parseLiteral() throws(ClassificationError.Reason) -> [UInt8]? {
        if let hexadecimal = try parseHexLiteral() { return hexadecimal }
        if token.kind == .word {
            guard
                Self.safeCharsetIntroducers.contains(
                    String(decoding: lexer.text[token.range].map(lowercased), as: UTF8.self)
                )
            else { return nil }
            try advance()
            if let hexadecimal = try parseHexLiteral() { return hexadecimal }
        }
        guard token.kind == .string else { return nil }
        var text: [UInt8] = []
        while token.kind == .string {
            text += lexer.decoded(token)
            try advance()
        }
        return text
    }

    /// The character set introducers that leave a literal's bytes unchanged. Others convert them: `_ucs2 x'0044…'` can
    /// spell DROP.
    private static let safeCharsetIntroducers: Set<String> = [
        "n", "_utf8mb4", "_utf8mb3", "_utf8", "_latin1", "_ascii", "_binary",
    ]

    private mutating func parseConcat() throws(ClassificationError.Reason) -> [UInt8]? {
        try advance()
        var text: [UInt8] = []
        repeat {
            try advance()
            guard let part = try parseLiteral() else { return nil }
            text += part
        } while token.isPunctuation(",")
        return try accept(")") ? text : nil
    }

    /// Consumes `0x…` or `x'…'` and returns its bytes. Returns nil for anything else.
    private mutating func parseHexLiteral() throws(ClassificationError.Reason) -> [UInt8]? {
        var digits = token.range
        if token.kind == .number {
            guard lexer.text[digits].starts(with: [0x30, 0x78]) else { return nil }
            digits = digits.lowerBound + 2..<digits.upperBound
        } else {
            guard token.kind == .word, digits.count == 1, lowercased(lexer.text[digits.lowerBound]) == 0x78 else {
                return nil
            }
            let quoted = try peekNextToken()
            guard quoted.kind == .string, !quoted.isAfterWhitespace else { return nil }
            digits = quoted.range
            try advance()
        }
        try advance()
        return Self.bytes(ofHexadecimal: lexer.text[digits])
    }

    private static func bytes(ofHexadecimal digits: Slice<UnsafeRawBufferPointer>) -> [UInt8]? {
        guard digits.allSatisfy(isHexDigit) else { return nil }
        let values = (digits.count % 2 == 1 ? [0] : []) + digits.map { isDigit($0) ? $0 - 0x30 : ($0 | 0x20) - 0x57 }
        return stride(from: 0, to: values.count, by: 2).map { values[$0] << 4 | values[$0 + 1] }
    }
}

extension Token {
    fileprivate var isEndOrUsing: Bool { kind == .end || isPunctuation(";") || keyword == .using }
}

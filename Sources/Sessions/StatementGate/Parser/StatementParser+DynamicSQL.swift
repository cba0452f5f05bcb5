/// Parses PREPARE, EXECUTE and DEALLOCATE. The embedded SQL is classified as a separate text.
extension StatementParser {
    /// Parses PREPARE name FROM text.
    mutating func prepare() throws(ClassificationError.Reason) {
        let start = token.range.lowerBound
        try advance()
        let name = try asciiName()
        let before = token.range.upperBound
        try expect(.from)
        var statement = try dynamicStatement(from: start, after: before)
        found(.session, .prepares)
        result.classes.formUnion(statement.classes)
        // A PREPARE in a compound statement or stored program may be skipped, so the name may still refer to the earlier statement.
        if isInBody, let earlier = preparedHere.statement(named: name) ?? prepared.statement(named: name) {
            statement.classes.formUnion(earlier.classes)
            statement.facts.formUnion(earlier.facts)
        }
        try found(.init(name: name, statement: statement))
    }

    /// Parses EXECUTE name [USING values] or EXECUTE IMMEDIATE text [USING values].
    mutating func execute() throws(ClassificationError.Reason) {
        let start = token.range.lowerBound

        try advance()
        if at(.immediate), try !following().isEndOrUsing {
            let before = token.range.upperBound
            try advance()
            join(try dynamicStatement(from: start, after: before))
        } else {
            let name = try asciiName()
            found(.session, .executesPrepared)
            let statement = prepared.statement(named: name)
            let here = preparedHere.statement(named: name)
            if let statement { join(statement) }
            if let here { join(here) }
            if statement == nil, here == nil { join(Self.opaque) }
        }
        if try accept(.using) { try scan() }
        try expectEnd()
    }

    /// Parses the rest of DEALLOCATE PREPARE name or DROP PREPARE name.
    mutating func deallocate() throws(ClassificationError.Reason) {
        try expect(.prepare)
        let name = try asciiName()
        try expectEnd()
        found(.session, .deallocates)
        if !isInBody { try found(.init(name: name, statement: nil)) }
    }

    private mutating func found(_ preparation: Classification.Prepared) throws(ClassificationError.Reason) {
        guard result.preparations.count < PreparedStatements.countMax else { throw .tooManyPreparations }
        result.preparations.append(preparation)
        preparedHere.apply(preparation)
    }

    mutating func joinOpaque() { join(Self.opaque) }

    private mutating func join(_ inner: Classification) {
        result.classes.formUnion(inner.classes)
        result.facts.formUnion(inner.facts)
        mergeDeterminism(inner.determinism)
        if let transaction = inner.transaction { foundTransaction(transaction) }
        if let database = inner.database { result.database = database }
    }

    private static let opaque: Classification = {
        var classification = Classification()
        classification.classes = StatementClasses(.opaque)
        classification.determinism.kinds = .hidden
        classification.statementCount = 1
        return classification
    }()

    /// Classifies the SQL that the expression yields. Unless the expression is a literal, that SQL is unknown and gets the class `opaque`.
    private mutating func dynamicStatement(from start: Int, after before: Int) throws(ClassificationError.Reason) -> Classification {
        var ahead = self
        let binary = try ahead.binaryText()
        if binary == nil { ahead = self }
        let literal: [UInt8]?
        if let binary { literal = binary } else { literal = try ahead.literalText() }
        if let text = literal, ahead.token.isEndOrUsing {
            // Unless the literal is binary, the server first converts it to the client's character set.
            let isForeign = text.contains { $0 >= 0x80 }
            dynamicLiteralsSeen = (true, dynamicLiteralsSeen.foreign || isForeign)
            if let runMode, !isForeign || binary != nil || runMode.charset == .utf8 {
                ahead.dynamicLiteralsSeen = dynamicLiteralsSeen
                self = ahead
                return try statement(in: text, runMode)
            }
        }
        let end = try endOfExpression()
        if !isInBody, depth == 0 { result.dynamicText = .init(start: start, expression: before..<end) }
        let facts = result.facts
        result.facts.remove(.callsFunction)
        try scan(to: .using, orEnd: true)
        // MariaDB rejects a stored function here. The node evaluates the expression separately, which would run the function, so it refuses too.
        if result.facts.contains(.callsFunction) { throw .functionGivesText }
        result.facts.formUnion(facts)
        return Self.opaque
    }

    /// Returns the offset just past the expression's last token.
    private func endOfExpression() throws(ClassificationError.Reason) -> Int {
        var (ahead, end, open) = (lexer, token.range.upperBound, 0)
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

    private func statement(in text: [UInt8], _ mode: LexicalMode) throws(ClassificationError.Reason) -> Classification {
        let inner: Classification
        do throws(ClassificationError.Reason) {
            inner = try classifyDynamic(text, mode: mode, prepared: prepared, reading: reading, depth: depth + 1)
        } catch {
            throw error == .empty ? .dynamicText : error
        }
        guard inner.statementCount == 1, inner.preparations.isEmpty else { throw .dynamicText }
        return inner
    }

    /// Consumes a hexadecimal literal, which the server does not convert. Otherwise returns nil and leaves the position undefined.
    private mutating func binaryText() throws(ClassificationError.Reason) -> [UInt8]? {
        if token.kind == .word, String(decoding: lexer.text[token.range].map(lowercased), as: UTF8.self) == "_binary" { try advance() }
        return try hexadecimalText()
    }

    /// Consumes adjacent strings, a hexadecimal literal, or a CONCAT of these, and returns the text. Returns nil for anything else.
    private mutating func literalText() throws(ClassificationError.Reason) -> [UInt8]? {
        if at(.concat), try following().isPunctuation("(") { return try concatenation() }
        return try literal()
    }

    private mutating func literal() throws(ClassificationError.Reason) -> [UInt8]? {
        if let hexadecimal = try hexadecimalText() { return hexadecimal }
        if token.kind == .word {
            guard Self.introducers.contains(String(decoding: lexer.text[token.range].map(lowercased), as: UTF8.self)) else { return nil }
            try advance()
            if let hexadecimal = try hexadecimalText() { return hexadecimal }
        }
        guard token.kind == .string else { return nil }
        var text: [UInt8] = []
        while token.kind == .string {
            text += lexer.decoded(token)
            try advance()
        }
        return text
    }

    /// The character set introducers that leave a literal's bytes unchanged. Others convert them: `_ucs2 x'0044…'` can spell DROP.
    private static let introducers: Set<String> = ["n", "_utf8mb4", "_utf8mb3", "_utf8", "_latin1", "_ascii", "_binary"]

    private mutating func concatenation() throws(ClassificationError.Reason) -> [UInt8]? {
        try advance()
        var text: [UInt8] = []
        repeat {
            try advance()
            guard let part = try literal() else { return nil }
            text += part
        } while token.isPunctuation(",")
        return try accept(")") ? text : nil
    }

    /// Consumes `0x…` or `x'…'` and returns its bytes. Returns nil for anything else.
    private mutating func hexadecimalText() throws(ClassificationError.Reason) -> [UInt8]? {
        var digits = token.range
        if token.kind == .number {
            guard lexer.text[digits].starts(with: [0x30, 0x78]) else { return nil }
            digits = digits.lowerBound + 2..<digits.upperBound
        } else {
            guard token.kind == .word, digits.count == 1, lowercased(lexer.text[digits.lowerBound]) == 0x78 else { return nil }
            let quoted = try following()
            guard quoted.kind == .string, !quoted.spaced else { return nil }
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

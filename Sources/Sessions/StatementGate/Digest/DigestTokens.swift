/// Reads a statement for its digest, and replaces the values and the generated names by `?`.
struct DigestTokens {
    /// So many hexadecimal digits in a name are a time, a random number or a UUID.
    private static let generatedDigitsMin: Int = 10
    private static let uuidPrefixBytes: Int = 24
    private static let wordsBeforeValues: [String] = [
        "select", "where", "and", "or", "when", "then", "else", "between", "interval", "like",
    ]

    private var lexer: Lexer
    private let hidesNames: Bool
    private var previous: Token = Token()
    private var positions: ColumnPositions = ColumnPositions()
    private(set) var hasHiddenName: Bool = false

    init(_ lexer: Lexer, _ hidesNames: Bool) {
        self.lexer = lexer
        self.hidesNames = hidesNames
    }

    /// Returns whether the statement has ended within so many tokens, and without a lexical error.
    mutating func write(to writer: inout DigestWriter, countMax: Int) -> Bool {
        for _ in 0..<countMax {
            guard let token = try? lexer.next() else { return false }
            guard token.kind != .end else { return true }
            guard !isPrefixOfValue(token) else { continue }
            if !positions.isPosition(token, in: lexer.text), isValue(token) {
                writer.addValue()
            } else if hidesNames, token.isName, let name = withoutGeneratedPart(token) {
                hasHiddenName = true
                name.withUnsafeBytes { writer.add(token, $0) }
            } else {
                writer.add(token, bytes(of: token))
            }
            previous = token
        }
        return false
    }

    private func bytes(of token: Token) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: lexer.text[token.range])
    }

    private func isWord(_ token: Token, among words: [String]) -> Bool {
        token.kind == .word && bytes(of: token).spellsOne(of: words)
    }

    // MARK: Values

    /// Elsewhere, a minus sign subtracts, and NULL is a part of `IS NULL` or `NOT NULL`.
    private var isValueExpected: Bool {
        previous.kind == .assign || previous.kind == .punctuation && "(,=<>+-*/".utf8.contains(previous.byte)
            || isWord(previous, among: Self.wordsBeforeValues)
    }

    private func isValue(_ token: Token) -> Bool {
        switch token.kind {
        case .string, .number: true
        case .punctuation: token.isPunctuation("?")
        case .word: isWord(token, among: ["null", "true", "false"]) && !lexer.hasCharacter(".") && isValueExpected
        default: false
        }
    }

    /// Whether the token is a sign, or a part of `_binary X'00'` before its string.
    private func isPrefixOfValue(_ token: Token) -> Bool {
        if token.isPunctuation("-") {
            return (lexer.hasCharacter(".") || isDigit(lexer.peek() ?? 0)) && isValueExpected
        }
        if isRadix(token, before: lexer) { return true }
        guard token.kind == .word, bytes(of: token).first == UInt8(ascii: "_") else { return false }
        var ahead: Lexer = lexer
        guard let next = try? ahead.next() else { return false }
        return next.kind == .string || next.kind == .number || isRadix(next, before: ahead)
    }

    private func isRadix(_ token: Token, before rest: Lexer) -> Bool {
        rest.hasCharacter("'") && isWord(token, among: ["x", "b", "n"])
    }

    // MARK: Generated names

    /// Returns nil for a name that a programmer has chosen, such as `shard_2`.
    private func withoutGeneratedPart(_ token: Token) -> [UInt8]? {
        let name: UnsafeRawBufferPointer = bytes(of: token)
        guard name.contains(where: isDigit) else { return nil }
        let placeholder: UInt8 = UInt8(ascii: "?")
        if previous.keyword == .savepoint || previous.keyword == .to && isRollback { return [placeholder] }
        if name.starts(with: "anon_".utf8) {
            return Array(name.prefix(5)) + [placeholder] + name.dropFirst(5).drop(while: isDigit)
        }
        let runs: [Slice<UnsafeRawBufferPointer>] = name.split { !isHexDigit($0) && $0 != UInt8(ascii: "-") }
        let generated: Slice<UnsafeRawBufferPointer>? = runs.first {
            $0.count >= Self.generatedDigitsMin && $0.contains(where: isDigit)
        }
        guard let generated else { return nil }
        // A UUID may have underscores between its groups.
        let groups: Slice<UnsafeRawBufferPointer> = name[..<generated.startIndex].suffix(Self.uuidPrefixBytes)
        let isUUID: Bool =
            groups.split(separator: UInt8(ascii: "_")).map { $0.count(where: isHexDigit) } == [8, 4, 4, 4]
        return Array(name[..<(isUUID ? groups.startIndex : generated.startIndex)]) + [placeholder]
            + name[generated.endIndex...]
    }

    private var isRollback: Bool {
        var start: Lexer = Lexer(lexer.text, mode: lexer.mode, assumedVersion: nil)
        return (try? start.next())?.keyword == .rollback
    }
}

extension UnsafeRawBufferPointer {
    /// The words are in lower case.
    func spellsOne(of words: [String]) -> Bool {
        words.contains { $0.utf8.count == count && lazy.map(lowercased).elementsEqual($0.utf8) }
    }
}

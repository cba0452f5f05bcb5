/// A statement digest without values and comments, safe to show to other users: `SELECT a FROM t WHERE b IN (?, ...)`.
package struct DigestText {
    private static let bytesMax = 1024
    package static let readBytesMax = 4096
    private static let listAbbreviations = [
        ("?, ?", "?, ..."), ("..., ?", "..."), (" IN (?)", " IN (?, ...)"), (" in (?)", " in (?, ...)"),
        ("(?), (?)", "(?)"), ("(?, ...), (?, ...)", "(?, ...)"),
    ]
    .map { (Array($0.utf8), Array($1.utf8)) }

    private var digestBytes: [UInt8] = []
    private var previousToken = Token()

    /// Returns a digest of at most 1 KiB. A statement that may contain a password is cut to two words, because the
    /// password may be unquoted.
    /// - Parameter readBytesMax: the length of the prefix that is read from a longer statement.
    package static func of(
        _ sql: [UInt8],
        mode: LexicalMode,
        classes: StatementClasses,
        readBytesMax: Int = readBytesMax
    ) -> String {
        sql.prefix(readBytesMax).withUnsafeBytes { bytes in
            var lexer = Lexer(bytes, mode: mode, assumedVersion: nil)
            var digest = DigestText()
            var left = classes.contains(.accounts) || classes.contains(.breaksReplication) ? 2 : Int.max
            while digest.digestBytes.count < bytesMax, left > 0, let token = try? lexer.next(),
                lexer.position < readBytesMax
            {
                if token.kind == .end {
                    return String(
                        decoding: digest.digestBytes.dropLast(digest.previousToken.isPunctuation(";") ? 1 : 0),
                        as: UTF8.self
                    )
                }
                digest.add(
                    token,
                    bytes[token.range].prefix(bytesMax),
                    isBeforeDigit: lexer.hasCharacter(".") || isDigit(lexer.peek() ?? 0)
                )
                left -= 1
            }
            // Trim a partial list, so that the digest does not depend on where the list was cut.
            while let last = digest.digestBytes.last, " ?,.()".utf8.contains(last) { digest.digestBytes.removeLast() }
            return String(decoding: digest.digestBytes.prefix(bytesMax - 4), as: UTF8.self) + " ..."
        }
    }

    private mutating func add(_ token: Token, _ text: Slice<UnsafeRawBufferPointer>, isBeforeDigit: Bool) {
        // A minus sign before a number, and a NULL where a value is expected, are hidden like other literals.
        let isValueNext = isPunctuation("(,=<>", previousToken) || previousToken.kind == .assign
        if isValueNext, token.isPunctuation("-"), isBeforeDigit { return }
        if needsSpace(before: token) { digestBytes.append(0x20) }
        switch isValueNext && token.keyword == .null ? .number : token.kind {
        case .string, .number: digestBytes.append(UInt8(ascii: "?"))
        case .quotedName: digestBytes += [0x60] + text.map { max($0, 0x20) } + [0x60]
        case .userVariable: digestBytes += [0x40] + text.map { max($0, 0x20) }
        case .punctuation: digestBytes.append(token.byte)
        case .word, .systemVariable, .assign, .end: digestBytes += text
        }
        previousToken = token
        for (long, short) in Self.listAbbreviations
        where digestBytes.last == long.last && digestBytes.suffix(long.count).elementsEqual(long) {
            digestBytes.replaceSubrange((digestBytes.count - long.count)..., with: short)
        }
    }

    private func isPunctuation(_ signs: String, _ token: Token) -> Bool {
        token.kind == .punctuation && signs.utf8.contains(token.byte)
    }

    /// Whether a space precedes the token. This depends only on the tokens, so the statement's original layout does not
    /// matter.
    private func needsSpace(before token: Token) -> Bool {
        if digestBytes.isEmpty || previousToken.kind == .systemVariable || isPunctuation("(.", previousToken)
            || isPunctuation("),.;", token)
        {
            return false
        }
        return !(isPunctuation("<>=!|&", previousToken) && isPunctuation("<>=|&", token))
    }
}

/// A statement without its values and comments, as it may be shown to others: `SELECT a FROM t WHERE b IN (?, ...)`.
package struct DigestText {
    private static let bytesMax = 1024
    package static let readBytesMax = 4096
    private static let repeats = [
        ("?, ?", "?, ..."), ("..., ?", "..."), (" IN (?)", " IN (?, ...)"), (" in (?)", " in (?, ...)"), ("(?), (?)", "(?)"),
        ("(?, ...), (?, ...)", "(?, ...)"),
    ]
    .map { (Array($0.utf8), Array($1.utf8)) }

    private var out: [UInt8] = []
    private var previous = Token()

    /// At most 1 KiB. Of what may hold a password the first two words: that may lack its quotes.
    /// - Parameter readBytesMax: of a longer statement the beginning tells enough.
    package static func of(_ sql: [UInt8], mode: LexicalMode, classes: StatementClasses, readBytesMax: Int = readBytesMax) -> String {
        sql.prefix(readBytesMax).withUnsafeBytes { bytes in
            var (lexer, digest) = (Lexer(bytes, mode: mode, assumedVersion: nil), DigestText())
            var left = classes.contains(.accounts) || classes.contains(.breaksReplication) ? 2 : Int.max
            while digest.out.count < bytesMax, left > 0, let token = try? lexer.next(), lexer.position < readBytesMax {
                if token.kind == .end { return String(decoding: digest.out.dropLast(digest.previous.isPunctuation(";") ? 1 : 0), as: UTF8.self) }
                digest.add(token, bytes[token.range].prefix(bytesMax), isBeforeDigit: lexer.peeks(".") || isDigit(lexer.peek() ?? 0))
                left -= 1
            }
            // Wherever in a list it was cut off.
            while let last = digest.out.last, " ?,.()".utf8.contains(last) { digest.out.removeLast() }
            return String(decoding: digest.out.prefix(bytesMax - 4), as: UTF8.self) + " ..."
        }
    }

    private mutating func add(_ token: Token, _ text: Slice<UnsafeRawBufferPointer>, isBeforeDigit: Bool) {
        // A value's sign, and NULL in the place of one, are values, too.
        let isValueNext = isOneOf("(,=<>", previous) || previous.kind == .assign
        if isValueNext, token.isPunctuation("-"), isBeforeDigit { return }
        if isBlank(before: token) { out.append(0x20) }
        switch isValueNext && token.keyword == .null ? .number : token.kind {
        case .string, .number: out.append(UInt8(ascii: "?"))
        case .quotedName: out += [0x60] + text.map { max($0, 0x20) } + [0x60]
        case .userVariable: out += [0x40] + text.map { max($0, 0x20) }
        case .punctuation: out.append(token.byte)
        case .word, .systemVariable, .assign, .end: out += text
        }
        previous = token
        for (long, short) in Self.repeats where out.last == long.last && out.suffix(long.count).elementsEqual(long) {
            out.replaceSubrange((out.count - long.count)..., with: short)
        }
    }

    private func isOneOf(_ signs: String, _ token: Token) -> Bool { token.kind == .punctuation && signs.utf8.contains(token.byte) }

    /// By the tokens alone, so that it does not matter how the statement was laid out.
    private func isBlank(before token: Token) -> Bool {
        if out.isEmpty || previous.kind == .systemVariable || isOneOf("(.", previous) || isOneOf("),.;", token) { return false }
        return !(isOneOf("<>=!|&", previous) && isOneOf("<>=|&", token))
    }
}

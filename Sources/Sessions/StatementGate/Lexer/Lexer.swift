/// Tokenizes SQL as MariaDB 10.11 does. `Lex_input_stream::lex_one_token` is the reference for every special case
/// below.
///
/// The struct is small, so the parser copies it to look ahead.
struct Lexer {
    let text: UnsafeRawBufferPointer
    var mode: LexicalMode { didSet { cacheCharsetProperties() } }
    /// The character set's non-ASCII whitespace byte, or a space if it has none.
    private(set) var extraWhitespaceByte: UInt8 = 0x20
    /// Whether the second byte of a character can be ASCII punctuation.
    private(set) var hasASCIITrailBytes = false
    /// The server version assumed for version comments. If nil, all of them are executed.
    let assumedVersion: Int?
    var position = 0
    /// Whether the lexer is inside an executable comment and still expects its `*/`.
    var insideExecutableComment = false
    var hasPassedComment = false
    /// Set after a dot: a word that follows immediately is an identifier, even if it spells a keyword.
    private var isNextWordIdentifier = false
    /// Set if the last token was a word directly followed by a dot, so that `t.5` is a qualified name.
    private var isDotAfterWord = false

    init(_ text: UnsafeRawBufferPointer, mode: LexicalMode, assumedVersion: Int?) {
        self.text = text
        self.mode = mode
        self.assumedVersion = assumedVersion
        cacheCharsetProperties()
    }

    private mutating func cacheCharsetProperties() {
        extraWhitespaceByte = mode.charset.extraWhitespaceByte
        hasASCIITrailBytes = mode.charset.hasASCIITrailBytes
    }

    /// Whether the byte can be part of an unquoted identifier.
    @inline(__always)
    func isIdentifierByte(_ byte: UInt8) -> Bool { isWordByte(byte) && byte != extraWhitespaceByte }

    /// Returns the byte at an offset from the current position, or nil past the end.
    @inline(__always)
    func peek(_ offset: Int = 0) -> UInt8? {
        let index = position + offset
        return index < text.count ? text[index] : nil
    }

    @inline(__always)
    func hasCharacter(_ wanted: Unicode.Scalar, at offset: Int = 0) -> Bool {
        peek(offset) == UInt8(truncatingIfNeeded: wanted.value)
    }

    mutating func next() throws(ClassificationError.Reason) -> Token {
        let start = position
        if !isNextWordIdentifier { try skipWhitespace() }
        var token = Token()
        token.isAfterWhitespace = position > start
        guard let byte = peek() else {
            if insideExecutableComment { throw .unterminatedComment }
            token.range = position..<position
            return token
        }
        if isIdentifierByte(byte) {
            try readWordOrNumber(byte, into: &token)
        } else {
            let first = position
            try readNonWordToken(byte, into: &token)
            // Every token gets a range, even if its text is never read: `.5`, `\N`, `:=`, `@@`.
            if token.range.upperBound == 0 { token.range = first..<position }
        }
        return token
    }

    private mutating func readWordOrNumber(_ byte: UInt8, into token: inout Token) throws(ClassificationError.Reason) {
        if isDigit(byte), !isNextWordIdentifier, readNumber(into: &token) { return }
        token.kind = .word
        token.range = try readWord(from: position)
        let isMember = isNextWordIdentifier
        isNextWordIdentifier = false
        // In `drop.a`, the dot makes `drop` an identifier.
        if hasCharacter("."), let following = peek(1), isIdentifierByte(following) {
            isDotAfterWord = true
        } else if !isMember {
            token.keyword = KeywordTable.shared.keyword(UnsafeRawBufferPointer(rebasing: text[token.range]))
        }
    }

    /// Skips a word and validates its non-ASCII characters.
    private mutating func readWord(from start: Int) throws(ClassificationError.Reason) -> Range<Int> {
        while let byte = peek(), isIdentifierByte(byte) {
            if byte < 0x80 { position += 1 } else { try readNonASCII() }
        }
        return start..<position
    }

    /// Reads a number. Returns false if the digits start an identifier such as `1a`.
    private mutating func readNumber(into token: inout Token) -> Bool {
        let start = position
        if hasCharacter("0"), hasCharacter("x", at: 1) || hasCharacter("b", at: 1) {
            let isHex = hasCharacter("x", at: 1)
            var end = start + 2
            while end < text.count, isHex ? isHexDigit(text[end]) : text[end] & 0xFE == 0x30 { end += 1 }
            guard end > start + 2, end == text.count || !isIdentifierByte(text[end]) else { return false }
            position = end
        } else {
            while let byte = peek(), isDigit(byte) { position += 1 }
            let following = peek() ?? 0
            // Two dots, as in `1..5`, are the range operator and not a decimal point.
            if following == 0x2E, peek(1) != 0x2E {
                position += 1
                readFraction()
            } else if isIdentifierByte(following), !readExponent() {
                position = start
                return false
            }
        }
        token.kind = .number
        token.range = start..<position
        return true
    }

    private mutating func readFraction() {
        while let byte = peek(), isDigit(byte) { position += 1 }
        _ = readExponent()
    }

    /// Reads an exponent such as `e5` or `E-5`. The exponent ends with its digits, so `1e5INTO` is a number and a
    /// keyword.
    private mutating func readExponent() -> Bool {
        guard let letter = peek(), letter | 0x20 == 0x65 else { return false }
        let signed = hasCharacter("+", at: 1) || hasCharacter("-", at: 1)
        let digits = signed ? 2 : 1
        guard let digit = peek(digits), isDigit(digit) else { return false }
        position += digits
        while let byte = peek(), isDigit(byte) { position += 1 }
        return true
    }

    private mutating func readNonWordToken(_ byte: UInt8, into token: inout Token) throws(ClassificationError.Reason) {
        let followsWord = isDotAfterWord
        isDotAfterWord = false
        switch Unicode.Scalar(byte) {
        case "'":
            try readString(byte, into: &token)
        case "\"":
            if mode.ansiQuotes { try readQuotedName(byte, into: &token) } else { try readString(byte, into: &token) }
        case "`":
            try readQuotedName(byte, into: &token)
        case "@":
            try readVariable(into: &token)
        case ".":
            if !followsWord, let digit = peek(1), isDigit(digit) {
                position += 1
                readFraction()
                token.kind = .number
            } else {
                readPunctuation(byte, into: &token)
                if hasCharacter(".") {
                    position += 1
                } else {
                    isNextWordIdentifier = peek().map(isIdentifierByte) ?? false
                }
            }
        case ":":
            if hasCharacter("=", at: 1) {
                position += 2
                token.kind = .assign
            } else {
                readPunctuation(byte, into: &token)
            }
        case "\\":
            // `\N` is NULL.
            guard hasCharacter("N", at: 1) else { throw .strayCharacter }
            position += 2
            token.kind = .number
        case "!", "%", "&", "(", ")", "*", "+", ",", "-", "/", ";", "<", "=", ">", "?", "^", "|", "~", "{", "}":
            readPunctuation(byte, into: &token)
        default:
            throw byte == 0 ? .nulByte : .strayCharacter
        }
    }

    private mutating func readPunctuation(_ byte: UInt8, into token: inout Token) {
        token.kind = .punctuation
        token.byte = byte
        token.range = position..<position + 1
        position += 1
    }

    /// Reads `@@`, or `@` and the variable name or host that directly follows.
    private mutating func readVariable(into token: inout Token) throws(ClassificationError.Reason) {
        position += 1
        switch peek() {
        case 0x40:
            position += 1
            token.kind = .systemVariable
            guard let following = peek(), isIdentifierByte(following) || following == 0x60 else {
                throw .strayCharacter
            }
            return
        case 0x27:
            try readString(0x27, into: &token)
        case 0x22:
            if mode.ansiQuotes { try readQuotedName(0x22, into: &token) } else { try readString(0x22, into: &token) }
        case 0x60:
            try readQuotedName(0x60, into: &token)
        default:
            let start = position
            // The server reads a variable name byte by byte. In gbk, big5 or sjis it could take a character's second
            // byte for a quote, so refuse.
            if hasASCIITrailBytes, let byte = peek(), byte >= 0x80 { throw .strayCharacter }
            while let byte = peek(), isIdentifierByte(byte) || byte == 0x2E,
                byte < 0x80 || mode.charset != .utf8 && !hasASCIITrailBytes
            {
                position += 1
            }
            token.range = start..<position
        }
        token.kind = .userVariable
    }
}

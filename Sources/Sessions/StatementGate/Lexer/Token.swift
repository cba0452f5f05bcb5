/// One token of a statement. It points into the text; nothing is copied.
struct Token {
    enum Kind: Equatable {
        /// An unquoted word. `keyword` is set if the word is a `Keyword` and a keyword can occur at this position.
        case word
        case quotedName
        case string
        case number
        /// `@name`, `` @`name` ``, `@'name'`, and the `@host` of an account.
        case userVariable
        /// `@@`: the name follows as the next token.
        case systemVariable
        /// `:=`
        case assign
        /// A single punctuation character, stored in `byte`.
        case punctuation
        case end
    }

    var kind = Kind.end
    var keyword: Keyword?
    /// The character of a `.punctuation`, the quote of a string or quoted name; 0 otherwise.
    var byte: UInt8 = 0
    /// The byte range of the token's content, without quotes.
    var range: Range<Int> = 0..<0
    /// Whether whitespace or a comment precedes the token.
    var isAfterWhitespace = false

    @inline(__always)
    func isPunctuation(_ wanted: Unicode.Scalar) -> Bool {
        kind == .punctuation && byte == UInt8(truncatingIfNeeded: wanted.value)
    }

    /// Whether the token can be an identifier.
    @inline(__always)
    var isName: Bool { kind == .word || kind == .quotedName }

    /// Whether the token can name an account or a character set.
    var isNameOrString: Bool { isName || kind == .string }
}

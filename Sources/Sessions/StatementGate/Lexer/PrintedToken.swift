/// Returns the end of the string, quoted name, word or single other byte that begins at `start`, in a statement that a
/// server has printed.
///
/// A comment counts as tokens, because a server prints clauses in comments.
package func endOfPrintedToken(at start: Int, in bytes: [UInt8], hasDoubleQuotes: Bool = false) -> Int {
    bytes.withUnsafeBytes { text in
        var lexer: Lexer = Lexer(text, mode: .standard, assumedVersion: nil)
        var token: Token = Token()
        lexer.position = start
        switch text[start] {
        case UInt8(ascii: "'"): try? lexer.readString(text[start], into: &token)
        case UInt8(ascii: "\"") where hasDoubleQuotes: try? lexer.readString(text[start], into: &token)
        case UInt8(ascii: "`"): try? lexer.readQuotedName(text[start], into: &token)
        default: while lexer.peek().map(isWordByte) == true { lexer.position += 1 }
        }
        return max(lexer.position, start + 1)
    }
}

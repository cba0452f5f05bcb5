/// Returns the end of the string, quoted name, word or single other byte that begins at `start`, in a statement that a
/// server has printed.
///
/// A comment counts as tokens, because a server prints clauses in comments.
///
/// - Parameter mode: that of the client which has written the text, if no server has printed it.
package func endOfPrintedToken(at start: Int, in bytes: [UInt8], writtenIn mode: LexicalMode? = nil) -> Int {
    bytes.withUnsafeBytes { text in
        var lexer: Lexer = Lexer(text, mode: mode ?? .standard, assumedVersion: nil)
        var token: Token = Token()
        lexer.position = start
        switch text[start] {
        case UInt8(ascii: "'"): try? lexer.readString(text[start], into: &token)
        case UInt8(ascii: "\"") where mode != nil: try? lexer.readString(text[start], into: &token)
        case UInt8(ascii: "`"): try? lexer.readQuotedName(text[start], into: &token)
        default: while lexer.peek().map(isWordByte) == true { lexer.position += 1 }
        }
        return max(lexer.position, start + 1)
    }
}

/// Cuts a request into its statements, one at a time, because each statement may change how the server reads the next.
///
/// It cuts only where the server would begin another statement. If it is not sure, it returns the whole rest as the
/// last statement. The gate refuses that unless it is one statement, so a doubt ends the request with an error.
package struct RequestSplitter {
    private static let semicolon: UInt8 = UInt8(ascii: ";")

    private let text: [UInt8]
    private let serverVersion: Int
    /// The part of the text that has not been returned. It has neither leading whitespace nor trailing semicolons.
    private var rest: Range<Int>

    /// - Parameter serverVersion: a version such as `10.11.6-MariaDB`, which decides what version comments contain.
    package init(_ sql: [UInt8], mode: LexicalMode, serverVersion: String) {
        text = sql
        self.serverVersion = Self.number(ofVersion: serverVersion)
        // Some C programs count the terminator of their string.
        let content: ArraySlice<UInt8> = sql.last == 0 ? sql.dropLast() : sql[...]
        let last: Int? = content.lastIndex { !Self.isBlank($0, mode) && $0 != Self.semicolon }
        rest = 0..<(last.map { $0 + 1 } ?? 0)
        skipWhitespace(mode)
    }

    package var isAtEnd: Bool { rest.isEmpty }

    /// Whether `nextStatement` would leave a rest.
    package func hasSeveralStatements(mode: LexicalMode) -> Bool { nextSeparator(mode) != nil }

    /// Returns the next statement without its semicolon. A comment after the last semicolon is a statement, as it is
    /// for the server.
    ///
    /// - Parameter mode: the session's mode after the previous statement.
    package mutating func nextStatement(mode: LexicalMode) -> [UInt8] {
        let separator: Int? = nextSeparator(mode)
        let statement: [UInt8] = Array(text[rest.lowerBound..<(separator ?? rest.upperBound)])
        rest = (separator.map { $0 + 1 } ?? rest.upperBound)..<rest.upperBound
        skipWhitespace(mode)
        return statement
    }

    private func nextSeparator(_ mode: LexicalMode) -> Int? {
        let length: Int? = text[rest].withUnsafeBytes { bytes in
            let lexer: Lexer = Lexer(bytes, mode: mode, assumedVersion: serverVersion)
            let pass: VersionCommentPass = VersionCommentPass(assumedVersion: serverVersion, commentVersions: nil)
            var parser: StatementParser = StatementParser(
                lexer: lexer,
                prepared: PreparedStatements(),
                reading: pass,
                depth: 0
            )
            return try? parser.parseToSeparator()
        }
        guard let length else { return nil }
        let separator: Int = rest.lowerBound + length
        // Two minus signs are a syntax error before a semicolon, but a comment at the end of a text.
        return text[..<separator].suffix(2).elementsEqual("--".utf8) ? nil : separator
    }

    private mutating func skipWhitespace(_ mode: LexicalMode) {
        rest = (text[rest].firstIndex { !Self.isBlank($0, mode) } ?? rest.upperBound)..<rest.upperBound
    }

    private static func isBlank(_ byte: UInt8, _ mode: LexicalMode) -> Bool {
        isWhitespace(byte) || byte == mode.charset.extraWhitespaceByte
    }

    static func number(ofVersion version: String) -> Int {
        let parts: [Int] = version.prefix { $0 != "-" }.split(separator: ".").compactMap { UInt8($0).map(Int.init) }
        return parts.count == 3 ? parts[0] * 10_000 + parts[1] * 100 + parts[2] : VersionComment.oldestServerVersion
    }
}

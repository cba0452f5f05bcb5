import ByteCoding

/// Builds fragments of the node's own SQL.
package enum SQLText {
    /// Returns a `USE` statement for an arbitrary database name.
    package static func useStatement(_ database: [UInt8]) -> [UInt8] { Array("USE ".utf8) + quoted(name: database) }

    /// Returns a hexadecimal string literal, which can hold any bytes and means the same in every `sql_mode`.
    /// - Parameter charset: the character set of `text`.
    package static func hexLiteral(_ text: [UInt8], in charset: String = "utf8mb4") -> String {
        "_\(charset) x'\(Hex.encode(text))'"
    }

    /// Returns the first words in upper case, separated by single spaces. Leading SQL comments are not skipped.
    package static func firstWords(_ count: Int, of sql: [UInt8]) -> String {
        let words = sql.prefix(64).split { $0 <= 0x20 || $0 == UInt8(ascii: ";") || $0 == UInt8(ascii: "(") }.prefix(
            count
        )
        return words.map { String(decoding: $0, as: UTF8.self).uppercased() }.joined(separator: " ")
    }

    /// Quotes an identifier in the connection's character set. The server either reads exactly this name or reports a
    /// syntax error.
    ///
    /// In gbk, big5 and sjis a backquote can be the second byte of a character, so it is ambiguous after a byte above
    /// 127.
    package static func quoted(name: [UInt8]) -> [UInt8] {
        let quote = UInt8(ascii: "`")
        if zip(name, name.dropFirst()).contains(where: { $0 >= 0x80 && $1 == quote }) {
            return Array("``*/ an ambiguous backquote in a name".utf8)
        }
        // If the closing backquote is read as part of a character, the one in the SQL comment closes the name.
        let endsOutsideASCII: Bool = name.last.map { $0 >= 0x80 } ?? false
        let end: String = endsOutsideASCII ? "`/*`*/" : "`"
        return [quote] + name.flatMap { $0 == quote ? [quote, quote] : [$0] } + end.utf8
    }
}

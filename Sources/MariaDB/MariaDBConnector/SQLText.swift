/// Small pieces of SQL of the node's own.
package enum SQLText {
    /// `USE` of a database whose name may hold anything.
    package static func use(_ database: [UInt8]) -> [UInt8] { Array("USE ".utf8) + quoted(name: database) }

    /// A string that may hold anything, in hexadecimal: it reads the same in every sql_mode.
    /// - Parameter charset: what the text is in.
    package static func literal(_ text: [UInt8], in charset: String = "utf8mb4") -> String {
        let digits = Array("0123456789abcdef".unicodeScalars)
        var hexadecimal = "_\(charset) x'"
        for byte in text {
            hexadecimal.unicodeScalars.append(digits[Int(byte >> 4)])
            hexadecimal.unicodeScalars.append(digits[Int(byte & 15)])
        }
        return hexadecimal + "'"
    }

    /// In capitals, one space between them. Comments are none of its business: a text that begins with one has other first words.
    package static func firstWords(_ count: Int, of sql: [UInt8]) -> String {
        let words = sql.prefix(64).split { $0 <= 0x20 || $0 == UInt8(ascii: ";") || $0 == UInt8(ascii: "(") }.prefix(count)
        return words.map { String(decoding: $0, as: UTF8.self).uppercased() }.joined(separator: " ")
    }

    /// A name in whatever character set the connection has, between backquotes. The server reads that name, or finds a syntax error.
    ///
    /// In gbk, big5 and sjis a backquote can be the second byte of a character, so behind a byte above 127 it may or may not count.
    package static func quoted(name: [UInt8]) -> [UInt8] {
        let quote = UInt8(ascii: "`")
        if zip(name, name.dropFirst()).contains(where: { $0 >= 0x80 && $1 == quote }) { return Array("``*/ an ambiguous backquote in a name".utf8) }
        // Where the closing one does not count, the one in the comment does.
        let end = name.last ?? 0 >= 0x80 ? "`/*`*/" : "`"
        return [quote] + name.flatMap { $0 == quote ? [quote, quote] : [$0] } + end.utf8
    }
}

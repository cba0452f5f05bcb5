package import StatementGate

/// A name, a string, a word or one other byte of a statement that a server has printed, with the blanks before it.
///
/// The gate's lexer finds its end. Unlike the gate's tokens, these keep every byte, so that a statement can be edited
/// and put together again. The session that printed it must quote names with backquotes.
package struct DDLToken: Equatable, Sendable {
    package var blanks: [UInt8]
    package var bytes: [UInt8]
    /// The number of parentheses around it.
    package var depth: Int

    /// The text in lower case, with its quotes.
    package var word: String { String(decoding: bytes, as: UTF8.self).lowercased() }
    package var isString: Bool { bytes.first == UInt8(ascii: "'") }
    package var isName: Bool { bytes.first == UInt8(ascii: "`") }
    package var isNumber: Bool { (0x30...0x39).contains(bytes.first ?? 0) }

    /// The text without its quotes. A string keeps its backslashes.
    package var content: String {
        guard isString || isName else { return String(decoding: bytes, as: UTF8.self) }
        var inner: ArraySlice<UInt8> = bytes.dropFirst().dropLast()
        var content: [UInt8] = []
        while let byte = inner.popFirst() {
            content.append(byte)
            if byte == bytes[0] { _ = inner.popFirst() }
        }
        return String(decoding: content, as: UTF8.self)
    }

    package static func split(_ text: String, depth: Int = 0) -> [DDLToken] { split(Array(text.utf8), depth: depth) }

    package static func split(_ bytes: [UInt8], depth: Int = 0) -> [DDLToken] {
        split(bytes, depth: depth, writtenIn: nil) { $0.firstIndex { $0 != 0x20 && $0 != 0x0A } }
    }

    /// Splits text that a client has written, whose comments count as blanks. The server stores no marks of executable
    /// comments.
    package static func split(written bytes: [UInt8], mode: LexicalMode = .standard) -> [DDLToken] {
        split(bytes, depth: 0, writtenIn: mode, startOfToken: startAfterComments)
    }

    private static func startAfterComments(in text: ArraySlice<UInt8>) -> Int? {
        var rest: ArraySlice<UInt8> = text.drop { $0 <= 0x20 }
        while !rest.isEmpty {
            let hasDashes: Bool = rest.starts(with: "--".utf8) && rest.dropFirst(2).prefix(1).allSatisfy { $0 <= 0x20 }
            if rest.starts(with: "/*".utf8) {
                guard let end = rest.dropFirst(2).firstRange(of: "*/".utf8) else { return nil }
                rest = rest[end.upperBound...]
            } else if hasDashes || rest.starts(with: "#".utf8) {
                rest = rest.drop { $0 != 0x0A }
            } else {
                return rest.startIndex
            }
            rest = rest.drop { $0 <= 0x20 }
        }
        return nil
    }

    private static func split(
        _ bytes: [UInt8],
        depth outer: Int,
        writtenIn mode: LexicalMode?,
        startOfToken: (ArraySlice<UInt8>) -> Int?
    )
        -> [DDLToken]
    {
        var tokens: [DDLToken] = []
        var depth: Int = outer
        var index: Int = 0
        while let start = startOfToken(bytes[index...]) {
            let end: Int = endOfPrintedToken(at: start, in: bytes, writtenIn: mode)
            if bytes[start] == UInt8(ascii: ")") { depth -= 1 }
            tokens.append(DDLToken(blanks: Array(bytes[index..<start]), bytes: Array(bytes[start..<end]), depth: depth))
            if bytes[start] == UInt8(ascii: "(") { depth += 1 }
            index = end
        }
        return tokens
    }
}

extension Collection<DDLToken> {
    package var bytes: [UInt8] { flatMap { $0.blanks + $0.bytes } }
    package var text: String { String(decoding: bytes.drop { $0 == 0x20 || $0 == 0x0A }, as: UTF8.self) }
}

extension [DDLToken] {
    /// - Parameter phrase: lowercase tokens with spaces between them. `_` stands for any token.
    package func range(of phrase: String, from start: Int = 0) -> Range<Int>? {
        let words: [[UInt8]] = phrase.utf8.split(separator: 0x20).map { [UInt8]($0) }
        func matches(_ token: DDLToken, _ word: [UInt8]) -> Bool {
            word == [0x5F] || token.bytes.elementsEqual(word) { ((0x41...0x5A).contains($0) ? $0 | 0x20 : $0) == $1 }
        }
        return stride(from: start, through: count - words.count, by: 1).lazy.map { $0..<$0 + words.count }.first {
            zip(self[$0], words).allSatisfy(matches)
        }
    }

    package func has(_ phrase: String) -> Bool { range(of: phrase) != nil }

    /// Returns the last token of the phrase.
    package func value(of phrase: String) -> DDLToken? { range(of: phrase).map { self[$0.upperBound - 1] } }

    /// Replaces every occurrence. The text must begin with a space if it needs one.
    package mutating func replace(_ phrase: String, with text: String = "") {
        var start: Int = 0
        while let found = range(of: phrase, from: start) {
            let tokens: [DDLToken] = DDLToken.split(text, depth: self[found.lowerBound].depth)
            replaceSubrange(found, with: tokens)
            start = found.lowerBound + tokens.count
        }
    }
}

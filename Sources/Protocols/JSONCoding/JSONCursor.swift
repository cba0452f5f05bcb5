/// A lexer for JSON. Tracks the position in the input and scans whitespace, strings, numbers and literals.
struct JSONCursor {
    private let bytes: [UInt8]
    private var index = 0
    private(set) var location = TextLocation(line: 1, column: 1)
    /// The recoverable errors found so far.
    private(set) var problems: [JSONProblem] = []

    /// The bytes must be valid UTF-8.
    init(bytes: [UInt8]) { self.bytes = bytes }

    var currentByte: UInt8? { index < bytes.count ? bytes[index] : nil }

    /// A description of the current token, for "expected …, found …" messages.
    var tokenDescription: String {
        guard index < bytes.count else { return "the end of the file" }
        let end = bytes[index...].firstIndex { Self.isWhitespace($0) || Self.isPunctuation($0) } ?? bytes.count
        return quoted(String(decoding: bytes[index..<max(end, index + 1)], as: UTF8.self))
    }

    func makeProblem(_ message: String) -> JSONProblem { JSONProblem(location: location, message: message) }

    mutating func recordProblem(_ message: String, at place: TextLocation) {
        problems.append(JSONProblem(location: place, message: message))
    }

    func starts(with prefix: [UInt8]) -> Bool { bytes[index...].starts(with: prefix) }

    /// Consumes the current byte, if there is one.
    mutating func advance() {
        guard let byte = currentByte else { return }
        index += 1
        if byte == UInt8(ascii: "\n") {
            location = TextLocation(line: location.line + 1, column: 1)
        } else if currentByte.map({ $0 & 0xC0 != 0x80 }) ?? true {
            // UTF-8 continuation bytes do not advance the column.
            location.column += 1
        }
    }

    private mutating func advance(by count: Int) {
        for _ in 0..<count { advance() }
    }

    /// Consumes `scalar` if it is the current character.
    mutating func skip(_ scalar: Unicode.Scalar) -> Bool {
        guard currentByte == UInt8(ascii: scalar) else { return false }
        advance()
        return true
    }

    /// Skips whitespace and comments, recording each comment as an error.
    mutating func skipWhitespace() throws(JSONProblem) {
        while let byte = currentByte {
            switch byte {
            case _ where Self.isWhitespace(byte): advance()
            case UInt8(ascii: "#"), UInt8(ascii: "/"): try skipComment()
            default: return
            }
        }
    }

    private mutating func skipComment() throws(JSONProblem) {
        let start = location
        if starts(with: Array("/*".utf8)) {
            while !starts(with: Array("*/".utf8)) {
                guard currentByte != nil else {
                    throw JSONProblem(location: start, message: "a comment without an end; JSON has no comments")
                }
                advance()
            }
            advance()
            advance()
        } else if starts(with: Array("//".utf8)) || currentByte == UInt8(ascii: "#") {
            while let byte = currentByte, byte != UInt8(ascii: "\n") { advance() }
        } else {
            throw makeProblem("expected a value, found \(tokenDescription)")
        }
        recordProblem("JSON has no comments: take this one out (a key that is null counts as not given)", at: start)
    }

    mutating func scanLiteral() throws(JSONProblem) -> JSONValue.Content {
        for (word, content) in [("true", JSONValue.Content.bool(true)), ("false", .bool(false)), ("null", .null)]
        where tokenDescription == quoted(word) {
            advance(by: word.utf8.count)
            return content
        }
        throw makeProblem("expected a value, found \(tokenDescription) (text stands in double quotes)")
    }

    /// Scans a number and returns its source text.
    mutating func scanNumber() throws(JSONProblem) -> String {
        let start = index
        let end = bytes[index...].firstIndex { Self.isWhitespace($0) || Self.isPunctuation($0) } ?? bytes.count
        let text = String(decoding: bytes[start..<end], as: UTF8.self)
        guard Self.isNumber(bytes[start..<end]) else {
            throw makeProblem("\(quoted(text)) is no JSON number (text stands in double quotes)")
        }
        advance(by: end - start)
        return text
    }

    /// Scans the string at the current position and returns it unescaped.
    mutating func scanString() throws(JSONProblem) -> String {
        let start = location
        var out: [UInt8] = []
        advance()
        while let byte = currentByte {
            switch byte {
            case UInt8(ascii: "\""):
                advance()
                return String(decoding: out, as: UTF8.self)
            case UInt8(ascii: "\\"):
                out.append(contentsOf: String(try scanEscape()).utf8)
            case 0..<0x20:
                let what =
                    byte == UInt8(ascii: "\n") ? "a string must end on its line" : "a control character in a string"
                throw JSONProblem(
                    location: byte == UInt8(ascii: "\n") ? start : location,
                    message: "\(what): write line breaks as \\n, tabs as \\t"
                )
            default:
                out.append(byte)
                advance()
            }
        }
        throw JSONProblem(location: start, message: "a string without an end: the closing double quote is missing")
    }

    private mutating func scanEscape() throws(JSONProblem) -> Unicode.Scalar {
        let start = location
        advance()
        let letter = currentByte
        if letter != nil { advance() }
        switch letter {
        case UInt8(ascii: "\""): return "\""
        case UInt8(ascii: "\\"): return "\\"
        case UInt8(ascii: "/"): return "/"
        case UInt8(ascii: "b"): return "\u{8}"
        case UInt8(ascii: "f"): return "\u{C}"
        case UInt8(ascii: "n"): return "\n"
        case UInt8(ascii: "r"): return "\r"
        case UInt8(ascii: "t"): return "\t"
        case UInt8(ascii: "u"):
            if let scalar = scanUnicodeEscape() { return scalar }
            throw JSONProblem(location: start, message: "\\u takes four hexadecimal digits that name a character")
        default:
            throw JSONProblem(
                location: start,
                message: "unknown escape in a string: a backslash itself is written \\\\"
            )
        }
    }

    /// Scans the text after `\u`: one UTF-16 code unit or a surrogate pair.
    private mutating func scanUnicodeEscape() -> Unicode.Scalar? {
        guard let first = scanHexCodeUnit() else { return nil }
        guard UTF16.isLeadSurrogate(first) else { return Unicode.Scalar(first) }
        guard skip("\\"), skip("u"), let second = scanHexCodeUnit(), UTF16.isTrailSurrogate(second) else { return nil }
        return UTF16.decode(UTF16.EncodedScalar([first, second]))
    }

    private mutating func scanHexCodeUnit() -> UInt16? {
        let digits = bytes[index...].prefix(4)
        guard digits.count == 4, digits.allSatisfy({ Unicode.Scalar($0).properties.isASCIIHexDigit }) else {
            return nil
        }
        advance(by: 4)
        return UInt16(String(decoding: digits, as: UTF8.self), radix: 16)
    }

    private static func isWhitespace(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t") || byte == UInt8(ascii: "\r")
            || byte == UInt8(ascii: "\n")
    }

    private static func isPunctuation(_ byte: UInt8) -> Bool { ",:{}[]\"#/".utf8.contains(byte) }

    /// Whether the text matches JSON's number grammar: `-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?`
    private static func isNumber(_ text: ArraySlice<UInt8>) -> Bool {
        var rest = text
        func digits() -> Int {
            let count = rest.prefix { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }.count
            rest = rest.dropFirst(count)
            return count
        }
        func skip(_ choices: String) -> Bool {
            guard let byte = rest.first, choices.utf8.contains(byte) else { return false }
            rest = rest.dropFirst()
            return true
        }
        _ = skip("-")
        let startsWithZero = rest.first == UInt8(ascii: "0")
        let whole = digits()
        guard whole == 1 || (whole > 1 && !startsWithZero) else { return false }
        if skip("."), digits() == 0 { return false }
        if skip("eE") {
            _ = skip("+-")
            if digits() == 0 { return false }
        }
        return rest.isEmpty
    }
}

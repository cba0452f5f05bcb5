/// A JSON syntax error and its location.
package struct JSONProblem: Error, Equatable {
    package let location: TextLocation
    package let message: String
}

/// A strict JSON parser (RFC 8259) that records the location of every key and value.
///
/// Common mistakes (comments, trailing commas, duplicate keys) are recorded and skipped, so that all are reported
/// together. Any other error stops parsing, because the remaining input cannot be interpreted reliably.
package struct JSONReader {
    package static let fileBytesMax = 1 << 20
    package static let nestingDepthMax = 32

    var cursor: JSONCursor

    /// Returns the parsed value, which is nil after a fatal error, and all errors found.
    package static func read(_ bytes: [UInt8]) -> (value: JSONValue?, problems: [JSONProblem]) {
        let misencoded = findInvalidUTF8(in: bytes)
        guard misencoded.isEmpty else { return (nil, misencoded) }
        guard bytes.count <= fileBytesMax else {
            return (
                nil,
                [
                    JSONProblem(
                        location: TextLocation(line: 1, column: 1),
                        message: "is longer than \(fileBytesMax) bytes"
                    )
                ]
            )
        }
        var reader = JSONReader(cursor: JSONCursor(bytes: bytes))
        do throws(JSONProblem) {
            return (try reader.parseDocument(), reader.cursor.problems)
        } catch {
            return (nil, reader.cursor.problems + [error])
        }
    }

    /// Returns an error for each line that is not valid UTF-8.
    private static func findInvalidUTF8(in bytes: [UInt8]) -> [JSONProblem] {
        guard String(validating: bytes, as: UTF8.self) == nil else { return [] }
        return bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).enumerated().compactMap {
            offset,
            line in
            guard String(validating: line, as: UTF8.self) == nil else { return nil }
            return JSONProblem(
                location: TextLocation(line: offset + 1, column: 1),
                message: "this line is not valid UTF-8: save the file as UTF-8"
            )
        }
    }

    private mutating func parseDocument() throws(JSONProblem) -> JSONValue {
        if cursor.starts(with: [0xEF, 0xBB, 0xBF]) {
            throw cursor.makeProblem("the file begins with a byte order mark: save it as UTF-8 without one")
        }
        try cursor.skipWhitespace()
        let value = try parseValue(depth: 1)
        try cursor.skipWhitespace()
        guard cursor.currentByte == nil else {
            throw cursor.makeProblem("expected the end of the file, found \(cursor.tokenDescription)")
        }
        return value
    }

    private mutating func parseValue(depth: Int) throws(JSONProblem) -> JSONValue {
        let place = cursor.location
        let content: JSONValue.Content
        switch cursor.currentByte {
        case UInt8(ascii: "{"): content = .object(try parseMembers(depth: depth))
        case UInt8(ascii: "["): content = .array(try parseElements(depth: depth))
        case UInt8(ascii: "\""): content = .string(try cursor.scanString())
        case .some(UInt8(ascii: "-")), .some(UInt8(ascii: "0")...UInt8(ascii: "9")):
            content = .number(try cursor.scanNumber())
        default: content = try cursor.scanLiteral()
        }
        return JSONValue(content: content, location: place)
    }

    private mutating func parseMembers(depth: Int) throws(JSONProblem) -> [JSONMember] {
        var members: [JSONMember] = []
        var firstLine: [String: Int] = [:]
        try parseList(closedBy: "}", depth: depth) { (reader) throws(JSONProblem) in
            let place = reader.cursor.location
            guard reader.cursor.currentByte == UInt8(ascii: "\"") else {
                throw reader.cursor.makeProblem(
                    "expected a key in double quotes, found \(reader.cursor.tokenDescription)"
                )
            }
            let name = try reader.cursor.scanString()
            try reader.cursor.skipWhitespace()
            guard reader.cursor.skip(":") else {
                throw reader.cursor.makeProblem(
                    "expected \":\" after the key \(quoted(name)), found \(reader.cursor.tokenDescription)"
                )
            }
            try reader.cursor.skipWhitespace()
            let value = try reader.parseValue(depth: depth + 1)
            if let line = firstLine[name] {
                reader.cursor.recordProblem(
                    "the key \(quoted(name)) is already on line \(line): keep one of the two",
                    at: place
                )
            } else {
                firstLine[name] = place.line
                members.append(JSONMember(name: name, location: place, value: value))
            }
        }
        return members
    }

    private mutating func parseElements(depth: Int) throws(JSONProblem) -> [JSONValue] {
        var elements: [JSONValue] = []
        try parseList(closedBy: "]", depth: depth) { (reader) throws(JSONProblem) in
            elements.append(try reader.parseValue(depth: depth + 1))
        }
        return elements
    }

    /// Parses a bracketed, comma-separated list, calling `item` for each element.
    private mutating func parseList(
        closedBy close: Unicode.Scalar,
        depth: Int,
        item: (inout JSONReader) throws(JSONProblem) -> Void
    ) throws(JSONProblem) {
        guard depth <= Self.nestingDepthMax else {
            throw cursor.makeProblem("more than \(Self.nestingDepthMax) objects and lists within each other")
        }
        cursor.advance()
        try cursor.skipWhitespace()
        if cursor.skip(close) { return }
        while true {
            try item(&self)
            try cursor.skipWhitespace()
            if cursor.skip(close) { return }
            let comma = cursor.location
            guard cursor.skip(",") else {
                throw cursor.makeProblem("expected \",\" or \"\(close)\", found \(cursor.tokenDescription)")
            }
            try cursor.skipWhitespace()
            if cursor.skip(close) { return cursor.recordProblem("a comma before \"\(close)\": take it out", at: comma) }
        }
    }
}

/// A location in a text file. Lines and columns start at 1.
package struct TextLocation: Hashable, Sendable {
    package var line: Int
    /// Counted in Unicode scalars, not bytes.
    package var column: Int

    package init(line: Int, column: Int) {
        self.line = line
        self.column = column
    }
}

/// A JSON value and its source location.
package struct JSONValue: Sendable {
    package enum Content: Sendable {
        case null
        case bool(Bool)
        /// The source text of the number. Each setting decides whether to parse it as an integer or a decimal.
        case number(String)
        case string(String)
        case array([JSONValue])
        case object([JSONMember])
    }

    package let content: Content
    package let location: TextLocation

    package init(content: Content, location: TextLocation) {
        self.content = content
        self.location = location
    }
}

/// A key of a JSON object and its value.
package struct JSONMember: Sendable {
    package let name: String
    package let location: TextLocation
    package let value: JSONValue
}

extension JSONValue.Content {
    /// A short, single-line rendering for messages such as `must be a number, is "many"`.
    package var displayText: String {
        switch self {
        case .null: "null"
        case .bool(let value): String(value)
        case .number(let text): text.count > quotedCharactersMax ? text.prefix(quotedCharactersMax) + "…" : text
        case .string(let text): quoted(text)
        case .array: "a list"
        case .object: "an object"
        }
    }
}

private let quotedCharactersMax = 60

/// Returns `text` in double quotes, truncated to 60 characters, with non-printable characters escaped as `\u{…}`.
package func quoted(_ text: some StringProtocol) -> String {
    var out = "\""
    for scalar in text.unicodeScalars.prefix(quotedCharactersMax) {
        out += scalar == "\"" ? "\\\"" : isPrintable(scalar) ? String(scalar) : scalar.escaped(asASCII: true)
    }
    return out + (text.unicodeScalars.count > quotedCharactersMax ? "…\"" : "\"")
}

private func isPrintable(_ scalar: Unicode.Scalar) -> Bool {
    switch scalar.properties.generalCategory {
    case .control, .format, .lineSeparator, .paragraphSeparator, .privateUse, .surrogate, .unassigned: false
    default: true
    }
}

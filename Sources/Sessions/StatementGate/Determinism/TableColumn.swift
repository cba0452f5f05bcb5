/// The parts of a column's definition that decide whether a slave stores the same value as its master.
package struct TableColumn: Hashable, Sendable {
    enum Generation: Hashable, Sendable {
        case none, rowStart
        /// The lowercase names and the punctuation of the expression. Any other token is a `'`.
        case expression([String], isStored: Bool)
    }

    private static let constraintWords: Set<String> = [
        "primary", "key", "index", "unique", "fulltext", "spatial", "constraint", "foreign", "check",
    ]

    /// The lowercase name.
    var name: String
    let isTimestamp: Bool
    let generation: Generation
    var isIndexed: Bool = false

    var isStoredExpression: Bool { if case .expression(_, let isStored) = generation { isStored } else { false } }

    init(timestampNamed name: String) {
        self.name = name
        isTimestamp = true
        generation = .none
    }

    /// Takes the values of `information_schema.COLUMNS`.
    package init(_ name: String, type: String, generation text: String, isStored: Bool, isIndexed: Bool) {
        self.name = name.lowercased()
        isTimestamp = type == "timestamp"
        self.isIndexed = isIndexed
        if text == "ROW START" {
            generation = .rowStart
        } else if !text.isEmpty, text != "ROW END", let tokens = TokenBuffer(Array(text.utf8), mode: .standard) {
            generation = .expression(Self.pieces(tokens, tokens.indices), isStored: isStored)
        } else {
            generation = .none
        }
    }

    /// Returns nil if the element of a CREATE TABLE or an ALTER TABLE is no column.
    init?(_ tokens: TokenBuffer, _ element: Range<Int>) {
        let first = element.lowerBound
        guard element.count > 1, tokens.elements[first].isName, !Self.constraintWords.contains(tokens.word(first)),
            !tokens.hasWords("period", "for", at: first)
        else { return nil }
        // A type may be qualified, as in `mariadb_schema.timestamp`.
        name = tokens.name(first).lowercased()
        isTimestamp = tokens.word(first + (tokens.isCharacter(first + 2, ".") ? 3 : 1)) == "timestamp"
        guard let index = tokens.topLevelIndices(element).first(where: { tokens.word($0) == "as" }) else {
            generation = .none
            return
        }
        guard tokens.isCharacter(index + 1, "(") else {
            generation = tokens.hasWords("row", "start", at: index + 1) ? .rowStart : .none
            return
        }
        let end = tokens.indexAfterParentheses(index + 1, in: element)
        isIndexed = tokens.hasTopLevelWord(["unique", "key"], in: end..<element.upperBound)
        let isStored = tokens.hasTopLevelWord(["stored", "persistent"], in: end..<element.upperBound)
        generation = .expression(Self.pieces(tokens, index + 2..<max(index + 2, end - 1)), isStored: isStored)
    }

    /// Returns the lowercase columns of an element that defines a key, or of the rest of a CREATE INDEX.
    static func keyColumns(_ tokens: TokenBuffer, _ element: Range<Int>) -> [String] {
        guard let open = element.first(where: { tokens.isCharacter($0, "(") }), tokens.word(open - 1) != "check" else {
            return []
        }
        let parts = tokens.splitAtCommas(
            in: open + 1..<max(open + 1, tokens.indexAfterParentheses(open, in: element) - 1)
        )
        return parts.map { tokens.name($0.lowerBound).lowercased() }
    }

    private static func pieces(_ tokens: TokenBuffer, _ range: Range<Int>) -> [String] {
        range.map { index in
            let token = tokens.elements[index]
            return token.isName
                ? tokens.name(index).lowercased()
                : String(Unicode.Scalar(token.kind == .punctuation ? token.punctuationByte : 0x27))
        }
    }
}

/// A change that ALTER TABLE makes to a table's columns.
package enum ColumnChange: Hashable, Sendable {
    /// The column is new, or replaces the one with that name.
    case define(TableColumn, replacing: String?)
    case rename(String, to: String)
    /// A new key includes the column.
    case index(String)
}

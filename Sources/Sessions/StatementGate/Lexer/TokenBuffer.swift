/// All tokens of one statement, buffered for analyses that need more than one token of lookahead.
struct TokenBuffer: Sendable {
    struct BufferedToken: Sendable {
        let kind: Token.Kind
        /// The lowercase text of an unquoted word; empty for any other token.
        let word: String
        /// The content of an identifier, number or string, without quotes.
        let content: [UInt8]
        /// The character of a `.punctuation`, else 0.
        let punctuationByte: UInt8
        /// The offset just past the token.
        let endOffset: Int

        var isName: Bool { kind == .word || kind == .quotedName }

        func isCharacter(_ character: Unicode.Scalar) -> Bool {
            kind == .punctuation && punctuationByte == UInt8(truncatingIfNeeded: character.value)
        }
    }

    private(set) var elements: [BufferedToken] = []

    init() {}

    /// Returns nil if the text cannot be tokenized. Trailing semicolons are left out.
    init?(_ sql: [UInt8], mode: LexicalMode, assumedVersion: Int? = nil) {
        let isComplete = sql.withUnsafeBytes { text in
            var lexer = Lexer(text, mode: mode, assumedVersion: assumedVersion)
            while let token = try? lexer.next() {
                if token.kind == .end { return true }
                append(token, lexer)
            }
            return false
        }
        guard isComplete else { return nil }
        while elements.last?.isCharacter(";") == true { elements.removeLast() }
    }

    /// Returns the offset of the name at the index, including its opening quote.
    func nameOffset(_ index: Int) -> Int {
        elements[index].endOffset - elements[index].content.count - (elements[index].kind == .quotedName ? 2 : 0)
    }

    /// Returns the lowercase identifier at the index, quoted or not, or an empty string if there is none.
    func name(_ index: Int) -> String {
        indices.contains(index) && elements[index].isName
            ? String(decoding: elements[index].content.map(lowercased), as: UTF8.self) : ""
    }

    /// Whether the tokens at the index are a call of a built-in function with this name.
    func isCall(_ index: Int, of function: String) -> Bool {
        // The server finds a built-in function by a quoted name too, unless the name is a keyword.
        let called: String = function == "row_count" ? word(index) : name(index)
        return called == function && isCharacter(index + 1, "(") && (index == 0 || !isCharacter(index - 1, "."))
    }

    var indices: Range<Int> { 0..<elements.count }

    /// The indexes before the first semicolon.
    var firstStatement: Range<Int> { 0..<(elements.firstIndex { $0.isCharacter(";") } ?? elements.count) }

    /// Removes the definitions, which evaluate nothing when they run. CREATE TABLE … SELECT stays. The end of a stored
    /// program is not known, so the rest of the text goes with it.
    mutating func removeDefinitions() {
        var kept: [BufferedToken] = []
        var start: Int = 0
        while start < elements.count {
            let end: Int = (elements[start...].firstIndex { $0.isCharacter(";") } ?? elements.count - 1) + 1
            let words: [String] = elements[start..<end].map(\.word)
            let isDefinition: Bool = words[0] == "create" || words[0] == "alter",
                isTable: Bool = words.prefix(5).contains("table")
            if isDefinition, !isTable,
                words.contains(where: ["procedure", "function", "trigger", "event", "package"].contains)
            {
                break
            }
            if !isDefinition || isTable && words.contains("select") {
                kept += elements[start..<end]
            } else {
                kept.append(elements[end - 1])
            }
            start = end
        }
        elements = kept
    }

    mutating func append(_ token: Token, _ lexer: Lexer) {
        let hasContent = token.isName || token.kind == .string
        let content =
            token.kind == .word || token.kind == .number
            ? Array(lexer.text[token.range]) : hasContent ? lexer.decoded(token) : []
        let word = token.kind == .word ? String(decoding: content.map(lowercased), as: UTF8.self) : ""
        let end = token.range.upperBound + (token.kind == .quotedName || token.kind == .string ? 1 : 0)
        elements.append(
            BufferedToken(
                kind: token.kind,
                word: word,
                content: content,
                punctuationByte: token.kind == .punctuation ? token.byte : 0,
                endOffset: end
            )
        )
    }

    /// Returns the lowercase word at the index, or an empty string if there is none.
    func word(_ index: Int) -> String { index < elements.count && index >= 0 ? elements[index].word : "" }

    func isCharacter(_ index: Int, _ character: Unicode.Scalar) -> Bool {
        index < elements.count && elements[index].isCharacter(character)
    }

    /// Whether these words appear consecutively at the index.
    func hasWords(_ wanted: String..., at index: Int) -> Bool {
        wanted.indices.allSatisfy { word(index + $0) == wanted[$0] }
    }

    /// Returns the index after the parenthesis that closes the one at `index`, or the end of the range.
    func indexAfterParentheses(_ index: Int, in range: Range<Int>) -> Int {
        var open = 0
        for place in index..<range.upperBound {
            if elements[place].isCharacter("(") { open += 1 }
            if elements[place].isCharacter(")") { open -= 1 }
            if open == 0 { return place + 1 }
        }
        return range.upperBound
    }

    /// Splits the range at commas outside parentheses.
    func splitAtCommas(in range: Range<Int>) -> [Range<Int>] {
        var items: [Range<Int>] = []
        var start = range.lowerBound
        for place in topLevelIndices(range) where elements[place].isCharacter(",") {
            items.append(start..<place)
            start = place + 1
        }
        items.append(start..<range.upperBound)
        return items.filter { !$0.isEmpty }
    }

    /// Returns the token indexes outside parentheses.
    func topLevelIndices(_ range: Range<Int>) -> [Int] {
        var places: [Int] = []
        var place = range.lowerBound
        while place < range.upperBound {
            if elements[place].isCharacter("(") {
                place = indexAfterParentheses(place, in: range)
            } else {
                places.append(place)
                place += 1
            }
        }
        return places
    }

    /// Whether any of the words occurs outside parentheses.
    func hasTopLevelWord(_ wanted: Set<String>, in range: Range<Int>) -> Bool {
        topLevelIndices(range).contains { wanted.contains(elements[$0].word) }
    }

    /// Parses `name` or `database.name` at the index and returns it with the next index. Returns nil if there is no
    /// identifier.
    func tableName(at index: Int) -> (database: [UInt8]?, table: [UInt8], next: Int)? {
        guard index < elements.count, elements[index].isName else { return nil }
        guard isCharacter(index + 1, "."), index + 2 < elements.count, elements[index + 2].isName else {
            return (nil, elements[index].content, index + 1)
        }
        return (elements[index].content, elements[index + 2].content, index + 3)
    }

    // MARK: Clauses that matter in any position

    /// Whether the statement has DATA DIRECTORY [=] '…' or INDEX DIRECTORY [=] '…'.
    var hasDirectoryClause: Bool {
        indices.contains { index in
            guard word(index) == "data" || word(index) == "index", word(index + 1) == "directory" else { return false }
            return isCharacter(index + 2, "=") || index + 2 < elements.count && elements[index + 2].kind == .string
        }
    }

    /// Returns the lowercase engine name of each [STORAGE] ENGINE [=] name clause.
    func engines(in range: Range<Int>) -> [String] {
        range.compactMap { index in
            guard word(index) == "engine" else { return nil }
            let place = isCharacter(index + 1, "=") ? index + 2 : index + 1
            guard place < range.upperBound, elements[place].isName || elements[place].kind == .string else {
                return nil
            }
            return String(decoding: elements[place].content.map(lowercased), as: UTF8.self)
        }
    }

    var isSystemVersioned: Bool { indices.contains { hasWords("with", "system", "versioning", at: $0) } }

    /// Whether a foreign key has ON DELETE or ON UPDATE with CASCADE, SET NULL or SET DEFAULT.
    var hasCascade: Bool {
        indices.contains { index in
            guard word(index) == "on", word(index + 1) == "delete" || word(index + 1) == "update" else { return false }
            return word(index + 2) == "cascade" || hasWords("set", "null", at: index + 2)
                || hasWords("set", "default", at: index + 2)
        }
    }

    /// Whether the expression is nondeterministic: its value may differ between nodes or over time.
    func isNondeterministic(in range: Range<Int>) -> Bool {
        range.contains { index in
            let piece = elements[index]
            switch piece.kind {
            case .userVariable, .systemVariable: return true
            case .word where Self.nondeterministicWords.contains(piece.word): return true
            case .word, .quotedName:
                if piece.word == "next" || piece.word == "previous" { return hasWords("value", "for", at: index + 1) }
                guard isCharacter(index + 1, "(") else { return false }
                return !DeterministicFunction.contains(String(decoding: piece.content.map(lowercased), as: UTF8.self))
            case .string, .number, .assign, .punctuation, .end: return false
            }
        }
    }

    /// Nondeterministic functions that need no parentheses, some only in Oracle mode.
    private static let nondeterministicWords: Set<String> = [
        "current_user", "current_role", "nextval", "currval", "sysdate",
    ]

    /// Whether the column is a generated column, `AS (expression)`, with a nondeterministic expression.
    func hasNondeterministicExpression(in column: Range<Int>) -> Bool {
        topLevelIndices(column).contains {
            word($0) == "as" && isCharacter($0 + 1, "(")
                && isNondeterministic(in: $0 + 1..<indexAfterParentheses($0 + 1, in: column))
        }
    }

    func hasNondeterministicDefault(in column: Range<Int>) -> Bool {
        topLevelIndices(column).contains { place in
            guard word(place) == "default" else { return false }
            let end =
                topLevelIndices(place + 1..<column.upperBound).first {
                    Self.defaultTerminators.contains(word($0)) && $0 > place + 1
                }
                ?? column.upperBound
            return isNondeterministic(in: place + 1..<end)
        }
    }

    /// The keywords that end a DEFAULT expression.
    private static let defaultTerminators: Set<String> = [
        "comment", "references", "after", "first", "check", "not", "null", "on", "collate", "auto_increment", "primary",
        "unique", "key", "invisible", "compressed", "with", "without", "column_format", "storage", "as", "generated",
        "constraint",
    ]
}

/// What a connection remembers of its earlier statements. The raw values are part of the forwarding protocol.
package struct EarlierCounts: OptionSet, Hashable, Sendable {
    package let rawValue: UInt8
    package init(rawValue: UInt8) { self.rawValue = rawValue }

    package static let foundRows: EarlierCounts = EarlierCounts(rawValue: 1)
    package static let rowCount: EarlierCounts = EarlierCounts(rawValue: 2)
    /// The warnings and errors, and their numbers.
    package static let conditions: EarlierCounts = EarlierCounts(rawValue: 4)
    package static let all: EarlierCounts = [.foundRows, .rowCount, .conditions]

    package var members: [EarlierCounts] { [.foundRows, .rowCount, .conditions].filter(contains) }
}

/// The statements of a request or a routine that still see the caller's count. They end with the first statement that replaces it.
///
/// The order of the text decides, so a statement in a branch counts as having run. Otherwise a routine that queries in one of several
/// branches, and then reads `FOUND_ROWS()`, would be refused although it never reads its caller's.
package struct ProgramOpening {
    private static let queryWords: Set<String> = ["select", "show", "call", "execute", "open"]
    private static let statementWords: Set<String> = queryWords.union([
        "insert", "replace", "update", "delete", "truncate", "create", "alter", "drop", "commit", "rollback", "signal",
    ])
    private static let functionWords: Set<String> = ["insert", "replace", "truncate"]

    package private(set) var readsCount: Bool = false
    /// The lowercase identifiers, which include those of the routines that inherit the count.
    package private(set) var names: Set<String> = []

    /// Returns nil if the text cannot be tokenized.
    package init?(_ sql: [UInt8], isRequest: Bool = false, for count: EarlierCounts, mode: LexicalMode) {
        guard var tokens = TokenBuffer(sql, mode: mode) else { return nil }
        if isRequest { tokens.removeDefinitions() }
        self.init(tokens, for: count)
    }

    init(_ tokens: TokenBuffer, for count: EarlierCounts) {
        let replacingWords: Set<String> = count == .foundRows ? Self.queryWords : Self.statementWords
        var (index, isOpen, isReplacing, isCursor): (Int, Bool, Bool, Bool) = (0, true, false, false)
        while index < tokens.indices.count {
            defer { index += 1 }
            let word: String = tokens.word(index)
            if tokens.isCharacter(index, ";") { (isOpen, isReplacing, isCursor) = (isOpen && !isReplacing, false, false) }
            // A package's body has several routines.
            if word == "procedure" || word == "function" { isOpen = true }
            guard isOpen else { continue }
            if tokens.hasWords("handler", "for", at: index) { index = Self.lastIndex(ofHandlerAt: index, tokens) }
            if word == "cursor" { isCursor = true }
            if replacingWords.contains(word), !isCursor, !(Self.functionWords.contains(word) && tokens.isCharacter(index + 1, "(")) {
                isReplacing = true
            }
            if Self.counts(readAt: index, tokens).contains(count) { readsCount = true }
            if tokens.elements[index].isName { names.insert(tokens.name(index)) }
        }
    }

    static func counts(readAt index: Int, _ tokens: TokenBuffer) -> EarlierCounts {
        if tokens.isCall(index, of: "found_rows") { return .foundRows }
        if tokens.isCall(index, of: "row_count") { return .rowCount }
        let end: () -> Int = { tokens.indices[index...].first { tokens.isCharacter($0, ";") } ?? tokens.indices.count }
        if tokens.hasWords("get", "diagnostics", at: index) || tokens.hasWords("get", "current", "diagnostics", at: index) {
            return (index..<end()).contains { tokens.word($0) == "row_count" } ? [.rowCount, .conditions] : .conditions
        }
        let last: Int = ["session", "local"].contains(tokens.name(index + 1)) ? index + 3 : index + 1
        let isCounter: Bool = tokens.elements[index].kind == .systemVariable && ["warning_count", "error_count"].contains(tokens.name(last))
        return isCounter || tokens.word(index) == "show" && ["warnings", "errors", "count"].contains(tokens.word(index + 1)) ? .conditions : []
    }

    /// A handler runs only after a statement of its own block, so it neither reads nor replaces the caller's count where it stands.
    private static func lastIndex(ofHandlerAt start: Int, _ tokens: TokenBuffer) -> Int {
        var depth: Int = 0
        for index in tokens.indices[start...] {
            if tokens.isCharacter(index, ";"), depth <= 0 { return index - 1 }
            if tokens.word(index) == "begin" || tokens.word(index) == "case" && tokens.word(index - 1) != "end" { depth += 1 }
            if tokens.word(index) == "end", !["if", "loop", "while", "repeat", "for"].contains(tokens.word(index + 1)) { depth -= 1 }
        }
        return tokens.indices.count - 1
    }
}

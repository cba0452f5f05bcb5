/// A connection keeps these counts of its earlier statements. The raw values are part of the forwarding protocol.
@usableFromInline package struct EarlierCounts: OptionSet, Hashable, Sendable {
    @usableFromInline package let rawValue: UInt8
    @inlinable package init(rawValue: UInt8) { self.rawValue = rawValue }

    package static let foundRows: EarlierCounts = EarlierCounts(rawValue: 1)
    package static let rowCount: EarlierCounts = EarlierCounts(rawValue: 2)
    /// The warnings and errors, and their numbers.
    package static let conditions: EarlierCounts = EarlierCounts(rawValue: 4)
    package static let all: EarlierCounts = [.foundRows, .rowCount, .conditions]

    package var members: [EarlierCounts] { [.foundRows, .rowCount, .conditions].filter(contains) }
}

/// The statements of a request or a routine that still see the caller's count. They end with the first statement that
/// replaces it.
///
/// The order of the text decides, so a statement in a branch counts as having run. Otherwise a routine that queries in
/// one of several branches, and then reads `FOUND_ROWS()`, would be refused although it never reads its caller's.
package struct ProgramOpening {
    private static let queryWords: Set<String> = [
        "select", "union", "sql_calc_found_rows", "show", "call", "execute", "open",
    ]
    /// A statement replaces the conditions only if it uses a table.
    private static let tableWords: Set<String> = [
        "from", "call", "execute", "open", "insert", "replace", "update", "delete", "truncate", "create", "alter",
        "drop", "signal", "analyze", "optimize", "repair",
    ]
    private static let statementWords: Set<String> = queryWords.union(tableWords).union([
        "commit", "rollback", "transaction", "savepoint",
    ])
    private static let functionWords: Set<String> = ["insert", "replace", "truncate"]

    package private(set) var readsCount: Bool = false
    package private(set) var runsDynamicSQL: Bool = false
    /// The lowercase names that may be those of called routines, which inherit the count.
    package private(set) var calledNames: Set<String> = []

    /// Returns nil if the text cannot be tokenized.
    package init?(
        _ sql: [UInt8],
        isRequest: Bool = false,
        isTrigger: Bool = false,
        for count: EarlierCounts,
        mode: LexicalMode
    ) {
        guard var tokens = TokenBuffer(sql, mode: mode) else { return nil }
        if isRequest { tokens.removeDefinitions() }
        self.init(tokens, isTrigger: isTrigger, for: count, mode: mode)
    }

    init(_ tokens: TokenBuffer, isTrigger: Bool = false, for count: EarlierCounts, mode: LexicalMode) {
        var replacingWords: Set<String> =
            count == .foundRows ? Self.queryWords : count == .rowCount ? Self.statementWords : Self.tableWords
        // In a trigger, the server does not count the rows of INSERT … VALUES.
        if isTrigger, count == .rowCount { replacingWords.subtract(["insert", "replace"]) }
        var isOpen: Bool = true
        var isReplacing: Bool = false
        var isCursor: Bool = false
        var handlerEnd: Int = 0
        for index in tokens.indices {
            let word: String = tokens.word(index)
            // A package's body has several routines. One of them may read the conditions of another, which calls it
            // from a handler.
            if word == "procedure" || word == "function", count != .conditions { isOpen = true }
            guard isOpen else { continue }
            if tokens.hasWords("handler", "for", at: index), index >= handlerEnd {
                handlerEnd = Self.end(ofHandlerAt: index, tokens)
            }
            if tokens.hasWords("exception", "when", at: index), count != .foundRows { isOpen = false }
            // A handler runs after a statement of its own block, which has replaced every count but that of found rows.
            if index >= handlerEnd || count == .foundRows { recordUse(at: index, of: count, tokens, mode) }
            guard index >= handlerEnd else { continue }
            if tokens.isCharacter(index, ";") {
                isOpen = !isReplacing
                isReplacing = false
                isCursor = false
            }
            if word == "cursor" { isCursor = true }
            let isFunction: Bool = Self.functionWords.contains(word) && tokens.isCharacter(index + 1, "(")
            let isSubquery: Bool = word == "select" && index > 0 && tokens.isCharacter(index - 1, "(")
            if replacingWords.contains(word), !isCursor, !isFunction, !isSubquery { isReplacing = true }
        }
    }

    private mutating func recordUse(at index: Int, of count: EarlierCounts, _ tokens: TokenBuffer, _ mode: LexicalMode)
    {
        if Self.counts(readAt: index, tokens).contains(count) { readsCount = true }
        if tokens.word(index) == "execute" { runsDynamicSQL = true }
        // CALL and Oracle mode need no parentheses, and a package's name stands before a dot.
        let followsCall: Bool = tokens.word(index - 1) == "call" || tokens.word(index - 3) == "call"
        let mayBeCalled: Bool =
            followsCall || mode.isOracleMode || tokens.isCharacter(index + 1, "(") || tokens.isCharacter(index + 1, ".")
        if mayBeCalled, tokens.elements[index].isName { calledNames.insert(tokens.name(index)) }
    }

    static func counts(readAt index: Int, _ tokens: TokenBuffer) -> EarlierCounts {
        // The server accepts these two names in quotes too.
        if tokens.isCharacter(index + 1, "("), index == 0 || !tokens.isCharacter(index - 1, ".") {
            if tokens.name(index) == "found_rows" { return .foundRows }
            if tokens.name(index) == "row_count" { return .rowCount }
        }
        if tokens.word(index) == "sql", tokens.isCharacter(index + 1, "%"), tokens.word(index + 2) == "rowcount" {
            return .rowCount
        }
        if tokens.hasWords("get", "diagnostics", at: index)
            || tokens.hasWords("get", "current", "diagnostics", at: index)
        {
            let rest: Range<Int> = tokens.indices[index...].prefix { !tokens.isCharacter($0, ";") }
            return rest.contains { tokens.word($0) == "row_count" } ? [.rowCount, .conditions] : .conditions
        }
        let last: Int = ["session", "local"].contains(tokens.name(index + 1)) ? index + 3 : index + 1
        let isCounter: Bool =
            tokens.elements[index].kind == .systemVariable
            && ["warning_count", "error_count"].contains(tokens.name(last))
        return isCounter
            || tokens.word(index) == "show" && ["warnings", "errors", "count"].contains(tokens.word(index + 1))
            ? .conditions : []
    }

    /// Returns the index of the semicolon after a handler. IF may be a function, so an IF statement is recognized by
    /// its THEN.
    private static func end(ofHandlerAt start: Int, _ tokens: TokenBuffer) -> Int {
        var depth: Int = 0
        for index in tokens.indices[start...] {
            if tokens.isCharacter(index, ";"), depth <= 0 { return index }
            switch tokens.word(index) {
            case "begin", "then": depth += 1
            case "case" where tokens.word(index - 1) != "end": depth += 1
            case "when", "elseif", "elsif": depth -= 1
            case "end" where !["loop", "while", "repeat", "for"].contains(tokens.word(index + 1)): depth -= 1
            default: break
            }
        }
        return tokens.indices.count
    }
}

import ClusterModel

/// Replaces the functions and tables that would describe a database connection by expressions that describe the
/// client's session.
package struct SessionFunctions {
    /// A statement that names one of these columns compares `CONNECTION_ID()` with the database's own IDs.
    private static let threadIDColumns: Set<String> = ["trx_mysql_thread_id", "processlist_id", "thread_id"]
    private static let selectListEnds: Set<String> = [
        "from", "into", "where", "group", "having", "order", "limit", "union", "except", "intersect", "for", "lock",
        "window",
    ]
    private static let wordsAfterTable: Set<String> = selectListEnds.union([
        "join", "inner", "cross", "left", "right", "natural", "straight_join", "on", "using",
    ])
    private static let aliasBytesMax = 255

    package var sessionID: UInt32?
    /// The database connection's own ID, if the function would return another.
    package var threadID: UInt32?
    /// The session IDs by database connection ID, for the connections that may hold named locks.
    package var lockHolders: [UInt: UInt32]?
    /// The values of `ROW_COUNT()`, `FOUND_ROWS()`, `@@warning_count` and `@@error_count`, by their lowercase names.
    package var counts: [String: Int64] = [:]
    /// A table expression with the columns of `information_schema.PROCESSLIST`.
    package var processList: String?

    package init() {}

    /// Returns the lowercase identifiers in the text, or nil if it cannot be tokenized.
    package static func identifiers(in sql: [UInt8], mode: LexicalMode) -> Set<String>? {
        TokenBuffer(sql, mode: mode).map { tokens in Set(tokens.indices.map(tokens.name)) }
    }

    package static func placeholderCount(in sql: [UInt8], mode: LexicalMode) -> Int {
        TokenBuffer(sql, mode: mode)?.elements.count { $0.isCharacter("?") } ?? 0
    }

    /// Returns the lowercase names that a parenthesis follows, which includes every called function.
    package static func calledNames(in sql: [UInt8], mode: LexicalMode) -> Set<String> {
        TokenBuffer(sql, mode: mode).map { tokens in
            Set(tokens.indices.filter { tokens.isCharacter($0 + 1, "(") }.map(tokens.name))
        } ?? []
    }

    /// Returns `calledNames`, and the databases and packages that qualify them.
    package static func qualifiedCalls(in sql: [UInt8], mode: LexicalMode) -> Set<String> {
        guard let tokens = TokenBuffer(sql, mode: mode) else { return [] }
        let calls: [Int] = tokens.indices.filter {
            tokens.isCharacter($0 + 1, "(") || tokens.isCharacter($0 + 1, ".") && tokens.isCharacter($0 + 3, "(")
        }
        return Set(calls.map(tokens.name))
    }

    /// A `FROM` in parentheses does not count, because it may belong to a function such as `TRIM()`.
    package static func namesTable(_ sql: [UInt8]) -> Bool {
        guard let tokens = TokenBuffer(sql, mode: .standard), tokens.word(0) != "unlock" else { return false }
        return tokens.topLevelIndices(tokens.indices).contains {
            tokens.word($0) == "table" || tokens.word($0) == "from" && tokens.word($0 + 1) != "dual"
        }
    }

    /// Returns nil if the text needs no change.
    package func substituting(in sql: [UInt8], _ kind: Classification, mode: LexicalMode) -> [UInt8]? {
        guard !kind.isKill, let tokens = TokenBuffer(sql, mode: mode) else { return nil }
        // A definition must keep the functions, which later statements evaluate.
        let isDDL: Bool = kind.classes.contains(.tableDefinition)
        let definition: Int? =
            isDDL ? tokens.indices.first { ["create", "alter", "execute", "prepare"].contains(tokens.word($0)) } : nil
        let editable: Range<Int> = 0..<(definition ?? tokens.indices.count)
        if let query = showProcessList(tokens) { return Array(query.utf8) }
        var functions = self
        if tokens.indices.contains(where: { Self.threadIDColumns.contains(tokens.name($0)) }) {
            functions.sessionID = threadID
        }
        var edits = tokens.firstStatement.clamped(to: editable).flatMap { functions.edits(at: $0, tokens) }
        // A later statement of the text reads the counts of its own predecessor.
        functions.counts = [:]
        edits += editable.dropFirst(tokens.firstStatement.count).flatMap { functions.edits(at: $0, tokens) }
        guard !edits.isEmpty else { return nil }
        edits += Self.aliases(sql, tokens, changedOffsets: edits.map(\.range.lowerBound))
        if processList != nil { edits += Self.processListAliases(tokens) }
        var result = sql
        for (_, edit) in edits.enumerated().sorted(by: { ($0.1.range.lowerBound, $0.0) > ($1.1.range.lowerBound, $1.0) }
        ) {
            result.replaceSubrange(edit.range, with: edit.text)
        }
        return result
    }

    private struct Edit {
        let range: Range<Int>
        let text: [UInt8]

        init(_ range: Range<Int>, _ text: some Sequence<UInt8>) {
            self.range = range
            self.text = Array(text)
        }
    }

    private func edits(at index: Int, _ tokens: TokenBuffer) -> [Edit] {
        let word = tokens.name(index)
        if tokens.isCall(index, of: word), tokens.isCharacter(index + 2, ")") {
            let call = tokens.nameOffset(index)..<tokens.elements[index + 2].endOffset
            if word == "connection_id", let sessionID { return [Edit(call, "CAST(\(sessionID) AS UNSIGNED)".utf8)] }
            if word.hasPrefix("row_") || word.hasPrefix("found_"), let count = counts[word] {
                return [Edit(call, "CAST(\(count) AS SIGNED)".utf8)]
            }
        }
        if tokens.isCall(index, of: "is_used_lock"), let lockHolders {
            let start = tokens.nameOffset(index)
            let end = tokens.elements[tokens.indexAfterParentheses(index + 1, in: tokens.indices) - 1].endOffset
            let cases = lockHolders.sorted { $0.key < $1.key }.map { " WHEN \($0.key) THEN \($0.value)" }.joined()
            // The argument may be a parameter, so it must occur once. A holder that is no client's session is reported
            // as 1.
            return [
                Edit(start..<start, "(CASE IFNULL(".utf8),
                Edit(end..<end, ",0) WHEN 0 THEN NULL\(cases) ELSE 1 END)".utf8),
            ]
        }
        if tokens.elements[index].kind == .systemVariable {
            let last = ["session", "local"].contains(tokens.name(index + 1)) ? index + 3 : index + 1
            guard tokens.name(last).hasSuffix("_count"), let count = counts[tokens.name(last)] else { return [] }
            return [
                Edit(
                    tokens.nameOffset(index + 1) - "@@".utf8.count..<tokens.elements[last].endOffset,
                    " CAST(\(count) AS SIGNED)".utf8
                )
            ]
        }
        guard let processList, tokens.name(index) == "information_schema", tokens.isCharacter(index + 1, "."),
            tokens.name(index + 2) == "processlist"
        else { return [] }
        let start = tokens.nameOffset(index)
        let table = tokens.elements[index + 2]
        // A column that is qualified by the table loses the database's name.
        if tokens.isCharacter(index + 3, ".") { return [Edit(start..<tokens.nameOffset(index + 2), [])] }
        let hasAlias = !tokens.name(index + 3).isEmpty && !Self.wordsAfterTable.contains(tokens.word(index + 3))
        return [
            Edit(
                start..<table.endOffset,
                Array(processList.utf8) + (hasAlias ? [] : [UInt8(ascii: " ")] + table.content)
            )
        ]
    }

    private func showProcessList(_ tokens: TokenBuffer) -> String? {
        let isFull = tokens.word(1) == "full"
        guard let processList, tokens.word(0) == "show", tokens.indices.count == (isFull ? 3 : 2),
            tokens.word(isFull ? 2 : 1) == "processlist"
        else {
            return nil
        }
        return """
            SELECT ID AS Id, USER AS `User`, HOST AS `Host`, DB AS db, COMMAND AS Command, TIME AS `Time`, STATE AS \
            State, \(isFull ? "INFO" : "LEFT(INFO, 100)") AS Info, PROGRESS AS Progress FROM \(processList) AS p LIMIT \
            \(UInt32.max)
            """
    }

    private static func selectItems(_ tokens: TokenBuffer) -> [Range<Int>] {
        guard tokens.word(0) == "select" else { return [] }
        var first = 1
        while ["all", "distinct", "high_priority", "straight_join"].contains(tokens.word(first))
            || tokens.word(first).hasPrefix("sql_")
        {
            first += 1
        }
        let clauses = tokens.topLevelIndices(first..<tokens.indices.count)
        let end =
            clauses.first { selectListEnds.contains(tokens.word($0)) || tokens.isCharacter($0, ";") }
            ?? tokens.indices.count
        return tokens.splitAtCommas(in: first..<end)
    }

    /// The server names a table's column as the query spells it, but that of a derived table as the definition does.
    private static func processListAliases(_ tokens: TokenBuffer) -> [Edit] {
        selectItems(tokens).compactMap { item in
            guard let last = item.last, ProcessListColumns.lowercaseNames.contains(tokens.name(last)) else {
                return nil
            }
            let isColumn: Bool = item.enumerated().allSatisfy { place, index in
                place.isMultiple(of: 2) ? tokens.elements[index].isName : tokens.isCharacter(index, ".")
            }
            guard isColumn else { return nil }
            let column: TokenBuffer.BufferedToken = tokens.elements[last]
            let alias: String = Quoting.identifier(String(decoding: column.content, as: UTF8.self))
            return Edit(column.endOffset..<column.endOffset, " AS \(alias)".utf8)
        }
    }

    /// The server names a result column after its expression, so a changed expression gets its original text as an
    /// alias.
    private static func aliases(_ sql: [UInt8], _ tokens: TokenBuffer, changedOffsets: [Int]) -> [Edit] {
        selectItems(tokens).compactMap { item in
            let last = item.upperBound - 1
            let range = tokens.elements[item.lowerBound - 1].endOffset..<tokens.elements[item.upperBound - 1].endOffset
            // Any other last token could be an alias already.
            let lacksAlias =
                tokens.isCharacter(last, ")") || tokens.elements[last].kind == .number
                || ["null", "true", "false"].contains(tokens.word(last))
                || tokens.elements[last - 1].kind == .systemVariable
            guard lacksAlias, changedOffsets.contains(where: range.contains) else { return nil }
            let text = sql[range].drop(while: isWhitespace)
            guard text.count <= aliasBytesMax, text.allSatisfy({ $0 < 0x80 && $0 != 0 }) else { return nil }
            return Edit(
                range.upperBound..<range.upperBound,
                " AS \(Quoting.identifier(String(decoding: text, as: UTF8.self)))".utf8
            )
        }
    }
}

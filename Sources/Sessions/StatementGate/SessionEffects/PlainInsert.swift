import ByteCoding

/// An INSERT that adds each row of its own text or fails, so that the AUTO_INCREMENT values cannot change which rows it
/// touches.
///
/// The text does not show whether the table has a trigger or is a view, or whether a called name is a stored function.
package struct PlainInsert {
    /// These words begin an upsert, or a query, which may call a function through a view.
    private static let otherFormWords: Set<String> = ["duplicate", "select", "with", "table"]

    package let database: [UInt8]?
    package let table: [UInt8]
    /// The names that a parenthesis follows, apart from the table's.
    package let calledNames: Set<[UInt8]>
    private let tokens: TokenBuffer
    /// The tokens behind the table's name.
    private let rest: Range<Int>

    /// Returns nil for any other statement.
    package init?(_ sql: [UInt8], _ kind: Classification, mode: LexicalMode) {
        // The server may skip a version comment. In Oracle mode, a call needs no parenthesis.
        guard kind.rowChange == .insert, !kind.sessionFacts.contains(.setsLastInsertID), !mode.isOracleMode,
            !sql.contains(text: "/*!"), !sql.contains(text: "/*M!"),
            let tokens = TokenBuffer(sql, mode: mode), tokens.word(0) == "insert"
        else { return nil }
        var index = ["low_priority", "high_priority"].contains(tokens.word(1)) ? 2 : 1
        if tokens.word(index) == "into" { index += 1 }
        guard !["ignore", "delayed"].contains(tokens.word(index)), let target = tokens.tableName(at: index) else {
            return nil
        }
        let rest = target.next..<tokens.indices.count
        let calls = rest.filter { tokens.elements[$0].isName && tokens.isCharacter($0 + 1, "(") }
        guard !rest.contains(where: { Self.otherFormWords.contains(tokens.word($0)) }),
            !calls.contains(where: { tokens.isCharacter($0 - 1, ".") })
        else { return nil }
        database = target.database
        table = target.table
        calledNames = Set(calls.map { tokens.elements[$0].content })
        self.tokens = tokens
        self.rest = rest
    }

    /// Returns false if the text shows that every row generates the column's value, or that none does. An explicit
    /// value moves later generated ones.
    ///
    /// - Parameter isFirst: whether it is the table's first column. Invisible columns hide the place of any other in a
    ///   row without a list of names.
    package func mayMixExplicitValues(inColumn name: String, isFirst: Bool) -> Bool {
        guard let keyword = tokens.topLevelIndices(rest).first, ["values", "value"].contains(tokens.word(keyword))
        else { return true }
        let listed: [Range<Int>] = items(at: rest.lowerBound) ?? []
        let names: [String] = listed.map { $0.count == 1 ? tokens.name($0.lowerBound) : "" }
        guard (names + [name]).allSatisfy({ !$0.isEmpty && $0 != "_rowid" && $0.allSatisfy(\.isASCII) }) else {
            return true
        }
        let place: Int? = names.isEmpty ? (isFirst ? 0 : nil) : names.firstIndex(of: name.lowercased())
        if !names.isEmpty, place == nil { return false }
        let end: Int = tokens.topLevelIndices(rest).first { tokens.word($0) == "returning" } ?? rest.upperBound
        let areGenerated: Set<Bool?> = Set(
            tokens.splitAtCommas(in: keyword + 1..<end).map { generatesValue(row: $0, at: place) }
        )
        return areGenerated != [true] && areGenerated != [false]
    }

    /// Returns nil if the text does not show it.
    private func generatesValue(row: Range<Int>, at place: Int?) -> Bool? {
        // Anything behind the parentheses, such as UNION, may add rows.
        guard let values = items(at: row.lowerBound),
            tokens.indexAfterParentheses(row.lowerBound, in: row) == row.upperBound
        else { return nil }
        if values.isEmpty { return true }
        guard let place, place < values.count, values[place].count == 1 else { return nil }
        let token: TokenBuffer.BufferedToken = tokens.elements[values[place].lowerBound]
        if token.word == "null" || token.word == "default" { return true }
        guard token.kind == .number, let number = UInt64(String(decoding: token.content, as: UTF8.self)) else {
            return nil
        }
        return number > 0 ? false : nil
    }

    /// Returns the items in the parentheses that open at the index, or nil if none do.
    private func items(at index: Int) -> [Range<Int>]? {
        guard tokens.isCharacter(index, "(") else { return nil }
        return tokens.splitAtCommas(in: index + 1..<max(index + 1, tokens.indexAfterParentheses(index, in: rest) - 1))
    }
}

/// An INSERT that adds each row of its own text or fails, so that the AUTO_INCREMENT values cannot change which rows it touches.
///
/// The text does not show whether the table has a trigger or is a view, or whether a called name is a stored function.
package struct PlainInsert: Equatable {
    /// These words begin an upsert, or a query, which may call a function through a view.
    private static let otherFormWords: Set<String> = ["duplicate", "select", "with", "table"]

    package let database: [UInt8]?
    package let table: [UInt8]
    /// The names that a parenthesis follows, apart from the table's.
    package let calledNames: Set<[UInt8]>

    /// Returns nil for any other statement.
    package init?(_ sql: [UInt8], _ kind: Classification, mode: LexicalMode) {
        // The server may skip a version comment. In Oracle mode, a call needs no parenthesis.
        guard kind.rowChange == .insert, !kind.sessionFacts.contains(.setsLastInsertID), !mode.isOracleMode, !sql.contains(Array("/*!".utf8)),
            !sql.contains(Array("/*M!".utf8)), let tokens = TokenBuffer(sql, mode: mode), tokens.word(0) == "insert"
        else { return nil }
        var index = ["low_priority", "high_priority"].contains(tokens.word(1)) ? 2 : 1
        if tokens.word(index) == "into" { index += 1 }
        guard !["ignore", "delayed"].contains(tokens.word(index)), let target = tokens.tableName(at: index) else { return nil }
        let rest = target.next..<tokens.indices.count
        let calls = rest.filter { tokens.elements[$0].isName && tokens.isCharacter($0 + 1, "(") }
        guard !rest.contains(where: { Self.otherFormWords.contains(tokens.word($0)) }), !calls.contains(where: { tokens.isCharacter($0 - 1, ".") })
        else { return nil }
        database = target.database
        table = target.table
        calledNames = Set(calls.map { tokens.elements[$0].content })
    }
}

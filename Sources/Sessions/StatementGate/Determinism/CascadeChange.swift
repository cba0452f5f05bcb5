/// What a DDL statement adds to the `CascadeGraph`.
package struct CascadeChange: Hashable, Sendable {
    /// A foreign key whose ON DELETE rule changes the statement's table.
    package struct Link: Hashable, Sendable {
        /// Nil for the database of the statement's table.
        package let parentDatabase: [UInt8]?
        package let parent: [UInt8]
        package let rulesDiffer: Bool
    }

    package let links: [Link]
    package let addsVersioning: Bool
    package let addsComputedIndex: Bool
    /// The existing columns of new keys. A key is computed if one of them is virtual.
    package let keyedColumns: [String]
    /// The existing columns that a new unique key covers in full. That key is computed if one of them is long.
    package let uniqueColumns: [String]

    /// Returns nil if the statement cannot add to the graph.
    ///
    /// - Parameter keyed: the columns of the keys that the statement defines.
    init?(_ tokens: TokenBuffer, defining columns: [TableColumn], keyed: Set<String>, addsVersioning: Bool) {
        let unique: Set<String> = Set(tokens.indices.filter { tokens.word($0) == "unique" }.flatMap { Self.uniqueColumns(tokens, after: $0) })
        let isHash: Bool = tokens.indices.contains { tokens.hasWords("using", "hash", at: $0) } && !unique.isEmpty
        links = tokens.indices.filter { tokens.word($0) == "references" }.compactMap { Self.link(tokens, at: $0 + 1) }
        self.addsVersioning = addsVersioning || tokens.isSystemVersioned
        addsComputedIndex =
            isHash
            || columns.contains { column in
                column.isVirtual && (column.isIndexed || keyed.contains(column.name))
                    || column.isLong && (column.isUnique || unique.contains(column.name))
            }
        keyedColumns = keyed.subtracting(columns.map(\.name)).sorted()
        uniqueColumns = unique.intersection(keyedColumns).sorted()
        if links.isEmpty, !self.addsVersioning, !addsComputedIndex, keyedColumns.isEmpty { return nil }
    }

    private static func uniqueColumns(_ tokens: TokenBuffer, after start: Int) -> [String] {
        let rest: Range<Int> = start..<tokens.elements.count
        guard let open = rest.first(where: { tokens.isCharacter($0, "(") || tokens.isCharacter($0, ",") }), tokens.isCharacter(open, "(") else {
            return []
        }
        let parts: [Range<Int>] = tokens.splitAtCommas(in: open + 1..<max(open + 1, tokens.indexAfterParentheses(open, in: rest) - 1))
        return parts.filter { !tokens.isCharacter($0.lowerBound + 1, "(") }.map { tokens.name($0.lowerBound).lowercased() }
    }

    private static func link(_ tokens: TokenBuffer, at start: Int) -> Link? {
        guard let parent = tokens.tableName(at: start) else { return nil }
        var index: Int = parent.next
        if tokens.isCharacter(index, "(") { index = tokens.indexAfterParentheses(index, in: tokens.indices) }
        if tokens.word(index) == "match" { index += 2 }
        // InnoDB treats NO ACTION and SET DEFAULT as RESTRICT.
        var actions: [String: String] = [:]
        while tokens.word(index) == "on" {
            let length: Int = ["set", "no"].contains(tokens.word(index + 2)) ? 2 : 1
            let action: String = tokens.word(index + 1 + length)
            if action == "cascade" || action == "null" { actions[tokens.word(index + 1)] = action }
            index += 2 + length
        }
        return actions["delete"].map { Link(parentDatabase: parent.database, parent: parent.table, rulesDiffer: $0 != actions["update"]) }
    }
}

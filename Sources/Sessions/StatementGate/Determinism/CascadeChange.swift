/// What a DDL statement adds to the `CascadeGraph`.
package struct CascadeChange: Hashable, Sendable {
    /// A foreign key whose ON DELETE rule changes the statement's table.
    package struct Link: Hashable, Sendable {
        /// Nil for the database of the statement's table.
        package let parentDatabase: [UInt8]?
        package let parent: [UInt8]
        package let rulesDiffer: Bool
    }

    /// A unique key, which the server builds on a computed hash if it is too long for a B-tree.
    package struct UniqueKey: Hashable, Sendable {
        /// An upper bound for the parts whose length the statement shows.
        package var knownBytes: Int = 0
        /// The other parts, which are whole columns of the existing table.
        package var columns: [String] = []
    }

    package static let keyBytesMax: Int = 3072
    /// No value of a type without a length is larger.
    package static let scalarBytesMax: Int = 32
    private static let characterBytesMax: Int = 4

    package let links: [Link]
    package let addsVersioning: Bool
    package let addsComputedIndex: Bool
    /// The existing columns of new keys. A key is computed if one of them is virtual.
    package let keyedColumns: [String]
    package let uniqueKeys: [UniqueKey]

    /// Returns nil if the statement cannot add to the graph. An index counts as computed unless it certainly is not.
    ///
    /// - Parameter keyed: the columns of the keys that the statement defines.
    init?(_ tokens: TokenBuffer, defining columns: [TableColumn], keyed: Set<String>, addsVersioning: Bool) {
        links = tokens.indices.filter { tokens.word($0) == "references" }.compactMap { Self.link(tokens, at: $0 + 1) }
        uniqueKeys = tokens.indices.filter { tokens.word($0) == "unique" }.compactMap { Self.uniqueKey(tokens, after: $0, columns) }
        keyedColumns = keyed.subtracting(columns.map(\.name)).sorted()
        self.addsVersioning = addsVersioning || tokens.isSystemVersioned
        // InnoDB's dictionary does not know the indexes of a table that is converted from another engine.
        let isConverted: Bool = tokens.word(0) == "alter" && !links.isEmpty && !tokens.engines(in: tokens.indices).isEmpty
        addsComputedIndex =
            isConverted || uniqueKeys.contains { $0.knownBytes > Self.keyBytesMax }
            || columns.contains { $0.isVirtual && ($0.isIndexed || keyed.contains($0.name)) || $0.isUnique && $0.keyBytes > Self.keyBytesMax }
        if links.isEmpty, !self.addsVersioning, !addsComputedIndex, keyedColumns.isEmpty { return nil }
    }

    /// Returns the most bytes that a key takes for a whole column whose type begins at the index.
    static func keyBytes(_ tokens: TokenBuffer, type index: Int) -> Int {
        let type: String = tokens.word(index)
        if type.hasSuffix("text") || type.hasSuffix("blob") || ["json", "long", "clob"].contains(type) { return keyBytesMax + 1 }
        guard type.contains("char") || type.contains("binary") || ["national", "raw"].contains(type) else { return scalarBytesMax }
        // The name of a type has up to three words, as in NATIONAL CHAR VARYING.
        let length: Int = (index + 1...index + 3).first { tokens.isCharacter($0, "(") }.flatMap { number(tokens, $0 + 1) } ?? 1
        return length * (type.contains("binary") ? 1 : characterBytesMax)
    }

    private static func number(_ tokens: TokenBuffer, _ index: Int) -> Int? {
        tokens.indices.contains(index) ? UInt32(String(decoding: tokens.elements[index].content, as: UTF8.self)).map(Int.init) : nil
    }

    private static func uniqueKey(_ tokens: TokenBuffer, after start: Int, _ defined: [TableColumn]) -> UniqueKey? {
        let rest: Range<Int> = start..<tokens.elements.count
        guard let open = rest.first(where: { tokens.isCharacter($0, "(") || tokens.isCharacter($0, ",") }), tokens.isCharacter(open, "(") else {
            return nil
        }
        let close: Int = tokens.indexAfterParentheses(open, in: rest)
        let end: Int = (close..<rest.upperBound).first { tokens.isCharacter($0, ",") || tokens.isCharacter($0, ")") } ?? rest.upperBound
        let isHash: Bool = (start..<end).contains { tokens.word($0) == "hash" && ["using", "type"].contains(tokens.word($0 - 1)) }
        var key: UniqueKey = UniqueKey(knownBytes: isHash ? keyBytesMax + 1 : 0)
        for part in tokens.splitAtCommas(in: open + 1..<max(open + 1, close - 1)) {
            let name: String = tokens.name(part.lowerBound).lowercased()
            let prefix: Int? = tokens.isCharacter(part.lowerBound + 1, "(") ? number(tokens, part.lowerBound + 2) : nil
            if let bytes = prefix.map({ $0 * characterBytesMax }) ?? defined.first(where: { $0.name == name })?.keyBytes {
                key.knownBytes += bytes
            } else {
                key.columns.append(name)
            }
        }
        return key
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

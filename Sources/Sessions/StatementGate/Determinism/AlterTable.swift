/// The properties of an ALTER TABLE that determine whether it gives the same result on every node.
struct AlterTable {
    private(set) var engines: [String] = []
    private(set) var addsNondeterministicDefault = false
    private(set) var hasNondeterministicColumn = false
    /// Whether existing rows are assigned AUTO_INCREMENT values.
    private(set) var assignsAutoIncrement = false
    /// The name of the existing column that becomes AUTO_INCREMENT, unless another column does so too.
    private(set) var autoIncrementColumn: [UInt8]?
    /// Whether every clause begins with ADD, so that no existing key gets other values.
    private(set) var onlyAdds: Bool = true
    /// Whether it has ORDER BY. The order of rows that sort as equal depends on each node's sort buffer.
    private(set) var sortsRows: Bool = false
    private(set) var movesTablespace = false
    private(set) var addsUniqueKey = false
    private(set) var addsSpatialKey = false
    private(set) var addsVersioning = false
    private(set) var dropsKeyOrColumn = false
    private(set) var droppedKeys: [[UInt8]] = []
    private(set) var columnChanges: [ColumnChange] = []

    init(_ tokens: TokenBuffer, from index: Int) {
        guard index < tokens.elements.count else { return }
        for item in tokens.splitAtCommas(in: index..<tokens.elements.count) { analyzeClause(tokens, item) }
    }

    private mutating func analyzeClause(_ tokens: TokenBuffer, _ item: Range<Int>) {
        var start = item.lowerBound
        // Skip NOWAIT or WAIT n.
        if tokens.word(start) == "nowait" { start += 1 }
        if tokens.word(start) == "wait", start + 1 < item.upperBound, tokens.elements[start + 1].kind == .number {
            start += 2
        }
        if tokens.word(start) != "add" { onlyAdds = false }
        switch tokens.word(start) {
        case "add": analyzeAdd(tokens, start + 1..<max(start + 1, item.upperBound))
        case "modify", "change":
            var name = start + (tokens.word(start + 1) == "column" ? 2 : 1)
            if tokens.hasWords("if", "exists", at: name) { name += 2 }
            analyzeColumn(tokens, name..<max(name, item.upperBound), isNew: false)
            let first = tokens.word(start) == "change" ? name + 1 : name
            guard let column = TableColumn(tokens, first..<max(first, item.upperBound)) else { return }
            columnChanges.append(.define(column, replacing: tokens.name(name).lowercased()))
        case "rename" where tokens.word(start + 1) == "column":
            columnChanges.append(
                .rename(
                    tokens.name(item.upperBound - 3).lowercased(),
                    to: tokens.name(item.upperBound - 1).lowercased()
                )
            )
        case "drop": analyzeDrop(tokens, start + 1..<max(start + 1, item.upperBound))
        case "discard", "import": if tokens.hasTopLevelWord(["tablespace"], in: item) { movesTablespace = true }
        case "order": sortsRows = true
        case "alter", "rename", "convert": break
        default: engines += tokens.engines(in: item)
        }
    }

    private mutating func analyzeAdd(_ tokens: TokenBuffer, _ rest: Range<Int>) {
        var start = rest.lowerBound
        if ["primary", "unique", "constraint", "index", "key", "foreign"].contains(tokens.word(start)) {
            columnChanges += TableColumn.keyColumns(tokens, rest).map(ColumnChange.index)
        }
        switch tokens.word(start) {
        case "system" where tokens.word(start + 1) == "versioning": addsVersioning = true
        case "primary", "unique": addsUniqueKey = true
        case "constraint": if tokens.hasTopLevelWord(["primary", "unique"], in: rest) { addsUniqueKey = true }
        case "spatial": addsSpatialKey = true
        case "index", "key", "fulltext", "foreign", "check", "partition": break
        case "period" where tokens.word(start + 1) == "for": break
        default:
            if tokens.word(start) == "column" { start += 1 }
            if tokens.hasWords("if", "not", "exists", at: start) { start += 3 }
            guard tokens.isCharacter(start, "(") else {
                return analyzeColumn(tokens, start..<max(start, rest.upperBound), isNew: true)
            }
            for column in tokens.splitAtCommas(
                in: start + 1..<max(start + 1, tokens.indexAfterParentheses(start, in: rest) - 1)
            ) {
                analyzeColumn(tokens, column, isNew: true)
            }
        }
    }

    private mutating func analyzeColumn(_ tokens: TokenBuffer, _ column: Range<Int>, isNew: Bool) {
        if tokens.hasNondeterministicExpression(in: column) { hasNondeterministicColumn = true }
        if isNew, let new = TableColumn(tokens, column) { columnChanges.append(.define(new, replacing: nil)) }
        if isNew, tokens.hasNondeterministicDefault(in: column) { addsNondeterministicDefault = true }
        let behindName = min(column.lowerBound + 1, column.upperBound)..<column.upperBound
        if tokens.hasTopLevelWord(["auto_increment", "serial"], in: behindName) {
            autoIncrementColumn = isNew || assignsAutoIncrement ? nil : tokens.elements[column.lowerBound].content
            assignsAutoIncrement = true
        }
        if tokens.hasTopLevelWord(["primary", "unique", "serial", "key"], in: behindName) { addsUniqueKey = true }
    }

    private mutating func analyzeDrop(_ tokens: TokenBuffer, _ rest: Range<Int>) {
        var start = rest.lowerBound
        switch tokens.word(start) {
        case "partition", "foreign", "system", "period", "check": return
        case "primary": droppedKeys.append(Array("PRIMARY".utf8))
        case "index", "key", "constraint", "column": start += 1
        default: break
        }
        dropsKeyOrColumn = true
        if tokens.hasWords("if", "exists", at: start) { start += 2 }
        if start < rest.upperBound, tokens.word(start) != "primary" {
            droppedKeys.append(tokens.elements[start].content)
        }
    }
}

/// Finds the dependencies of DDL on the session, the server and nondeterministic values.
extension StatementParser {
    /// Analyzes the DDL statement by looking ahead to its end, without consuming tokens.
    mutating func analyzeDeterminism(of keyword: Keyword) throws(ClassificationError.Reason) {
        var tokens = TokenBuffer()
        var ahead = self
        while !ahead.isAtStatementEnd {
            tokens.append(ahead.token, ahead.lexer)
            try ahead.advance()
        }
        let onlyReads = keyword == .check || keyword == .checksum
        if !onlyReads, tokens.elements.contains(where: { $0.content.elementsEqual(Self.replicaPositionTable.utf8) }) {
            record(.breaksReplication)
        }
        result.sessionFacts.formUnion(SystemTables.facts(of: keyword, tokens, in: result.database))
        // The script of mariadb-tzinfo-to-sql sorts two tables by their keys, which gives the same result under any
        // setting.
        if keyword == .alter, tokens.word(2).hasPrefix("time_zone_transition"),
            tokens.hasWords("order", "by", "time_zone_id", at: 3)
        {
            return
        }
        switch keyword {
        case .create: analyzeCreate(tokens)
        case .alter: analyzeAlter(tokens)
        case .drop: analyzeDropIndex(tokens)
        case .rename: analyzeRename(tokens)
        case .optimize, .repair: recordDDLKinds(.alter)
        case .analyze: checkAnalyzeTable(tokens)
        default: break
        }
    }

    mutating func recordDDLKinds(_ kinds: DDLKinds) { result.determinism.ddlKinds.formUnion(kinds) }

    private mutating func record(_ obstacle: NondeterminismReason) { result.determinism.addReason(obstacle) }

    private mutating func addTablePrecondition(
        _ table: (database: [UInt8]?, table: [UInt8], next: Int),
        _ question: TablePrecondition.Requirement,
        else otherwise: NondeterminismReason,
        unless exemption: TablePrecondition.OrderExemption? = nil
    ) {
        var look = TablePrecondition(
            database: table.database,
            table: table.table,
            requirement: question,
            exemption: exemption,
            failureReason: otherwise
        )
        look.hasSessionSQLMode = dynamicSQLDepth == 0 && !result.sessionFacts.contains(.setsForStatement)
        mergeDeterminism(Determinism(looks: [look]))
    }

    // MARK: CREATE

    private mutating func analyzeCreate(_ tokens: TokenBuffer) {
        var index = 1
        let replaces = tokens.hasWords("or", "replace", at: index)
        if replaces { index += 2 }
        let isTemporary = tokens.word(index) == "temporary"
        if isTemporary { index += 1 }
        switch tokens.word(index) {
        case "table" where !isTemporary:
            analyzeCreateTable(tokens, from: Self.indexAfterExistenceClause(tokens, index + 1))
        case "sequence" where !isTemporary:
            recordDDLKinds(tokens.engines(in: tokens.indices).isEmpty ? .createWithoutEngine : .createWithEngine)
        case "database" where replaces, "schema" where replaces:
            guard let name = tokens.tableName(at: index + 1)?.table else { return }
            addTablePrecondition((name, [], index), .hasNoReferencedTables, else: .replacesReferencedDatabase)
        default: analyzeCreateNonTable(tokens)
        }
    }

    private mutating func analyzeCreateNonTable(_ tokens: TokenBuffer) {
        guard let object = tokens.indices.first(where: { Self.nonTableObjectWords.contains(tokens.word($0)) }) else {
            return
        }
        switch tokens.word(object) {
        case "index": analyzeCreateIndex(tokens, isSpatial: tokens.word(object - 1) == "spatial")
        case "event":
            recordDDLKinds(.storedProgram)
            analyzeEventSchedule(tokens)
        case "procedure", "function", "trigger", "package":
            recordDDLKinds(.storedProgram)
            if let explicitSQLMode, explicitSQLMode.contains(LossySQLMode.affectingStoredPrograms) {
                recordDDLKinds(.lossySQLMode)
            }
        default: break
        }
    }

    private static let nonTableObjectWords: Set<String> = [
        "index", "event", "view", "procedure", "function", "trigger", "database", "schema", "server", "package",
    ]

    private static func indexAfterExistenceClause(_ tokens: TokenBuffer, _ index: Int) -> Int {
        if tokens.hasWords("if", "not", "exists", at: index) { return index + 3 }
        return tokens.hasWords("if", "exists", at: index) ? index + 2 : index
    }

    private mutating func analyzeCreateTable(_ tokens: TokenBuffer, from index: Int) {
        guard let name = tokens.tableName(at: index) else { return }
        var rest = name.next..<tokens.elements.count
        var elements: [Range<Int>] = []
        if tokens.word(name.next) == "like"
            || tokens.isCharacter(name.next, "(") && tokens.word(name.next + 1) == "like"
        {
            guard let original = tokens.tableName(at: name.next + (tokens.isCharacter(name.next, "(") ? 2 : 1)) else {
                return
            }
            return addTablePrecondition(original, .hasReplicableColumns(after: []), else: .uncheckedStoredColumn)
        }
        if tokens.isCharacter(name.next, "("), !Self.queries.contains(tokens.word(name.next + 1)),
            !tokens.isCharacter(name.next + 1, "(")
        {
            let end = tokens.indexAfterParentheses(name.next, in: rest)
            elements = tokens.splitAtCommas(in: name.next + 1..<max(name.next + 1, end - 1))
            rest = end..<rest.upperBound
        }
        let query =
            tokens.topLevelIndices(rest).first { Self.queries.contains(tokens.word($0)) }
            ?? startOfNestedQuery(tokens, rest)
        let options = rest.lowerBound..<(query ?? rest.upperBound)
        let engines = tokens.engines(in: options)
        if engines.isEmpty, !isInBody, dynamicSQLDepth == 0 {
            result.determinism.engineInsertionOffset = tokens.elements[rest.lowerBound - 1].endOffset
        }
        recordDDLKinds(engines.isEmpty ? .createWithoutEngine : .createWithEngine)
        if query != nil { recordDDLKinds(createFromQueryKinds) }
        if query != nil, tokens.hasTopLevelWord(["ignore"], in: options) { record(.createIgnoreSelect) }
        analyzeTableOptions(tokens, engines)
        if elements.contains(where: { tokens.hasNondeterministicExpression(in: $0) }) {
            record(.nondeterministicColumn)
        }
        analyzeColumns(elements, tokens, query: query.map { $0..<rest.upperBound })
        if tokens.isSystemVersioned, tokens.hasCascade { record(.versionedCascade) }
        let isSpatial = elements.contains { tokens.word($0.lowerBound) == "spatial" }
        if isSpatial, engines.allSatisfy({ $0 == "innodb" }), !elements.contains(where: { hasUniqueKey(tokens, $0) }) {
            record(.spatialWithoutUniqueKey)
        }
    }

    private mutating func analyzeColumns(_ elements: [Range<Int>], _ tokens: TokenBuffer, query: Range<Int>?) {
        let indexed = Set(
            elements.filter { TableColumn(tokens, $0) == nil }.flatMap { TableColumn.keyColumns(tokens, $0) }
        )
        var columns = elements.compactMap { TableColumn(tokens, $0) }
        for index in columns.indices where indexed.contains(columns[index].name) { columns[index].isIndexed = true }
        if let reason = ColumnHazards(columns).reasons.first?.reason { return record(reason) }
        if let query {
            // Any column that the query supplies may be a TIMESTAMP.
            let known = Set(columns.map(\.name))
            let hasStar = query.contains { tokens.isCharacter($0, "*") }
            let candidates = Set((hasStar ? tokens.indices : query).map { tokens.name($0).lowercased() })
            columns += candidates.subtracting(known).subtracting(Self.expressionWords).map {
                TableColumn(timestampNamed: $0)
            }
        }
        if !ColumnHazards(columns).reasons.isEmpty { record(.uncheckedStoredColumn) }
    }

    private static let expressionWords: Set<String> = [
        "", "and", "or", "not", "is", "null", "case", "when", "then", "else", "in", "like", "div", "mod", "as",
    ]

    /// The DDL kinds to record for CREATE TABLE … SELECT. They depend on the sql_mode, under which the server generates
    /// the logged definition.
    private var createFromQueryKinds: DDLKinds {
        guard let explicitSQLMode else { return .createFromQuery }
        return LossySQLMode.affectingTables.isDisjoint(with: explicitSQLMode) ? [] : .lossySQLMode
    }

    /// Finds a parenthesized query after the table options: CREATE TABLE … (SELECT …).
    private func startOfNestedQuery(_ tokens: TokenBuffer, _ rest: Range<Int>) -> Int? {
        rest.first { tokens.isCharacter($0, "(") && Self.queries.contains(tokens.word($0 + 1)) }
    }

    private static let queries: Set<String> = ["select", "values", "with"]

    /// Checks the table options that CREATE and ALTER have in common.
    private mutating func analyzeTableOptions(_ tokens: TokenBuffer, _ engines: [String]) {
        if tokens.hasDirectoryClause { record(.directoryClause) }
        if engines.contains(where: Self.externalEngines.contains) { record(.externalEngine) }
    }

    private static let externalEngines: Set<String> = [
        "connect", "federated", "federatedx", "s3", "spider", "sphinx", "odbc", "cassandra", "oqgraph",
    ]

    /// Whether the table element is or declares a PRIMARY or UNIQUE key.
    private func hasUniqueKey(_ tokens: TokenBuffer, _ element: Range<Int>) -> Bool {
        let first = tokens.word(element.lowerBound)
        if tokens.hasTopLevelWord(["primary", "unique"], in: element) { return true }
        // A column can also declare the key implicitly: `id SERIAL`, `id INT KEY`.
        let isKey = ["key", "index", "fulltext", "spatial", "constraint", "foreign", "check", "period"].contains(first)
        return !isKey
            && tokens.hasTopLevelWord(
                ["serial", "key"],
                in: element.dropFirst().isEmpty ? element : element.lowerBound + 1..<element.upperBound
            )
    }

    // MARK: Indexes, events, statistics

    /// Analyzes CREATE … INDEX … ON table.
    private mutating func analyzeCreateIndex(_ tokens: TokenBuffer, isSpatial: Bool) {
        recordDDLKinds(.alter)
        guard let on = tokens.indices.first(where: { tokens.word($0) == "on" }),
            let table = tokens.tableName(at: on + 1)
        else { return }
        guard isSpatial else {
            let changes: [ColumnChange] = TableColumn.keyColumns(tokens, table.next..<tokens.elements.count).map(
                ColumnChange.index
            )
            return analyzeColumnChanges(changes, table)
        }
        addTablePrecondition(table, .hasUniqueKey(besides: []), else: .spatialWithoutUniqueKey)
    }

    /// Analyzes DROP INDEX name ON table.
    private mutating func analyzeDropIndex(_ tokens: TokenBuffer) {
        guard tokens.word(1) == "index" else { return }
        recordDDLKinds(.alter)
        guard let on = tokens.indices.first(where: { tokens.word($0) == "on" }), on > 2,
            let table = tokens.tableName(at: on + 1)
        else { return }
        addTablePrecondition(
            table,
            .hasUniqueKeyIfSpatial(besides: [tokens.elements[on - 1].content]),
            else: .spatialWithoutUniqueKey
        )
    }

    /// Checks an event's ON SCHEDULE clause, which ends at DO, for nondeterministic expressions.
    private mutating func analyzeEventSchedule(_ tokens: TokenBuffer) {
        guard let schedule = tokens.indices.first(where: { tokens.hasWords("on", "schedule", at: $0) }) else { return }
        let end = tokens.indices.first { $0 > schedule && tokens.word($0) == "do" } ?? tokens.elements.count
        if tokens.isNondeterministic(in: schedule + 2..<max(schedule + 2, end)) { record(.nondeterministicSchedule) }
    }

    /// Checks ANALYZE [LOCAL | NO_WRITE_TO_BINLOG] TABLE … [PERSISTENT FOR …].
    private mutating func checkAnalyzeTable(_ tokens: TokenBuffer) {
        let isLocal = tokens.word(1) == "local" || tokens.word(1) == "no_write_to_binlog"
        guard isLocal || tokens.word(1) == "table" || tokens.word(1) == "tables" else { return }
        recordDDLKinds(.analyze)
        if isLocal, tokens.indices.contains(where: { tokens.hasWords("persistent", "for", at: $0) }) {
            record(.localStatistics)
        }
    }

    /// Analyzes RENAME TABLE a TO b, …
    private mutating func analyzeRename(_ tokens: TokenBuffer) {
        guard tokens.elements.count > 2 else { return }
        for item in tokens.splitAtCommas(in: 2..<tokens.elements.count) {
            guard let table = tokens.tableName(at: Self.indexAfterExistenceClause(tokens, item.lowerBound)) else {
                continue
            }
            addTablePrecondition(table, .isPermanent, else: .renamedTemporaryTable)
        }
    }

    // MARK: ALTER

    private mutating func analyzeAlter(_ tokens: TokenBuffer) {
        guard
            let object = tokens.indices.first(where: {
                ["table", "event", "view", "procedure", "function", "sequence", "database", "schema"].contains(
                    tokens.word($0)
                )
            })
        else { return }
        if tokens.word(object) == "event" {
            recordDDLKinds(.storedProgram)
            return analyzeEventSchedule(tokens)
        }
        guard tokens.word(object) == "table",
            let table = tokens.tableName(at: Self.indexAfterExistenceClause(tokens, object + 1))
        else { return }
        recordDDLKinds(.alter)
        let changes = AlterTable(tokens, from: table.next)
        analyzeTableOptions(tokens, changes.engines)
        if changes.movesTablespace { record(.tablespaceFile) }
        if changes.hasNondeterministicColumn { record(.nondeterministicColumn) }
        analyzeColumnChanges(changes.columnChanges, table)
        analyzeKeyChanges(changes, table)
        analyzeSystemVersioning(changes, tokens, table)
        analyzeRowChanges(changes, table, ignoresErrors: (1..<object).contains { tokens.word($0) == "ignore" })
    }

    /// A check that reads the table's rows is the last to run. So these come after all others, and each implies those
    /// that follow it.
    private mutating func analyzeRowChanges(
        _ changes: AlterTable,
        _ table: (database: [UInt8]?, table: [UInt8], next: Int),
        ignoresErrors: Bool
    ) {
        if changes.addsNondeterministicDefault { addTablePrecondition(table, .isEmpty, else: .nondeterministicDefault) }
        let order: TablePrecondition.Requirement = changes.sortsRows ? .isEmpty : .hasStableRowOrder
        if ignoresErrors, changes.addsUniqueKey || !changes.onlyAdds {
            addTablePrecondition(
                table,
                order,
                else: .unorderedAlterIgnore,
                unless: changes.addsUniqueKey ? nil : .hasNoUniqueKey
            )
        }
        guard changes.assignsAutoIncrement else { return }
        let exemption: TablePrecondition.OrderExemption? = changes.autoIncrementColumn.map { .isNumbered(column: $0) }
        addTablePrecondition(table, order, else: .unorderedAutoIncrement, unless: exemption)
    }

    private mutating func analyzeColumnChanges(
        _ changes: [ColumnChange],
        _ table: (database: [UInt8]?, table: [UInt8], next: Int)
    ) {
        let mayAddHazard = changes.contains { change in
            switch change {
            // An existing expression may use a column whose type changes.
            case .define(let column, let replaced): column.generation != .none || replaced != nil
            case .index: true
            case .rename: false
            }
        }
        guard mayAddHazard else { return }
        let addsTransactionIDs = changes.contains {
            if case .define(let column, nil) = $0 {
                column.generation == .rowStart && !column.isTimestamp
            } else {
                false
            }
        }
        if addsTransactionIDs { return record(.transactionVersioning) }
        addTablePrecondition(table, .hasReplicableColumns(after: changes), else: .uncheckedStoredColumn)
    }

    private mutating func analyzeKeyChanges(
        _ changes: AlterTable,
        _ table: (database: [UInt8]?, table: [UInt8], next: Int)
    ) {
        guard !changes.addsUniqueKey, changes.engines.last.map({ $0 == "innodb" }) ?? true else { return }
        if changes.addsSpatialKey {
            addTablePrecondition(table, .hasUniqueKey(besides: changes.droppedKeys), else: .spatialWithoutUniqueKey)
        } else if changes.dropsKeyOrColumn || !changes.engines.isEmpty {
            addTablePrecondition(
                table,
                .hasUniqueKeyIfSpatial(besides: changes.droppedKeys),
                else: .spatialWithoutUniqueKey
            )
        }
    }

    private mutating func analyzeSystemVersioning(
        _ changes: AlterTable,
        _ tokens: TokenBuffer,
        _ table: (database: [UInt8]?, table: [UInt8], next: Int)
    ) {
        if changes.addsVersioning, tokens.hasCascade { return record(.versionedCascade) }
        if changes.addsVersioning { addTablePrecondition(table, .hasNoCascade, else: .versionedCascade) }
        if tokens.hasCascade { addTablePrecondition(table, .isUnversioned, else: .versionedCascade) }
    }
}

/// Finds the dependencies of DDL on the session, the server and nondeterministic values.
extension StatementParser {
    /// Analyzes the DDL statement by looking ahead to its end, without consuming tokens.
    mutating func noteDeterminism(of keyword: Keyword) throws(ClassificationError.Reason) {
        var tokens = DDLTokens()
        var ahead = self
        while !ahead.atEnd {
            tokens.append(ahead.token, ahead.lexer)
            try ahead.advance()
        }
        if tokens.pieces.contains(where: { $0.content.elementsEqual(Self.positions.utf8) }) { found(.breaksReplication) }
        result.facts.formUnion(SystemTables.facts(of: keyword, tokens, in: result.database))
        switch keyword {
        case .create: noteCreate(tokens)
        case .alter: noteAlter(tokens)
        case .drop: noteDropIndex(tokens)
        case .rename: noteRename(tokens)
        case .optimize, .repair: repeats(.alter)
        case .analyze: noteAnalyze(tokens)
        default: break
        }
    }

    mutating func repeats(_ kinds: DDLKinds) { result.determinism.kinds.formUnion(kinds) }

    private mutating func found(_ obstacle: NondeterminismReason) { result.determinism.found(obstacle) }

    private mutating func look(
        _ table: (database: [UInt8]?, table: [UInt8], next: Int), _ question: TablePrecondition.Question, else otherwise: NondeterminismReason,
        numbered: [UInt8]? = nil
    ) {
        let look = TablePrecondition(database: table.database, table: table.table, question: question, numbered: numbered, otherwise: otherwise)
        mergeDeterminism(Determinism(looks: [look]))
    }

    // MARK: CREATE

    private mutating func noteCreate(_ tokens: DDLTokens) {
        var index = 1
        let replaces = tokens.words("or", "replace", at: index)
        if replaces { index += 2 }
        let isTemporary = tokens.word(index) == "temporary"
        if isTemporary { index += 1 }
        switch tokens.word(index) {
        case "table" where !isTemporary: noteCreateTable(tokens, from: Self.indexAfterExistenceClause(tokens, index + 1))
        case "sequence" where !isTemporary: repeats(tokens.engines(in: tokens.all).isEmpty ? .createWithoutEngine : .createWithEngine)
        case "database" where replaces, "schema" where replaces:
            guard let name = tokens.table(at: index + 1)?.table else { return }
            look((name, [], index), .hasNoReferences, else: .halfReplacedDatabase)
        default: noteCreateOther(tokens)
        }
    }

    private mutating func noteCreateOther(_ tokens: DDLTokens) {
        guard let object = tokens.all.first(where: { Self.objects.contains(tokens.word($0)) }) else { return }
        switch tokens.word(object) {
        case "index": noteIndex(tokens, isSpatial: tokens.word(object - 1) == "spatial")
        case "event":
            repeats(.stored)
            noteSchedule(tokens)
        case "procedure", "function", "trigger", "package":
            repeats(.stored)
            if let givenMode, givenMode.contains(LossySQLMode.affectingStoredPrograms) { repeats(.lossySQLMode) }
        default: break
        }
    }

    private static let objects: Set<String> = [
        "index", "event", "view", "procedure", "function", "trigger", "database", "schema", "server", "package",
    ]

    private static func indexAfterExistenceClause(_ tokens: DDLTokens, _ index: Int) -> Int {
        if tokens.words("if", "not", "exists", at: index) { return index + 3 }
        return tokens.words("if", "exists", at: index) ? index + 2 : index
    }

    private mutating func noteCreateTable(_ tokens: DDLTokens, from index: Int) {
        guard let name = tokens.table(at: index) else { return }
        var rest = name.next..<tokens.pieces.count
        var elements: [Range<Int>] = []
        if tokens.word(name.next) == "like" || tokens.isCharacter(name.next, "(") && tokens.word(name.next + 1) == "like" { return }
        if tokens.isCharacter(name.next, "("), !Self.queries.contains(tokens.word(name.next + 1)), !tokens.isCharacter(name.next + 1, "(") {
            let end = tokens.closing(name.next, in: rest)
            elements = tokens.items(in: name.next + 1..<max(name.next + 1, end - 1))
            rest = end..<rest.upperBound
        }
        let query = tokens.outside(rest).first { Self.queries.contains(tokens.word($0)) } ?? startOfNestedQuery(tokens, rest)
        let options = rest.lowerBound..<(query ?? rest.upperBound)
        let engines = tokens.engines(in: options)
        if engines.isEmpty, !isInBody, depth == 0 { result.determinism.engineInsertionOffset = tokens.pieces[rest.lowerBound - 1].end }
        repeats(engines.isEmpty ? .createWithoutEngine : .createWithEngine)
        if query != nil { repeats(fromQuery) }
        if query != nil, tokens.has(["ignore"], in: options) { found(.ignoringQuery) }
        noteTable(tokens, engines)
        if elements.contains(where: { tokens.hasNondeterministicExpression(in: $0) }) { found(.chanceInGeneratedColumn) }
        if tokens.isVersioned, tokens.hasCascade { found(.versionedCascade) }
        let isSpatial = elements.contains { tokens.word($0.lowerBound) == "spatial" }
        if isSpatial, engines.allSatisfy({ $0 == "innodb" }), !elements.contains(where: { hasUniqueKey(tokens, $0) }) { found(.keylessSpatial) }
    }

    /// The DDL kinds to record for CREATE TABLE … SELECT. They depend on the sql_mode, under which the server generates the logged definition.
    private var fromQuery: DDLKinds {
        guard let givenMode else { return .createFromQuery }
        return LossySQLMode.affectingTables.isDisjoint(with: givenMode) ? [] : .lossySQLMode
    }

    /// Finds a parenthesized query after the table options: CREATE TABLE … (SELECT …).
    private func startOfNestedQuery(_ tokens: DDLTokens, _ rest: Range<Int>) -> Int? {
        rest.first { tokens.isCharacter($0, "(") && Self.queries.contains(tokens.word($0 + 1)) }
    }

    private static let queries: Set<String> = ["select", "values", "with"]

    /// Checks the table options that CREATE and ALTER have in common.
    private mutating func noteTable(_ tokens: DDLTokens, _ engines: [String]) {
        if tokens.namesDirectory { found(.directory) }
        if engines.contains(where: Self.externalEngines.contains) { found(.outsideEngine) }
    }

    private static let externalEngines: Set<String> = [
        "connect", "federated", "federatedx", "s3", "spider", "sphinx", "odbc", "cassandra", "oqgraph",
    ]

    /// Whether the table element is or declares a PRIMARY or UNIQUE key.
    private func hasUniqueKey(_ tokens: DDLTokens, _ element: Range<Int>) -> Bool {
        let first = tokens.word(element.lowerBound)
        if tokens.has(["primary", "unique"], in: element) { return true }
        // A column can also declare the key implicitly: `id SERIAL`, `id INT KEY`.
        let isKey = ["key", "index", "fulltext", "spatial", "constraint", "foreign", "check", "period"].contains(first)
        return !isKey && tokens.has(["serial", "key"], in: element.dropFirst().isEmpty ? element : element.lowerBound + 1..<element.upperBound)
    }

    // MARK: Indexes, events, statistics

    /// Analyzes CREATE … INDEX … ON table.
    private mutating func noteIndex(_ tokens: DDLTokens, isSpatial: Bool) {
        repeats(.alter)
        guard isSpatial, let on = tokens.all.first(where: { tokens.word($0) == "on" }), let table = tokens.table(at: on + 1) else { return }
        look(table, .hasUniqueKey(besides: []), else: .keylessSpatial)
    }

    /// Analyzes DROP INDEX name ON table.
    private mutating func noteDropIndex(_ tokens: DDLTokens) {
        guard tokens.word(1) == "index" else { return }
        repeats(.alter)
        guard let on = tokens.all.first(where: { tokens.word($0) == "on" }), on > 2, let table = tokens.table(at: on + 1) else { return }
        look(table, .hasUniqueKeyIfSpatial(besides: [tokens.pieces[on - 1].content]), else: .keylessSpatial)
    }

    /// Checks an event's ON SCHEDULE clause, which ends at DO, for nondeterministic expressions.
    private mutating func noteSchedule(_ tokens: DDLTokens) {
        guard let schedule = tokens.all.first(where: { tokens.words("on", "schedule", at: $0) }) else { return }
        let end = tokens.all.first { $0 > schedule && tokens.word($0) == "do" } ?? tokens.pieces.count
        if tokens.isNondeterministic(in: schedule + 2..<max(schedule + 2, end)) { found(.chanceInSchedule) }
    }

    /// Checks ANALYZE [LOCAL | NO_WRITE_TO_BINLOG] TABLE … [PERSISTENT FOR …].
    private mutating func noteAnalyze(_ tokens: DDLTokens) {
        let isLocal = tokens.word(1) == "local" || tokens.word(1) == "no_write_to_binlog"
        guard isLocal || tokens.word(1) == "table" || tokens.word(1) == "tables" else { return }
        repeats(.analyze)
        if isLocal, tokens.all.contains(where: { tokens.words("persistent", "for", at: $0) }) { found(.localStatistics) }
    }

    /// Analyzes RENAME TABLE a TO b, …
    private mutating func noteRename(_ tokens: DDLTokens) {
        guard tokens.pieces.count > 2 else { return }
        for item in tokens.items(in: 2..<tokens.pieces.count) {
            guard let table = tokens.table(at: Self.indexAfterExistenceClause(tokens, item.lowerBound)) else { continue }
            look(table, .isPermanent, else: .renamedTemporaryTable)
        }
    }

    // MARK: ALTER

    private mutating func noteAlter(_ tokens: DDLTokens) {
        guard
            let object = tokens.all.first(where: {
                ["table", "event", "view", "procedure", "function", "sequence", "database", "schema"].contains(tokens.word($0))
            })
        else { return }
        if tokens.word(object) == "event" {
            repeats(.stored)
            return noteSchedule(tokens)
        }
        guard tokens.word(object) == "table", let table = tokens.table(at: Self.indexAfterExistenceClause(tokens, object + 1)) else { return }
        repeats(.alter)
        let changes = AlterTable(tokens, from: table.next)
        noteTable(tokens, changes.engines)
        if changes.movesFiles { found(.tablespaceFile) }
        if changes.generatesNondeterministically { found(.chanceInGeneratedColumn) }
        if changes.addsNondeterministicDefault { look(table, .isEmpty, else: .chanceInExistingRows) }
        if changes.numbers { look(table, .hasOrder, else: .rowOrder, numbered: changes.numbered) }
        if (1..<object).contains(where: { tokens.word($0) == "ignore" }) { look(table, .hasOrder, else: .ignoredRows) }
        noteKeys(changes, table)
        noteVersioning(changes, tokens, table)
    }

    private mutating func noteKeys(_ changes: AlterTable, _ table: (database: [UInt8]?, table: [UInt8], next: Int)) {
        guard !changes.addsUniqueKey, changes.engines.last.map({ $0 == "innodb" }) ?? true else { return }
        if changes.addsSpatialKey {
            look(table, .hasUniqueKey(besides: changes.droppedKeys), else: .keylessSpatial)
        } else if changes.dropsKeyOrColumn || !changes.engines.isEmpty {
            look(table, .hasUniqueKeyIfSpatial(besides: changes.droppedKeys), else: .keylessSpatial)
        }
    }

    private mutating func noteVersioning(
        _ changes: AlterTable, _ tokens: DDLTokens, _ table: (database: [UInt8]?, table: [UInt8], next: Int)
    ) {
        if changes.addsVersioning, tokens.hasCascade { return found(.versionedCascade) }
        if changes.addsVersioning { look(table, .hasNoCascade, else: .versionedCascade) }
        if tokens.hasCascade { look(table, .isUnversioned, else: .versionedCascade) }
    }
}

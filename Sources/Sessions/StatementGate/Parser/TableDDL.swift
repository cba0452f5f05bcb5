/// A DDL statement on existing tables: how it takes its locks, and whether its result depends on the node that runs it.
package struct TableDDL: Sendable {
    /// Each node runs the statement on its own rows.
    package enum Outcome: Sendable {
        case sameOnEveryNode
        /// The statement moves or removes whole partitions. Each node decides for itself which partition gets a row of
        /// history.
        case sameUnlessVersioned
        case unknown
    }

    private static let keyWords: Set<String> = [
        "index", "key", "unique", "primary", "fulltext", "spatial", "foreign", "constraint", "check",
    ]
    /// Clauses that begin with one of these words compute no value, and remove no row.
    private static let harmlessClauses: Set<String> = [
        "drop", "rename", "alter", "algorithm", "lock", "force", "comment", "auto_increment", "enable", "disable",
        "order", "row_format", "key_block_size", "engine", "default", "character", "charset", "collate", "convert",
        "stats_persistent", "stats_auto_recalc", "stats_sample_pages",
    ]
    private static let computingWords: Set<String> = ["as", "auto_increment", "serial", "versioning", "period"]

    private let logged: LoggedStatement
    private let tokens: TokenBuffer
    private let hasVersionComment: Bool

    /// Returns nil for any other statement.
    package init?(_ sql: [UInt8], database: String, mode: LexicalMode) {
        logged = LoggedStatement(sql, database: database, mode: mode)
        guard logged.kind == .definition, logged.verb == "truncate" || logged.definedObjects?.type == .table,
            !logged.effect.objects.isEmpty, let tokens = TokenBuffer(sql, mode: mode)
        else { return nil }
        self.tokens = tokens
        hasVersionComment = sql.contains("/*!".utf8) || sql.contains("/*M!".utf8)
    }

    /// The tables that the statement names as its targets.
    package var tables: [LoggedStatement.Object] { logged.effect.objects }

    /// Whether the text is certain to be this one statement, and has no `SET STATEMENT` before it.
    private var isPlain: Bool {
        !hasVersionComment && tokens.word(0) == logged.verb && tokens.firstStatement == tokens.indices
    }

    /// Whether the statement may wait outside the server's queue.
    ///
    /// A swap of tables relies on the place of its RENAME in that queue, and WAIT or NOWAIT states how long the
    /// statement may stay there.
    package var mayWaitAside: Bool {
        let isIndex: Bool = logged.objects.isEmpty && (1...4).contains { tokens.word($0) == "index" }
        let takesExclusiveLock: Bool =
            ["alter", "drop", "truncate"].contains(logged.verb) || logged.verb == "create" && isIndex
        let hasOwnTimeout: Bool = tokens.hasTopLevelWord(["wait", "nowait"], in: tokens.indices)
        // The server can prepare a text with a placeholder, but refuses to run it.
        let hasPlaceholder: Bool = tokens.elements.contains { $0.isCharacter("?") }
        let isListed: Bool =
            takesExclusiveLock && !logged.effect.verbs.contains("rename") && tokens.word(1) != "sequence"
        return isPlain && isListed && !hasOwnTimeout && !hasPlaceholder
    }

    package var outcome: Outcome {
        let clauses: Range<Int> = clausesOfAlterTable
        guard logged.verb == "alter", !clauses.isEmpty else { return .sameOnEveryNode }
        // IGNORE removes duplicates, and keeps the row that the node happens to read first.
        guard !tokens.hasTopLevelWord(["ignore"], in: 0..<clauses.lowerBound) else { return .unknown }
        let partitions: Int? = tokens.topLevelIndices(clauses).first {
            ["partition", "partitioning"].contains(tokens.word($0))
        }
        guard tokens.splitAtCommas(in: clauses.lowerBound..<(partitions ?? clauses.upperBound)).allSatisfy(isHarmless)
        else { return .unknown }
        return partitions == nil ? .sameOnEveryNode : .sameUnlessVersioned
    }

    private var clausesOfAlterTable: Range<Int> {
        guard let table = tokens.topLevelIndices(tokens.indices).first(where: { tokens.word($0) == "table" }) else {
            return 0..<0
        }
        var start: Int = table + (tokens.hasWords("if", "exists", at: table + 1) ? 3 : 1)
        if tokens.isCharacter(start, ".") { start += 1 }
        start = tokens.tableName(at: start)?.next ?? start
        start += ["wait": 2, "nowait": 1][tokens.word(start)] ?? 0
        return min(start, tokens.elements.count)..<tokens.elements.count
    }

    private func isHarmless(_ clause: Range<Int>) -> Bool {
        let first: String = tokens.word(clause.lowerBound)
        let isPartitionVerb: Bool = tokens.word(clause.upperBound).hasPrefix("partition") && clause.count == 1
        guard !isPartitionVerb else { return true }
        guard first == "add" else {
            return Self.harmlessClauses.contains(first) && !clause.contains { tokens.word($0) == "versioning" }
        }
        guard !Self.keyWords.contains(tokens.word(clause.lowerBound + 1)) else { return true }
        // A TIMESTAMP may get an implicit default from a setting of the node.
        return clause.allSatisfy { index in
            let word: String = tokens.word(index)
            return word == "default"
                ? isLiteral(at: index + 1) : word != "timestamp" && !Self.computingWords.contains(word)
        }
    }

    private func isLiteral(at index: Int) -> Bool {
        guard index < tokens.elements.count else { return false }
        guard !tokens.isCharacter(index, "-") else { return isLiteral(at: index + 1) }
        return [.string, .number].contains(tokens.elements[index].kind)
            || ["null", "true", "false"].contains(tokens.word(index))
    }
}

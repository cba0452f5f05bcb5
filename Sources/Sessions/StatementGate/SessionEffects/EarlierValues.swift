/// The values of earlier statements that a text reads. They exist only in the database connection that ran those
/// statements.
package struct EarlierValues: Equatable, Sendable {
    package struct Sequence: Hashable, Sendable {
        package let database: [UInt8]?
        package let name: [UInt8]
    }

    package private(set) var counts: EarlierCounts = []
    /// The sequences whose last value the text reads without having advanced them. It is nil if the text does not name
    /// them.
    package private(set) var sequences: [Sequence]? = []

    package init(_ sql: [UInt8], _ kind: Classification, mode: LexicalMode) {
        guard !kind.sessionFacts.contains(.preparesStatement) || kind.hasCompoundStatement else { return }
        let tokens = TokenBuffer(sql, mode: mode)
        if let known = kind.dynamicReads, let tokens, Self.isExecuteWithPlainArguments(tokens) {
            self = known
            return
        }
        guard var tokens, !kind.sessionFacts.contains(.executesPrepared),
            !tokens.hasWords("execute", "immediate", at: 0)
        else {
            if kind.sessionFacts.contains(.readsDiagnostics) { counts = .all }
            guard kind.sessionFacts.contains(.readsLastSequenceValue) else { return }
            sequences = tokens.flatMap { tokens in
                kind.dynamicSequences.map { $0 + Self.sequencesReadFirst(in: tokens) }
            }
            return
        }
        tokens.removeDefinitions()
        counts = EarlierCounts(
            EarlierCounts.all.members.filter { ProgramOpening(tokens, for: $0, mode: mode).readsCount }
        )
        // Outside a compound statement, every statement replaces the row count.
        if !kind.hasCompoundStatement,
            !tokens.firstStatement.contains(where: { ProgramOpening.counts(readAt: $0, tokens).contains(.rowCount) })
        {
            counts.remove(.rowCount)
        }
        // EXECUTE IMMEDIATE may follow other statements.
        sequences = kind.dynamicSequences.map { $0 + Self.sequencesReadFirst(in: tokens) }
    }

    private static func sequencesReadFirst(in tokens: TokenBuffer) -> [Sequence] {
        var known: Set<Sequence> = []
        return tokens.indices.compactMap { index in
            guard let (sequence, isAdvanced) = sequenceUse(at: index, tokens), known.insert(sequence).inserted,
                !isAdvanced
            else { return nil }
            return sequence
        }
    }

    private static func isExecuteWithPlainArguments(_ tokens: TokenBuffer) -> Bool {
        tokens.word(0) == "execute"
            && tokens.indices.allSatisfy {
                sequenceUse(at: $0, tokens) == nil
                    && !["row_count", "found_rows", "warning_count", "error_count"].contains(tokens.name($0))
            }
    }

    private static func sequenceUse(at index: Int, _ tokens: TokenBuffer) -> (Sequence, isAdvanced: Bool)? {
        let word = tokens.name(index)
        let start: Int
        switch word {
        case "nextval" where tokens.isCharacter(index + 1, "("), "lastval" where tokens.isCharacter(index + 1, "("):
            start = index + 2
        case "next" where tokens.hasWords("value", "for", at: index + 1),
            "previous" where tokens.hasWords("value", "for", at: index + 1):
            start = index + 3
        // Oracle mode has `[database.]sequence.nextval` and `.currval`.
        case "nextval", "currval":
            guard index >= 2, tokens.isCharacter(index - 1, ".") else { return nil }
            let database = index >= 4 && tokens.isCharacter(index - 3, ".") ? tokens.elements[index - 4].content : nil
            return (Sequence(database: database, name: tokens.elements[index - 2].content), word == "nextval")
        default: return nil
        }
        return tokens.tableName(at: start).map {
            (Sequence(database: $0.database, name: $0.table), word.hasPrefix("next"))
        }
    }
}

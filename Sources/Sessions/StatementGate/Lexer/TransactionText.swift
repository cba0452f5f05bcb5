/// The transaction statements in a request of several statements.
package struct TransactionText {
    /// Whether a statement may give a transaction an access mode, an isolation level or an XID.
    package let mayHaveCharacteristics: Bool
    /// Whether the last statement is `BEGIN` or `START TRANSACTION` without options.
    package let endsWithPlainBegin: Bool
    /// Whether the request has nothing but `COMMIT` and such a statement.
    package let isCommitAndBegin: Bool

    package init?(_ sql: [UInt8], mode: LexicalMode) {
        guard let tokens = TokenBuffer(sql, mode: mode), let semicolon = tokens.indices.last(where: { tokens.isCharacter($0, ";") }) else {
            return nil
        }
        mayHaveCharacteristics = tokens.indices.contains { ["only", "write", "isolation", "xa"].contains(tokens.word($0)) }
        let last: [String] = tokens.indices.suffix(from: semicolon + 1).map(tokens.word)
        // The server may skip a version comment.
        endsWithPlainBegin =
            [["begin"], ["begin", "work"], ["start", "transaction"]].contains(last) && !mode.isOracleMode && !sql.contains("/*".utf8)
        isCommitAndBegin = endsWithPlainBegin && [["commit"], ["commit", "work"]].contains(tokens.indices.prefix(upTo: semicolon).map(tokens.word))
    }
}

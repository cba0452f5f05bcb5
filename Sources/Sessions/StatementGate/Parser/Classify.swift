/// Tokenizes a SQL text as MariaDB would and classifies all of its effects.
///
/// Runs in linear time. Version comments are parsed both as executed and as skipped, and the results are merged.
/// - Parameters:
///   - sql: one or more statements, as arbitrary bytes.
///   - mode: the session's lexical mode.
///   - prepared: the session's prepared statements, used to classify EXECUTE.
///   - isSingle: whether a second statement is an error, at which the parser stops.
package func classify(
    _ sql: UnsafeRawBufferPointer,
    mode: LexicalMode,
    prepared: PreparedStatements,
    isSingle: Bool = false
) -> Result<Classification, ClassificationError> {
    do throws(ClassificationError.Reason) {
        return .success(try classifyRequest(sql, mode: mode, prepared: prepared, isSingle: isSingle))
    } catch {
        return .failure(ClassificationError(firstWords: firstWords(of: sql), reason: error))
    }
}

/// The maximum nesting depth of dynamic SQL literals.
let dynamicSQLDepthMax = 2
/// The maximum number of distinct versions in a text's version comments. Each costs one more parsing pass.
private let commentVersionsMax = 8

/// How one parsing pass treats version comments.
struct VersionCommentPass {
    /// The assumed server version. If nil, every version comment is executed.
    let assumedVersion: Int?
    /// The versions in the request's comments that some server may skip. It is nil if no other pass follows, so that
    /// any version will do.
    let commentVersions: [Int]?
}

private func classifyRequest(
    _ sql: UnsafeRawBufferPointer,
    mode: LexicalMode,
    prepared: PreparedStatements,
    isSingle: Bool
) throws(ClassificationError.Reason) -> Classification {
    let named = try ambiguousVersions(in: sql)
    var joined: Classification?
    for assumed in named.isEmpty ? [nil] : [nil, VersionComment.oldestServerVersion] + named.map(Optional.some) {
        let reading = VersionCommentPass(assumedVersion: assumed, commentVersions: named)
        do throws(ClassificationError.Reason) {
            let read = try classifyText(
                sql,
                mode: mode,
                prepared: prepared,
                reading: reading,
                depth: 0,
                isSingle: isSingle
            )
            if let others = joined { joined = try mergePasses(others, read) } else { joined = read }
        } catch {
            // If this server version skips the whole text as a comment, the pass contributes nothing, which is not an
            // error.
            if error != .empty { throw error }
        }
    }
    guard let joined else { throw .empty }
    return joined
}

/// Classifies the text of dynamic SQL for the server version that the enclosing pass assumes.
func classifyDynamic(
    _ text: [UInt8],
    mode: LexicalMode,
    prepared: PreparedStatements,
    reading: VersionCommentPass,
    depth: Int
) throws(ClassificationError.Reason) -> Classification {
    guard depth <= dynamicSQLDepthMax else { throw .tooDeep }
    var outcome: Result<Classification, ClassificationError.Reason> = .failure(.empty)
    text.withUnsafeBytes { bytes in
        do throws(ClassificationError.Reason) {
            if let known = reading.commentVersions, try !ambiguousVersions(in: bytes).allSatisfy(known.contains) {
                throw .versionDependent
            }
            outcome = .success(
                try classifyText(bytes, mode: mode, prepared: prepared, reading: reading, depth: depth, isSingle: false)
            )
        } catch {
            outcome = .failure(error)
        }
    }
    return try outcome.get()
}

private func classifyText(
    _ sql: UnsafeRawBufferPointer,
    mode: LexicalMode,
    prepared: PreparedStatements,
    reading: VersionCommentPass,
    depth: Int,
    isSingle: Bool
) throws(ClassificationError.Reason) -> Classification {
    let lexer = Lexer(sql, mode: mode, assumedVersion: reading.assumedVersion)
    var parser = StatementParser(lexer: lexer, prepared: prepared, reading: reading, depth: depth)
    return try parser.parseText(isSingle: isSingle)
}

private func mergePasses(_ one: Classification, _ other: Classification) throws(ClassificationError.Reason)
    -> Classification
{
    guard one.transactionVerb == other.transactionVerb, one.database == other.database,
        one.preparations == other.preparations
    else {
        throw .versionDependent
    }
    var joined = one
    joined.classes.formUnion(other.classes)
    joined.sessionFacts.formUnion(other.sessionFacts)
    if one.adminScope != other.adminScope { joined.adminScope = nil }
    if one.rowChange != other.rowChange { joined.rowChange = nil }
    joined.dynamicText = one.dynamicText ?? other.dynamicText
    if one.dynamicStatement != other.dynamicStatement { joined.dynamicStatement = nil }
    if one.dynamicSequences != other.dynamicSequences { joined.dynamicSequences = nil }
    joined.determinism.formUnion(other.determinism)
    if one.determinism.engineInsertionOffset != other.determinism.engineInsertionOffset {
        joined.determinism.engineInsertionOffset = nil
    }
    joined.unscopedVariableOffsets += other.unscopedVariableOffsets
    joined.endpointReferences += other.endpointReferences
    joined.readsMetadata = one.readsMetadata || other.readsMetadata
    joined.hasCompoundStatement = one.hasCompoundStatement || other.hasCompoundStatement
    joined.assignments.formUnion(other.assignments)
    joined.globalAssignments = one.globalAssignments.filter(other.globalAssignments.contains)
    joined.rootDefinerRanges += other.rootDefinerRanges
    joined.statementCount = max(one.statementCount, other.statementCount)
    return joined
}

/// Returns the versions of the comments that some server may skip. A match inside a string counts too, which only costs
/// an extra parsing pass.
private func ambiguousVersions(in sql: UnsafeRawBufferPointer) throws(ClassificationError.Reason) -> [Int] {
    var versions: [Int] = []
    var index = 0
    while true {
        index = sql.offset(from: index, of: 0x2F, 0x2F, 0x2F)
        guard index + 2 < sql.count else { break }
        if sql[index + 1] == 0x2A, let comment = VersionComment(in: sql, at: index), comment.isVersionDependent {
            if let version = comment.version, !versions.contains(version) { versions.append(version) }
            guard versions.count <= commentVersionsMax else { throw .versionDependent }
        }
        index += 1
    }
    return versions
}

/// Returns the start of the text for an error message, with whitespace collapsed and unprintable bytes replaced by `?`.
private func firstWords(of sql: UnsafeRawBufferPointer) -> String {
    var words = ""
    var blank = false
    for byte in sql.prefix(4096) where words.utf8.count < 60 {
        if isWhitespace(byte) {
            blank = !words.isEmpty
            continue
        }
        if blank, words.utf8.count < 59 { words.append(" ") }
        blank = false
        words.unicodeScalars.append((0x21...0x7E).contains(byte) ? Unicode.Scalar(byte) : "?")
    }
    return words
}

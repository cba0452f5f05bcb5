/// Classifies a SQL text. It parses each statement's start by MariaDB's grammar, and scans the rest for function calls,
/// variables and the like.
///
/// The parser never guesses: unexpected syntax is an error, so a text is classified only if every statement in it was
/// recognized.
struct StatementParser {
    var lexer: Lexer
    /// The current token, not yet consumed.
    var token = Token()
    let preparedInSession: PreparedStatements
    /// The statements that this text itself prepares.
    var preparedInText = PreparedStatements()
    let versionCommentPass: VersionCommentPass
    /// The number of dynamic SQL literals that enclose this text.
    let dynamicSQLDepth: Int
    /// The number of statements that enclose the current token.
    var nestingDepth = 0
    /// Whether the parser is in a compound statement or stored program, whose statements may run in any order or not at
    /// all.
    var isInBody = false
    /// Whether the text names `mysql.global_priv` or a table in the `ddbnode` database.
    var namesNodeOwnedTable = false
    /// The mode in which the server will parse this text's dynamic SQL, or nil if it is unknown. SET STATEMENT
    /// sql_mode=… changes it.
    var dynamicSQLMode: LexicalMode?
    /// Whether a stored program is being parsed a second time, under the sql_mode of an enclosing SET STATEMENT.
    var isReparsingBody = false
    /// The sql_mode flags that the text itself sets for its statements, or nil if the session's sql_mode applies.
    var explicitSQLMode: [String]?
    /// Whether any dynamic SQL literal was parsed, and whether any contained non-ASCII bytes.
    var dynamicLiteralsSeen = (any: false, foreign: false)
    /// The lowercase names of the local variables in scope.
    var localVariableNames: [[UInt8]] = []
    /// Set for DO and SET, which contain only expressions, so a name before a parenthesis is always a function call.
    var hasOnlyExpressions = false
    /// Whether a dot precedes the token, which makes it part of a qualified name.
    private(set) var isAfterDot = false
    private var columnPositions: ColumnPositions = ColumnPositions()
    var result = Classification()

    static let nestingDepthMax = 32

    init(lexer: Lexer, prepared: PreparedStatements, reading: VersionCommentPass, depth: Int) {
        self.lexer = lexer
        dynamicSQLMode = lexer.mode
        self.preparedInSession = prepared
        self.versionCommentPass = reading
        self.dynamicSQLDepth = depth
    }

    /// Parses the whole text, a sequence of statements separated by semicolons.
    ///
    /// - Parameter isSingle: whether a second statement is an error.
    mutating func parseText(isSingle: Bool) throws(ClassificationError.Reason) -> Classification {
        try advance()
        var lastEnd: Int = 0
        while true {
            while token.isPunctuation(";") { try advance() }
            guard token.kind != .end else { break }
            if isSingle, result.statementCount == 1 { throw .severalStatements }
            result.statementCount += 1
            result.rowChange = result.statementCount == 1 ? Classification.RowChange(verb: token.keyword) : nil
            let office = result.statementCount == 1 ? try adminScopeAtVerb() : nil
            try parseStatement()
            guard isAtStatementEnd else { throw .unexpectedWord }
            lastEnd = token.kind == .end ? lexer.text.count : token.range.lowerBound
            result.adminScope = office.flatMap { result.classes == $0.allowedClasses ? $0 : nil }
        }
        if result.statementCount == 1, dynamicSQLDepth == 0, beginsWithComment(after: lastEnd) {
            result.semicolonBeforeComment = lastEnd
        }
        if result.statementCount == 0 {
            guard lexer.hasPassedComment else { throw .empty }
            // The server treats a text with only comments as a statement that does nothing.
            result.statementCount = 1
            record(.read)
        }
        // In other statements than queries, DO and SET, `name(` may start a column list instead of a call, and
        // `callsFunction` is not needed.
        if !hasOnlyExpressions, !result.classes.isSubset(of: Self.queries) {
            result.sessionFacts.subtract(.callsFunction)
        }
        if namesNodeOwnedTable, !result.classes.isDisjoint(with: Self.modifyingClasses) { record(.breaksReplication) }
        if result.statementCount > 1 {
            result.dynamicText = nil
            try refuseLexicalChange()
        }
        return result
    }

    /// Parses the first statement, and returns the offset of the semicolon after which the server would begin another.
    /// Returns nil if there is none.
    mutating func parseToSeparator() throws(ClassificationError.Reason) -> Int? {
        try advance()
        // The server accepts neither an empty statement, nor one that ends within an executable comment.
        guard !isAtStatementEnd else { return nil }
        try parseStatement()
        return token.isPunctuation(";") && !lexer.insideExecutableComment ? token.range.lowerBound : nil
    }

    /// The rest of the text has no token but semicolons. It may also begin with the end of an executable comment.
    private func beginsWithComment(after offset: Int) -> Bool {
        lexer.text[offset...].first { $0 > UInt8(ascii: " ") && $0 != UInt8(ascii: ";") }.map("#-/".utf8.contains)
            ?? false
    }

    /// Refuses a text that changes sql_mode or the character set, because the server would parse the rest under
    /// different rules.
    private func refuseLexicalChange() throws(ClassificationError.Reason) {
        if result.sessionFacts.contains(.setsSQLMode) { throw .sqlModeInSameText }
        if result.sessionFacts.contains(.setsCharset), lexer.text.contains(where: { $0 >= 0x80 }) {
            throw .charsetInSameText
        }
    }

    // MARK: Consuming tokens

    @inline(__always)
    mutating func advance() throws(ClassificationError.Reason) {
        isAfterDot = token.kind == .punctuation && token.byte == UInt8(ascii: ".")
        token = try lexer.next()
        updateShapeHash()
        if token.isName, token.range.count == Self.internalDatabaseName.count { try detectInternalDatabase() }
    }

    /// Hashes the token with FNV-1a, counting a literal as one byte. Source: http://www.isthe.com/chongo/tech/comp/fnv/
    @inline(__always)
    private mutating func updateShapeHash() {
        var shape = result.shapeHash
        if columnPositions.isPosition(token, in: lexer.text) {
            for byte in lexer.text[token.range] { shape = (shape ^ UInt64(byte)) &* Self.fnvPrime }
        }
        switch token.kind {
        case .string, .number, .end: shape = (shape ^ 1) &* Self.fnvPrime
        case .punctuation, .assign, .systemVariable: shape = (shape ^ UInt64(token.byte)) &* Self.fnvPrime
        case .word, .quotedName, .userVariable:
            for byte in lexer.text[token.range] { shape = (shape ^ UInt64(byte)) &* Self.fnvPrime }
            if token.range.count == Self.grantTable.count {
                detectGrantTable()
                if isTokenNamed("processlist") { result.sessionFacts.formUnion(.listsProcesses) }
            }
            if (15...18).contains(token.range.count) { detectMetadataName() }
            // Hash a separator between consecutive names.
            shape = (shape ^ 2) &* Self.fnvPrime
        }
        result.shapeHash = shape
    }

    /// The table that stores the accounts of all nodes.
    private static let grantTable = Array("global_priv".utf8)

    private func isTokenNamed(_ name: String) -> Bool {
        lexer.text[token.range].lazy.map(lowercased).elementsEqual(name.utf8)
    }

    private mutating func detectGrantTable() {
        if lexer.text[token.range].lazy.map(lowercased).elementsEqual(Self.grantTable) { namesNodeOwnedTable = true }
    }

    /// `updateShapeHash` relies on each of these names being 15 to 18 bytes long.
    private mutating func detectMetadataName() {
        if isTokenNamed("binlog_gtid_pos") { result.sessionFacts.formUnion(.describesBinlog) }
        if isTokenNamed("global_variables") || isTokenNamed("session_variables") || isTokenNamed("system_variables") {
            result.sessionFacts.formUnion(.listsVariables)
        }
        if isTokenNamed("information_schema") || isTokenNamed("gtid_binlog_pos") || isTokenNamed("gtid_binlog_state") {
            result.readsMetadata = true
        }
    }

    /// The database that stores node IDs and epochs.
    static let internalDatabaseName = Array("ddbnode".utf8)

    private mutating func detectInternalDatabase() throws(ClassificationError.Reason) {
        guard lexer.text[token.range].lazy.map(lowercased).elementsEqual(Self.internalDatabaseName) else { return }
        if try peekNextToken().isPunctuation(".") { namesNodeOwnedTable = true }
    }

    private static let modifyingClasses = StatementClasses(
        rawValue: [StatementClass.write, .tableDefinition, .drop].reduce(0) { $0 | 1 << UInt16($1.rawValue) }
    )

    private static let queries: StatementClasses = [StatementClasses(.read), StatementClasses(.lockingRead)]

    private static let fnvPrime: UInt64 = 0x0000_0100_0000_01b3

    func peekNextToken() throws(ClassificationError.Reason) -> Token {
        var ahead = lexer
        return try ahead.next()
    }

    /// Whether the current token is a semicolon or the end of the text.
    var isAtStatementEnd: Bool { token.kind == .end || token.isPunctuation(";") }

    func isAt(_ keyword: Keyword) -> Bool { token.keyword == keyword }

    /// Consumes the current token if it is the keyword.
    mutating func accept(_ keyword: Keyword) throws(ClassificationError.Reason) -> Bool {
        guard isAt(keyword) else { return false }
        try advance()
        return true
    }

    /// Consumes the current token if it is one of the keywords.
    mutating func accept(anyOf keywords: Keyword...) throws(ClassificationError.Reason) -> Bool {
        guard let keyword = token.keyword, keywords.contains(keyword) else { return false }
        try advance()
        return true
    }

    mutating func accept(_ character: Unicode.Scalar) throws(ClassificationError.Reason) -> Bool {
        guard token.isPunctuation(character) else { return false }
        try advance()
        return true
    }

    mutating func expect(_ keyword: Keyword) throws(ClassificationError.Reason) {
        guard try accept(keyword) else { throw .unexpectedWord }
    }

    mutating func expect(_ character: Unicode.Scalar) throws(ClassificationError.Reason) {
        guard try accept(character) else { throw .unexpectedWord }
    }

    func expectStatementEnd() throws(ClassificationError.Reason) {
        guard isAtStatementEnd else { throw .unexpectedWord }
    }

    /// Consumes one identifier and returns it without quotes.
    mutating func parseName() throws(ClassificationError.Reason) -> [UInt8] {
        guard token.isName else { throw .unexpectedWord }
        let spelled = token.kind == .quotedName ? lexer.decoded(token) : Array(lexer.text[token.range])
        try advance()
        return spelled
    }

    /// Consumes an identifier that MariaDB compares by collation. Only ASCII is accepted, because equality is otherwise
    /// uncertain.
    mutating func parseASCIIName() throws(ClassificationError.Reason) -> [UInt8] {
        let spelled = try parseName()
        guard spelled.allSatisfy({ $0 < 0x80 }) else { throw .strayCharacter }
        return spelled
    }

    /// Consumes `name`, `name.name` and so on.
    mutating func parseQualifiedName() throws(ClassificationError.Reason) {
        _ = try parseName()
        while try accept(".") { _ = try parseName() }
    }

    /// Consumes an optional IF EXISTS or IF NOT EXISTS.
    mutating func acceptExistenceClause() throws(ClassificationError.Reason) {
        guard try accept(.if) else { return }
        _ = try accept(.not)
        try expect(.exists)
    }

    // MARK: Recording results

    mutating func record(_ statementClass: StatementClass, _ facts: SessionFacts = []) {
        result.classes.insert(statementClass)
        result.sessionFacts.formUnion(facts)
    }

    /// Records the class and facts, then scans the rest of the statement without following its grammar.
    mutating func recordAndScanRest(_ statementClass: StatementClass, _ facts: SessionFacts = [])
        throws(ClassificationError.Reason)
    {
        record(statementClass, facts)
        try scan()
    }
}

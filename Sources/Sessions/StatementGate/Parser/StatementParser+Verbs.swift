extension StatementParser {
    /// Parses one statement. The caller consumes the terminator.
    mutating func parseStatement() throws(ClassificationError.Reason) {
        if token.isPunctuation("(") { return try recordAndScanRest(.read) }
        if lexer.mode.isOracleMode, try isAssignment() { return try parseOracleAssignment() }
        guard let keyword = token.keyword else { return try parseImplicitCall() }
        switch keyword {
        case .select, .values, .show, .help, .table, .insert, .replace, .update, .delete, .with, .call, .do, .handler,
            .load, .explain, .describe, .desc:
            try parseDataStatement(keyword)
        case .create, .alter:
            let advanced = result.sessionFacts.contains(.advancesSequence)
            try parseDDL(keyword)
            // Defining a column default does not advance the sequence.
            if !advanced { result.sessionFacts.remove(.advancesSequence) }
        case .drop, .rename, .truncate, .optimize, .repair, .analyze, .check, .checksum:
            try parseDDL(keyword)
        case .begin, .start, .commit, .rollback, .savepoint, .release, .xa:
            try parseTransactionStatement(keyword)
        case .set, .use, .prepare, .execute, .deallocate, .lock, .unlock, .signal, .resignal, .get:
            try parseSessionStatement(keyword)
        case .grant, .revoke, .flush, .kill, .cache, .backup, .reset, .change, .stop, .purge, .binlog, .install,
            .uninstall, .shutdown:
            try parseAdminStatement(keyword)
        case .if, .case, .loop, .while, .repeat, .for:
            try parseCompoundStatement()
        case .declare where lexer.mode.isOracleMode:
            try parseCompoundStatement()
        case .delimiter:
            throw .delimiter
        default:
            try parseImplicitCall()
        }
    }

    private mutating func parseDataStatement(_ keyword: Keyword) throws(ClassificationError.Reason) {
        switch keyword {
        case .show: try parseShow()
        case .help: try recordAndScanRest(.read)
        case .with: try parseWithClause()
        case .call:
            recordDDLKinds(.callOrDynamicSQL)
            try recordAndScanRest(.write, .callsRoutine)
        case .handler: try parseHandler()
        case .load: try parseLoad()
        case .explain, .describe, .desc:
            result.readsMetadata = true
            try parseExplain()
        case .do:
            hasOnlyExpressions = true
            try recordAndScanRest(.write)
        case .insert, .replace, .update, .delete:
            try detectNodeLocalTables()
            try recordAndScanRest(.write)
        default: try recordAndScanRest(.read)
        }
    }

    private mutating func parseShow() throws(ClassificationError.Reason) {
        try advance()
        result.readsMetadata = true
        if try accept(.count) { try scanParentheses() }
        _ = try accept(anyOf: .global, .session, .local)
        if isAt(.variables) { result.sessionFacts.formUnion(.listsVariables) }
        if isAt(.master) || isAt(.binlog) || isAt(.binary) { result.sessionFacts.formUnion(.describesBinlog) }
        try recordAndScanRest(.read, isAt(.warnings) || isAt(.errors) ? .readsDiagnostics : [])
    }

    /// Parses WITH [RECURSIVE] name [(columns)] AS (query) [CYCLE columns RESTRICT], … statement.
    private mutating func parseWithClause() throws(ClassificationError.Reason) {
        try advance()
        _ = try accept(.recursive)
        repeat {
            _ = try parseName()
            if token.isPunctuation("(") { try scanParentheses() }
            try expect(.as)
            guard token.isPunctuation("(") else { throw .unexpectedWord }
            try scanParentheses()
            if try accept(.cycle) {
                try scan(to: .restrict)
                try advance()
            }
        } while try accept(",")
        if isAt(.with) { throw .unexpectedWord }
        try parseQuery()
    }

    /// Parses the statement that follows WITH, EXPLAIN or ANALYZE.
    private mutating func parseQuery() throws(ClassificationError.Reason) {
        guard isAtQueryStart else { throw .unexpectedWord }
        try parseStatement()
    }

    private var isAtQueryStart: Bool {
        switch token.keyword {
        case .select, .values, .table, .insert, .replace, .update, .delete, .with: true
        default: token.isPunctuation("(")
        }
    }

    /// Parses EXPLAIN statement, EXPLAIN FOR CONNECTION id, or DESCRIBE table [column].
    private mutating func parseExplain() throws(ClassificationError.Reason) {
        try advance()
        if isAt(.for) { return try recordAndScanRest(.read) }
        let following = try peekNextToken()
        if isAt(.extended) || isAt(.partitions), following.keyword != nil || following.isPunctuation("(") {
            try advance()
            _ = try accept(.all)
        }
        try acceptFormat()
        if isAtQueryStart { return try parseQuery() }
        try parseQualifiedName()
        if token.isName || token.kind == .string { try advance() }
        try expectStatementEnd()
        record(.read)
    }

    /// Consumes an optional FORMAT = name.
    private mutating func acceptFormat() throws(ClassificationError.Reason) {
        guard isAt(.format), try peekNextToken().isPunctuation("=") else { return }
        try advance()
        try advance()
        guard token.isName || token.kind == .string else { throw .unexpectedWord }
        try advance()
    }

    /// Parses ANALYZE TABLE or ANALYZE [FORMAT = JSON] statement. The latter executes the statement.
    mutating func parseAnalyze() throws(ClassificationError.Reason) {
        try advance()
        if isAt(.table) || isAt(.tables) || isAt(.local) || isAt(.noWriteToBinlog) {
            return try recordAndScanRest(.tableDefinition, .implicitlyCommits)
        }
        try acceptFormat()
        try parseQuery()
    }

    private mutating func parseHandler() throws(ClassificationError.Reason) {
        try advance()
        try parseQualifiedName()
        try recordAndScanRest(.write, isAt(.open) ? .opensHandler : [])
    }

    /// Parses LOAD DATA, LOAD XML or LOAD INDEX INTO CACHE.
    private mutating func parseLoad() throws(ClassificationError.Reason) {
        try advance()
        if isAt(.index) { return try recordAndScanRest(.serverAdministration) }
        guard try accept(anyOf: .data, .xml) else { throw .unexpectedWord }
        _ = try accept(anyOf: .lowPriority, .concurrent)
        let isLocal = try accept(.local)
        try expect(.infile)
        try recordAndScanRest(.write)
        if isLocal {
            result.loadsClientFile = !result.classes.contains(.serverFiles)
            record(.serverFiles)
        }
        // Fields can be loaded into user variables, which retain the values of the last row.
        if result.sessionFacts.contains(.readsUserVariable) { result.sessionFacts.formUnion(.assignsUserVariable) }
    }
}

extension StatementParser {
    /// Parses one statement. The caller consumes the terminator.
    mutating func statement() throws(ClassificationError.Reason) {
        if token.isPunctuation("(") { return try rest(.read) }
        if lexer.mode.oracle, try isAssignment() { return try oracleAssignment() }
        guard let keyword = token.keyword else { return try directCall() }
        switch keyword {
        case .select, .values, .show, .help, .table, .insert, .replace, .update, .delete, .with, .call, .do, .handler, .load, .explain, .describe,
            .desc:
            try data(keyword)
        case .create, .alter:
            let advanced = result.facts.contains(.advancesSequence)
            try definition(keyword)
            // Defining a column default does not advance the sequence.
            if !advanced { result.facts.remove(.advancesSequence) }
        case .drop, .rename, .truncate, .optimize, .repair, .analyze, .check, .checksum:
            try definition(keyword)
        case .begin, .start, .commit, .rollback, .savepoint, .release, .xa:
            try transaction(keyword)
        case .set, .use, .prepare, .execute, .deallocate, .lock, .unlock, .signal, .resignal, .get:
            try session(keyword)
        case .grant, .revoke, .flush, .kill, .cache, .backup, .reset, .change, .stop, .purge, .binlog, .install, .uninstall, .shutdown:
            try administration(keyword)
        case .if, .case, .loop, .while, .repeat, .for:
            try compound()
        case .declare where lexer.mode.oracle:
            try compound()
        case .delimiter:
            throw .delimiter
        default:
            try directCall()
        }
    }

    private mutating func data(_ keyword: Keyword) throws(ClassificationError.Reason) {
        switch keyword {
        case .show: try show()
        case .help: try rest(.read)
        case .with: try with()
        case .call:
            repeats(.hidden)
            try rest(.write, .callsRoutine)
        case .handler: try handler()
        case .load: try load()
        case .explain, .describe, .desc: try explain()
        case .do:
            hasOnlyExpressions = true
            try rest(.write)
        case .insert, .replace, .update, .delete:
            try noteNodeLocalTables()
            try rest(.write)
        default: try rest(.read)
        }
    }

    private mutating func show() throws(ClassificationError.Reason) {
        try advance()
        if try accept(.count) { try scanParentheses() }
        _ = try accept(anyOf: .global, .session, .local)
        if at(.variables) { result.facts.formUnion(.listsVariables) }
        try rest(.read, at(.warnings) || at(.errors) ? .readsDiagnostics : [])
    }

    /// Parses WITH [RECURSIVE] name [(columns)] AS (query) [CYCLE columns RESTRICT], … statement.
    private mutating func with() throws(ClassificationError.Reason) {
        try advance()
        _ = try accept(.recursive)
        repeat {
            _ = try name()
            if token.isPunctuation("(") { try scanParentheses() }
            try expect(.as)
            guard token.isPunctuation("(") else { throw .unexpectedWord }
            try scanParentheses()
            if try accept(.cycle) {
                try scan(to: .restrict)
                try advance()
            }
        } while try accept(",")
        if at(.with) { throw .unexpectedWord }
        try query()
    }

    /// Parses the statement that follows WITH, EXPLAIN or ANALYZE.
    private mutating func query() throws(ClassificationError.Reason) {
        guard beginsQuery else { throw .unexpectedWord }
        try statement()
    }

    private var beginsQuery: Bool {
        switch token.keyword {
        case .select, .values, .table, .insert, .replace, .update, .delete, .with: true
        default: token.isPunctuation("(")
        }
    }

    /// Parses EXPLAIN statement, EXPLAIN FOR CONNECTION id, or DESCRIBE table [column].
    private mutating func explain() throws(ClassificationError.Reason) {
        try advance()
        if at(.for) { return try rest(.read) }
        let following = try following()
        if at(.extended) || at(.partitions), following.keyword != nil || following.isPunctuation("(") {
            try advance()
            _ = try accept(.all)
        }
        try acceptFormat()
        if beginsQuery { return try query() }
        try qualifiedName()
        if token.isName || token.kind == .string { try advance() }
        try expectEnd()
        found(.read)
    }

    /// Consumes an optional FORMAT = name.
    private mutating func acceptFormat() throws(ClassificationError.Reason) {
        guard at(.format), try following().isPunctuation("=") else { return }
        try advance()
        try advance()
        guard token.isName || token.kind == .string else { throw .unexpectedWord }
        try advance()
    }

    /// Parses ANALYZE TABLE or ANALYZE [FORMAT = JSON] statement. The latter executes the statement.
    mutating func analyze() throws(ClassificationError.Reason) {
        try advance()
        if at(.table) || at(.tables) || at(.local) || at(.noWriteToBinlog) { return try rest(.tableDefinition, .implicitlyCommits) }
        try acceptFormat()
        try query()
    }

    private mutating func handler() throws(ClassificationError.Reason) {
        try advance()
        try qualifiedName()
        try rest(.write, at(.open) ? .opensHandler : [])
    }

    /// Parses LOAD DATA, LOAD XML or LOAD INDEX INTO CACHE.
    private mutating func load() throws(ClassificationError.Reason) {
        try advance()
        if at(.index) { return try rest(.serverAdministration) }
        guard try accept(anyOf: .data, .xml) else { throw .unexpectedWord }
        _ = try accept(anyOf: .lowPriority, .concurrent)
        let isLocal = try accept(.local)
        try expect(.infile)
        try rest(.write)
        if isLocal {
            result.loadsClientFile = !result.classes.contains(.serverFiles)
            found(.serverFiles)
        }
        // Fields can be loaded into user variables, which retain the values of the last row.
        if result.facts.contains(.readsUserVariable) { result.facts.formUnion(.assignsUserVariable) }
    }
}

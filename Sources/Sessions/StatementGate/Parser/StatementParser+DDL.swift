extension StatementParser {
    mutating func parseDDL(_ keyword: Keyword) throws(ClassificationError.Reason) {
        try analyzeDeterminism(of: keyword)
        switch keyword {
        case .create: try parseCreate()
        case .alter: try parseAlter()
        case .drop: try parseDrop()
        case .rename: try parseRename()
        case .truncate: try recordAndScanRest(.tableDefinition, .implicitlyCommits)
        case .optimize, .repair: try parseTableMaintenance(.tableDefinition, .implicitlyCommits)
        case .check: try parseTableMaintenance(.read)
        case .checksum: try parseTableMaintenance(.read)
        default: try parseAnalyze()
        }
    }

    /// Parses OPTIMIZE, REPAIR, CHECK or CHECKSUM.
    private mutating func parseTableMaintenance(_ statementClass: StatementClass, _ facts: SessionFacts = [])
        throws(ClassificationError.Reason)
    {
        try advance()
        _ = try accept(anyOf: .local, .noWriteToBinlog)
        guard isAt(.table) || isAt(.tables) || isAt(.view) else { throw .unexpectedWord }
        try recordAndScanRest(statementClass, facts)
    }

    private mutating func parseRename() throws(ClassificationError.Reason) {
        try advance()
        if isAt(.user) { return try parseAccountStatement() }
        guard isAt(.table) || isAt(.tables) else { throw .unexpectedWord }
        try recordAndScanRest(.tableDefinition, .implicitlyCommits)
    }

    // MARK: CREATE

    private mutating func parseCreate() throws(ClassificationError.Reason) {
        try advance()
        if try accept(.or) { try expect(.replace) }
        let temporary = try accept(.temporary)
        try parseDDLOptions()
        switch token.keyword {
        case .table, .sequence:
            try recordAndScanRest(.tableDefinition, temporary ? .temporaryTable : .implicitlyCommits)
        case .view: try parseView()
        case .index, .unique, .fulltext, .spatial, .vector, .tablespace, .logfile, .undo:
            try recordAndScanRest(.tableDefinition, .implicitlyCommits)
        case .database, .schema: try recordAndScanRest(.databaseDefinition, .implicitlyCommits)
        case .user, .role: try parseAccountStatement()
        case .server: try recordAndScanRest(.serverAdministration, .implicitlyCommits)
        case .procedure: try parseProcedure()
        case .function, .aggregate: try parseFunction()
        case .trigger: try parseTrigger()
        case .event: try parseEvent()
        case .package: try parsePackage()
        default: throw .unexpectedWord
        }
    }

    /// Consumes any of ONLINE, OFFLINE, IGNORE, ALGORITHM = x, DEFINER = account and SQL SECURITY x.
    private mutating func parseDDLOptions() throws(ClassificationError.Reason) {
        while true {
            if try accept(anyOf: .online, .offline, .ignore) { continue }
            if try accept(.algorithm) {
                try expect("=")
                _ = try parseName()
            } else if try accept(.definer) {
                try expect("=")
                try recordDefiner()
                try parseAccountName()
            } else if try accept(.sql) {
                try expect(.security)
                _ = try parseName()
            } else {
                return
            }
        }
    }

    private mutating func recordDefiner() throws(ClassificationError.Reason) {
        result.namesDefiner = true
        let host = try peekNextToken()
        guard dynamicSQLDepth == 0, host.kind == .userVariable, lexer.text[token.range].elementsEqual("root".utf8),
            lexer.text[host.range].elementsEqual("localhost".utf8)
        else { return }
        let isHostQuoted = lexer.text[host.range.lowerBound - 1] != UInt8(ascii: "@")
        result.rootDefinerRanges.append(
            token.range.lowerBound - (token.kind == .word ? 0 : 1)..<host.range.upperBound + (isHostQuoted ? 1 : 0)
        )
    }

    /// Consumes `name`, `'name'@'host'` or `CURRENT_USER()`.
    private mutating func parseAccountName() throws(ClassificationError.Reason) {
        if token.kind == .string { try advance() } else { _ = try parseName() }
        if token.kind == .userVariable {
            try advance()
        } else if try accept("(") {
            try expect(")")
        }
    }

    /// Parses a view. Its query's session effects are discarded, because the query runs later in the session that reads
    /// the view.
    private mutating func parseView() throws(ClassificationError.Reason) {
        let facts = result.sessionFacts
        try recordAndScanRest(.tableDefinition)
        result.sessionFacts = facts.union(.implicitlyCommits)
    }

    // MARK: ALTER

    private mutating func parseAlter() throws(ClassificationError.Reason) {
        try advance()
        try parseDDLOptions()
        switch token.keyword {
        case .table: try parseAlterTable()
        case .view: try parseView()
        case .sequence, .procedure, .function, .tablespace, .logfile:
            try recordAndScanRest(.tableDefinition, .implicitlyCommits)
        case .event: try parseEvent()
        case .database, .schema: try parseAlterOrDropDatabase()
        case .user, .role: try parseAccountStatement()
        case .server: try recordAndScanRest(.serverAdministration, .implicitlyCommits)
        default: throw .unexpectedWord
        }
    }

    /// Parses ALTER TABLE. DROP is a reserved word, so an unquoted DROP is always an action.
    private mutating func parseAlterTable() throws(ClassificationError.Reason) {
        record(.tableDefinition, .implicitlyCommits)
        while !isAtStatementEnd {
            try scan(to: .drop, .truncate, orEnd: true)
            if isAt(.drop) { record(.drop) }
            if isAt(.truncate), try peekNextToken().keyword == .partition { record(.drop) }
            if !isAtStatementEnd { try advance() }
        }
    }

    // MARK: DROP

    private mutating func parseDrop() throws(ClassificationError.Reason) {
        try advance()
        switch token.keyword {
        case .temporary:
            try advance()
            guard isAt(.table) || isAt(.tables) || isAt(.sequence) else { throw .unexpectedWord }
            try recordAndScanRest(.write, .temporaryTable)
        case .table, .tables:
            try advance()
            try acceptExistenceClause()
            result.dropTargetRange = token.range.lowerBound - (token.kind == .quotedName ? 1 : 0)..<lexer.text.count
            try recordAndScanRest(.drop, .implicitlyCommits)
        case .view, .index, .trigger, .procedure, .function, .event, .sequence, .package, .tablespace, .logfile:
            try recordAndScanRest(.drop, .implicitlyCommits)
        case .database, .schema: try parseAlterOrDropDatabase()
        case .user, .role: try parseAccountStatement()
        case .server: try recordAndScanRest(.serverAdministration, .implicitlyCommits)
        case .prepare: try parseDeallocate()
        default: throw .unexpectedWord
        }
    }

    /// Parses ALTER or DROP DATABASE. `mysql` is protected because no node works without it, and `ddbnode` because the
    /// nodes own it.
    private mutating func parseAlterOrDropDatabase() throws(ClassificationError.Reason) {
        var ahead = self
        while !ahead.isAtStatementEnd {
            if ahead.token.isName, Self.protectedDatabases.contains(ahead.lexer.decoded(ahead.token).map(lowercased)) {
                record(.breaksReplication)
            }
            try ahead.advance()
        }
        try recordAndScanRest(.databaseDefinition, .implicitlyCommits)
    }

    private static let protectedDatabases = [Array("mysql".utf8), internalDatabaseName]
}

extension StatementParser {
    mutating func definition(_ keyword: Keyword) throws(ClassificationError.Reason) {
        try noteDeterminism(of: keyword)
        switch keyword {
        case .create: try create()
        case .alter: try alter()
        case .drop: try drop()
        case .rename: try rename()
        case .truncate: try rest(.tableDefinition, .implicitlyCommits)
        case .optimize, .repair: try maintain(.tableDefinition, .implicitlyCommits)
        case .check: try maintain(.read)
        case .checksum: try maintain(.read)
        default: try analyze()
        }
    }

    /// Parses OPTIMIZE, REPAIR, CHECK or CHECKSUM.
    private mutating func maintain(_ statementClass: StatementClass, _ facts: SessionFacts = []) throws(ClassificationError.Reason) {
        try advance()
        _ = try accept(anyOf: .local, .noWriteToBinlog)
        guard at(.table) || at(.tables) || at(.view) else { throw .unexpectedWord }
        try rest(statementClass, facts)
    }

    private mutating func rename() throws(ClassificationError.Reason) {
        try advance()
        if at(.user) { return try accounts() }
        guard at(.table) || at(.tables) else { throw .unexpectedWord }
        try rest(.tableDefinition, .implicitlyCommits)
    }

    // MARK: CREATE

    private mutating func create() throws(ClassificationError.Reason) {
        try advance()
        if try accept(.or) { try expect(.replace) }
        let temporary = try accept(.temporary)
        try definitionOptions()
        switch token.keyword {
        case .table, .sequence: try rest(.tableDefinition, temporary ? .temporaryTable : .implicitlyCommits)
        case .view: try view()
        case .index, .unique, .fulltext, .spatial, .vector, .tablespace, .logfile, .undo: try rest(.tableDefinition, .implicitlyCommits)
        case .database, .schema: try rest(.databaseDefinition, .implicitlyCommits)
        case .user, .role: try accounts()
        case .server: try rest(.serverAdministration, .implicitlyCommits)
        case .procedure: try procedure()
        case .function, .aggregate: try function()
        case .trigger: try trigger()
        case .event: try event()
        case .package: try package()
        default: throw .unexpectedWord
        }
    }

    /// Consumes any of ONLINE, OFFLINE, IGNORE, ALGORITHM = x, DEFINER = account and SQL SECURITY x.
    private mutating func definitionOptions() throws(ClassificationError.Reason) {
        while true {
            if try accept(anyOf: .online, .offline, .ignore) { continue }
            if try accept(.algorithm) {
                try expect("=")
                _ = try name()
            } else if try accept(.definer) {
                try expect("=")
                try account()
            } else if try accept(.sql) {
                try expect(.security)
                _ = try name()
            } else {
                return
            }
        }
    }

    /// Consumes `name`, `'name'@'host'` or `CURRENT_USER()`.
    private mutating func account() throws(ClassificationError.Reason) {
        if token.kind == .string { try advance() } else { _ = try name() }
        if token.kind == .userVariable {
            try advance()
        } else if try accept("(") {
            try expect(")")
        }
    }

    /// Parses a view. Its query's session effects are discarded, because the query runs later in the session that reads the view.
    private mutating func view() throws(ClassificationError.Reason) {
        let facts = result.facts
        try rest(.tableDefinition)
        result.facts = facts.union(.implicitlyCommits)
    }

    // MARK: ALTER

    private mutating func alter() throws(ClassificationError.Reason) {
        try advance()
        try definitionOptions()
        switch token.keyword {
        case .table: try alterTable()
        case .view: try view()
        case .sequence, .procedure, .function, .tablespace, .logfile: try rest(.tableDefinition, .implicitlyCommits)
        case .event: try event()
        case .database, .schema: try existingDatabase()
        case .user, .role: try accounts()
        case .server: try rest(.serverAdministration, .implicitlyCommits)
        default: throw .unexpectedWord
        }
    }

    /// Parses ALTER TABLE. DROP is a reserved word, so an unquoted DROP is always an action.
    private mutating func alterTable() throws(ClassificationError.Reason) {
        found(.tableDefinition, .implicitlyCommits)
        while !atEnd {
            try scan(to: .drop, .truncate, orEnd: true)
            if at(.drop) { found(.drop) }
            if at(.truncate), try following().keyword == .partition { found(.drop) }
            if !atEnd { try advance() }
        }
    }

    // MARK: DROP

    private mutating func drop() throws(ClassificationError.Reason) {
        try advance()
        switch token.keyword {
        case .temporary:
            try advance()
            guard at(.table) || at(.tables) || at(.sequence) else { throw .unexpectedWord }
            try rest(.write, .temporaryTable)
        case .table, .tables:
            try advance()
            try acceptExistenceClause()
            result.dropped = token.range.lowerBound - (token.kind == .quotedName ? 1 : 0)..<lexer.text.count
            try rest(.drop, .implicitlyCommits)
        case .view, .index, .trigger, .procedure, .function, .event, .sequence, .package, .tablespace, .logfile:
            try rest(.drop, .implicitlyCommits)
        case .database, .schema: try existingDatabase()
        case .user, .role: try accounts()
        case .server: try rest(.serverAdministration, .implicitlyCommits)
        case .prepare: try deallocate()
        default: throw .unexpectedWord
        }
    }

    /// Parses ALTER or DROP DATABASE. `mysql` is protected because no node works without it, and `ddbnode` because the nodes own it.
    private mutating func existingDatabase() throws(ClassificationError.Reason) {
        var ahead = self
        while !ahead.atEnd {
            if ahead.token.isName, Self.protectedDatabases.contains(ahead.lexer.decoded(ahead.token).map(lowercased)) { found(.breaksReplication) }
            try ahead.advance()
        }
        try rest(.databaseDefinition, .implicitlyCommits)
    }

    private static let protectedDatabases = [Array("mysql".utf8), internalDatabaseName]
}

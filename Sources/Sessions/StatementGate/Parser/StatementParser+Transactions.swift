extension StatementParser {
    mutating func parseTransactionStatement(_ keyword: Keyword) throws(ClassificationError.Reason) {
        switch keyword {
        case .begin: try parseBegin()
        case .start: try parseStart()
        case .commit:
            try advance()
            let chain = try parseChainAndRelease()
            try parseEnd(with: .commit(chain: chain))
        case .rollback: try parseRollback()
        case .savepoint:
            try advance()
            _ = try parseName()
            try parseEnd(with: .savepoint)
        case .release:
            try advance()
            try expect(.savepoint)
            _ = try parseName()
            try parseEnd(with: .releaseSavepoint)
        default:
            try scan()
            try parseEnd(with: .xa)
        }
    }

    private mutating func parseEnd(with verb: TransactionVerb) throws(ClassificationError.Reason) {
        try expectStatementEnd()
        recordTransactionVerb(verb)
    }

    mutating func recordTransactionVerb(_ verb: TransactionVerb) {
        guard !isInBody else {
            // The node cannot know which branches of a compound statement run, so one with transaction control is
            // classified as a write.
            result.classes.insert(.write)
            return record(.transaction)
        }
        result.transactionVerb = verb
        record(.transaction)
    }

    /// Parses BEGIN [WORK] or a compound statement: BEGIN NOT ATOMIC, or any BEGIN in Oracle mode.
    private mutating func parseBegin() throws(ClassificationError.Reason) {
        if lexer.mode.isOracleMode { return try parseCompoundStatement() }
        if try peekNextToken().keyword == .not { return try parseCompoundStatement() }
        try advance()
        _ = try accept(.work)
        try parseEnd(with: .begin(readOnly: false))
    }

    /// Parses START TRANSACTION or START SLAVE.
    private mutating func parseStart() throws(ClassificationError.Reason) {
        try advance()
        guard try accept(.transaction) else { return try parseReplicationControl() }
        var readOnly = false
        var hasSnapshot = false
        var hasAccessMode = false
        if !isAtStatementEnd {
            repeat {
                if try accept(.with) {
                    try expect(.consistent)
                    try expect(.snapshot)
                    hasSnapshot = true
                } else {
                    try expect(.read)
                    readOnly = isAt(.only)
                    hasAccessMode = true
                    guard try accept(anyOf: .only, .write) else { throw .unexpectedWord }
                }
            } while try accept(",")
        }
        if hasSnapshot {
            result.sessionFacts.formUnion(hasAccessMode ? .takesSnapshot : [.takesSnapshot, .beginsSnapshot])
        }
        try parseEnd(with: .begin(readOnly: readOnly))
    }

    /// Parses [WORK] [AND [NO] CHAIN] [[NO] RELEASE]. Returns true if the transaction is chained.
    private mutating func parseChainAndRelease() throws(ClassificationError.Reason) -> Bool {
        _ = try accept(.work)
        var chain = false
        if try accept(.and) {
            chain = try !accept(.no)
            try expect(.chain)
        }
        if try accept(.no) {
            try expect(.release)
        } else if try accept(.release) {
            result.sessionFacts.formUnion(.releasesConnection)
        }
        return chain
    }

    private mutating func parseRollback() throws(ClassificationError.Reason) {
        try advance()
        _ = try accept(.work)
        if try accept(.to) {
            if isAt(.savepoint), try peekNextToken().isName { try advance() }
            _ = try parseName()
            return try parseEnd(with: .rollbackToSavepoint)
        }
        let chain = try parseChainAndRelease()
        try parseEnd(with: .rollback(chain: chain))
    }
}

extension StatementParser {
    mutating func transaction(_ keyword: Keyword) throws(ClassificationError.Reason) {
        switch keyword {
        case .begin: try begin()
        case .start: try start()
        case .commit:
            try advance()
            let chain = try completion()
            try end(with: .commit(chain: chain))
        case .rollback: try rollback()
        case .savepoint:
            try advance()
            _ = try name()
            try end(with: .savepoint)
        case .release:
            try advance()
            try expect(.savepoint)
            _ = try name()
            try end(with: .releaseSavepoint)
        default:
            try scan()
            try end(with: .xa)
        }
    }

    private mutating func end(with verb: TransactionVerb) throws(ClassificationError.Reason) {
        try expectEnd()
        foundTransaction(verb)
    }

    mutating func foundTransaction(_ verb: TransactionVerb) {
        guard !isInBody else {
            // The node cannot know which branches of a compound statement run, so one with transaction control is classified as a write.
            result.classes.insert(.write)
            return found(.transaction)
        }
        result.transaction = verb
        found(.transaction)
    }

    /// Parses BEGIN [WORK] or a compound statement: BEGIN NOT ATOMIC, or any BEGIN in Oracle mode.
    private mutating func begin() throws(ClassificationError.Reason) {
        if lexer.mode.oracle { return try compound() }
        if try following().keyword == .not { return try compound() }
        try advance()
        _ = try accept(.work)
        try end(with: .begin(readOnly: false))
    }

    /// Parses START TRANSACTION or START SLAVE.
    private mutating func start() throws(ClassificationError.Reason) {
        try advance()
        guard try accept(.transaction) else { return try replicationThreads() }
        var readOnly = false
        if !atEnd {
            repeat {
                if try accept(.with) {
                    try expect(.consistent)
                    try expect(.snapshot)
                } else {
                    try expect(.read)
                    readOnly = at(.only)
                    guard try accept(anyOf: .only, .write) else { throw .unexpectedWord }
                }
            } while try accept(",")
        }
        try end(with: .begin(readOnly: readOnly))
    }

    /// Parses [WORK] [AND [NO] CHAIN] [[NO] RELEASE]. Returns true if the transaction is chained.
    private mutating func completion() throws(ClassificationError.Reason) -> Bool {
        _ = try accept(.work)
        var chain = false
        if try accept(.and) {
            chain = try !accept(.no)
            try expect(.chain)
        }
        if try accept(.no) { try expect(.release) } else { _ = try accept(.release) }
        return chain
    }

    private mutating func rollback() throws(ClassificationError.Reason) {
        try advance()
        _ = try accept(.work)
        if try accept(.to) {
            if at(.savepoint), try following().isName { try advance() }
            _ = try name()
            return try end(with: .rollbackToSavepoint)
        }
        let chain = try completion()
        try end(with: .rollback(chain: chain))
    }
}

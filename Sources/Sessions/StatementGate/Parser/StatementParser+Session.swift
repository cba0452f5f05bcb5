extension StatementParser {
    mutating func parseSessionStatement(_ keyword: Keyword) throws(ClassificationError.Reason) {
        switch keyword {
        case .set: try parseSet()
        case .use:
            try advance()
            result.database = try parseName()
            try expectStatementEnd()
            record(.session)
        case .prepare: try parsePrepare()
        case .execute: try parseExecute()
        case .deallocate:
            try advance()
            try parseDeallocate()
        case .lock: try parseLockTables()
        case .unlock:
            try advance()
            guard try accept(anyOf: .table, .tables) else { throw .unexpectedWord }
            try expectStatementEnd()
            record(.session, [.unlocksTables, .implicitlyCommits])
        case .get:
            try recordAndScanRest(.session, .readsDiagnostics)
            // In `GET DIAGNOSTICS @x = …`, the scan records `@x` as read, but it is assigned.
            if result.sessionFacts.contains(.readsUserVariable) { result.sessionFacts.formUnion(.assignsUserVariable) }
        default: try recordAndScanRest(.session)
        }
    }

    /// Parses LOCK TABLES a READ, b WRITE.
    private mutating func parseLockTables() throws(ClassificationError.Reason) {
        try advance()
        guard try accept(anyOf: .table, .tables) else { throw .unexpectedWord }
        record(.session, [.locksTables, .implicitlyCommits])
        while !isAtStatementEnd {
            if isAt(.write) { result.sessionFacts.formUnion(.locksForWriting) }
            try advance()
        }
    }
}

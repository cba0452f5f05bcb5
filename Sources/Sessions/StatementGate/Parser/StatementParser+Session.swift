extension StatementParser {
    mutating func session(_ keyword: Keyword) throws(ClassificationError.Reason) {
        switch keyword {
        case .set: try set()
        case .use:
            try advance()
            result.database = try name()
            try expectEnd()
            found(.session)
        case .prepare: try prepare()
        case .execute: try execute()
        case .deallocate:
            try advance()
            try deallocate()
        case .lock: try lock()
        case .unlock:
            try advance()
            guard try accept(anyOf: .table, .tables) else { throw .unexpectedWord }
            try expectEnd()
            found(.session, [.unlocksTables, .implicitlyCommits])
        case .get:
            try rest(.session, .readsDiagnostics)
            // In `GET DIAGNOSTICS @x = …`, the scan records `@x` as read, but it is assigned.
            if result.facts.contains(.readsUserVariable) { result.facts.formUnion(.assignsUserVariable) }
        default: try rest(.session)
        }
    }

    /// Parses LOCK TABLES a READ, b WRITE.
    private mutating func lock() throws(ClassificationError.Reason) {
        try advance()
        guard try accept(anyOf: .table, .tables) else { throw .unexpectedWord }
        found(.session, [.locksTables, .implicitlyCommits])
        while !atEnd {
            if at(.write) { result.facts.formUnion(.locksForWriting) }
            try advance()
        }
    }
}

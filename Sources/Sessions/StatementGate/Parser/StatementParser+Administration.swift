extension StatementParser {
    mutating func parseAdminStatement(_ keyword: Keyword) throws(ClassificationError.Reason) {
        switch keyword {
        case .grant, .revoke:
            try analyzeRoleGrant()
            try parseAccountStatement()
        case .flush: try parseFlush()
        case .kill: try parseKill()
        case .cache: try recordAndScanRest(.serverAdministration, .implicitlyCommits)
        case .backup: try parseBackup()
        case .reset: try parseReset()
        case .stop:
            try advance()
            try parseReplicationControl()
        case .change:
            try advance()
            guard isAt(.master) else { throw .unexpectedWord }
            try recordAndScanRest(.breaksReplication)
        default: try recordAndScanRest(.breaksReplication)
        }
    }

    /// Parses the rest of an account statement, in which `@` introduces a host instead of a user variable.
    mutating func parseAccountStatement() throws(ClassificationError.Reason) {
        try detectAccountReferences(ownUnlessNamed: false)
        try analyzeAccountDeterminism(isLoggedUnquoted: false)
        let facts = result.sessionFacts
        try recordAndScanRest(.accounts)
        result.sessionFacts = facts.union(.implicitlyCommits)
    }

    /// Looks ahead to the end of the statement for references to the node's own accounts (`ddbnode_…`) and to the
    /// session's account.
    mutating func detectAccountReferences(ownUnlessNamed: Bool) throws(ClassificationError.Reason) {
        var ahead = self
        var isOwn = ownUnlessNamed
        var namesGrantees = false
        while !ahead.isAtStatementEnd {
            if ahead.isAt(.for) { isOwn = false }
            if ahead.token.isName || ahead.token.kind == .string {
                let name = ahead.lexer.decoded(ahead.token).map(lowercased)
                if name.starts(with: Self.nodeAccountPrefix) { record(.breaksReplication) }
                if ahead.token.kind == .word, name == Self.currentUser { isOwn = true }
                if namesGrantees, name == Self.publicRole { isOwn = true }
                if ahead.token.kind == .word, Self.wordsBeforeGrantees.contains(name) { namesGrantees = true }
            }
            try ahead.advance()
        }
        if isOwn { result.sessionFacts.formUnion(.changesOwnAccount) }
    }

    private static let nodeAccountPrefix = Array("ddbnode_".utf8)
    private static let currentUser = Array("current_user".utf8)
    private static let publicRole = Array("public".utf8)
    private static let wordsBeforeGrantees = [Array("to".utf8), Array("from".utf8)]

    /// Parses the rest of a START or STOP statement that controls replication.
    mutating func parseReplicationControl() throws(ClassificationError.Reason) {
        guard try accept(anyOf: .slave, .slaves, .replica, .replicas, .all) else { throw .unexpectedWord }
        try recordAndScanRest(.breaksReplication)
    }

    /// Parses FLUSH. Its MASTER, SLAVE and DELETE_DOMAIN_ID options reset replication.
    private mutating func parseFlush() throws(ClassificationError.Reason) {
        record(.serverAdministration, .implicitlyCommits)
        try advance()
        _ = try accept(anyOf: .local, .noWriteToBinlog)
        if isAt(.table) || isAt(.tables) { return try parseFlushTables() }
        try scanForReplicationOptions()
    }

    /// Parses FLUSH TABLES [names] [WITH READ LOCK | FOR EXPORT]. The session continues to hold the locks.
    private mutating func parseFlushTables() throws(ClassificationError.Reason) {
        try scan(to: .with, .for, orEnd: true)
        if !isAtStatementEnd { result.sessionFacts.formUnion(.locksTables) }
        try scan()
    }

    /// Parses BACKUP. The session continues to hold the locks of BACKUP STAGE and BACKUP LOCK.
    private mutating func parseBackup() throws(ClassificationError.Reason) {
        try advance()
        var facts: SessionFacts = .implicitlyCommits
        if try accept(.stage) {
            facts.insert(isAt(.end) ? .endsBackup : .beginsBackup)
        } else if try accept(.lock) {
            facts.insert(.locksForBackup)
        } else {
            guard try accept(.unlock) else { throw .unexpectedWord }
            facts.insert(.unlocksForBackup)
        }
        try recordAndScanRest(.serverAdministration, facts)
    }

    /// Parses RESET MASTER, RESET SLAVE, RESET QUERY CACHE, or a list of these options.
    private mutating func parseReset() throws(ClassificationError.Reason) {
        try advance()
        guard isAt(.master) || isAt(.slave) || isAt(.replica) || isAt(.query) else { throw .unexpectedWord }
        record(.serverAdministration)
        try scanForReplicationOptions()
    }

    private mutating func scanForReplicationOptions() throws(ClassificationError.Reason) {
        while !isAtStatementEnd {
            if isAt(.master) || isAt(.slave) || isAt(.replica) || isAt(.deleteDomainID) { record(.breaksReplication) }
            try advance()
        }
    }

    /// Parses KILL. Killing one's own connection is a session statement; killing any other is server administration.
    private mutating func parseKill() throws(ClassificationError.Reason) {
        var start = token.range.upperBound
        try advance()
        if isAt(.hard) || isAt(.soft) {
            start = token.range.upperBound
            try advance()
        }
        let isQuery: Bool = isAt(.query)
        _ = try accept(anyOf: .query, .connection)
        var afterNumber: StatementParser = self
        if token.kind == .number { try afterNumber.advance() }
        let isLiteral: Bool = token.kind == .number && afterNumber.isAtStatementEnd
        result.killArgumentRange = isLiteral ? start..<token.range.upperBound : start..<start
        var ahead = self
        if try ahead.accept(.connectionID), try ahead.accept("("), try ahead.accept(")"), ahead.isAtStatementEnd {
            self = ahead
            return record(.session)
        }
        result.sessionFacts.formUnion(isQuery ? .killsQuery : .killsConnection)
        try recordAndScanRest(.serverAdministration)
    }
}

extension StatementParser {
    mutating func administration(_ keyword: Keyword) throws(ClassificationError.Reason) {
        switch keyword {
        case .grant, .revoke: try accounts()
        case .flush: try flush()
        case .kill: try kill()
        case .cache: try rest(.serverAdministration, .implicitlyCommits)
        case .backup: try backup()
        case .reset: try reset()
        case .stop:
            try advance()
            try replicationThreads()
        case .change:
            try advance()
            guard at(.master) else { throw .unexpectedWord }
            try rest(.breaksReplication)
        default: try rest(.breaksReplication)
        }
    }

    /// Parses the rest of an account statement, in which `@` introduces a host instead of a user variable.
    mutating func accounts() throws(ClassificationError.Reason) {
        try noteAccounts(ownUnlessNamed: false)
        try noteAccountDeterminism(setsDefaultRole: false)
        let facts = result.facts
        try rest(.accounts)
        result.facts = facts.union(.implicitlyCommits)
    }

    /// Looks ahead to the end of the statement for references to the node's own accounts (`ddbnode_…`) and to the session's account.
    mutating func noteAccounts(ownUnlessNamed: Bool) throws(ClassificationError.Reason) {
        var ahead = self
        var isOwn = ownUnlessNamed
        var namesGrantees = false
        while !ahead.atEnd {
            if ahead.at(.for) { isOwn = false }
            if ahead.token.isName || ahead.token.kind == .string {
                let name = ahead.lexer.decoded(ahead.token).map(lowercased)
                if name.starts(with: Self.nodeAccounts) { found(.breaksReplication) }
                if ahead.token.kind == .word, name == Self.currentUser { isOwn = true }
                if namesGrantees, name == Self.publicRole { isOwn = true }
                if ahead.token.kind == .word, Self.beforeGrantees.contains(name) { namesGrantees = true }
            }
            try ahead.advance()
        }
        if isOwn { result.facts.formUnion(.changesOwnAccount) }
    }

    private static let nodeAccounts = Array("ddbnode_".utf8)
    private static let currentUser = Array("current_user".utf8)
    private static let publicRole = Array("public".utf8)
    private static let beforeGrantees = [Array("to".utf8), Array("from".utf8)]

    /// Parses the rest of a START or STOP statement that controls replication.
    mutating func replicationThreads() throws(ClassificationError.Reason) {
        guard try accept(anyOf: .slave, .slaves, .replica, .replicas, .all) else { throw .unexpectedWord }
        try rest(.breaksReplication)
    }

    /// Parses FLUSH. Its MASTER, SLAVE and DELETE_DOMAIN_ID options reset replication.
    private mutating func flush() throws(ClassificationError.Reason) {
        found(.serverAdministration, .implicitlyCommits)
        try advance()
        _ = try accept(anyOf: .local, .noWriteToBinlog)
        if at(.table) || at(.tables) { return try flushTables() }
        try scanForReplication()
    }

    /// Parses FLUSH TABLES [names] [WITH READ LOCK | FOR EXPORT]. The session continues to hold the locks.
    private mutating func flushTables() throws(ClassificationError.Reason) {
        try scan(to: .with, .for, orEnd: true)
        if !atEnd { result.facts.formUnion(.locksTables) }
        try scan()
    }

    /// Parses BACKUP. The session continues to hold the locks of BACKUP STAGE and BACKUP LOCK.
    private mutating func backup() throws(ClassificationError.Reason) {
        try advance()
        var facts: SessionFacts = .implicitlyCommits
        if try accept(.stage) {
            facts.insert(at(.end) ? .endsBackup : .beginsBackup)
        } else if try accept(.lock) {
            facts.insert(.locksForBackup)
        } else {
            guard try accept(.unlock) else { throw .unexpectedWord }
            facts.insert(.unlocksForBackup)
        }
        try rest(.serverAdministration, facts)
    }

    /// Parses RESET MASTER, RESET SLAVE, RESET QUERY CACHE, or a list of these options.
    private mutating func reset() throws(ClassificationError.Reason) {
        try advance()
        guard at(.master) || at(.slave) || at(.replica) || at(.query) else { throw .unexpectedWord }
        found(.serverAdministration)
        try scanForReplication()
    }

    private mutating func scanForReplication() throws(ClassificationError.Reason) {
        while !atEnd {
            if at(.master) || at(.slave) || at(.replica) || at(.deleteDomainID) { found(.breaksReplication) }
            try advance()
        }
    }

    /// Parses KILL. Killing one's own connection is a session statement; killing any other is server administration.
    private mutating func kill() throws(ClassificationError.Reason) {
        var start = token.range.upperBound
        try advance()
        if at(.hard) || at(.soft) {
            start = token.range.upperBound
            try advance()
        }
        _ = try accept(anyOf: .query, .connection)
        result.killed = token.kind == .number ? start..<token.range.upperBound : start..<start
        var ahead = self
        if try ahead.accept(.connectionID), try ahead.accept("("), try ahead.accept(")"), ahead.atEnd {
            self = ahead
            return found(.session)
        }
        try rest(.serverAdministration)
    }
}

/// What a session keeps in its database connection, and so must find again there.
@usableFromInline package struct SessionHold: OptionSet, Hashable, Sendable {
    @usableFromInline package let rawValue: UInt16
    @inlinable package init(rawValue: UInt16) { self.rawValue = rawValue }

    /// A transaction is open.
    package static let transaction = SessionHold(rawValue: 1)
    /// autocommit is off: the next statement opens one.
    package static let autocommitOff = SessionHold(rawValue: 2)
    /// Session variables, character set, user variables set by SET: a session that is forwarded can set them again.
    package static let variables = SessionHold(rawValue: 4)
    /// User variables that a query assigned.
    package static let assignedVariables = SessionHold(rawValue: 8)
    package static let temporaryTables = SessionHold(rawValue: 16)
    package static let prepared = SessionHold(rawValue: 32)
    package static let tableLocks = SessionHold(rawValue: 64)
    package static let advisoryLocks = SessionHold(rawValue: 128)
    package static let handlers = SessionHold(rawValue: 256)
    /// `LASTVAL()` of the sequences it advanced; `@@last_gtid`, once it has asked for that.
    package static let lastValues = SessionHold(rawValue: 512)
    /// `BACKUP STAGE`, until its END.
    package static let backupStage = SessionHold(rawValue: 1024)
    /// `BACKUP LOCK`
    package static let backupLock = SessionHold(rawValue: 2048)
    /// Rows that its client fetches by and by.
    package static let cursors = SessionHold(rawValue: 4096)
    /// The connection's number, which its client knows.
    package static let connectionID = SessionHold(rawValue: 16384)
    /// Its login, where nobody can repeat that.
    package static let login = SessionHold(rawValue: 8192)
}

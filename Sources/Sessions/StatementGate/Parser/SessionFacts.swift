/// The session state that a statement changes or depends on. These facts decide whether a session can move to another
/// connection.
@usableFromInline package struct SessionFacts: OptionSet, Hashable, Sendable {
    @usableFromInline package let rawValue: UInt64

    @inlinable package init(rawValue: UInt64) { self.rawValue = rawValue }

    /// SET of a session variable in any syntax, including SET NAMES, CHARACTER SET and ROLE.
    package static let setsSessionVariable = SessionFacts(rawValue: 1 << 0)
    /// SET @x
    package static let setsUserVariable = SessionFacts(rawValue: 1 << 1)
    /// `@x := …`, INTO @x or GET DIAGNOSTICS @x in a statement other than SET
    package static let assignsUserVariable = SessionFacts(rawValue: 1 << 2)
    package static let readsUserVariable = SessionFacts(rawValue: 1 << 3)
    /// Creates or drops a temporary table.
    package static let temporaryTable = SessionFacts(rawValue: 1 << 4)
    package static let preparesStatement = SessionFacts(rawValue: 1 << 5)
    package static let executesPrepared = SessionFacts(rawValue: 1 << 6)
    package static let deallocatesStatement = SessionFacts(rawValue: 1 << 7)
    package static let locksTables = SessionFacts(rawValue: 1 << 8)
    package static let unlocksTables = SessionFacts(rawValue: 1 << 9)
    /// GET_LOCK(), RELEASE_LOCK(), RELEASE_ALL_LOCKS()
    package static let advisoryLock = SessionFacts(rawValue: 1 << 10)
    /// Reads the previous statement's diagnostics: SHOW WARNINGS, FOUND_ROWS(), ROW_COUNT(), @@warning_count, GET
    /// DIAGNOSTICS, …
    package static let readsDiagnostics = SessionFacts(rawValue: 1 << 11)
    /// LAST_INSERT_ID(), @@last_insert_id, @@identity
    package static let readsLastInsertID = SessionFacts(rawValue: 1 << 12)
    /// HANDLER … OPEN
    package static let opensHandler = SessionFacts(rawValue: 1 << 13)
    package static let callsRoutine = SessionFacts(rawValue: 1 << 14)
    /// The statement causes an implicit commit, as DDL, account statements and LOCK TABLES do.
    package static let implicitlyCommits = SessionFacts(rawValue: 1 << 15)
    /// LOCK TABLES with at least one WRITE lock, which must be held on the master.
    package static let locksForWriting = SessionFacts(rawValue: 1 << 16)
    /// SET sql_mode to a non-literal, or to a value that changes how SQL is tokenized.
    package static let setsSQLMode = SessionFacts(rawValue: 1 << 17)
    /// SET [SESSION] TRANSACTION READ WRITE
    package static let setsReadWriteMode = SessionFacts(rawValue: 1 << 18)
    /// Changes the current account: SET PASSWORD or SET DEFAULT ROLE without FOR, or a statement that names
    /// CURRENT_USER.
    package static let changesOwnAccount = SessionFacts(rawValue: 1 << 19)
    /// SET STATEMENT … FOR, which restores the variables after the statement.
    package static let setsForStatement = SessionFacts(rawValue: 1 << 20)
    /// SET NAMES or an equivalent, to a non-literal or to a character set that changes how SQL is tokenized.
    package static let setsCharset = SessionFacts(rawValue: 1 << 21)
    /// SQL_CALC_FOUND_ROWS: FOUND_ROWS() is likely to follow.
    package static let countsFoundRows = SessionFacts(rawValue: 1 << 22)
    /// A read, DO or SET calls a function that is not a known side-effect-free built-in, and so may do anything.
    package static let callsFunction = SessionFacts(rawValue: 1 << 23)
    /// NEXTVAL() or NEXT VALUE FOR, which change the result of LASTVAL(). SETVAL() does not.
    package static let advancesSequence = SessionFacts(rawValue: 1 << 24)
    /// LASTVAL(), PREVIOUS VALUE FOR
    package static let readsLastSequenceValue = SessionFacts(rawValue: 1 << 25)
    /// BACKUP STAGE START or a later stage; `endsBackup` is BACKUP STAGE END.
    package static let beginsBackup = SessionFacts(rawValue: 1 << 27)
    package static let endsBackup = SessionFacts(rawValue: 1 << 28)
    /// BACKUP LOCK, BACKUP UNLOCK
    package static let locksForBackup = SessionFacts(rawValue: 1 << 29)
    package static let unlocksForBackup = SessionFacts(rawValue: 1 << 30)
    /// SLEEP() or BENCHMARK(), so the statement is expected to be slow.
    package static let callsSleepOrBenchmark = SessionFacts(rawValue: 1 << 31)
    /// CONNECTION_ID(), whose result the client may use later.
    package static let readsConnectionID = SessionFacts(rawValue: 1 << 32)
    /// The result may list server variables: SHOW VARIABLES, information_schema's variable tables, or `@@socket` and
    /// the like in dynamic SQL.
    package static let listsVariables = SessionFacts(rawValue: 1 << 33)
    /// DDL on an unqualified table name that matches a system table's. It is refused if the current database is
    /// `mysql`.
    package static let mayChangeSystemTable = SessionFacts(rawValue: 1 << 34)
    /// DDL on a system table of the `mysql` database.
    package static let changesSystemTable = SessionFacts(rawValue: 1 << 35)
    /// @@last_gtid
    package static let readsLastGTID = SessionFacts(rawValue: 1 << 26)
    /// IS_FREE_LOCK(), IS_USED_LOCK()
    package static let readsNamedLocks = SessionFacts(rawValue: 1 << 36)
    /// SHOW PROCESSLIST, or a table of that name.
    package static let listsProcesses = SessionFacts(rawValue: 1 << 37)
    /// Refers to binlog files, which differ between nodes: SHOW MASTER STATUS, SHOW BINARY LOGS, BINLOG_GTID_POS(), …
    package static let describesBinlog = SessionFacts(rawValue: 1 << 38)
    /// SET TRANSACTION without SESSION, or an equivalent, which applies to the next transaction only.
    package static let setsNextTransaction = SessionFacts(rawValue: 1 << 39)
    /// START TRANSACTION WITH CONSISTENT SNAPSHOT without an access mode.
    package static let beginsSnapshot = SessionFacts(rawValue: 1 << 40)
    /// LAST_INSERT_ID(expression)
    package static let setsLastInsertID = SessionFacts(rawValue: 1 << 41)
    /// START TRANSACTION WITH CONSISTENT SNAPSHOT, with or without an access mode.
    package static let takesSnapshot = SessionFacts(rawValue: 1 << 42)
    /// COMMIT RELEASE and ROLLBACK RELEASE, after which a server closes the connection.
    package static let releasesConnection = SessionFacts(rawValue: 1 << 43)
    /// KILL [CONNECTION], and KILL QUERY.
    package static let killsConnection: SessionFacts = SessionFacts(rawValue: 1 << 44)
    package static let killsQuery: SessionFacts = SessionFacts(rawValue: 1 << 45)
}

/// A statement's effect on the session's transaction.
package enum TransactionVerb: Hashable, Sendable {
    case begin(readOnly: Bool)
    case commit(chain: Bool)
    case rollback(chain: Bool)
    case savepoint
    case rollbackToSavepoint
    case releaseSavepoint
    /// SET autocommit. A non-literal value counts as off.
    case setAutocommit(Bool)
    /// SET [SESSION] TRANSACTION
    case setCharacteristics
    case xa
}

package import ClusterModel
package import MySQLProtocol
package import StatementGate

/// The state that a session has in this node's own database.
package struct LocalState {
    /// The state that belongs to one connection. It is set aside while a statement runs on a privileged connection.
    package struct ConnectionState {
        package var pins: PinReasons = []
        fileprivate var transactionFeatures: TransactionFeatures = []
        fileprivate var hasWritten = false
        fileprivate var isSnapshot: Bool = false
        /// With autocommit off, a savepoint exists before the server reports a transaction.
        fileprivate var hasEarlySavepoint: Bool = false
        /// Once the server has rolled an XA transaction back, it reports no transaction, but refuses all work until
        /// `XA ROLLBACK`.
        fileprivate var mayHaveAbortedXA: Bool = false
        fileprivate var transactionWrites: TransactionWrites = []
        fileprivate var resources = HeldResources()

        package init(pins: PinReasons = []) { self.pins = pins }
    }

    /// Whether the open transaction still has the ID that the client gave it.
    package enum TransactionIDStatus: Equatable {
        case intact
        /// An error may have rolled the transaction back. The server reports that only with its next reply.
        case inDoubt(TransactionID)
        /// The ID could not be stored or was rolled back. Every statement but ROLLBACK gets this error.
        case broken(ReplyError)
    }

    private static let pinsAddedByFact: [(SessionFacts, PinReasons)] = [
        ([.setsSessionVariable, .setsUserVariable], .variables),
        // A procedure may assign any user variable.
        ([.assignsUserVariable, .callsRoutine], .assignedVariables),
        (.temporaryTable, .temporaryTables), (.preparesStatement, .preparedStatements), (.locksTables, .tableLocks),
        (.advisoryLock, .advisoryLocks), (.setsNextTransaction, .nextTransaction), (.opensHandler, .openHandlers),
        (.beginsBackup, .backupStage), (.locksForBackup, .backupLock),
        // Sequence values and `@@last_gtid` cannot be copied to another connection, and a client that read one will
        // read it again.
        ([.advancesSequence, .readsLastGTID], .lastValues),
    ]
    private static let pinsRemovedByFact: [(SessionFacts, PinReasons)] = [
        (.unlocksTables, .tableLocks), (.endsBackup, .backupStage), (.unlocksForBackup, .backupLock),
    ]
    private static let readAndWriteClasses: StatementClasses = [
        StatementClasses(.read), StatementClasses(.lockingRead), StatementClasses(.write),
    ]

    /// These facts explain a change of session state that the server reports.
    private static let factsChangingSession: SessionFacts = [
        .temporaryTable, .preparesStatement, .deallocatesStatement, .opensHandler,
    ]

    /// ER_LOCK_DEADLOCK, and ER_LOCK_WAIT_TIMEOUT, which ends the transaction under `innodb_rollback_on_timeout`.
    private static let abortingErrorNumbers: Set<UInt32> = [1213, 1205]
    /// With these errors, `XA COMMIT` and `XA ROLLBACK` have ended the transaction.
    private static let xaRolledBackErrorNumbers: Set<UInt32> = [1402, 1613, 1614]

    private static let routineSourcesMax: Int = 1000

    private var connection = ConnectionState()
    package private(set) var transactionIDStatus = TransactionIDStatus.intact
    package private(set) var preparedStatements = PreparedStatements()
    /// The SET statements that the session's next connection must run first. Nil unless the session gave up a
    /// connection with settings.
    package private(set) var settingsToReplay: [[UInt8]]?
    /// Whether the node cannot repeat the session's login on another connection. The session then ends with its current
    /// connection.
    package private(set) var isBoundToLogin = false
    package private(set) var hasRunStatement = false
    /// The name as the server reports it, which is in UTF-8 whatever the client's character set is.
    package internal(set) var database: [UInt8]?
    /// The value that LAST_INSERT_ID() must have on any connection that the session uses.
    package internal(set) var lastInsertID: UInt64 = 0
    package internal(set) var lastGTID: GTID?
    /// The `ROW_COUNT()` of the last statement, if a query of the node's own has overwritten it in the connection.
    package internal(set) var savedRowCount: Int64?
    /// The `FOUND_ROWS()` that the session's next connection must be given.
    package internal(set) var savedFoundRows: UInt64 = 0
    package var sequenceValues: SequenceValues = SequenceValues()
    /// The number of times that the session has lost or given up its connection, or the diagnostics in it.
    private(set) var diagnosticsLossCount: Int = 0
    /// Whether a routine or a trigger may have left more than user variables in the connection.
    package var mayHaveRoutineState: Bool { routineSources?.isEmpty != true }
    /// The identifiers of the statements that have run such a routine or trigger. Nil if they are not known.
    package private(set) var routineSources: Set<String>? = []
    private var hasUncopyableSettings: Bool = false
    private var hasSetUserVariables: Bool = false
    private var wasLastStatementWrite = false
    /// Whether the last request had a SET TRANSACTION. A commit in the same request may have preceded it, so the pin
    /// stays.
    private var didLastRequestSetNextTransaction: Bool = false
    /// The session state that was lost with a connection, until the loss is reported.
    private var unreportedLostPins: PinReasons = []

    package var pins: PinReasons { connection.pins }
    package var inTransaction: Bool { pins.contains(.transaction) }
    /// Whether the open transaction has changed data.
    package var hasWritten: Bool { connection.hasWritten }
    /// Whether the open transaction began with a consistent snapshot.
    package var isInSnapshot: Bool { inTransaction && connection.isSnapshot }
    package var transactionWrites: TransactionWrites { connection.transactionWrites }
    var isInNodeDatabase: Bool { database?.elementsEqual("ddbnode".utf8) == true }
    var hasIntactTransactionID: Bool { if case .intact = transactionIDStatus { true } else { false } }
    var hasUnreplayableSettings: Bool { hasUncopyableSettings || hasSetUserVariables }
    var transactionFeatures: TransactionFeatures { connection.transactionFeatures }
    var replaysAutocommitOff: Bool { settingsToReplay?.contains(Statement.autocommitOffSQL) ?? false }
    /// Whether the session is pinned to its connection only by settings that can be replayed on another.
    var isPinnedOnlyBySettings: Bool {
        !pins.isEmpty && pins.isSubset(of: [.variables, .autocommitOff]) && !hasUnreplayableSettings
    }
    /// Whether the connection may have a user variable that the settings lack, or other state that a routine has left.
    var hasUncopiedUserVariables: Bool {
        hasSetUserVariables || pins.contains(.assignedVariables) || mayHaveRoutineState
    }
    /// The session's named locks, or nil if they are not certain.
    package var knownLockNames: [[UInt8]]? { connection.resources.knownLocks.names }

    /// Whether user variables are the only state that keeps the session from moving to another connection.
    var isPinnedOnlyByUserVariables: Bool {
        (hasSetUserVariables || pins.contains(.assignedVariables)) && !hasUncopyableSettings
            && pins.isSubset(of: [.variables, .assignedVariables, .autocommitOff, .lastValues])
    }

    // MARK: Statements

    /// Records the effects of a statement that the database ran, whether or not it succeeded.
    ///
    /// - Parameter identifiers: returns those of the statement, or nil if they are not known.
    package mutating func recordExecution(_ kind: Classification, identifiers: () -> Set<String>? = { nil }) {
        let facts = kind.sessionFacts
        wasLastStatementWrite = kind.isWrite
        didLastRequestSetNextTransaction = facts.contains(.setsNextTransaction)
        connection.transactionFeatures.recordExecution(kind)
        if kind.endsTransaction { connection.pins.remove(.nextTransaction) }
        if kind.endsTransaction || kind.mayCommitTransaction { connection.hasEarlySavepoint = false }
        if kind.beginsTransaction { connection.isSnapshot = facts.contains(.beginsSnapshot) }
        if kind.transactionVerb == .savepoint { connection.hasEarlySavepoint = true }
        if kind.transactionVerb == .setCharacteristics, !facts.contains(.setsNextTransaction) {
            connection.pins.insert(.variables)
        }
        if facts.contains(.callsRoutine) || kind.classes.contains(.opaque) { preparedStatements.routineWasCalled() }
        guard !facts.isEmpty else { return }

        if facts.contains(.setsUserVariable) { hasSetUserVariables = true }
        if facts.contains(.callsRoutine) { recordRoutineSource(kind, identifiers) }
        for (fact, pin) in Self.pinsAddedByFact where !facts.isDisjoint(with: fact) { connection.pins.insert(pin) }
        for (fact, pin) in Self.pinsRemovedByFact where facts.contains(fact) { connection.pins.remove(pin) }
    }

    /// Call after `recordExecution`.
    ///
    /// - Parameter changedSession: whether the server reported a change of session state.
    package mutating func recordSuccess(
        _ kind: Classification,
        changedSession: Bool,
        identifiers: () -> Set<String>? = { nil }
    ) {
        // A read or write changes the session only through a routine, or through SET STATEMENT, which restores its
        // variables.
        let isHiddenChange =
            changedSession && kind.classes.isSubset(of: Self.readAndWriteClasses)
            && kind.sessionFacts.isDisjoint(with: Self.factsChangingSession)
        if isHiddenChange, !kind.sessionFacts.contains(.setsForStatement) { connection.pins.insert(.assignedVariables) }
        if changedSession, kind.mayChangeData { recordRoutineSource(kind, identifiers) }
        preparedStatements.recordPreparations(kind)
        if kind.sessionFacts.contains(.deallocatesStatement), preparedStatements.isEmpty {
            connection.pins.remove(.preparedStatements)
        }
    }

    private mutating func recordRoutineSource(_ kind: Classification, _ identifiers: () -> Set<String>?) {
        guard let known = routineSources, known.count < Self.routineSourcesMax,
            !kind.sessionFacts.contains(.executesPrepared), let names = identifiers()
        else { return routineSources = nil }
        routineSources = known.union(names).union([""])
    }

    /// Notes a success that is impossible in an aborted XA transaction. `XA RECOVER`, which has a result set, is
    /// possible there.
    package mutating func recordProgress(_ kind: Classification, hasGTID: Bool, hasResultSet: Bool) {
        guard connection.mayHaveAbortedXA else { return }
        let isXAStep: Bool = kind.transactionVerb == .xa && !hasResultSet
        if isXAStep || hasGTID || kind.endsTransaction { connection.mayHaveAbortedXA = false }
    }

    /// Call after `recordExecution`. A failed LOCK TABLES has released the earlier locks, unless it failed to parse
    /// (error 1064).
    package mutating func recordFailure(_ kind: Classification, errorNumber: UInt32, pinsBefore: PinReasons) {
        preparedStatements.recordFailure(kind)
        if kind.transactionVerb == .xa, Self.xaRolledBackErrorNumbers.contains(errorNumber) {
            connection.mayHaveAbortedXA = false
        }
        if transactionFeatures.contains(.xa), Self.abortingErrorNumbers.contains(errorNumber) {
            connection.mayHaveAbortedXA = true
        }
        if kind.sessionFacts.contains(.locksTables), errorNumber != 1064 || !pinsBefore.contains(.tableLocks) {
            tableLocksReleased()
        }
    }

    /// Follows `recordExecution`, and removes the pin when the last lock is released.
    ///
    /// - Parameter statement: nil if its effect is not known.
    package mutating func recordLockUse(of statement: Statement?, reply: LockReply?, mode: LexicalMode) {
        connection.resources.recordLockUse(of: statement, reply: reply, mode: mode)
        if !connection.resources.mayHoldLocks { connection.pins.remove(.advisoryLocks) }
    }

    /// The session's locks no longer depend on its connection.
    mutating func locksCarried() {
        connection.resources = HeldResources()
        connection.pins.remove(.advisoryLocks)
    }

    /// Follows `recordExecution`, and removes the pin when the last table is dropped.
    package mutating func record(_ use: TemporaryTableUse, succeeded: Bool) {
        connection.resources.record(use, succeeded: succeeded)
        if !connection.resources.mayHaveTemporaryTables { connection.pins.remove(.temporaryTables) }
    }

    package mutating func databaseChanged(to name: [UInt8]?) { database = name }
    package mutating func insertIDReported(_ id: UInt64) { lastInsertID = id }
    package mutating func committed(_ gtid: GTID) { lastGTID = gtid }

    /// A query of the node's own overwrites `ROW_COUNT()`, which the session's next statement must find as `count`.
    package mutating func saveRowCount(_ count: Int64) { savedRowCount = count }
    package mutating func takeSavedRowCount() -> Int64? { savedRowCount.take() }

    package mutating func routineSetVariables() { connection.pins.insert(.variables) }
    package mutating func takeSavedFoundRows() -> UInt64 { exchange(&savedFoundRows, with: 0) }

    /// The statement has reached a function, a trigger or a view that may leave a user variable, a lock or a temporary
    /// table.
    package mutating func recordHiddenState(_ kind: Classification, identifiers: () -> Set<String>?) {
        connection.pins.insert(.assignedVariables)
        recordRoutineSource(kind, identifiers)
    }

    /// Removes the pin that `recordExecution` added for a routine.
    package mutating func routineLeftNoState() {
        connection.pins.remove(.assignedVariables)
        routineSources = []
    }

    /// A transaction, or a write under autocommit, has used the characteristics of SET TRANSACTION.
    package mutating func nextTransactionEnded() {
        if !didLastRequestSetNextTransaction { connection.pins.remove(.nextTransaction) }
    }

    package mutating func tableLocksReleased() { connection.pins.remove(.tableLocks) }

    package mutating func statementEnded() { hasRunStatement = true }

    /// Updates the pins from the connection's status after a statement.
    package mutating func recordServerStatus(
        inTransaction: Bool,
        autocommit: Bool,
        hasCursors: Bool,
        writes: TransactionWrites
    ) {
        if inTransaction || autocommit { connection.hasEarlySavepoint = false }
        let inTransaction = inTransaction || connection.hasEarlySavepoint || connection.mayHaveAbortedXA
        if self.inTransaction, !inTransaction { nextTransactionEnded() }
        connection.pins.subtract([.transaction, .autocommitOff, .cursors])
        if inTransaction { connection.pins.insert(.transaction) } else { connection.transactionFeatures = [] }
        if !inTransaction { connection.isSnapshot = false }
        if !autocommit { connection.pins.insert(.autocommitOff) }
        if hasCursors { connection.pins.insert(.cursors) }
        connection.transactionWrites = writes
        // A locking read counts too, because other transactions may wait for it.
        connection.hasWritten = inTransaction && (hasWritten || wasLastStatementWrite || !writes.isEmpty)
    }

    // MARK: Transaction IDs

    package mutating func markTransactionIDBroken(_ error: ReplyError) { transactionIDStatus = .broken(error) }
    package mutating func markTransactionIDInDoubt(_ id: TransactionID) {
        if transactionIDStatus == .intact { transactionIDStatus = .inDoubt(id) }
    }
    package mutating func clearTransactionIDDoubt() {
        if case .inDoubt = transactionIDStatus { transactionIDStatus = .intact }
    }
    mutating func brokenTransactionEnded() { if case .broken = transactionIDStatus { transactionIDStatus = .intact } }

    // MARK: Settings

    package mutating func recordUnreplayableSetting() { hasUncopyableSettings = true }

    /// The session's settings now have the values of its user variables.
    mutating func userVariablesCopied() {
        connection.pins.remove(.assignedVariables)
        connection.pins.insert(.variables)
        hasSetUserVariables = false
        routineSources = []
    }

    /// The session has moved to another connection, or a query of the node's own has overwritten its warnings and
    /// counts.
    package mutating func diagnosticsLost() { diagnosticsLossCount += 1 }

    /// Drops the pin for sequence values, because their use fails once they are lost.
    mutating func masterChanged() {
        connection.pins.remove(.lastValues)
        sequenceValues.recordLoss()
        diagnosticsLost()
    }

    mutating func autocommitSwitchedOff() { connection.pins.insert(.autocommitOff) }
    mutating func autocommitMovedToMaster() { settingsToReplay?.removeAll { $0 == Statement.autocommitOffSQL } }

    /// Records that the session gave up its connection, if it had one, without losing state: the next connection
    /// replays `settings`.
    mutating func recordSuspension(replaying settings: [[UInt8]], hadConnection: Bool) {
        if hadConnection {
            connectionLost()
            unreportedLostPins = []
        }
        settingsToReplay = settings.isEmpty ? nil : settings
    }

    package mutating func settingsReplayed() {
        settingsToReplay = nil
        connection.pins.insert(.variables)
    }

    /// Drops a setting whose replay failed, because it would fail again before every later statement.
    package mutating func dropRejectedSetting(_ setting: [UInt8]) { settingsToReplay?.removeAll { $0 == setting } }

    // MARK: Connections

    package mutating func connectionLost() {
        unreportedLostPins.formUnion(pins)
        connection.pins = []
        connection.hasWritten = false
        connection.transactionWrites = []
        connection.resources = HeldResources()
        connection.transactionFeatures = []
        connection.mayHaveAbortedXA = false
        connection.hasEarlySavepoint = false
        hasUncopyableSettings = false
        hasSetUserVariables = false
        routineSources = []
        preparedStatements = PreparedStatements()
        sequenceValues.connectionLost()
        diagnosticsLost()
    }

    mutating func takeLostPins() -> PinReasons {
        defer { unreportedLostPins = [] }
        return unreportedLostPins
    }

    /// Replaces the current connection's state with `other`, and returns the replaced state.
    package mutating func switchConnection(to other: ConnectionState) -> ConnectionState {
        defer { connection = other }
        return connection
    }

    package mutating func markBoundToLogin() {
        isBoundToLogin = true
        connection.pins.insert(.unrepeatableLogin)
    }

    mutating func reset(keepsLogin: Bool) {
        let wasBound = isBoundToLogin
        self = LocalState()
        if keepsLogin, wasBound { markBoundToLogin() }
    }
}

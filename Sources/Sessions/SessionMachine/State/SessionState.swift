package import ClusterModel
package import MySQLProtocol
package import StatementGate

/// The state that a session keeps between statements: in the local database, on the master, and about state that it has
/// lost.
///
/// When the node's role changes, settings move between the local database and the master. State that cannot move is
/// recorded as lost.
package struct SessionState {
    /// A change to the session's connections that follows from a change of state.
    package enum ConnectionAdjustment: Equatable {
        /// Give up the pinned connection, if there is one. The next connection replays its settings.
        case suspendLocalConnection
        /// Close the pinned connection and any privileged ones.
        case closeLocalConnections
        case closeMasterConnection
        /// Send `SET autocommit=0` on the pinned connection.
        case switchAutocommitOff
        /// The suspended settings give this lexical mode.
        case expectLexicalMode(LexicalMode)
    }

    /// Where a slave runs START TRANSACTION WITH CONSISTENT SNAPSHOT, which does not say whether the transaction will
    /// write.
    enum SnapshotPlacement: Equatable {
        case undecided
        /// The open local transaction is such a snapshot.
        case local(hasRead: Bool, at: Position)
        /// The client has written in a snapshot before.
        case master
    }

    package var local = LocalState()
    package var forwarding = ForwardingMachine()
    package internal(set) var transactionIDs = TransactionIDs()
    package internal(set) var loginOptions = LoginOptions() {
        didSet {
            loginLexicalMode = loginOptions.sqlMode.map { LexicalMode(sqlMode: $0) }
            loginCharset = loginOptions.charset.map { ClientCharset(parsing: $0) }
        }
    }
    // These two are derived from `loginOptions`, and cached because every statement needs them.
    package private(set) var loginLexicalMode: LexicalMode?
    package private(set) var loginCharset: ClientCharset?
    /// Whether the client uses MariaDB's protocol. Such a client must see no difference between the node and a database
    /// server.
    package private(set) var isDriverClient = false
    /// Whether a slave forwards this session to this node. That slave, not this node, then tracks lost state and
    /// replays settings.
    package private(set) var isForwarded = false
    /// The level of the node that the client is connected to, which must be able to restore whatever this one hands
    /// over.
    package private(set) var ownerLevel: ForwardingLevel = .current
    /// The named locks that the session must claim before it runs anything.
    package private(set) var carriedLocks: CarriedLocks?
    /// Whether the driver has enabled multi-statement requests.
    package internal(set) var allowsMultipleStatements = true
    package internal(set) var usesTLS = false
    /// Whether the client connected to the master port. The master then runs every statement, under a master's rules.
    package internal(set) var isBoundToMaster = false
    /// Whether the session's transaction waits for the current switchover, after which it is replayed.
    package internal(set) var isHeldForSwitchover = false
    /// Whether the current switchover no longer lets the holder of a named lock begin writes, with which it could
    /// finish its work.
    package internal(set) var isLockGraceOver: Bool = false
    /// The time and the random seed that the master gave to the last statement.
    package internal(set) var lastPinnedValues = PinnedValues()
    /// On the master: the settings that a forwarded session has made and not yet reported to its slave.
    private var unreportedSettings: [SessionSetting] = []
    /// On the master: whether a request has failed since the last report, after a part of it may have run.
    package internal(set) var hasUnreportedPartialEffects: Bool = false
    private(set) var snapshotPlacement = SnapshotPlacement.undecided
    private(set) var stateLoss: StateLoss?
    private var diagnostics: DiagnosticsOrigin = DiagnosticsOrigin()
    /// Whether the diagnostics of the last statement are on the master.
    private(set) var lastRanOnMaster = false
    /// The node's number of role changes when the session last ran a statement.
    package private(set) var seenRoleChangeCount: Int
    /// The number of client turns so far. A turn begins when the client sends a request after it has received all
    /// earlier replies.
    private var clientTurnCount: UInt64 = 0
    /// Whether the driver has been told that autocommit is off, although no connection has that setting yet.
    private var isAutocommitOffPending = false

    init(roleChanges: Int) { self.seenRoleChangeCount = roleChanges }

    // MARK: The client

    package mutating func sessionBegan(_ options: LoginOptions, isDriver: Bool, _ node: NodeConditions) {
        self.loginOptions = options
        self.isDriverClient = isDriver
        // The default does not apply to a forwarded session, because its slave sends the autocommit setting explicitly.
        isAutocommitOffPending = isDriver && !isForwarded && !node.defaultAutocommit
    }

    package mutating func becameForwarded() { isForwarded = true }
    package mutating func ownerIdentified(level: ForwardingLevel) { ownerLevel = level }
    package mutating func transportNegotiated(usesTLS: Bool) { self.usesTLS = usesTLS }
    package mutating func portChosen(isMasterPort: Bool) { isBoundToMaster = isMasterPort }
    package mutating func multipleStatementsChosen(_ isAllowed: Bool) { allowsMultipleStatements = isAllowed }
    package mutating func nextTransactionNamed(_ id: TransactionID) { transactionIDs.nextID = id }

    /// An existing session keeps its `sql_mode` when the default for new ones changes.
    package mutating func defaultSQLModeChanged(from previous: String) {
        if loginOptions.sqlMode == nil { loginOptions.sqlMode = previous }
    }

    package mutating func holdForSwitchover() { isHeldForSwitchover = true }
    package mutating func endLockGrace() { isLockGraceOver = true }
    package mutating func releaseSwitchoverHold() { isHeldForSwitchover = false }
    package mutating func statementSubmitted() { lastPinnedValues = PinnedValues() }
    package mutating func valuesPinned(_ values: PinnedValues) { lastPinnedValues = values }
    /// The next report to the slave then has the database and the last write, which the reply does not show.
    package mutating func requestHadHiddenEffects() { hasUnreportedPartialEffects = true }
    package mutating func clientTurnBegan() { clientTurnCount += 1 }

    /// On the master: a node of release 0.4.0 gets one report for a whole request, whose last reply shows only the last
    /// statement's effects.
    package mutating func splitRequestEnded() {
        hasUnreportedPartialEffects = true
        lastPinnedValues = PinnedValues()
    }

    /// Drops all state. The caller closes the connections.
    ///
    /// - Parameter isResetOnMaster: whether the connection to the master stays open, because the master has reset its
    ///   side.
    package mutating func reset(keepsLogin: Bool, isResetOnMaster: Bool = false, _ node: NodeConditions) {
        local.reset(keepsLogin: keepsLogin)
        forwarding = isResetOnMaster ? forwarding.afterReset() : ForwardingMachine()
        carriedLocks = nil
        diagnostics = DiagnosticsOrigin()
        transactionIDs = TransactionIDs()
        stateLoss = nil
        lastRanOnMaster = false
        loginOptions.sqlMode = nil
        sessionBegan(loginOptions, isDriver: isDriverClient, node)
    }

    /// The client's last SET ROLE, which outlasts a driver's reset.
    package var roleSetting: SessionSetting? { isForwarded ? nil : forwarding.session.settings.role }

    /// Call this after a reset. Without a connection, the caller applies `ConnectionAdjustment.suspendLocalConnection`.
    package mutating func restore(role: SessionSetting, hasConnection: Bool) {
        forwarding.record([role], in: nil)
        if hasConnection {
            local.routineSetVariables()
        } else {
            suspendConnection(autocommitOff: false, hadConnection: false)
        }
    }

    package var inTransaction: Bool { local.inTransaction || forwarding.session.pins.contains(.transaction) }

    /// Whether the session has a transaction or locks on the master, which a change of master would have to move.
    package var holdsLocks: Bool {
        inTransaction
            || !forwarding.session.pins.isDisjoint(with: [.tableLocks, .advisoryLocks, .backupStage, .backupLock])
    }

    /// The pins that a forwarded session reports to its slave. A broken transaction counts as open until its ROLLBACK.
    package var reportedPins: PinReasons { brokenTransactionError == nil ? local.pins : local.pins.union(.transaction) }

    /// Returns the lexical mode of the next statement. `other` is the master's mode, if that differs and the statement
    /// could run there too.
    package func lexicalModes(local mode: LexicalMode) -> (primary: LexicalMode, other: LexicalMode?) {
        guard !local.inTransaction, let remote = forwarding.session.lexicalMode, remote != mode else {
            return (mode, nil)
        }
        return runsOnMaster ? (remote, nil) : (mode, remote)
    }

    /// On a slave: whether all of the session's statements go to the master now.
    package var runsOnMaster: Bool { isBoundToMaster || forwarding.session.isPinnedToMaster }

    /// Whether the loss of the database ends this session without a reply. The forwarding node then recovers as from
    /// the loss of this node.
    package var endsWithDatabase: Bool { isForwarded && isDriverClient }

    /// The access mode that the client chose with SET SESSION TRANSACTION.
    package var isReadOnly: Bool { forwarding.session.settings.isReadOnly }

    /// The idle time after which a driver expects to be disconnected, because it has set `wait_timeout`.
    package var waitTimeoutMs: Int? {
        isDriverClient && !isForwarded
            ? forwarding.session.settings.waitTimeoutSeconds.map { min($0, Int(Int32.max)) * 1000 } : nil
    }

    var isInLocalSnapshot: Bool { if case .local = snapshotPlacement { local.inTransaction } else { false } }

    /// On the master: returns the details for a forwarded session's next report.
    package mutating func takeReportDetails() -> MasterSessionReport.Details {
        defer {
            unreportedSettings = []
            hasUnreportedPartialEffects = false
        }
        var details = MasterSessionReport.Details(
            hasUncopiedVariables: local.hasUnreplayableSettings,
            lastInsertID: local.lastInsertID,
            settings: unreportedSettings,
            values: lastPinnedValues
        )
        details.writes = local.transactionWrites
        details.mayHaveSequenceValues = ownerLevel >= .splitRequests && local.sequenceValues.mayExist
        if hasUnreportedPartialEffects {
            details.partialEffects = .init(database: local.database, lastWrite: Position(local.lastGTID))
        }
        return details
    }

    /// Returns the prepared statements that the session can execute. A slave prepares on the master, except in a READ
    /// ONLY transaction.
    package func preparedStatements(role: Role) -> PreparedStatements {
        role == .master || local.inTransaction || forwarding.session.preparedStatements.isEmpty
            ? local.preparedStatements : forwarding.session.preparedStatements
    }

    /// Returns the status flags for a reply that a database sent with these flags, or nil if they do not describe the
    /// session.
    package func adoptedStatusFlags(_ reported: ServerStatus?) -> ServerStatus? {
        // The local database knows nothing of a transaction that is open on the master.
        guard let reported, lastRanOnMaster || !forwarding.session.isPinnedToMaster else { return nil }
        return isAutocommitOffPending ? reported.subtracting(.autocommit) : reported
    }

    /// Returns the status flags for a reply.
    ///
    /// - Parameter reported: the flags that a database sent with the reply; nil if the node made the reply itself.
    package func statusFlags(reported: ServerStatus?, mode: @autoclosure () -> LexicalMode) -> ServerStatus {
        if let adopted = adoptedStatusFlags(reported) { return adopted }
        // A driver that trusts these flags sends the ROLLBACK that a lost transaction needs only if they show a
        // transaction.
        let awaitsRollback = stateLoss?.awaitsRollback == true || brokenTransactionError != nil
        let pins = local.pins.union(forwarding.believedPins).union(awaitsRollback ? .transaction : [])
        let isOff =
            isAutocommitOffPending || stateLoss?.wasAutocommitOff == true || pins.contains(.autocommitOff)
            || forwarding.session.isAutocommitOff || local.replaysAutocommitOff
        return mode().statusFlags.union(isOff ? [] : .autocommit).union(
            pins.contains(.transaction) ? .inTransaction : []
        )
    }

    func nodeQuery(_ statement: Statement) -> NodeQuery? {
        guard isDriverClient, statement.form.isText else { return nil }
        if let column = NodeQuery.lastGTIDColumn(statement) {
            return .lastGTID(column: column, max(Position(local.lastGTID), forwarding.session.lastWritePosition).gtid)
        }
        return usesTLS ? NodeQuery.parseTLSStatusQuery(statement.sql) : nil
    }

    func wantsSyntaxCheck(of sql: [UInt8], _ form: StatementForm, _ verdict: GateVerdict) -> Bool {
        let code: ReplyError.Code? = verdict.refusal?.code
        guard isDriverClient, code == .node(.unknownStatement) || code == .node(.multiRefused) else { return false }
        // A preparation finds a syntax error at any second statement, which would mislead a client that may send
        // several.
        return verdict.suggestsSyntaxError || form.isPreparation || !allowsMultipleStatements
            || !sql.dropLast().contains(UInt8(ascii: ";"))
    }

    /// Gives a driver's session the server's default `autocommit=0`, although new connections have autocommit on.
    ///
    /// Autocommit is switched off only before the first statement that it could affect. A login on a slave therefore
    /// needs no master, and a driver that begins with `SET autocommit=1` keeps reading locally.
    mutating func applyDefaultAutocommit(before statement: Statement, _ context: SessionContext)
        -> [ConnectionAdjustment]
    {
        guard isAutocommitOffPending, !statement.form.isPreparation else { return [] }
        let setsNames =
            SQLText.firstWords(2, of: statement.sql) == "SET NAMES" && !statement.sql.contains(UInt8(ascii: ","))
        if statement.classification.database != nil || setsNames { return [] }
        isAutocommitOffPending = false
        if statement.classification.transactionVerb == .setAutocommit(true), statement.setsOnlyAutocommit,
            statement.sql.count < 64, !statement.mentionsDefault
        {
            return []
        }
        switch (context.node.role, context.connection.status) {
        case (.slave, _):
            forwarding.autocommitChanged(isOff: true)
            return []
        case (.master, .unpinned) where !context.connection.exists:
            local.recordSuspension(
                replaying: forwarding.session.settings.statements(in: local.database) + [Statement.autocommitOffSQL],
                hadConnection: false
            )
            return [.suspendLocalConnection]
        case (.master, _):
            local.autocommitSwitchedOff()
            return [.switchAutocommitOff]
        }
    }

    /// Whether a driver's next statement finds no loss to report, no state to move and no transaction ID to store.
    func isSettled(on node: borrowing NodeConditions) -> Bool {
        isDriverClient && stateLoss == nil && seenRoleChangeCount == node.roleChangeCount && !isAutocommitOffPending
            && !isHeldForSwitchover && carriedLocks == nil && !forwarding.hasCarriedVariables
            && transactionIDs.nextID == nil
            && transactionIDs.missingID == nil && local.hasIntactTransactionID
    }

    // MARK: Diagnostics

    private var diagnosticsPlace: DiagnosticsOrigin.Place {
        lastRanOnMaster ? .master(forwarding.session.diagnosticsLossCount) : .local(local.diagnosticsLossCount)
    }

    /// Records that a database has run the statement, whether or not it succeeded.
    package mutating func recordDiagnostics(of statement: Statement, hasResultSet: Bool, hadConditions: Bool) {
        guard statement.form.executesStatement else { return }
        // Only a result set shows that a program has run a query.
        let isCertain: Bool = hasResultSet || !statement.classification.mayRunProgram
        // The reply to a statement that lists the conditions repeats their number.
        let hasNewConditions: Bool = hadConditions && !statement.readsOnlyWarnings
        diagnostics.statementRan(
            at: diagnosticsPlace,
            setsFoundRows: statement.setsFoundRows && isCertain,
            hadConditions: hasNewConditions,
            usedTable: statement.usesTable
        )
        if statement.setsFoundRows, !isCertain { diagnostics.queryMayHaveRun(at: diagnosticsPlace) }
    }

    /// A query of the node's own replaces the warnings and counts of the statement whose reply is about to end.
    package mutating func diagnosticsOverwritten() { diagnostics.isOverwritten = true }

    /// A local preparation or syntax check that fails leaves its error in the connection, as a statement does.
    package mutating func localPreparationFailed() {
        guard !lastRanOnMaster else { return }
        diagnostics.statementRan(at: diagnosticsPlace, setsFoundRows: false, hadConditions: true, usedTable: false)
        local.savedRowCount = nil
    }

    /// Whether the session has warnings or errors in its local connection, or in the node's copy of that connection's.
    package var hasLocalConditions: Bool { diagnostics.conditions == .local(local.diagnosticsLossCount) }
    package var hasCopiedConditions: Bool { diagnostics.areConditionsCopied && hasLocalConditions }
    package mutating func conditionsCopied(_ isCopied: Bool = true) { diagnostics.areConditionsCopied = isCopied }

    /// Whether the statement reads counts or warnings that were lost with a connection.
    func lacksDiagnostics(for statement: Statement, _ context: SessionContext) -> Bool {
        let kind = statement.classification
        guard kind.sessionFacts.contains(.readsDiagnostics), statement.form.executesStatement else { return false }
        let wanted: EarlierValues = EarlierValues(statement.sql, kind, mode: context.connection.lexicalMode)
        return !wanted.counts.isDisjoint(with: missingCounts(hadConditions: context.hadConditions))
    }

    /// Returns the counts that the connection of the current or last statement has not seen.
    package func missingCounts(hadConditions: Bool) -> EarlierCounts {
        diagnostics.missingCounts(at: diagnosticsPlace, hadConditions: hadConditions)
    }

    // MARK: Moving state

    /// On the master: whether the session could continue on another node if it had the values of its user variables.
    package var needsVariablesCarried: Bool {
        isDriverClient && stateLoss == nil && local.isPinnedOnlyByUserVariables && forwarding.session.settings.hasRoom
    }

    /// On the master: whether the settings have all user variables, so that those of the next statement complete them.
    package var canCheckpointVariables: Bool {
        isDriverClient && ownerLevel >= .splitRequests && !local.hasUncopiedUserVariables
    }

    package func hasRoom(for variables: SessionSetting) -> Bool {
        forwarding.session.settings.hasRoom(forUserVariables: variables)
    }

    /// - Parameter settings: constant SET statements with all the values that the session's settings lack.
    package mutating func userVariablesCopied(_ settings: [SessionSetting]) {
        let changes: [SessionSetting] = settings.filter { !forwarding.session.settings.isCurrent($0) }
        record(changes)
        local.userVariablesCopied()
    }

    /// On the master: the named locks, if the session has no other state that it would lose besides a transaction.
    package var movableLockNames: [[UInt8]]? {
        guard isDriverClient, ownerLevel >= .splitRequests, stateLoss == nil,
            uncopiedPins.isSubset(of: [.advisoryLocks, .transaction, .nextTransaction])
        else { return nil }
        return local.knownLockNames
    }

    /// The master has stepped down while the session held these locks.
    package mutating func locksCarried(_ locks: CarriedLocks) {
        carriedLocks = locks
        local.locksCarried()
        forwarding.locksCarried()
    }

    mutating func locksClaimed() { carriedLocks = nil }

    /// Whether the pinned connection can go to another session, because its settings can be replayed.
    package func canSuspend(_ connection: LocalConnection) -> Bool {
        connection.status != .unpinned && local.isPinnedOnlyBySettings && !connection.holdsServerLocks
            && stateLoss == nil
    }

    /// Whether all state in the local connection can move to another, once the node has read its counts and user
    /// variables.
    package func canPark(role: Role) -> Bool {
        guard stateLoss == nil, local.hasIntactTransactionID else { return false }
        return local.pins.isEmpty || local.isPinnedOnlyBySettings
            || role == .master && needsVariablesCarried && !local.pins.contains(.lastValues)
    }

    /// Gives up the connection. The next one receives the settings and the counts.
    ///
    /// - Parameter foundRows: nil if the count is too large to restore.
    package mutating func park(foundRows: UInt64?) {
        let old: DiagnosticsOrigin.Place = .local(local.diagnosticsLossCount)
        suspendConnection()
        local.savedFoundRows = foundRows ?? 0
        diagnostics.countsMoved(from: old, to: .local(local.diagnosticsLossCount), withFoundRows: foundRows != nil)
    }

    /// Gives up the pinned connection. The caller must apply `ConnectionAdjustment.suspendLocalConnection`.
    package mutating func suspendConnection() {
        suspendConnection(autocommitOff: local.pins.contains(.autocommitOff), hadConnection: true)
    }

    private mutating func suspendConnection(autocommitOff: Bool, hadConnection: Bool) {
        local.recordSuspension(
            replaying: forwarding.session.settings.statements(in: local.database)
                + (autocommitOff ? [Statement.autocommitOffSQL] : []),
            hadConnection: hadConnection
        )
    }

    /// Adapts the session to a change of role or a closed connection since its last statement. Returns an error if
    /// state was lost.
    mutating func adaptToNodeChanges(
        _ node: NodeConditions,
        _ connection: inout LocalConnection,
        before kind: @autoclosure () -> Classification
    ) -> (adjustments: [ConnectionAdjustment], error: ReplyError?) {
        let isPinned = connection.status != .unpinned
        let roleChanged = seenRoleChangeCount != node.roleChangeCount
        seenRoleChangeCount = node.roleChangeCount
        if roleChanged { local.masterChanged() }
        // The request may have been delayed, and another master may have told its sender meanwhile that it did not
        // commit.
        if roleChanged, isForwarded, node.role == .master, !isPinned { return ([], .noLongerMaster) }
        let hasOnlySettings =
            (local.isPinnedOnlyBySettings || roleChanged && local.pins.isEmpty) && !connection.holdsServerLocks
        if !roleChanged {
            // The server may have closed an idle connection, for example after `wait_timeout`.
            guard connection.status == .pinnedButClosed, hasOnlySettings, !local.isBoundToLogin else {
                return ([], nil)
            }
            guard !isForwarded else { return ([], isDriverClient ? .settingsMustBeReplayed : nil) }
            suspendConnection()
        } else if node.role == .master, !isForwarded, forwarding.session.isAutocommitOff, !isPinned || hasOnlySettings {
            forwarding.autocommitChanged(isOff: false)
            suspendConnection(autocommitOff: true, hadConnection: isPinned)
        } else {
            let movesToMaster = node.role == .slave && !isForwarded
            if movesToMaster, local.replaysAutocommitOff {
                local.autocommitMovedToMaster()
                forwarding.autocommitChanged(isOff: true)
            }
            guard isPinned || connection.holdsServerLocks else { return ([], nil) }
            // A forwarding slave replays the settings itself, once it learns that this node is no longer master.
            guard hasOnlySettings, isForwarded ? node.role == .slave : !forwarding.session.isPinnedToMaster else {
                return loseAllState(before: kind())
            }
            let isAutocommitOff = local.pins.contains(.autocommitOff)
            if movesToMaster { forwarding.autocommitChanged(isOff: isAutocommitOff) }
            suspendConnection(autocommitOff: node.role == .master && isAutocommitOff, hadConnection: true)
        }
        connection.status = .unpinned
        connection.isSQLAutoIsNullOn = false
        return ([.suspendLocalConnection], nil)
    }

    /// Gives the local side of a slave's session the user variables that its master has sent before a switchover.
    mutating func adoptCarriedVariables(_ connection: inout LocalConnection) -> [ConnectionAdjustment] {
        guard forwarding.takeCarriedVariables(), local.pins.isEmpty || local.isPinnedOnlyBySettings else { return [] }
        suspendConnection(autocommitOff: false, hadConnection: true)
        connection.status = .unpinned
        return [.suspendLocalConnection]
    }

    private mutating func loseAllState(before kind: Classification) -> (
        adjustments: [ConnectionAdjustment], error: ReplyError?
    ) {
        let lost = local.pins.subtracting(.variables).union(forwarding.session.masterOnlyPins)
        if isDriverClient, !isForwarded, !local.hasUnreplayableSettings, lost.isSubset(of: StateLoss.replaceablePins) {
            // The driver may retry its transaction in this session, which must then have its settings.
            suspendConnection(autocommitOff: false, hadConnection: true)
            recordLoss(
                lost.union(forwarding.abandonState()),
                during: kind,
                refusal: .node(.connectionLost),
                mayHaveRun: false
            )
            return ([.suspendLocalConnection, .closeLocalConnections, .closeMasterConnection], .localStateLost)
        }
        local.connectionLost()
        recordLoss(
            local.takeLostPins().union(forwarding.abandonState()),
            during: kind,
            refusal: .node(.connectionLost),
            mayHaveRun: false
        )
        forwarding.forgetSettings()
        return ([.closeLocalConnections, .closeMasterConnection], .localStateLost)
    }

    mutating func formerMasterLost(before kind: Classification) {
        recordLoss(forwarding.abandonState(), during: kind, refusal: .node(.connectionLost), mayHaveRun: false)
    }

    // MARK: Replay

    var isAutocommitOff: Bool {
        isAutocommitOffPending || forwarding.session.isAutocommitOff || local.pins.contains(.autocommitOff)
            || local.replaysAutocommitOff
    }

    /// The state that a new connection would not receive. A replay restores it if it is a transaction.
    private var uncopiedPins: PinReasons {
        let localPins = local.pins.subtracting(
            local.hasUnreplayableSettings ? [.lastValues] : [.lastValues, .variables]
        )
        return localPins.union(forwarding.session.masterOnlyPins).subtracting(.autocommitOff)
    }

    /// The record accounts for the session's named locks.
    var hasReplayableTransaction: Bool {
        let pins: PinReasons = uncopiedPins.subtracting(.advisoryLocks)
        return !pins.isEmpty && pins.isSubset(of: [.transaction, .nextTransaction])
    }

    /// Whether a transaction is open, or has its characteristics already.
    package var hasTransactionState: Bool {
        !local.pins.union(forwarding.session.pins).isDisjoint(with: [.transaction, .nextTransaction])
    }

    var mayHoldNamedLocks: Bool {
        local.pins.contains(.advisoryLocks) || forwarding.session.pins.contains(.advisoryLocks)
    }

    /// The server's report on the open transaction.
    var transactionWrites: TransactionWrites {
        lastRanOnMaster ? forwarding.session.transactionWrites : local.transactionWrites
    }

    /// Whether state was lost with a connection, and the client has yet to begin afresh.
    var hasLostState: Bool { stateLoss != nil || forwarding.session.isLossUnreported }

    /// Whether a plain read may take row locks.
    func mayBeSerializable(_ node: NodeConditions) -> Bool {
        node.isSerializableByDefault || forwarding.session.settings.choosesSerializable
    }

    /// Returns the term in which the last statement ran.
    func term(_ node: NodeConditions) -> MasterTerm? { lastRanOnMaster ? forwarding.masterTerm : node.term }

    /// Whether the node may choose the time and the random seed of the session's next statement.
    package var allowsPinnedValues: Bool {
        !forwarding.session.settings.setsTimestamp && !local.hasUnreplayableSettings
    }

    /// Returns nil unless a driver's session has only state that can be copied to another connection.
    ///
    /// - Parameter pins: the state that the session must have besides, and that the caller restores.
    func checkpoint(mode: LexicalMode, with pins: PinReasons = []) -> SessionCheckpoint? {
        guard isDriverClient, uncopiedPins.subtracting(.advisoryLocks) == pins, !hasLostState else { return nil }
        return SessionCheckpoint(
            holdsNamedLocks: mayHoldNamedLocks || carriedLocks != nil,
            settings: forwarding.session.settings,
            isAutocommitOff: isAutocommitOff,
            database: local.database,
            lastInsertID: local.lastInsertID,
            lexicalMode: mode
        )
    }

    /// Whether the connection that held the session's transaction is gone, although no statement has found that out
    /// yet.
    package func isTransactionLost(_ node: NodeConditions, _ connection: LocalConnection) -> Bool {
        forwarding.session.isLossUnreported
            || !local.pins.isEmpty
                && (seenRoleChangeCount != node.roleChangeCount || connection.status == .pinnedButClosed)
    }

    package mutating func rewind(to checkpoint: SessionCheckpoint, _ node: NodeConditions) -> [ConnectionAdjustment] {
        local.recordSuspension(replaying: checkpoint.settings.statements(in: checkpoint.database), hadConnection: true)
        local.masterChanged()
        local.clearTransactionIDDoubt()
        brokenTransactionEnded()
        local.database = checkpoint.database
        local.lastInsertID = checkpoint.lastInsertID
        local.savedRowCount = nil
        forwarding.rewind(to: checkpoint.settings)
        transactionIDs = TransactionIDs()
        stateLoss = nil
        seenRoleChangeCount = node.roleChangeCount
        isAutocommitOffPending = checkpoint.isAutocommitOff
        isHeldForSwitchover = false
        return [
            .closeMasterConnection, .suspendLocalConnection, .closeLocalConnections,
            .expectLexicalMode(checkpoint.lexicalMode),
        ]
    }

    /// Follows `rewind` if the transaction could not be replayed.
    package mutating func transactionAbandoned(with error: ReplyError) { stateLoss = StateLoss(unreported: error) }

    // MARK: Transaction IDs

    private var brokenTransactionError: ReplyError? {
        if case .broken(let error) = local.transactionIDStatus {
            error
        } else {
            transactionIDs.missingID.map { .transactionGone($0) }
        }
    }

    private mutating func brokenTransactionEnded() {
        local.brokenTransactionEnded()
        transactionIDs.clearMissingID()
    }

    /// Returns an error if the statement belongs to a transaction that has lost its ID. A pipelining client may not
    /// know of the loss yet.
    mutating func checkTransactionID(_ id: TransactionID?, _ kind: Classification, role: Role) -> ReplyError? {
        if kind.rollsBack {
            brokenTransactionEnded()
            return nil
        }
        if let error = brokenTransactionError { return error }
        if let id,
            kind.beginsWriteTransaction || local.inTransaction && role == .master
                || forwarding.session.pins.contains(.transaction)
        {
            transactionIDs.markMissingUntilStored(id)
        }
        return nil
    }

    /// Whether the slave that forwards this session may give the open transaction an ID before its COMMIT.
    package var acceptsCommitID: Bool { local.hasIntactTransactionID }

    // MARK: Local statements

    mutating func prepareLocalExecution(_ kind: Classification, id: TransactionID?, role: Role, applied: Position)
        throws(ReplyError)
        -> TransactionIDPlan?
    {
        var plan: TransactionIDPlan?
        if role == .master {
            if kind.rollsBack || kind.beginsWriteTransaction { local.clearTransactionIDDoubt() }
            do throws(ReplyError) {
                if kind.isWrite, local.isInNodeDatabase { throw .nodeOwnedDatabase }
                if let id {
                    plan = try TransactionIDPlan(id, kind, pins: local.pins, features: local.transactionFeatures)
                }
            } catch {
                transactionIDs.clearMissingID()
                throw error
            }
        }
        lastRanOnMaster = false
        if snapshotPlacement != .master {
            let isInSnapshot = snapshotPlacement != .undecided && local.inTransaction && !kind.endsTransaction
            snapshotPlacement =
                role == .slave && kind.sessionFacts.contains(.beginsSnapshot)
                ? .local(hasRead: false, at: applied) : isInSnapshot ? .local(hasRead: true, at: applied) : .undecided
        }
        return plan
    }

    /// Records that a plain statement is sent by a standing decision, which never applies inside a slave's snapshot.
    package mutating func plainStatementBegan(with values: PinnedValues) {
        lastRanOnMaster = false
        if snapshotPlacement != .master { snapshotPlacement = .undecided }
        lastPinnedValues = values
        local.savedRowCount = nil
    }

    /// Records the success of such a statement, which has had no warnings.
    package mutating func plainStatementSucceeded(_ statement: Statement, gtid: GTID?, hasResultSet: Bool) {
        if let gtid { local.committed(gtid) }
        local.recordExecution(statement.classification)
        local.recordProgress(statement.classification, hasGTID: gtid != nil, hasResultSet: hasResultSet)
        recordDiagnostics(of: statement, hasResultSet: hasResultSet, hadConditions: false)
    }

    /// Records the settings that a local statement made, so that the session can continue on another connection or
    /// node.
    package mutating func record(_ settings: [SessionSetting]) {
        guard forwarding.session.settings.hasRoom else { return local.recordUnreplayableSetting() }
        forwarding.record(settings, in: local.database)
        if isForwarded { unreportedSettings += settings }
    }

    /// Ends a slave's local transaction, which has only read. The caller applies
    /// `ConnectionAdjustment.suspendLocalConnection`.
    mutating func abandonLocalTransaction() { suspendConnection(autocommitOff: false, hadConnection: true) }

    /// Abandons a local snapshot in which the client wants to write. If it has not read, returns its position, at which
    /// the master may begin it again.
    mutating func abandonSnapshot() -> Position? {
        defer { snapshotPlacement = .master }
        abandonLocalTransaction()
        return if case .local(hasRead: false, let position) = snapshotPlacement { position } else { nil }
    }

    mutating func snapshotLost(before kind: Classification) {
        recordLoss(.transaction, during: kind, mayHaveRun: false)
    }

    mutating func recordLocalFailure(_ kind: Classification, refusal: ReplyError.Code?, role: Role)
        -> [ConnectionAdjustment]
    {
        let lost = local.takeLostPins()
        recordLoss(lost, during: kind, refusal: refusal, isTransactionOpen: local.pins.mayHaveTransaction)
        // The client is told that its settings are gone, so they must not come back after a change of master.
        guard lost.contains(.variables), role == .master else { return [] }
        forwarding.forgetSettings()
        return [.closeMasterConnection]
    }

    mutating func recordLocalRefusal(_ kind: Classification, _ code: ReplyError.Code) {
        recordLoss([], during: kind, refusal: code, isTransactionOpen: local.pins.mayHaveTransaction)
    }

    // MARK: Forwarded statements

    mutating func makeForwardedExecution(
        _ statement: Statement,
        id: TransactionID?,
        options: RunOptions,
        consistency: ReadConsistency,
        _ context: SessionContext
    ) -> Execution {
        let kind = statement.classification
        let isPreparation = statement.form.isPreparation
        var execution = Execution(statement: statement, location: .master, consistency: consistency)
        execution.options = options
        // A write needs no wait of its own, because the row locks of an unfinished commit delay it.
        execution.options.followsSlaveRead =
            consistency == .session && !lastRanOnMaster && local.hasRunStatement && !kind.isWrite
        lastRanOnMaster = true
        if statement.mayCallRoutine {
            execution.options.missingCounts = missingCounts(hadConditions: context.hadConditions)
        }
        // Outside a transaction, the effect of these ends with the connection. Pools send them around every use.
        let affectsOnlySession: Bool =
            statement.changesOnlySession || kind.beginsWriteTransaction || kind.transactionVerb == .commit(chain: false)
        let isInTransaction: Bool = forwarding.session.pins.contains(.transaction)
        execution.isIdempotent =
            isPreparation || kind.isRepeatableRead
            || (affectsOnlySession || statement.onlyAssignsVariables) && !isInTransaction
        if kind.sessionFacts.contains(.advisoryLock), statement.form.executesStatement {
            let call: PlainLockCall? = PlainLockCall(
                statement.sql,
                kind,
                mode: lexicalModes(local: context.connection.lexicalMode).primary
            )
            execution.releasesLastLock = forwarding.willUseLocks(call)
            execution.isIdempotent = call != nil
        }
        if let id {
            execution.precedingSteps = [.transactionID(id)]
        } else if isDriverClient, !isPreparation, kind.transactionVerb == .commit(chain: false) {
            // A driver cannot ask for the outcome of a lost COMMIT, so the node gives the transaction an ID and looks
            // up the outcome itself.
            execution.commitID = transactionIDs.openOnMasterID
            if transactionIDs.openOnMasterID == nil, forwarding.session.pins.contains(.transaction),
                !forwarding.session.transactionWrites.isEmpty
            {
                execution.precedingSteps = [.commitID(.makeAutomatic(unixTimeMs: context.unixTimeMs))]
            }
        } else if isDriverClient, context.node.replaysAutocommitWrites, statement.isSimpleWrite,
            !forwarding.session.isPinnedToMaster
        {
            execution.options.outcomeID = options.outcomeID ?? .makeAutomatic(unixTimeMs: context.unixTimeMs)
        } else if isDriverClient, context.node.replaysTransactions, kind.sessionFacts.contains(.implicitlyCommits) {
            // The DDL would commit a transaction's writes even if it then failed.
            let hasOnlyRead: Bool =
                forwarding.session.masterOnlyPins.isSubset(of: [.transaction, .autocommitOff])
                && forwarding.session.transactionWrites.isEmpty
            execution.isTracedDDL =
                hasOnlyRead
                && statement.isTraceableDDL(mode: lexicalModes(local: context.connection.lexicalMode).primary)
        }
        return execution
    }

    mutating func recordForwardedAttempt(_ statement: Statement, id: TransactionID?, _ outcome: ExecutionOutcome)
        -> [ConnectionAdjustment]
    {
        switch outcome {
        case .succeeded, .failed:
            transactionIDs.masterReplied(id: id, isTransactionOpen: forwarding.session.pins.contains(.transaction))
        case .connectionLost, .commitInDoubt, .stateLost:
            transactionIDs.masterLost(statementEndsTransaction: statement.classification.endsTransaction)
        case .rejected, .masterUnreachable: break
        }
        switch outcome {
        case .succeeded, .failed, .commitInDoubt, .connectionLost:
            if statement.classification.mayAdvanceSequence, !statement.form.isPreparation {
                local.sequenceValues.recordPossibleDraw(at: .anotherNode)
            }
        case .rejected, .masterUnreachable, .stateLost: break
        }
        switch outcome {
        case .succeeded(let insertID, _):
            // Local functions and views may read it.
            if insertID != 0 { local.lastInsertID = insertID }
            return copyStateFromMaster(after: statement, succeeded: true)
        case .failed: return copyStateFromMaster(after: statement, succeeded: false)
        case .rejected(let error):
            // ER_BAD_DB_ERROR. Even a USE would be refused, because it follows that of the dropped database.
            if error.code == .database(1049), runsOnMaster { local.database = nil }
            return []
        case .masterUnreachable, .connectionLost, .commitInDoubt, .stateLost: return []
        }
    }

    /// Gives the slave's side of the session the database and the settings that a statement chose on the master.
    private mutating func copyStateFromMaster(after statement: Statement, succeeded: Bool) -> [ConnectionAdjustment] {
        guard !statement.form.isPreparation else { return [] }
        if succeeded, let database = statement.classification.database { local.database = database }
        let canCopySettings = local.pins.isEmpty || local.isPinnedOnlyBySettings
        guard let details = forwarding.statementEnded(statement, succeeded: succeeded, canCopySettings: canCopySettings)
        else { return [] }
        local.lastInsertID = details.lastInsertID
        lastPinnedValues = details.values
        if statement.classification.database != nil, let effects = details.partialEffects {
            local.database = effects.database
        }
        guard !details.settings.isEmpty, canCopySettings, let mode = forwarding.session.lexicalMode else { return [] }
        suspendConnection(autocommitOff: false, hadConnection: true)
        return [.suspendLocalConnection, .expectLexicalMode(mode)]
    }

    /// Records an autocommit write whose master was lost after the commit.
    mutating func recordRecoveredWrite(_ result: ResultEnd, role: Role) {
        if let id = result.announcedLastInsertID ?? (result.insertID == 0 ? nil : result.insertID) {
            local.lastInsertID = id
        }
        // The warnings went with the master. The row count is here, where a session of the master port runs nothing.
        let isReadable: Bool = result.warningCount == 0 && (role == .master || !isBoundToMaster)
        diagnostics.statementRan(
            at: isReadable ? .local(local.diagnosticsLossCount) : .nowhere,
            setsFoundRows: false,
            hadConditions: result.warningCount > 0,
            usedTable: true
        )
        lastRanOnMaster = false
        local.savedRowCount = Int64(clamping: result.affectedRows)
    }

    /// Records the session state, if any, that was lost when a forwarded statement ended with this outcome.
    mutating func recordForwardingLoss(_ outcome: ExecutionOutcome, _ kind: Classification) {
        if forwarding.session.isBeginDeferred, let code = outcome.refusalOfBegin, forwarding.abandonDeferredBegin() {
            return recordLoss(
                forwarding.takeLostPins().union(.transaction),
                during: kind,
                refusal: code,
                mayHaveRun: false
            )
        }
        let isOpen = forwarding.session.pins.mayHaveTransaction
        switch outcome {
        case .failed(.node(let code)?):
            recordLoss(forwarding.takeLostPins(), during: kind, refusal: .node(code), isTransactionOpen: isOpen)
        // After an error from the database, the client sees the same state as on a direct connection, so no loss is
        // recorded.
        case .succeeded, .failed: break
        case .rejected(let error): recordLoss([], during: kind, refusal: error.code, isTransactionOpen: isOpen)
        case .masterUnreachable: recordLoss([], during: kind, refusal: .node(.masterUnreachable))
        case .connectionLost, .commitInDoubt:
            recordLoss(forwarding.takeLostPins(), during: kind, refusal: .node(.connectionLost))
        case .stateLost:
            recordLoss(forwarding.takeLostPins(), during: kind, refusal: .node(.connectionLost), mayHaveRun: false)
        }
    }

    /// Returns whether the statement is a driver's ROLLBACK that counts as successful, because only its transaction
    /// went with the connection.
    mutating func completeRollback(_ kind: Classification) -> Bool {
        guard isDriverClient, kind.transactionVerb == .rollback(chain: false), stateLoss?.isReplaceable != false else {
            return false
        }
        if stateLoss.take()?.wasAutocommitOff == true { forwarding.autocommitChanged(isOff: true) }
        return true
    }

    /// Whether the session refuses statements until a ROLLBACK that its client will probably never send. Error 1213
    /// asks for one.
    package var isStuck: Bool { stateLoss.map { $0.isIgnoredByClient && !$0.isCleanRollback } ?? false }

    // MARK: Loss

    /// The kinds of state that the session has lost, and cannot go on without.
    package var lostKinds: [StateKind] { stateLoss?.lostPins.irreplaceableKinds ?? [] }

    /// On the master: the kinds of state for which a failover would end the session.
    package var kindsAtRisk: [StateKind] {
        local.pins.subtracting(local.hasUnreplayableSettings ? [] : .variables).irreplaceableKinds
    }

    private mutating func recordLoss(
        _ lost: PinReasons,
        during kind: Classification,
        refusal: ReplyError.Code? = nil,
        isTransactionOpen: Bool = false,
        mayHaveRun: Bool = true
    ) {
        guard !isForwarded else { return }
        stateLoss =
            StateLoss(
                lost,
                during: kind,
                refusal: refusal,
                isTransactionOpen: isTransactionOpen,
                mayHaveRun: mayHaveRun,
                turn: clientTurnCount
            )
            ?? stateLoss
    }

    /// Decides whether a statement may run after session state was lost. Clears the recorded loss unless the statement
    /// is refused.
    mutating func decideAfterLoss(of kind: @autoclosure () -> Classification?) -> StateLoss.Decision {
        if let error = stateLoss?.report(to: kind(), inTurn: clientTurnCount) { return .refuse(error) }
        guard let fate = stateLoss?.decision(of: kind(), inTurn: clientTurnCount) else { return .run }
        switch fate {
        case .refuse(let error):
            stateLoss?.recordRefusal(kind())
            return .refuse(brokenTransactionError ?? error)
        case .switchAutocommitOff: brokenTransactionEnded()
        case .run: break
        }
        stateLoss = nil
        return fate
    }
}

extension LexicalMode {
    /// The status flags by which a driver learns this mode.
    package var statusFlags: ServerStatus {
        (noBackslashEscapes ? ServerStatus.noBackslashEscapes : []).union(ansiQuotes ? .ansiQuotes : [])
    }
}

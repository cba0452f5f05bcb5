package import ClusterModel
package import MySQLProtocol
package import StatementGate

/// The state that a session keeps between statements: in the local database, on the master, and about state that it has lost.
///
/// When the node's role changes, settings move between the local database and the master. State that cannot move is recorded as lost.
package struct SessionState {
    /// A change to the session's connections that follows from a change of state.
    package enum Adjustment: Equatable {
        /// Give up the pinned connection, if there is one. The next connection replays its settings.
        case suspendLocalConnection
        /// Close the pinned connection and any privileged ones.
        case closeLocalConnections
        case closeMasterConnection
        /// Send `SET autocommit=0` on the pinned connection.
        case switchAutocommitOff
    }

    package var local = LocalState()
    package var master = ForwardingMachine()
    package var ids = TransactionIDs()
    package var options = LoginOptions()
    /// Whether the client uses MariaDB's protocol. Such a client must see no difference between the node and a database server.
    package private(set) var isDriver = false
    /// Whether a slave forwards this session to this node. That slave, not this node, then tracks lost state and replays settings.
    package private(set) var isForwarded = false
    /// Whether the driver has enabled multi-statement requests.
    package var allowsMultipleStatements = true
    package var usesTLS = false
    private(set) var loss: StateLoss?
    /// Whether the diagnostics of the last statement are on the master.
    private(set) var lastRanOnMaster = false
    /// The node's number of role changes when the session last ran a statement.
    private(set) var roleChanges: Int
    /// The number of client turns so far. A turn begins when the client sends a request after it has received all earlier replies.
    private var turn: UInt64 = 0
    /// Whether the driver has been told that autocommit is off, although no connection has that setting yet.
    private var owesAutocommitOff = false

    init(roleChanges: Int) { self.roleChanges = roleChanges }

    // MARK: The client

    package mutating func began(_ options: LoginOptions, isDriver: Bool, _ node: NodeConditions) {
        (self.options, self.isDriver) = (options, isDriver)
        // The default does not apply to a forwarded session, because its slave sends the autocommit setting explicitly.
        owesAutocommitOff = isDriver && !isForwarded && !node.defaultAutocommit
    }

    package mutating func becameForwarded() { isForwarded = true }
    package mutating func turnBegan() { turn += 1 }

    /// Drops all state. The caller closes the connections.
    package mutating func reset(keepsLogin: Bool, _ node: NodeConditions) {
        local.reset(keepsLogin: keepsLogin)
        master = ForwardingMachine()
        (ids, loss, lastRanOnMaster, options.sqlMode) = (TransactionIDs(), nil, false, nil)
        began(options, isDriver: isDriver, node)
    }

    package var inTransaction: Bool { local.inTransaction || master.session.pins.contains(.transaction) }

    /// The pins that a forwarded session reports to its slave. A broken transaction counts as open until its ROLLBACK.
    package var reportedPins: PinReasons { brokenTransactionError == nil ? local.pins : local.pins.union(.transaction) }

    /// Returns the lexical mode of the next statement. `other` is the master's mode, if that differs and the statement could run there too.
    package func modes(local mode: LexicalMode) -> (primary: LexicalMode, other: LexicalMode?) {
        guard !local.inTransaction, let remote = master.session.mode, remote != mode else { return (mode, nil) }
        return master.session.isPinned ? (remote, nil) : (mode, remote)
    }

    /// Returns the prepared statements that the session can execute. A slave prepares on the master, except in a READ ONLY transaction.
    package func preparedStatements(role: Role) -> PreparedStatements {
        role == .master || local.inTransaction || master.session.prepared.isEmpty ? local.prepared : master.session.prepared
    }

    /// Returns the status flags for a reply.
    ///
    /// - Parameter reported: the flags that a database sent with the reply; nil if the node made the reply itself.
    package func status(reported: ServerStatus?, mode: @autoclosure () -> LexicalMode) -> ServerStatus {
        if let reported { return owesAutocommitOff ? reported.subtracting(.autocommit) : reported }
        let pins = local.pins.union(master.session.pins)
        let isOff = owesAutocommitOff || pins.contains(.autocommitOff) || master.session.isAutocommitOff || local.replaysAutocommitOff
        return mode().status.union(isOff ? [] : .autocommit).union(pins.contains(.transaction) ? .inTransaction : [])
    }

    func nodeQuery(_ statement: Statement) -> NodeQuery? {
        guard isDriver, statement.form.isText else { return nil }
        if let column = NodeQuery.lastGTIDColumn(statement) {
            return .lastGTID(column: column, max(Position(local.lastGTID), master.session.lastWrite).gtid)
        }
        return usesTLS ? NodeQuery.tlsStatus(statement.sql) : nil
    }

    func wantsSyntaxCheck(of sql: [UInt8], refusedWith error: ReplyError) -> Bool {
        let isAboutSyntax = error.code == .node(.unknownStatement) || error.code == .node(.multiRefused)
        return isAboutSyntax && isDriver && (!allowsMultipleStatements || !sql.dropLast().contains(UInt8(ascii: ";")))
    }

    /// Gives a driver's session the server's default `autocommit=0`, although pooled connections have autocommit on.
    ///
    /// Autocommit is switched off only before the first statement that it could affect. A login on a slave therefore needs no master, and a
    /// driver that begins with `SET autocommit=1` keeps reading locally.
    mutating func applyDefaultAutocommit(before statement: Statement, _ context: SessionContext) -> [Adjustment] {
        guard owesAutocommitOff, !statement.form.isPreparation else { return [] }
        let setsNames = SQLText.firstWords(2, of: statement.sql) == "SET NAMES" && !statement.sql.contains(UInt8(ascii: ","))
        if statement.kind.statementCount == 1, statement.kind.database != nil || setsNames { return [] }
        owesAutocommitOff = false
        if statement.kind.transaction == .setAutocommit(true), statement.setsOnlyAutocommit, statement.sql.count < 64, !statement.mentionsDefault {
            return []
        }
        switch (context.node.role, context.connection.status) {
        case (.slave, _):
            master.autocommitChanged(isOff: true)
            return []
        case (.master, .unpinned):
            local.suspended(replaying: master.session.settings + [Statement.autocommitOff], hadConnection: false)
            return [.suspendLocalConnection]
        case (.master, .pinned), (.master, .pinnedButClosed):
            local.autocommitSwitchedOff()
            return [.switchAutocommitOff]
        }
    }

    // MARK: Moving state

    /// Whether the pinned connection can go to another session, because its settings can be replayed.
    package func canSuspend(_ connection: LocalConnection) -> Bool {
        connection.status != .unpinned && local.isPinnedOnlyBySettings && !connection.holdsServerLocks && loss == nil
    }

    /// Gives up the pinned connection. The caller must apply `ConnectionAdjustment.suspendLocalConnection`.
    package mutating func suspend() { suspend(autocommitOff: local.pins.contains(.autocommitOff), hadConnection: true) }

    private mutating func suspend(autocommitOff: Bool, hadConnection: Bool) {
        local.suspended(replaying: master.session.settings + (autocommitOff ? [Statement.autocommitOff] : []), hadConnection: hadConnection)
    }

    /// Adapts the session to a change of role or a closed connection since its last statement. Returns an error if state was lost.
    mutating func followNode(
        _ node: NodeConditions, _ connection: inout LocalConnection, before kind: @autoclosure () -> Classification
    ) -> (adjustments: [Adjustment], error: ReplyError?) {
        let isPinned = connection.status != .unpinned
        let hasOnlySettings = local.isPinnedOnlyBySettings && !connection.holdsServerLocks
        let roleChanged = roleChanges != node.roleChanges
        roleChanges = node.roleChanges
        if !roleChanged {
            // The server may have closed an idle connection, for example after `wait_timeout`.
            guard connection.status == .pinnedButClosed, hasOnlySettings, !local.isBoundToLogin else { return ([], nil) }
            guard !isForwarded else { return ([], isDriver ? .settingsMustBeReplayed : nil) }
            suspend()
        } else if node.role == .master, !isForwarded, master.session.isAutocommitOff, !isPinned || hasOnlySettings {
            master.autocommitChanged(isOff: false)
            suspend(autocommitOff: true, hadConnection: isPinned)
        } else {
            let movesToMaster = node.role == .slave && !isForwarded
            if movesToMaster, local.replaysAutocommitOff {
                local.autocommitMovedToMaster()
                master.autocommitChanged(isOff: true)
            }
            guard isPinned || connection.holdsServerLocks else { return ([], nil) }
            // A forwarding slave replays the settings itself, once it learns that this node is no longer master.
            guard hasOnlySettings, isForwarded ? node.role == .slave : !master.session.isPinned else { return loseAllState(before: kind()) }
            let isAutocommitOff = local.pins.contains(.autocommitOff)
            if movesToMaster { master.autocommitChanged(isOff: isAutocommitOff) }
            suspend(autocommitOff: node.role == .master && isAutocommitOff, hadConnection: true)
        }
        (connection.status, connection.findsLastInsertedRow) = (.unpinned, false)
        return ([.suspendLocalConnection], nil)
    }

    private mutating func loseAllState(before kind: Classification) -> (adjustments: [Adjustment], error: ReplyError?) {
        local.connectionLost()
        recordLoss(local.takeLost().union(master.abandonState()), during: kind, refusal: .node(.connectionLost), mayHaveRun: false)
        master.forgetSettings()
        return ([.closeLocalConnections, .closeMasterConnection], .localStateLost)
    }

    mutating func formerMasterLost(before kind: Classification) {
        recordLoss(master.abandonState(), during: kind, refusal: .node(.connectionLost), mayHaveRun: false)
    }

    // MARK: Transaction IDs

    private var brokenTransactionError: ReplyError? {
        if case .broken(let error) = local.idStatus { error } else { ids.missing.map { .transactionGone($0) } }
    }

    private mutating func brokenTransactionEnded() {
        local.brokenTransactionEnded()
        ids.transactionMoved()
    }

    /// Returns an error if the statement belongs to a transaction that has lost its ID. A pipelining client may not know of the loss yet.
    mutating func checkTransactionID(_ id: TransactionID?, _ kind: Classification, role: Role) -> ReplyError? {
        if kind.rollsBack {
            brokenTransactionEnded()
            return nil
        }
        if let error = brokenTransactionError { return error }
        if let id, kind.beginsWriteTransaction || local.inTransaction && role == .master || master.session.pins.contains(.transaction) {
            ids.expect(id)
        }
        return nil
    }

    /// Whether the slave that forwards this session may give the open transaction an ID before its COMMIT.
    package var acceptsCommitID: Bool { local.idStatus == .intact }

    // MARK: Local statements

    mutating func willRunLocally(_ kind: Classification, id: TransactionID?, role: Role) throws(ReplyError) -> TransactionIDPlan? {
        var plan: TransactionIDPlan?
        if role == .master {
            if kind.rollsBack || kind.beginsWriteTransaction { local.idDoubtResolved() }
            do throws(ReplyError) {
                if kind.isWrite, local.database?.elementsEqual("ddbnode".utf8) == true { throw .nodeOwnedDatabase }
                if let id { plan = try TransactionIDPlan(id, kind, pins: local.pins, features: local.features) }
            } catch {
                ids.transactionMoved()
                throw error
            }
        }
        lastRanOnMaster = false
        return plan
    }

    /// On a master, records a SET so that the session can continue on another connection or node.
    mutating func succeededLocally(_ statement: Statement, role: Role) {
        ids.transactionMoved()
        let kind = statement.kind
        guard role == .master, !isForwarded, kind.facts.contains(.setsSessionVariable) || kind.transaction == .setCharacteristics,
            !statement.setsOnlyAutocommit
        else { return }
        // Two kinds of SET cannot be replayed: one that applies only once, and one that ran as a prepared statement, which its connection owns.
        guard master.session.canRecordSetting, !kind.setsOnce, !kind.facts.contains(.executesPrepared) else { return local.unreplayableSettingMade() }
        master.settingMade(statement.sql, newMode: nil)
    }

    mutating func failedLocally(_ kind: Classification, refusal: ReplyError.Code?, role: Role) -> [Adjustment] {
        let lost = local.takeLost()
        recordLoss(lost, during: kind, refusal: refusal, isTransactionOpen: local.pins.mayHaveTransaction)
        // The client is told that its settings are gone, so they must not come back after a change of master.
        guard lost.contains(.variables), role == .master else { return [] }
        master.forgetSettings()
        return [.closeMasterConnection]
    }

    mutating func refusedLocally(_ kind: Classification, _ code: ReplyError.Code) {
        recordLoss([], during: kind, refusal: code, isTransactionOpen: local.pins.mayHaveTransaction)
    }

    // MARK: Forwarded statements

    mutating func willForward(_ statement: Statement, id: TransactionID?, consistency: ReadConsistency) -> Execution {
        lastRanOnMaster = true
        let (kind, isPreparation) = (statement.kind, statement.form.isPreparation)
        var execution = Execution(statement: statement, location: .master, consistency: consistency)
        let onlyBegins = kind.beginsWriteTransaction && kind.statementCount == 1 && !master.session.pins.contains(.transaction)
        execution.isIdempotent = isPreparation || kind.isPlainRead || onlyBegins
        if let id {
            execution.prelude = [.transactionID(id)]
        } else if isDriver, !isPreparation, kind.transaction == .commit(chain: false), kind.statementCount == 1 {
            // A driver cannot ask for the outcome of a lost COMMIT, so the node gives the transaction an ID and looks up the outcome itself.
            execution.commitID = ids.onMaster
            if ids.onMaster == nil, master.session.hasWritten { execution.prelude = [.commitID(.new(prefix: "commit"))] }
        }
        return execution
    }

    mutating func forwarded(_ statement: Statement, id: TransactionID?, _ outcome: ExecutionOutcome) {
        switch outcome {
        case .succeeded, .failed: ids.masterReplied(id: id, isTransactionOpen: master.session.pins.contains(.transaction))
        case .connectionLost, .commitInDoubt, .stateLost: ids.masterLost(endsTransaction: statement.kind.endsTransaction)
        case .rejected, .masterUnreachable: break
        }
        guard case .succeeded(let insertID, _) = outcome else { return }
        if !statement.form.isPreparation { master.statementSucceeded(statement) }
        // Functions and views in later local reads may call LAST_INSERT_ID().
        if insertID != 0 { local.lastInsertID = insertID }
    }

    /// Records the session state, if any, that was lost when a forwarded statement ended with this outcome.
    mutating func forwardingEnded(_ outcome: ExecutionOutcome, _ kind: Classification) {
        let isOpen = master.session.pins.mayHaveTransaction
        switch outcome {
        case .failed(.node(let code)?): recordLoss(master.takeLost(), during: kind, refusal: .node(code), isTransactionOpen: isOpen)
        // After an error from the database, the client sees the same state as on a direct connection, so no loss is recorded.
        case .succeeded, .failed: break
        case .rejected(let error): recordLoss([], during: kind, refusal: error.code, isTransactionOpen: isOpen)
        case .masterUnreachable: recordLoss([], during: kind, refusal: .node(.masterUnreachable))
        case .connectionLost, .commitInDoubt: recordLoss(master.takeLost(), during: kind, refusal: .node(.connectionLost))
        case .stateLost: recordLoss(master.takeLost(), during: kind, refusal: .node(.connectionLost), mayHaveRun: false)
        }
    }

    /// Whether a driver's ROLLBACK counts as successful because the connection broke and only the transaction was lost.
    func lossCompletes(_ kind: Classification) -> Bool {
        isDriver && kind.transaction == .rollback(chain: false) && kind.statementCount == 1 && loss == nil
    }

    // MARK: Loss

    private mutating func recordLoss(
        _ lost: PinReasons, during kind: Classification, refusal: ReplyError.Code? = nil, isTransactionOpen: Bool = false, mayHaveRun: Bool = true
    ) {
        guard !isForwarded else { return }
        loss = StateLoss(lost, during: kind, refusal: refusal, isTransactionOpen: isTransactionOpen, mayHaveRun: mayHaveRun, turn: turn) ?? loss
    }

    /// Decides whether a statement may run after session state was lost. Clears the recorded loss unless the statement is refused.
    mutating func fateAfterLoss(of kind: @autoclosure () -> Classification?) -> StateLoss.Fate {
        guard let fate = loss?.fate(of: kind(), inTurn: turn) else { return .run }
        switch fate {
        case .refuse(let error):
            loss?.refused(kind())
            return .refuse(brokenTransactionError ?? error)
        case .switchAutocommitOff: brokenTransactionEnded()
        case .run: break
        }
        loss = nil
        return fate
    }
}

extension LexicalMode {
    /// The status flags by which a driver learns this mode.
    package var status: ServerStatus { (noBackslashEscapes ? ServerStatus.noBackslashEscapes : []).union(ansiQuotes ? .ansiQuotes : []) }
}

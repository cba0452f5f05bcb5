import ClusterModel
import MySQLProtocol
import StatementGate

/// Decides where a statement runs after the statement gate has accepted it.
struct StatementRouter {
    enum Route: Equatable {
        /// The local database runs the statement at once.
        case local
        /// The local database runs the statement once its data satisfies the session's consistency level.
        case consistentRead
        /// A SET runs locally now, and again on the master before the next forwarded statement.
        case localAndReplayedOnMaster
        case master
        /// The master runs it with the counts of the previous statement, which ran locally.
        case masterWithLocalCounts
        /// It ends the local transaction, which has only read, and is then routed again.
        case afterLocalTransaction
        /// It needs the master, but the session's snapshot is local.
        case outOfSnapshot
        /// The statement waits until the switchover is over.
        case afterSwitchover
        case afterPosition(GTIDWait)
        /// This node has become master, and the session's state was on the former one.
        case lostWithFormerMaster
        /// This node is no longer master, so the slave that forwarded the statement must send it elsewhere.
        case backToSlave
        case refused(ReplyError)
    }

    private let localPins: PinReasons
    private let hasWrittenLocally, isForwarded, lastRanOnMaster, isHeldForSwitchover: Bool
    private let hasWorkToFinish: Bool
    private let isPinnedToMaster, isBoundToMaster, mayHaveLastValuesOnMaster, canRecordSetting, hasLocalCounts: Bool
    private let snapshotPlacement: SessionState.SnapshotPlacement
    private let settings: SessionSettings
    private let consistency: ReadConsistency
    private let context: SessionContext

    init(session: borrowing SessionState, consistency: ReadConsistency, context: SessionContext) {
        localPins = session.local.pins
        hasWrittenLocally = session.local.hasWritten
        isForwarded = session.isForwarded
        lastRanOnMaster = session.lastRanOnMaster
        isHeldForSwitchover = session.isHeldForSwitchover
        let mayUseLocks: Bool = localPins.contains(.advisoryLocks) && !session.isLockGraceOver
        hasWorkToFinish = localPins.contains(.transaction) || mayUseLocks || context.delaysSwitchover
        isPinnedToMaster = session.forwarding.session.isPinnedToMaster
        mayHaveLastValuesOnMaster = session.forwarding.session.mayHaveLastValues
        isBoundToMaster = session.isBoundToMaster
        snapshotPlacement = session.snapshotPlacement
        settings = session.forwarding.session.settings
        canRecordSetting = session.forwarding.session.settings.hasRoom
        hasLocalCounts = !session.lastRanOnMaster && session.local.hasRunStatement
        self.consistency = consistency
        self.context = context
    }

    func route(_ statement: Statement) -> Route {
        switch context.node.role {
        case .master: routeOnMaster(statement)
        case .slave: isForwarded ? .backToSlave : routeOnSlave(statement)
        }
    }

    private func routeOnMaster(_ statement: Statement) -> Route {
        let kind = statement.classification
        if isPinnedToMaster { return .lostWithFormerMaster }
        if context.node.delaysNewWrites, isHeldForSwitchover || !hasWorkToFinish && kind.writesOrControlsTransaction {
            return .afterSwitchover
        }
        if let error = context.node.writeRefusal {
            let commits = kind.transactionVerb?.commits == true || kind.sessionFacts.contains(.implicitlyCommits)
            if kind.isWrite || commits && hasWrittenLocally { return .refused(error) }
        }
        if statement.form.isText, let wait = GTIDWait(statement.sql) { return .afterPosition(wait) }
        let needsConfirmation: Bool = consistency == .linearizable || consistency == .session && context.lacksLease
        return needsConfirmation && (kind.mayReturnData || localPins.contains(.openHandlers))
            ? .consistentRead : .local
    }

    private func routeOnSlave(_ statement: Statement) -> Route {
        let kind = statement.classification
        let facts = statement.classification.sessionFacts
        if localPins.contains(.transaction) { return routeInLocalTransaction(statement) }
        if isBoundToMaster { return .master }
        // A replica that connects to this port reads this node's binlog.
        if facts == .describesBinlog, kind.classes == StatementClasses(.read) { return .consistentRead }

        let readsDiagnostics = facts.contains(.readsDiagnostics)
        if readsDiagnostics, lastRanOnMaster { return .master }
        // Any query may assign a user variable through a function, so the master's copy must stay the only one that
        // changes.
        guard isPinnedToMaster || settings.hasUserVariables || needsMaster(kind) else {
            return kind.transactionVerb.map { routeOnSlave($0, statement) }
                ?? (kind.changesSettings ? routeForSetStatement : .consistentRead)
        }
        guard readsDiagnostics, hasLocalCounts, !statement.form.isPreparation else { return .master }
        if statement.readsOnlyWarnings { return .local }
        return SQLText.firstWords(1, of: statement.sql) == "GET"
            ? .refused(.diagnosticsOnSlave) : .masterWithLocalCounts
    }

    private func needsMaster(_ kind: Classification) -> Bool {
        if kind.isWrite { return true }
        if !kind.sessionFacts.isDisjoint(with: .needsMaster) || kind.changesSettings && !kind.assignments.isCopyable {
            return true
        }
        return mayHaveLastValuesOnMaster
            && (context.connection.isSQLAutoIsNullOn || !kind.sessionFacts.isDisjoint(with: .readsLastValues))
    }

    /// A local transaction is read-only, and MariaDB itself refuses a write in it.
    private func routeInLocalTransaction(_ statement: Statement) -> Route {
        let kind = statement.classification
        let isPreparation = statement.form.isPreparation
        if kind.transactionVerb == .begin(readOnly: false), !isPreparation,
            localPins.isSubset(of: [.transaction, .variables])
        {
            return .afterLocalTransaction
        }
        if case .local = snapshotPlacement, !isPreparation, kind.isWrite || kind.assignsUserVariable {
            return kind.sessionFacts.contains(.readsDiagnostics) ? .refused(.diagnosticsLost) : .outOfSnapshot
        }
        if kind.assignsUserVariable { return .refused(.userVariableInReadOnlyTransaction) }
        if kind.changesSettings {
            return kind.assignments.isCopyable
                ? routeForSetStatement : .refused(.uncopyableSettingInReadOnlyTransaction)
        }
        // Named locks are not part of a transaction, and only the master's exclude other clients.
        if !kind.sessionFacts.isEmpty, kind.sessionFacts.isSubset(of: [.readsNamedLocks, .advisoryLock]),
            kind.classes.isSubset(of: [StatementClasses(.read), StatementClasses(.lockingRead)]),
            SessionFunctions.identifiers(in: statement.sql, mode: context.connection.lexicalMode)?.contains("from")
                == false
        {
            return .master
        }
        if kind.sessionFacts.contains(.advisoryLock) { return .refused(.namedLockInReadOnlyTransaction) }
        return kind.transactionVerb == nil ? .consistentRead : .local
    }

    private var runsSnapshotLocally: Bool { snapshotPlacement != .master && settings.choosesRepeatableRead }

    private func routeOnSlave(_ verb: TransactionVerb, _ statement: Statement) -> Route {
        switch verb {
        case .begin(readOnly: false)
        where statement.classification.sessionFacts.contains(.beginsSnapshot) && runsSnapshotLocally: .consistentRead
        case .begin(readOnly: true): .consistentRead
        case .begin(readOnly: false), .xa, .setAutocommit(false), .commit(chain: true), .rollback(chain: true): .master
        case .setAutocommit(true) where !context.node.defaultAutocommit && statement.mentionsDefault: .master
        case .setAutocommit(true): statement.setsOnlyAutocommit ? .local : routeForSetStatement
        // No transaction is open, so the local database gives the same reply as the master would.
        case .commit(chain: false), .rollback(chain: false), .savepoint, .rollbackToSavepoint, .releaseSavepoint: .local
        case .setCharacteristics: routeForSetStatement
        }
    }

    private var routeForSetStatement: Route {
        canRecordSetting ? .localAndReplayedOnMaster : .refused(.tooManySettings)
    }
}

extension SessionFacts {
    /// Statements with these facts run on the master, because they create or use state that a later write may need.
    /// User variables are set only there, because an expression such as UUID() would give each node a different value.
    fileprivate static let needsMaster: SessionFacts = [
        .setsUserVariable, .assignsUserVariable, .temporaryTable, .preparesStatement, .executesPrepared,
        .deallocatesStatement, .locksTables, .unlocksTables,
        .advisoryLock, .opensHandler, .callsRoutine, .readsNamedLocks, .setsNextTransaction, .setsLastInsertID,
    ]
    fileprivate static let readsLastValues: SessionFacts = [
        .readsLastInsertID, .readsLastSequenceValue, .readsLastGTID,
    ]
}

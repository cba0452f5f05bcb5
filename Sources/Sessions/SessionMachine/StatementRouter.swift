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
    private let hasWrittenLocally, isForwarded, lastRanOnMaster: Bool
    private let isPinnedToMaster, mayHaveLastValuesOnMaster, canRecordSetting: Bool
    private let consistency: ReadConsistency
    private let context: SessionContext

    init(session: borrowing SessionState, consistency: ReadConsistency, context: SessionContext) {
        (localPins, hasWrittenLocally) = (session.local.pins, session.local.hasWritten)
        (isForwarded, lastRanOnMaster) = (session.isForwarded, session.lastRanOnMaster)
        isPinnedToMaster = session.forwarding.session.isPinnedToMaster
        mayHaveLastValuesOnMaster = session.forwarding.session.mayHaveLastValues
        canRecordSetting = session.forwarding.session.canRecordSetting
        (self.consistency, self.context) = (consistency, context)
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
        if context.node.delaysNewWrites, !localPins.contains(.transaction), kind.writesOrControlsTransaction { return .afterSwitchover }
        if let error = context.node.writeRefusal {
            let commits = kind.transactionVerb?.commits == true || kind.sessionFacts.contains(.implicitlyCommits)
            if kind.isWrite || commits && hasWrittenLocally { return .refused(error) }
        }
        if statement.form.isText, kind.statementCount == 1, let wait = GTIDWait(statement.sql) { return .afterPosition(wait) }
        return consistency == .linearizable && (kind.mayReturnData || localPins.contains(.openHandlers)) ? .consistentRead : .local
    }

    private func routeOnSlave(_ statement: Statement) -> Route {
        let kind = statement.classification
        if localPins.contains(.transaction) {
            // Only a READ ONLY transaction runs on a slave, and MariaDB itself refuses a write in it.
            if kind.assignsUserVariable { return .refused(.userVariableInReadOnlyTransaction) }
            if kind.sessionFacts.contains(.setsSessionVariable) { return routeForSetStatement }
            return kind.transactionVerb == nil ? .consistentRead : .local
        }
        let readsDiagnostics = kind.sessionFacts.contains(.readsDiagnostics)
        if isPinnedToMaster || readsDiagnostics && lastRanOnMaster { return .master }
        if readsDiagnostics, kind.assignsUserVariable, !kind.isWrite { return .refused(.diagnosticsOnSlave) }
        // Only the last transaction verb of a multi-statement request is known, and an earlier one may begin a write transaction.
        if kind.statementCount > 1, kind.writesOrControlsTransaction { return .master }
        if let verb = kind.transactionVerb { return routeOnSlave(verb, statement) }
        let readsLastValue = context.connection.isSQLAutoIsNullOn || !kind.sessionFacts.isDisjoint(with: .readsLastValues)
        if readsLastValue && mayHaveLastValuesOnMaster || kind.isWrite || !kind.sessionFacts.isDisjoint(with: .needsMaster) { return .master }
        return kind.sessionFacts.contains(.setsSessionVariable) ? routeForSetStatement : .consistentRead
    }

    private func routeOnSlave(_ verb: TransactionVerb, _ statement: Statement) -> Route {
        switch verb {
        case .begin(readOnly: true): .consistentRead
        case .begin(readOnly: false), .xa, .setAutocommit(false), .commit(chain: true), .rollback(chain: true): .master
        case .setAutocommit(true) where !context.node.defaultAutocommit && statement.mentionsDefault: .master
        case .setAutocommit(true): statement.setsOnlyAutocommit ? .local : routeForSetStatement
        // No transaction is open, so the local database gives the same reply as the master would.
        case .commit(chain: false), .rollback(chain: false), .savepoint, .rollbackToSavepoint, .releaseSavepoint: .local
        case .setCharacteristics: routeForSetStatement
        }
    }

    private var routeForSetStatement: Route { canRecordSetting ? .localAndReplayedOnMaster : .refused(.tooManySettings) }
}

extension SessionFacts {
    /// Statements with these facts run on the master, because they create or use state that a later write may need. User variables are set
    /// only there, because an expression such as UUID() would give each node a different value.
    fileprivate static let needsMaster: SessionFacts = [
        .setsUserVariable, .assignsUserVariable, .temporaryTable, .preparesStatement, .executesPrepared, .deallocatesStatement, .locksTables,
        .unlocksTables,
        .advisoryLock, .opensHandler, .callsRoutine,
    ]
    fileprivate static let readsLastValues: SessionFacts = [.readsLastInsertID, .readsLastSequenceValue, .readsLastGTID]
}

package import ClusterModel
import MySQLProtocol
import StatementGate

/// The decision that `SessionMachine` would make for every plain statement, as long as nothing unusual goes on in the
/// session or the node.
///
/// It lists what is allowed. Any other statement or condition takes the machine's whole path. `StandingDecisionTests`
/// compares the two.
package struct StandingDecision {
    package enum Route: Equatable {
        /// The statement runs on the connection that the session holds.
        case local
        /// A slave runs the read on that connection, if it has applied this position and its sessions' acknowledged
        /// writes.
        case localRead(after: Position)
        case master
    }

    /// A plain statement neither creates nor ends the state behind these pins, except for its transaction.
    private static let harmlessPins: PinReasons = [
        .transaction, .autocommitOff, .variables, .assignedVariables, .lastValues, .unrepeatableLogin,
    ]

    private let role: Role
    private let inLocalTransaction: Bool
    private let pinsValues: Bool
    private let isInNodeDatabase: Bool
    private let runsOnMaster: Bool
    private let hasSettingsToReplay: Bool
    private let lastWrite: Position

    /// Returns nil unless the node serves normally, and the session has nothing to report, to restore or to wait for.
    init?(_ state: borrowing SessionState, _ policy: borrowing ReadPolicy, _ node: borrowing NodeConditions) {
        guard node.allowsStandingDecisions, !node.isStopping, !node.delaysNewWrites, node.notReadyError == nil,
            node.dataRefusal == nil, node.writeRefusal == nil, policy.consistency == .session,
            policy.maxStalenessMs == nil, state.isSettled(on: node), state.local.pins.isSubset(of: Self.harmlessPins)
        else { return nil }
        role = node.role
        inLocalTransaction = state.local.inTransaction
        switch role {
        case .master:
            guard !state.forwarding.session.isPinnedToMaster, !state.local.sequenceValues.mayHaveHiddenReaders else {
                return nil
            }
        case .slave: guard !state.isForwarded, !inLocalTransaction else { return nil }
        }
        pinsValues = node.replaysTransactions && state.local.pins.mayHaveTransaction
        isInNodeDatabase = state.local.isInNodeDatabase
        runsOnMaster = state.runsOnMaster || state.forwarding.session.settings.hasUserVariables
        hasSettingsToReplay = state.local.settingsToReplay != nil
        lastWrite = state.forwarding.session.lastWritePosition
    }

    /// Returns nil unless the statement is plain, and the decision covers it.
    package func route(_ statement: Statement) -> Route? {
        guard statement.isPlain else { return nil }
        let isWrite: Bool = statement.classification.isWrite
        let verb: TransactionVerb? = statement.classification.transactionVerb
        switch role {
        case .master:
            // A BEGIN would commit the open transaction. A replay needs the clock pinned, which takes queries of the
            // node's own.
            if hasSettingsToReplay || isWrite && isInNodeDatabase
                || inLocalTransaction && statement.classification.beginsTransaction
            {
                return nil
            }
            return pinsValues && statement.classification.usesClockOrRandom ? nil : .local
        case .slave:
            if runsOnMaster || isWrite || verb == .begin(readOnly: false) { return .master }
            return verb == nil && !hasSettingsToReplay ? .localRead(after: lastWrite) : nil
        }
    }
}

extension Statement {
    private static let plainClasses: StatementClasses = [
        StatementClasses(.read), StatementClasses(.lockingRead), StatementClasses(.write),
    ]

    /// Whether this is one query, row change, BEGIN, COMMIT or ROLLBACK that neither uses nor leaves session state, and
    /// needs no check.
    package var isPlain: Bool {
        let kind: Classification = classification
        guard kind.sessionFacts.isEmpty, !kind.hasCompoundStatement, !kind.readsMetadata, !kind.hasReturningClause,
            !kind.needsDeterminismCheck, hasPlainForm
        else { return false }
        switch kind.transactionVerb {
        case .begin?, .commit(chain: false)?, .rollback(chain: false)?:
            return kind.classes == StatementClasses(.transaction)
        case .commit(chain: true)?, .rollback(chain: true)?, .savepoint?, .rollbackToSavepoint?, .releaseSavepoint?,
            .setAutocommit?, .setCharacteristics?, .xa?:
            return false
        case nil:
            guard kind.classes.isSubset(of: Self.plainClasses) else { return false }
            return kind.classes.contains(.write) ? kind.rowChange != nil : !form.isText || !GTIDWait.mayMatch(sql)
        }
    }

    private var hasPlainForm: Bool {
        switch form {
        case .text: true
        case .execution(let values): values.kind == .one && values.cursorStatementID == nil
        case .preparation, .fieldList, .fetch: false
        }
    }
}

package import StatementGate

/// The properties of a statement that routing and transaction tracking depend on.
extension Classification {
    private static let readOnlyClasses: StatementClasses = [
        StatementClasses(.read), StatementClasses(.session), StatementClasses(.transaction),
    ]
    private static let classesWithoutRows: StatementClasses = [
        StatementClasses(.write), StatementClasses(.tableDefinition), StatementClasses(.drop),
        StatementClasses(.databaseDefinition), StatementClasses(.accounts),
    ]

    /// The classification of a request that changes nothing whatever its text is, such as a prepare or a fetch.
    package static let withoutEffects: Classification = {
        var kind = Classification()
        kind.classes = StatementClasses(.read)
        kind.statementCount = 1
        return kind
    }()

    /// Whether the statement may change data, or takes locks as a write does.
    package var isWrite: Bool { !classes.isSubset(of: Self.readOnlyClasses) }

    /// Whether it sets session variables or transaction characteristics.
    package var changesSettings: Bool {
        sessionFacts.contains(.setsSessionVariable) || transactionVerb == .setCharacteristics
    }

    /// Whether the statement runs at one instant, so that pinning its time changes nothing for the client.
    package var isPinnable: Bool {
        (rowChange != nil || classes.isSubset(of: [StatementClasses(.read), StatementClasses(.lockingRead)]))
            && sessionFacts.isDisjoint(with: [
                .readsDiagnostics, .callsFunction, .callsRoutine, .executesPrepared, .setsForStatement,
            ])
    }

    /// Whether the server may run several statements for one result.
    package var mayRunProgram: Bool {
        hasCompoundStatement || classes.contains(.opaque)
            || !sessionFacts.isDisjoint(with: [.callsRoutine, .executesPrepared])
    }

    /// Whether a part of the reply may precede its end.
    package var mayHaveResultsBeforeEnd: Bool { rowChange == nil || hasReturningClause }

    var writesOrControlsTransaction: Bool { isWrite || transactionVerb != nil }

    /// A function or a prepared statement may change data although the text looks like a query.
    package var mayChangeData: Bool {
        transactionVerb == nil
            && (isWrite || !sessionFacts.isDisjoint(with: [.callsFunction, .callsRoutine, .executesPrepared]))
    }

    /// Whether the statement may advance a sequence, even through a default, a trigger or a routine.
    package var mayAdvanceSequence: Bool {
        classes.contains(.write)
            || !sessionFacts.isDisjoint(with: [.advancesSequence, .callsFunction, .callsRoutine, .executesPrepared])
    }

    /// Whether the statement may commit. Such a statement may wait for a quorum, and must not be interrupted.
    package var mayCommit: Bool {
        writesOrControlsTransaction
            || !sessionFacts.isDisjoint(with: [.callsFunction, .callsRoutine, .implicitlyCommits, .executesPrepared])
    }

    /// Whether the reply may reveal data without waiting for a commit, as the reply of a read or a procedure does.
    var mayReturnData: Bool {
        transactionVerb == nil
            && (!classes.isSubset(of: Self.classesWithoutRows)
                || !sessionFacts.isDisjoint(with: [.callsRoutine, .executesPrepared]))
    }

    /// A routine call that names a user variable counts too, because a routine may assign its arguments.
    var assignsUserVariable: Bool {
        !sessionFacts.isDisjoint(with: [.setsUserVariable, .assignsUserVariable])
            || sessionFacts.isSuperset(of: [.callsRoutine, .readsUserVariable])
    }

    var beginsWriteTransaction: Bool {
        transactionVerb == .begin(readOnly: false) || transactionVerb == .setAutocommit(false)
    }

    /// Whether the statement begins a transaction in which the client expects its next statements to run.
    var opensTransaction: Bool {
        switch transactionVerb {
        case .begin?, .setAutocommit(false)?, .xa?, .commit(chain: true)?, .rollback(chain: true)?: true
        case .commit(chain: false)?, .rollback(chain: false)?, .savepoint?, .rollbackToSavepoint?, .releaseSavepoint?,
            .setAutocommit(true)?, .setCharacteristics?, nil:
            false
        }
    }

    var endsWithoutCommit: Bool {
        rollsBack || transactionVerb == .rollbackToSavepoint || transactionVerb == .begin(readOnly: true)
    }

    package var mayCommitTransaction: Bool {
        if !sessionFacts.isDisjoint(with: [.implicitlyCommits, .callsRoutine, .executesPrepared])
            || classes.contains(.opaque)
        {
            return true
        }
        if classes.contains(.transaction), transactionVerb == nil { return true }
        return transactionVerb?.commits ?? false
    }

    package var endsTransaction: Bool { if case .commit? = transactionVerb { true } else { rollsBack } }

    var rollsBack: Bool { if case .rollback? = transactionVerb { true } else { false } }
}

extension TransactionVerb {
    /// Whether the verb commits the open transaction.
    package var commits: Bool {
        switch self {
        case .begin, .commit, .setAutocommit(true), .xa: true
        case .rollback, .savepoint, .rollbackToSavepoint, .releaseSavepoint, .setAutocommit(false), .setCharacteristics:
            false
        }
    }
}

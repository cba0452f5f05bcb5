import ClusterModel
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import SchemaCatalog
import SessionMachine
import StatementGate

/// The checks of a statement whose session has lost a connection, or that a former master may have run. Each refuses
/// unless it is safe.
struct FailoverChecks {
    let scope: SessionScope
    let lease: ConnectionLease
    let mode: LexicalMode

    private var environment: SessionEnvironment { scope.environment }

    /// Whether `check` has anything to do.
    static func areNeeded(for statement: LocalStatement, _ scope: SessionScope) -> Bool {
        guard !statement.hasPassedFailoverChecks, statement.statement.form.executesStatement else { return false }
        return statement.options.isRepetition || statement.options.pinnedValues != nil
            || statement.classification.sessionFacts.contains(.readsLastSequenceValue)
            || scope.environment.role == .master
                && inPlace(&scope.localState) { $0.sequenceValues.mayHaveHiddenReaders }
    }

    /// Calls `done` with the statement to run, unless the lease ends first.
    func check(_ statement: LocalStatement, done: @escaping (Result<LocalStatement, ReplyError>) -> Void) {
        var checked = statement
        checked.hasPassedFailoverChecks = true
        checkRepetition(statement) { error in
            if let error { return done(.failure(error)) }
            checkHiddenSequenceReads(statement.statement) { error in
                if let error { return done(.failure(error)) }
                checkSequenceReads(statement.statement) { error in
                    if let error { return done(.failure(error)) }
                    guard let check = InsertIDCheck(statement, environment, lease, mode: mode) else {
                        return done(.success(checked))
                    }
                    check.mayPin { mayPin in
                        if !mayPin { checked.options.pinnedValues?.insertID = 0 }
                        done(.success(checked))
                    }
                }
            }
        }
    }

    private func mayReach(
        _ trait: SchemaTraits,
        _ statement: Statement,
        along path: SchemaIndex.Path = .all,
        _ done: @escaping (Bool) -> Void
    ) {
        environment.check(statement.mentions(in: scope.localState.database, mode: mode), reaches: trait, along: path) {
            if lease.isActive { done($0 ?? true) }
        }
    }

    // MARK: A second run

    /// The first run's reply was lost, and with it the server's report on its writes. A second run is safe only if none
    /// of them can have lasted.
    private func checkRepetition(_ local: LocalStatement, _ done: @escaping (ReplyError?) -> Void) {
        let statement = local.statement
        let kind = local.classification
        guard local.options.isRepetition, environment.role == .master, kind.transactionVerb == nil else {
            return done(nil)
        }
        let refusal = ReplyError.notRepeated("its first run may have made a change that lasts")
        // The system tables are not transactional.
        let namesSystemTable =
            scope.localState.database == SystemTables.databaseName
            || SessionFunctions.identifiers(in: statement.sql, mode: mode)?.contains("mysql") != false
        if kind.mayChangeData, namesSystemTable { return done(refusal) }
        let wasRolledBack =
            lease.connection.inTransaction || !lease.connection.autocommit || local.options.outcomeID != nil
        func refuseIfLasting() { mayReach(.nonTransactional, statement) { done($0 ? refusal : nil) } }
        guard kind.isRepeatableRead else {
            return wasRolledBack ? refuseIfLasting() : done(kind.mayChangeData ? refusal : nil)
        }
        // Such a query runs no trigger and calls nothing, so it writes only through a view's function.
        mayReach(.function, statement, along: .fromViews) { mayWrite in
            if mayWrite, wasRolledBack { refuseIfLasting() } else { done(mayWrite ? refusal : nil) }
        }
    }

    // MARK: Lost sequence values

    private func checkHiddenSequenceReads(_ statement: Statement, _ done: @escaping (ReplyError?) -> Void) {
        let kind = statement.classification
        guard scope.localState.sequenceValues.mayHaveHiddenReaders, environment.role == .master,
            kind.transactionVerb == nil, kind.statementClass != .session || kind.mayChangeData
        else { return done(nil) }
        let traits: SchemaTraits = environment.sharedState.schema.traits
        guard !traits.isDisjoint(with: .stale) || traits.isSuperset(of: [.sequence, .readsLastValue]) else {
            scope.localState.sequenceValues.hiddenReadersRuledOut()
            return done(nil)
        }
        mayReach(.readsLastValue, statement) { mayRead in
            let isReached: Bool = mayRead && environment.sharedState.schema.traits.contains(.sequence)
            // The error ends a driver's session. A client of the text protocol continues without the values.
            if isReached, !scope.state.isDriverClient { scope.localState.sequenceValues.hiddenReadersRuledOut() }
            done(isReached ? .sequenceValuesLost : nil)
        }
    }

    /// A value that the connection has is the session's latest. A NULL may stand for a lost one.
    private func checkSequenceReads(_ statement: Statement, _ done: @escaping (ReplyError?) -> Void) {
        guard statement.classification.sessionFacts.contains(.readsLastSequenceValue),
            scope.localState.sequenceValues.mayBeMissing(at: lease.connection.sequencePlace)
        else { return done(nil) }
        guard let sequences = EarlierValues(statement.sql, statement.classification, mode: mode).sequences else {
            return done(.sequenceValuesLost)
        }
        guard !sequences.isEmpty else { return done(nil) }
        let values = sequences.map { sequence in
            Array(", LASTVAL(".utf8) + (sequence.database.map { SQLText.quoted(name: $0) + ".".utf8 } ?? [])
                + SQLText.quoted(name: sequence.name)
                + ")".utf8
        }
        lease.query(Array("VALUES (\(StateReader.countColumns)".utf8) + values.joined() + ") LIMIT 1".utf8) { result in
            switch result {
            case .failure(let error): done(error.replyBeforeStatement)
            case .success(let found):
                guard let row = found.rows.first, !row.contains(nil) else { return done(.sequenceValueLost) }
                StateReader(scope: scope, lease: lease).saveCounts(row)
                done(nil)
            }
        }
    }
}

extension MariaDBConnection {
    var sequencePlace: SequenceValues.Place { .connection(id: connectionID, resetCount: resetCount) }
}

extension ReplyError {
    fileprivate static let sequenceValueLost: ReplyError = ReplyError(
        .diagnosticsGone,
        """
        the session's LASTVAL() was in another database connection, and is gone; this was not run: call NEXTVAL() first
        """
    )
    fileprivate static let sequenceValuesLost: ReplyError = ReplyError(
        .connectionLost,
        """
        the session's LASTVAL() values went with its database connection, and this statement may read one; it was not \
        run
        """
    )
}

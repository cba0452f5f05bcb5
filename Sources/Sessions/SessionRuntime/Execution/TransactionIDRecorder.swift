import ClusterModel
import EventLoop
import MariaDBConnector
import PeerProtocol
import SessionMachine
import StatementGate

/// Carries out a `TransactionIDPlan`: inserts the ID into the statement's transaction, before or after the statement.
struct TransactionIDRecorder {
    private enum Failure {
        case alreadyCommitted
        case stillOpen
        case database(DatabaseError)
    }

    private static let rollbackSQL = "ROLLBACK AND NO CHAIN NO RELEASE"
    /// A no-op query. After an error, only the next reply shows whether the server has rolled the transaction back.
    private static let statusProbeSQL = "DO 0"
    private static let blockedInsertCheckMs: Int = 500

    let scope: SessionScope
    let connections: SessionConnection
    let lease: ConnectionLease

    private var connection: MariaDBConnection { lease.connection }
    private var outcomes: OutcomeRegistry { scope.environment.outcomes }

    // MARK: Before the statement

    func needsPreparation(before statement: LocalStatement) -> Bool {
        transactionIDInDoubt(before: statement) != nil || statement.transactionIDPlan?.step == .begin
            || statement.transactionIDPlan?.step == .storeBefore
    }

    private func transactionIDInDoubt(before statement: LocalStatement) -> TransactionID? {
        if case .inDoubt(let id) = scope.localState.transactionIDStatus,
            !statement.classification.sessionFacts.contains(.readsDiagnostics)
        {
            id
        } else {
            nil
        }
    }

    /// Does the next step that must precede the statement, then calls `proceed` with the updated plan. Refuses the
    /// statement if the step fails.
    func prepare(_ statement: LocalStatement, proceed: @escaping (LocalStatement) -> Void) {
        lease.mayCommit = false
        if let id = transactionIDInDoubt(before: statement) { return checkTransactionStillOpen(id, statement, proceed) }
        guard let plan = statement.transactionIDPlan else { return proceed(statement) }
        let next: (TransactionIDPlan.Step?) -> Void = { step in
            var statement = statement
            if let step { statement.transactionIDPlan?.step = step } else { statement.transactionIDPlan = nil }
            proceed(statement)
        }
        guard plan.step == .begin else { return storeInOpenTransaction(plan.id, statement, next) }
        var beginError: DatabaseError?
        let obeysFence: Bool = plan.id.isAutomatic && scope.forwardedIdentity != nil
        let insert = {
            insertIDRow(plan.id, obeysFence: obeysFence) { failure in
                if let failure = beginError.map(Failure.database) ?? failure {
                    refuseAutocommitStatement(statement, failure, plan.id)
                } else if let error = lease.cancellation(of: statement) {
                    lease.query(Self.rollbackSQL) { _ in
                        outcomes.transactionEnded(on: connection)
                        connections.statementEnded()
                        statement.refuse(error)
                    }
                } else {
                    next(.commit)
                }
            }
        }
        lease.query("START TRANSACTION") { result in
            if case .failure(let error) = result { beginError = error }
            guard !plan.id.isAutomatic else { return }
            if let beginError { refuseAutocommitStatement(statement, .database(beginError), plan.id) } else { insert() }
        }
        // A node's own ID is sent without waiting. If it alone were committed, the client would get an error instead of
        // a wrong result.
        if plan.id.isAutomatic { insert() }
    }

    /// Refuses the rest of the transaction if an earlier error has rolled it back, together with its ID.
    private func checkTransactionStillOpen(
        _ id: TransactionID,
        _ statement: LocalStatement,
        _ proceed: @escaping (LocalStatement) -> Void
    ) {
        lease.query(Self.statusProbeSQL) { result in
            scope.localState.clearTransactionIDDoubt()
            if case .failure(let error) = result { return refuseInTransaction(statement, .database(error), id) }
            if connection.inTransaction { return proceed(statement) }
            outcomes.transactionEnded(on: connection)
            refuseRestOfTransaction(statement, .transactionGone(id))
        }
    }

    private func storeInOpenTransaction(
        _ id: TransactionID,
        _ statement: LocalStatement,
        _ next: @escaping (TransactionIDPlan.Step?) -> Void
    ) {
        lease.query(Self.statusProbeSQL) { result in
            if case .failure(let error) = result { return refuseInTransaction(statement, .database(error), id) }
            if !connection.inTransaction {
                outcomes.transactionEnded(on: connection)
                if connection.autocommit { return next(.begin) }
            }
            guard let present = connection.transaction?.id else {
                return insertIDRow(id) { failure in
                    if let failure { refuseInTransaction(statement, failure, id) } else { next(nil) }
                }
            }
            if present == id { return next(nil) }
            connections.statementEnded()
            statement.refuse(
                ReplyError(
                    .badRequest,
                    "this transaction has the id \(present) already; the statement was not run, send it without .id"
                )
            )
        }
    }

    private func insertIDRow(_ id: TransactionID, obeysFence: Bool = false, done: @escaping (Failure?) -> Void) {
        guard let time = outcomes.uptimeClock, outcomes.assignID(id, on: connection, obeysFence: obeysFence) else {
            return done(.stillOpen)
        }
        lease.query(OutcomeTable.insertSQL(id, nowMs: time.uptimeMs(nowMs: EventLoop.nowMs()))) { result in
            guard case .failure(let error) = result else { return done(nil) }
            outcomes.transactionEnded(on: connection)
            done(error.number == OutcomeTable.duplicateKeyErrorNumber ? .alreadyCommitted : .database(error))
        }
    }

    /// Stores the ID that the forwarding slave chose for the open transaction before sending its COMMIT.
    func storeBeforeCommit(_ id: TransactionID, done: @escaping (ReplyError?) -> Void) {
        cancelInsertIfBlocked()
        connections.copyConditions(of: connection)
        insertIDRow(id) { failure in
            guard case .database(let error)? = failure else {
                connections.statementEnded()
                return done(failure.map { Self.replyError($0, id) })
            }
            lease.query(Self.statusProbeSQL) { _ in
                let isOpen = connection.isOpen
                if isOpen { connections.statementEnded() } else { connections.discardWithSessionState(connection) }
                done(isOpen ? error.reply : .localConnectionLost(error, hadState: true))
            }
        }
    }

    /// Ends the INSERT of a COMMIT's ID if it waits for a global read lock, so that the COMMIT goes ahead without the
    /// ID.
    ///
    /// A lock that is only requested lets a COMMIT pass, and may itself wait for a statement that needs this
    /// transaction's row locks. The server does not detect that deadlock.
    func cancelInsertIfBlocked() {
        let environment: SessionEnvironment = scope.environment
        environment.loop.after(milliseconds: Self.blockedInsertCheckMs) {
            guard lease.isActive else { return }
            environment.administratorConnection.query(
                OutcomeTable.runningInsertSQL(connectionID: connection.connectionID)
            ) { result in
                guard lease.isActive, case .success(let found) = result,
                    let queryID = found["query_id"].flatMap({ UInt64($0) })
                else { return }
                guard found["state"] == "Waiting for backup lock" else { return cancelInsertIfBlocked() }
                environment.administratorConnection.query("KILL QUERY ID \(queryID)") { _ in }
            }
        }
    }

    /// Refuses a COMMIT that has not run, because the ID before it could not be stored. `otherwise` is called if the
    /// transaction is gone too.
    func refuseCommit(_ statement: LocalStatement, lacking id: TransactionID, otherwise: @escaping () -> Void) {
        outcomes.transactionEnded(on: connection)
        guard lease.isActive else { return otherwise() }
        lease.mayCommit = false
        lease.query(Self.statusProbeSQL) { _ in
            guard connection.inTransaction else { return otherwise() }
            connections.statementEnded()
            statement.refuse(.transactionGone(id))
        }
    }

    // MARK: After the statement

    /// Tracks the transaction's ID across a statement that has no plan of its own.
    func trackIDAfterStatement(_ statement: LocalStatement, _ end: ReplyStream.End, _ stream: ReplyStream) {
        guard let id = connection.transaction?.id else { return }
        if lease.isActive, case .failure(let error) = end, !statement.classification.endsTransaction {
            if error.lostConnection {
                scope.localState.markTransactionIDBroken(.transactionGone(id))
            } else {
                scope.localState.markTransactionIDInDoubt(id)
            }
        }
        outcomes.statementEnded(
            statement.classification,
            on: connection,
            succeeded: (try? end.get()) != nil,
            gtid: stream.gtid
        )
    }

    /// Does the plan's last step, then calls `finish` with the statement's final result.
    func completePlan(
        _ plan: TransactionIDPlan,
        _ statement: LocalStatement,
        _ end: ReplyStream.End,
        _ stream: ReplyStream,
        finish: @escaping (ReplyStream.End) -> Void
    ) {
        let succeeded = (try? end.get()) != nil
        switch plan.step {
        case .begin, .storeBefore: preconditionFailure("these steps precede the statement")
        // If the client has left, the transaction ends uncommitted with its connection.
        case .commit:
            guard lease.isActive else { return finish(end) }
            guard plan.id.isAutomatic, case .success(let result) = end else { return commit(end, stream, finish) }
            announceIfComplete(result, of: statement, stream) {
                if lease.isActive { commit(end, stream, finish) } else { finish(end) }
            }
        case .storeAfter:
            outcomes.statementEnded(statement.classification, on: connection, succeeded: succeeded, gtid: stream.gtid)
            guard lease.isActive, succeeded else { return finish(end) }
            lease.cancelCommitTimeoutCheck()
            lease.mayCommit = false
            insertIDRow(plan.id) { failure in
                if let failure { refuseInTransaction(statement, failure, plan.id) } else { finish(end) }
            }
        }
    }

    /// If a trigger has left state that cannot be announced, a client whose reply is lost must learn that it is gone.
    private func announceIfComplete(
        _ result: ResultEnd,
        of statement: LocalStatement,
        _ stream: ReplyStream,
        then next: @escaping () -> Void
    ) {
        let checkpoint: UserVariableCheckpoint = UserVariableCheckpoint(
            scope: scope,
            lease: lease,
            mode: connections.lexicalMode
        )
        checkpoint.read(after: statement, changedSession: stream.changedSession) { outcome in
            switch outcome {
            case .unassigned where !stream.changedSession: break
            case .copied(let setting) where !lease.hasChangedVariables:
                (scope.replies.clientSink as? ForwardedReplies)?.send(.announcedVariables(setting))
            case .unassigned, .copied, .uncopied: return next()
            }
            announce(result, of: statement, stream, then: next)
        }
    }

    /// Gives the slave the result and the session's LAST_INSERT_ID(), in case this node fails between the commit and
    /// the reply.
    private func announce(
        _ result: ResultEnd,
        of statement: LocalStatement,
        _ stream: ReplyStream,
        then next: @escaping () -> Void
    ) {
        let known = scope.localState.lastInsertID
        guard !stream.hasProbedInsertID,
            StateReader.mayHaveChangedInsertID(statement.statement, reported: stream.insertID, from: known)
        else {
            Self.announce(result, scope)
            return next()
        }
        connection.query("VALUES (\(StateReader.countColumns)) LIMIT 1") { found in
            if lease.isActive, let row = (try? found.get())?.rows.first {
                StateReader(scope: scope, lease: lease).saveCounts(row)
                stream.hasProbedInsertID = true
                Self.announce(result, scope)
            }
            next()
        }
    }

    static func announce(_ written: ResultEnd, _ scope: SessionScope) {
        var result: ResultEnd = written
        result.status?.remove(.inTransaction)
        result.announce(lastInsertID: scope.localState.lastInsertID)
        (scope.replies.clientSink as? ForwardedReplies)?.send(.announcedResult(result))
    }

    func rollBack(then next: @escaping () -> Void) {
        connection.query(Self.rollbackSQL) { _ in
            outcomes.transactionEnded(on: connection)
            next()
        }
    }

    private func commit(_ end: ReplyStream.End, _ stream: ReplyStream, _ finish: @escaping (ReplyStream.End) -> Void) {
        let rollBack: (DatabaseError) -> Void = { error in
            if error.lostConnection { finish(.failure(error)) } else { self.rollBack { finish(.failure(error)) } }
        }
        if case .failure(let error) = end { return rollBack(error) }
        // A connection that broke after the statement is in no transaction either. Its COMMIT must fail, because
        // nothing was committed.
        guard connection.inTransaction || !connection.isOpen else {
            // A routine has ended the transaction.
            outcomes.transactionEnded(on: connection, stream.gtid)
            return finish(end)
        }
        lease.commit { result in
            let commit: ResultEnd
            do throws(DatabaseError) { commit = try result.get() } catch { return rollBack(error) }
            outcomes.transactionEnded(on: connection, commit.position?.gtid)
            stream.gtid = commit.position?.gtid ?? stream.gtid
            finish(end.map { $0.committed(by: commit) })
        }
    }

    // MARK: Failures

    /// Refuses an autocommit write that has not run, because the ID before it could not be stored.
    func refuseWrite(_ statement: LocalStatement, lacking id: TransactionID, _ error: DatabaseError) {
        outcomes.transactionEnded(on: connection)
        lease.mayCommit = false
        let isDuplicate: Bool = error.number == OutcomeTable.duplicateKeyErrorNumber
        refuseAutocommitStatement(statement, isDuplicate ? .alreadyCommitted : .database(error), id)
    }

    /// Refuses a statement that is a transaction of its own. If the ID is committed already, replies with that earlier
    /// commit instead.
    private func refuseAutocommitStatement(_ statement: LocalStatement, _ failure: Failure, _ id: TransactionID) {
        if case .database(let error) = failure, error.lostConnection { return connectionLost(statement, error) }
        lease.query(Self.rollbackSQL) { _ in
            connections.statementEnded()
            if id.isAutomatic {
                // After `idGone` the slave sends the statement again without an ID.
                let isFirstRun = if case .database = failure { !statement.options.isRepetition } else { false }
                return statement.refuse(
                    isFirstRun ? .transactionGone(id) : .notRepeated("its first run may still commit")
                )
            }
            guard case .alreadyCommitted = failure else { return statement.refuse(Self.replyError(failure, id)) }
            OutcomeLookup(scope.environment).findLocally(id) { result in
                guard case .success(.committed(let gtid)?) = result else {
                    return statement.refuse(Self.replyError(.stillOpen, id))
                }
                let counts: [ReplyField] = [.number("affected", 0), .number("insert_id", 0), .number("warnings", 0)]
                statement.replies.commandSucceeded(
                    [.text("outcome", "committed")] + counts + [.text("gtid", Position(gtid).description)]
                )
                statement.onOutcome(.succeeded())
            }
        }
    }

    /// Refuses the statement and the rest of its transaction, which must not run without its ID.
    private func refuseInTransaction(_ statement: LocalStatement, _ failure: Failure, _ id: TransactionID) {
        if case .database(let error) = failure, error.lostConnection { return connectionLost(statement, error) }
        refuseRestOfTransaction(statement, Self.replyError(failure, id, isInTransaction: true))
    }

    private func refuseRestOfTransaction(_ statement: LocalStatement, _ error: ReplyError) {
        scope.localState.markTransactionIDBroken(error)
        connections.statementEnded()
        statement.refuse(error)
    }

    private func connectionLost(_ statement: LocalStatement, _ error: DatabaseError) {
        let hadState = !scope.localPins.isEmpty
        if scope.localState.inTransaction, let id = connection.transaction?.id ?? statement.transactionIDPlan?.id {
            scope.localState.markTransactionIDBroken(.transactionGone(id))
        }
        connections.discardWithSessionState(connection)
        guard !hadState, statement.transactionIDPlan?.id.isAutomatic == true else {
            return statement.refuse(hadState ? .localConnectionLost(error, hadState: true) : error.replyBeforeStatement)
        }
        statement.refuseOrWait(error.replyBeforeStatement, scope.environment)
    }

    private static func replyError(_ failure: Failure, _ id: TransactionID, isInTransaction: Bool = false) -> ReplyError
    {
        let advice = "nothing more of this transaction is run: send ROLLBACK, then go on"
        let consequence = isInTransaction ? ", so \(advice)" : "; this was not run"
        switch failure {
        case .alreadyCommitted:
            return ReplyError(
                .idCommitted,
                "the transaction with the id \(id) is committed already (.outcome \(id) gives its GTID)\(consequence)"
            )
        case .stillOpen:
            return ReplyError(
                .idOpen,
                """
                a transaction with the id \(id) is still open, or waits for enough nodes (see .outcome \
                \(id))\(consequence)
                """
            )
        case .database(let error):
            let grant = error.isAccessDenied ? "; GRANT INSERT (id, at_ms) ON ddbnode.outcomes to this account" : ""
            let reply =
                error.isMissingTable
                ? ReplyError(
                    .notReady,
                    "this master has no table for ids yet (ddbnode.outcomes), see its log; this was not run"
                )
                : error.reply.addingContext("storing the id \(id), so this was not run\(grant)")
            return isInTransaction ? reply.addingContext(advice) : reply
        }
    }
}

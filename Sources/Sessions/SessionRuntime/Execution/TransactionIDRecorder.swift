import ClusterModel
import EventLoop
import MariaDBConnector
import SessionMachine
import StatementGate

/// Carries out a `TransactionIDPlan`: inserts the ID into the statement's transaction, before or after the statement.
struct TransactionIDRecorder {
    private enum Failure {
        case alreadyCommitted
        case stillOpen
        case database(DatabaseError)
    }

    private static let rollback = "ROLLBACK AND NO CHAIN NO RELEASE"
    /// A no-op query. After an error, only the next reply shows whether the server has rolled the transaction back.
    private static let statusProbe = "DO 0"

    let scope: SessionScope
    let connections: SessionConnection
    let lease: ConnectionLease

    private var connection: MariaDBConnection { lease.connection }
    private var outcomes: OutcomeRegistry { scope.environment.outcomes }

    // MARK: Before the statement

    func hasWork(before statement: LocalStatement) -> Bool {
        doubtedID(before: statement) != nil || statement.idPlan?.step == .begin || statement.idPlan?.step == .storeBefore
    }

    private func doubtedID(before statement: LocalStatement) -> TransactionID? {
        if case .inDoubt(let id) = scope.local.idStatus, !statement.kind.facts.contains(.readsDiagnostics) { id } else { nil }
    }

    /// Does the next step that must precede the statement, then calls `proceed` with the updated plan. Refuses the statement if the step fails.
    func prepare(_ statement: LocalStatement, proceed: @escaping (LocalStatement) -> Void) {
        lease.mayCommit = false
        if let id = doubtedID(before: statement) { return confirm(id, statement, proceed) }
        guard let plan = statement.idPlan else { return proceed(statement) }
        let next: (TransactionIDPlan.Step?) -> Void = { step in
            var statement = statement
            if let step { statement.idPlan?.step = step } else { statement.idPlan = nil }
            proceed(statement)
        }
        guard plan.step == .begin else { return storeInOpenTransaction(plan.id, statement, next) }
        lease.query("START TRANSACTION") { result in
            if case .failure(let error) = result { return refuseSingle(statement, .database(error), plan.id) }
            store(plan.id) { failure in if let failure { refuseSingle(statement, failure, plan.id) } else { next(.commit) } }
        }
    }

    /// Refuses the rest of the transaction if an earlier error has rolled it back, together with its ID.
    private func confirm(_ id: TransactionID, _ statement: LocalStatement, _ proceed: @escaping (LocalStatement) -> Void) {
        lease.query(Self.statusProbe) { result in
            scope.local.idDoubtResolved()
            if case .failure(let error) = result { return refuseInTransaction(statement, .database(error), id) }
            if connection.inTransaction { return proceed(statement) }
            outcomes.ended(on: connection)
            breakTransaction(statement, .transactionGone(id))
        }
    }

    private func storeInOpenTransaction(_ id: TransactionID, _ statement: LocalStatement, _ next: @escaping (TransactionIDPlan.Step?) -> Void) {
        lease.query(Self.statusProbe) { result in
            if case .failure(let error) = result { return refuseInTransaction(statement, .database(error), id) }
            if !connection.inTransaction {
                outcomes.ended(on: connection)
                if connection.autocommit { return next(.begin) }
            }
            guard let present = connection.transaction?.id else {
                return store(id) { failure in if let failure { refuseInTransaction(statement, failure, id) } else { next(nil) } }
            }
            if present == id { return next(nil) }
            connections.settle()
            statement.refuse(
                ReplyError(.badRequest, "this transaction has the id \(present) already; the statement was not run, send it without .id"))
        }
    }

    private func store(_ id: TransactionID, done: @escaping (Failure?) -> Void) {
        guard let time = outcomes.time, outcomes.begin(id, on: connection) else { return done(.stillOpen) }
        lease.query(OutcomeTable.insert(id, nowMs: time.ms(nowMs: EventLoop.nowMs()))) { result in
            guard case .failure(let error) = result else { return done(nil) }
            outcomes.ended(on: connection)
            done(error.number == OutcomeTable.duplicate ? .alreadyCommitted : .database(error))
        }
    }

    /// Stores the ID that the forwarding slave chose for the open transaction before sending its COMMIT.
    func storeBeforeCommit(_ id: TransactionID, done: @escaping (ReplyError?) -> Void) {
        store(id) { failure in
            guard case .database(let error)? = failure else {
                connections.settle()
                return done(failure.map { Self.reply($0, id) })
            }
            lease.query(Self.statusProbe) { _ in
                let isOpen = connection.isOpen
                if isOpen { connections.settle() } else { connections.lose(connection) }
                done(isOpen ? error.reply : .localConnectionLost(error, hadState: true))
            }
        }
    }

    // MARK: After the statement

    /// Tracks the transaction's ID across a statement that has no plan of its own.
    func ran(_ statement: LocalStatement, _ end: ReplyStream.End, _ stream: ReplyStream) {
        guard let id = connection.transaction?.id else { return }
        if lease.isActive, case .failure(let error) = end, !statement.kind.endsTransaction {
            if error.lostConnection { scope.local.idBroke(.transactionGone(id)) } else { scope.local.idCameIntoDoubt(id) }
        }
        outcomes.ran(statement.kind, on: connection, succeeded: (try? end.get()) != nil, gtid: stream.gtid)
    }

    /// Does the plan's last step, then calls `finish` with the statement's final result.
    func complete(
        _ plan: TransactionIDPlan, _ statement: LocalStatement, _ end: ReplyStream.End, _ stream: ReplyStream,
        finish: @escaping (ReplyStream.End) -> Void
    ) {
        let succeeded = (try? end.get()) != nil
        switch plan.step {
        case .begin, .storeBefore: preconditionFailure("these steps precede the statement")
        // If the client has left, the transaction ends uncommitted with its connection.
        case .commit: if lease.isActive { commit(end, stream, finish) } else { finish(end) }
        case .storeAfter:
            outcomes.ran(statement.kind, on: connection, succeeded: succeeded, gtid: stream.gtid)
            guard lease.isActive, succeeded else { return finish(end) }
            lease.stopWatchingCommit()
            lease.mayCommit = false
            store(plan.id) { failure in if let failure { refuseInTransaction(statement, failure, plan.id) } else { finish(end) } }
        }
    }

    private func commit(_ end: ReplyStream.End, _ stream: ReplyStream, _ finish: @escaping (ReplyStream.End) -> Void) {
        let rollBack: (DatabaseError) -> Void = { error in
            if error.lostConnection { return finish(.failure(error)) }
            connection.query(Self.rollback) { _ in
                outcomes.ended(on: connection)
                finish(.failure(error))
            }
        }
        if case .failure(let error) = end { return rollBack(error) }
        guard connection.inTransaction else {
            // A routine has ended the transaction.
            outcomes.ended(on: connection, stream.gtid)
            return finish(end)
        }
        lease.commit { result in
            let gtid: GTID?
            do throws(DatabaseError) { gtid = try result.get() } catch { return rollBack(error) }
            outcomes.ended(on: connection, gtid)
            stream.gtid = gtid ?? stream.gtid
            finish(end)
        }
    }

    // MARK: Failures

    /// Refuses a statement that is a transaction of its own. If the ID is committed already, replies with that earlier commit instead.
    private func refuseSingle(_ statement: LocalStatement, _ failure: Failure, _ id: TransactionID) {
        if case .database(let error) = failure, error.lostConnection { return connectionLost(statement, error) }
        lease.query(Self.rollback) { _ in
            connections.settle()
            guard case .alreadyCommitted = failure else { return statement.refuse(Self.reply(failure, id)) }
            OutcomeLookup(scope.environment).findLocally(id) { result in
                guard case .success(.committed(let gtid)?) = result else { return statement.refuse(Self.reply(.stillOpen, id)) }
                let counts: [ReplyField] = [.number("affected", 0), .number("insert_id", 0), .number("warnings", 0)]
                statement.replies.done([.text("outcome", "committed")] + counts + [.text("gtid", Position(gtid).description)])
                statement.done(.succeeded())
            }
        }
    }

    /// Refuses the statement and the rest of its transaction, which must not run without its ID.
    private func refuseInTransaction(_ statement: LocalStatement, _ failure: Failure, _ id: TransactionID) {
        if case .database(let error) = failure, error.lostConnection { return connectionLost(statement, error) }
        breakTransaction(statement, Self.reply(failure, id, isInTransaction: true))
    }

    private func breakTransaction(_ statement: LocalStatement, _ error: ReplyError) {
        scope.local.idBroke(error)
        connections.settle()
        statement.refuse(error)
    }

    private func connectionLost(_ statement: LocalStatement, _ error: DatabaseError) {
        let hadState = !scope.local.pins.isEmpty
        if scope.local.inTransaction, let id = connection.transaction?.id ?? statement.idPlan?.id { scope.local.idBroke(.transactionGone(id)) }
        connections.lose(connection)
        statement.refuse(hadState ? .localConnectionLost(error, hadState: true) : error.replyBeforeStatement)
    }

    private static func reply(_ failure: Failure, _ id: TransactionID, isInTransaction: Bool = false) -> ReplyError {
        let advice = "nothing more of this transaction is run: send ROLLBACK, then go on"
        let consequence = isInTransaction ? ", so \(advice)" : "; this was not run"
        switch failure {
        case .alreadyCommitted:
            return ReplyError(.idCommitted, "the transaction with the id \(id) is committed already (.outcome \(id) gives its GTID)\(consequence)")
        case .stillOpen:
            return ReplyError(.idOpen, "a transaction with the id \(id) is still open, or waits for enough nodes (see .outcome \(id))\(consequence)")
        case .database(let error):
            let grant = error.isAccessDenied ? "; GRANT INSERT (id, at_ms) ON ddbnode.outcomes to this account" : ""
            let reply =
                OutcomeTable.missing.contains(error.number)
                ? ReplyError(.notReady, "this master has no table for ids yet (ddbnode.outcomes), see its log; this was not run")
                : error.reply.adding("storing the id \(id), so this was not run\(grant)")
            return isInTransaction ? reply.adding(advice) : reply
        }
    }
}

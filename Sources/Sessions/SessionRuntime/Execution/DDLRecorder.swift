import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import PeerProtocol
import SchemaCatalog
import SessionMachine
import StatementGate
import SystemIO

/// Watches over a master's statement that may take effect without being logged: it keeps it in `PendingDDL`, and looks
/// at what a failure has left.
struct DDLRecorder {
    private static let definingClasses: StatementClasses = [
        StatementClasses(.tableDefinition), StatementClasses(.drop), StatementClasses(.databaseDefinition),
        StatementClasses(.accounts), StatementClasses(.opaque),
    ]
    /// The server has not parsed the statement, or has found that the account lacks a privilege on the database.
    private static let errorsBeforeExecution: Set<UInt32> = [1044, 1064]
    private static let lostStatementPollMs: Int = 200

    let environment: SessionEnvironment

    /// Sends the statement's mark to the forwarding node. Calls `done` when that has answered, unless the lease has
    /// ended.
    func announce(
        _ statement: Statement,
        _ scope: SessionScope,
        _ lease: ConnectionLease,
        mode: LexicalMode,
        done: @escaping () -> Void
    ) {
        let connection: MariaDBConnection = lease.connection
        let database: String = String(decoding: connection.session.database ?? [], as: UTF8.self)
        let mark: DDLMark = DDLMark(
            writer: environment.lastTerm?.serverID ?? 0,
            threadID: UInt32(truncatingIfNeeded: connection.session.pseudoThreadID ?? connection.connectionID),
            after: environment.appliedPosition.value,
            title: LoggedStatement(statement.sql, database: database, mode: mode).title
        )
        scope.ddlPermit = .awaited { if lease.isActive { done() } }
        (scope.replies.clientSink as? ForwardedReplies)?.send(.announcedDDL(mark))
    }

    /// Whether `record` has anything to do.
    func isNeeded(for statement: LocalStatement, mayHaveRoutineState: Bool) -> Bool {
        // A routine may have prepared another text under the name of an EXECUTE.
        let hidingFacts: SessionFacts = mayHaveRoutineState ? [.callsRoutine, .executesPrepared] : .callsRoutine
        let kind: Classification = statement.classification
        return
            (!kind.classes.isDisjoint(with: Self.definingClasses) || !kind.sessionFacts.isDisjoint(with: hidingFacts))
            && !statement.isCheckedForDDL && statement.statement.form.executesStatement
    }

    /// Calls `done` with the statement to run, unless the lease ends first.
    func record(
        _ statement: LocalStatement,
        _ lease: ConnectionLease,
        user: String?,
        mode: LexicalMode,
        done: @escaping (Result<LocalStatement, ReplyError>) -> Void
    ) {
        var checked: LocalStatement = statement
        checked.isCheckedForDDL = true
        mayDefine(statement.statement, in: lease.connection.session.database, mode: mode) { mayDefine in
            guard lease.isActive else { return }
            guard mayDefine else { return done(.success(checked)) }
            checked.mayDefine = true
            readAccounts(statement.statement, lease, user: user, mode: mode) { accounts in
                checked.accounts = accounts
                if lease.isActive { markPending(checked, lease, done) }
            }
        }
    }

    private func markPending(
        _ statement: LocalStatement,
        _ lease: ConnectionLease,
        _ done: @escaping (Result<LocalStatement, ReplyError>) -> Void
    ) {
        guard let pending = environment.sharedState.pendingDDL else { return done(.success(statement)) }
        pending.begin(on: environment.loop) { result in
            guard lease.isActive else { return }
            var marked: LocalStatement = statement
            marked.pendingDDL = try? result.get()
            done(
                result.map { _ in marked }.mapError {
                    ReplyError(.notReady, "this was not run, because the node cannot record it: \($0)")
                }
            )
        }
    }

    /// - Parameter user: the name with which the session has logged in, which CURRENT_USER stands for.
    private func readAccounts(
        _ statement: Statement,
        _ lease: ConnectionLease,
        user: String?,
        mode: LexicalMode,
        done: @escaping (AccountChanges?) -> Void
    ) {
        guard LoggedStatement(statement.sql, database: "", mode: mode).kind != .accounts else {
            let named: [String] = AccountNames.candidates(in: statement.sql, mode: mode).map {
                SQLText.hexLiteral($0, in: lease.connection.charset)
            }
            return AccountChanges.read(
                of: named + ["''", "'PUBLIC'", SQLText.hexLiteral(Array((user ?? "").utf8))],
                environment,
                done: done
            )
        }
        let kind: Classification = statement.classification
        guard !kind.classes.contains(.accounts) else { return AccountChanges.read(of: nil, environment, done: done) }
        guard kind.sessionFacts.contains(.callsRoutine) else { return done(nil) }
        environment.check(
            statement.mentions(in: lease.connection.session.database, mode: mode),
            reaches: .changesAccounts,
            along: .routines
        ) {
            $0 == false ? done(nil) : AccountChanges.read(of: nil, environment, done: done)
        }
    }

    /// An error does not prove that nothing has changed. Definitions are compared with the slaves', and changed
    /// accounts are replicated.
    func statementFailed(
        _ statement: LocalStatement,
        _ error: DatabaseError,
        _ lease: ConnectionLease,
        mode: LexicalMode,
        done: @escaping () -> Void
    ) {
        guard statement.classification.mayRunProgram || !Self.errorsBeforeExecution.contains(error.number) else {
            return done()
        }
        let database: String = String(decoding: lease.connection.session.database ?? [], as: UTF8.self)
        var scopes: [DefinitionScope] = DefinitionScope.changed(
            by: statement.statement.sql,
            database: database,
            mode: mode,
            isUTF8: lease.connection.charset.hasPrefix("utf8")
        )
        // The node watches the files of a private database, which show what a routine has changed.
        if statement.classification.mayRunProgram, environment.settings.database.mode == .external {
            scopes = DefinitionScope.everything
        }
        environment.sharedState.schema.definitionChanges.record(scopes.filter { !$0.isOfRows })
        guard let accounts = statement.accounts, !error.lostConnection else { return done() }
        accounts.replicate(done: done)
    }

    private func mayDefine(
        _ statement: Statement,
        in database: [UInt8]?,
        mode: LexicalMode,
        _ done: @escaping (Bool) -> Void
    ) {
        guard statement.classification.classes.isDisjoint(with: Self.definingClasses) else {
            let kind: Classification = statement.classification
            let isTemporary: Bool =
                kind.sessionFacts.intersection([.temporaryTable, .implicitlyCommits]) == .temporaryTable
            return done(!isTemporary || kind.mayRunProgram)
        }
        // The text of an EXECUTE does not name the routine.
        guard !statement.classification.sessionFacts.contains(.executesPrepared) else { return done(true) }
        environment.check(statement.mentions(in: database, mode: mode), reaches: .defines, along: .routines) {
            done($0 ?? true)
        }
    }

    func expectInSchema(_ kind: Classification, _ gtid: GTID) {
        if !kind.classes.isDisjoint(with: Self.definingClasses) {
            environment.sharedState.schema.expectDDL(at: gtid.sequence)
        }
    }

    /// The server logs a statement before it replies.
    func replyEnded(_ end: ReplyStream.End, _ lease: ConnectionLease) {
        if case .failure(let error) = end, error.lostConnection {
            connectionEnded(lease)
        } else {
            lease.pendingDDL.take()?.end()
        }
    }

    func connectionEnded(_ lease: ConnectionLease) {
        if let entry = lease.pendingDDL.take() { awaitEnd(of: entry, thread: lease.connection.connectionID) }
    }

    /// A statement outlives its connection, so the poll lasts as long as it runs. If the database ends first, the entry
    /// expires, and the doubt stays.
    private func awaitEnd(of entry: PendingDDL.Entry, thread: UInt) {
        environment.administratorConnection.query(
            "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE ID = \(thread)"
        ) { result in
            guard !entry.isExpired else { return }
            guard (try? result.get())?.firstField != "0" else { return entry.end() }
            environment.loop.after(milliseconds: Self.lostStatementPollMs) { awaitEnd(of: entry, thread: thread) }
        }
    }
}

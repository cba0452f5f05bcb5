import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import SchemaCatalog
import SessionMachine
import StatementGate
import SystemIO

/// Keeps a master's statement in `PendingDDL` for as long as it may have taken effect without being logged.
struct DDLRecorder {
    private static let definingClasses: StatementClasses = [
        StatementClasses(.tableDefinition), StatementClasses(.drop), StatementClasses(.databaseDefinition), StatementClasses(.accounts),
        StatementClasses(.opaque),
    ]
    private static let lostStatementPollMs: Int = 200

    let environment: SessionEnvironment

    /// Whether `record` has anything to do.
    func isNeeded(for statement: LocalStatement, mayHaveRoutineState: Bool) -> Bool {
        // A routine may have prepared another text under the name of an EXECUTE.
        let hidingFacts: SessionFacts = mayHaveRoutineState ? [.callsRoutine, .executesPrepared] : .callsRoutine
        let kind: Classification = statement.classification
        return (!kind.classes.isDisjoint(with: Self.definingClasses) || !kind.sessionFacts.isDisjoint(with: hidingFacts))
            && !statement.isCheckedForDDL && statement.statement.form.executesStatement && environment.sharedState.pendingDDL != nil
    }

    /// Calls `done` with the statement to run, unless the lease ends first.
    func record(
        _ statement: LocalStatement, _ lease: ConnectionLease, mode: LexicalMode, done: @escaping (Result<LocalStatement, ReplyError>) -> Void
    ) {
        var checked: LocalStatement = statement
        checked.isCheckedForDDL = true
        mayDefine(statement.statement, in: lease.connection.session.database, mode: mode) { mayDefine in
            guard lease.isActive else { return }
            guard mayDefine, let pending = environment.sharedState.pendingDDL else { return done(.success(checked)) }
            pending.begin(on: environment.loop) { result in
                guard lease.isActive else { return }
                checked.pendingDDL = try? result.get()
                done(result.map { _ in checked }.mapError { ReplyError(.notReady, "this was not run, because the node cannot record it: \($0)") })
            }
        }
    }

    private func mayDefine(_ statement: Statement, in database: [UInt8]?, mode: LexicalMode, _ done: @escaping (Bool) -> Void) {
        guard statement.classification.classes.isDisjoint(with: Self.definingClasses) else {
            let kind: Classification = statement.classification
            let isTemporary: Bool = kind.sessionFacts.intersection([.temporaryTable, .implicitlyCommits]) == .temporaryTable
            return done(!isTemporary || kind.statementCount > 1 || kind.mayRunProgram)
        }
        // The text of an EXECUTE does not name the routine.
        guard !statement.classification.sessionFacts.contains(.executesPrepared) else { return done(true) }
        environment.check(statement.mentions(in: database, mode: mode), reaches: .defines, along: .routines) { done($0 ?? true) }
    }

    func expectInSchema(_ kind: Classification, _ gtid: GTID) {
        if !kind.classes.isDisjoint(with: Self.definingClasses) { environment.sharedState.schema.expectDDL(at: gtid.sequence) }
    }

    /// The server logs a statement before it replies.
    func replyEnded(_ end: ReplyStream.End, _ lease: ConnectionLease) {
        if case .failure(let error) = end, error.lostConnection { connectionEnded(lease) } else { lease.pendingDDL.take()?.end() }
    }

    func connectionEnded(_ lease: ConnectionLease) {
        if let entry = lease.pendingDDL.take() { awaitEnd(of: entry, thread: lease.connection.connectionID) }
    }

    /// A statement outlives its connection, so the poll lasts as long as it runs. If the database ends first, the entry expires, and the doubt stays.
    private func awaitEnd(of entry: PendingDDL.Entry, thread: UInt) {
        environment.administratorConnection.query("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE ID = \(thread)") { result in
            guard !entry.isExpired else { return }
            guard (try? result.get())?.firstField != "0" else { return entry.end() }
            environment.loop.after(milliseconds: Self.lostStatementPollMs) { awaitEnd(of: entry, thread: thread) }
        }
    }
}

import Authentication
import ClusterModel
import MariaDBConnector
import SchemaCatalog
import SessionMachine
import StatementGate

/// Rewrites a statement just before it runs, so that its functions and the process list describe sessions instead of
/// database connections.
struct SessionSubstitution {
    /// Only an account with the PROCESS privilege sees the connections of another user, and the node always has one.
    private var seesAllSessionsSQL: String {
        """
        SELECT CAST(EXISTS (SELECT 1 FROM information_schema.PROCESSLIST WHERE USER <> (SELECT USER FROM \
        information_schema.PROCESSLIST WHERE ID = \(lease.connection.connectionID))) AS BINARY) LIMIT 1
        """
    }

    let scope: SessionScope
    let lease: ConnectionLease
    let mode: LexicalMode

    private var environment: SessionEnvironment { scope.environment }

    static func isNeeded(for statement: Statement) -> Bool {
        !statement.classification.sessionFacts.isDisjoint(with: [
            .readsConnectionID, .readsNamedLocks, .listsProcesses, .readsDiagnostics,
        ])
    }

    func apply(to local: LocalStatement, done: @escaping (Statement) -> Void) {
        let statement: Statement = local.statement
        var functions = SessionFunctions()
        functions.counts["row_count"] = scope.localState.savedRowCount
        let facts = statement.classification.sessionFacts
        // Clients of the text protocol have `.sessions` and `.kill`, and see the database's own IDs.
        guard scope.state.isDriverClient, let id = scope.clientSessionID else {
            return done(substituting(functions, in: statement))
        }
        functions.threadID =
            lease.connection.session.pseudoThreadID == nil
            ? nil : UInt32(truncatingIfNeeded: lease.connection.connectionID)
        // A routine or a view that returns the server's own IDs does so for a comparison with this one.
        let getsThreadIDs: Bool = local.reach?.intersection([.usesThreadIDs, .readsConnectionID]) == .usesThreadIDs
        functions.sessionID =
            getsThreadIDs && !statement.classification.classes.contains(.write) ? functions.threadID : id.rawValue
        if facts.contains(.readsNamedLocks) {
            functions.lockHolders = environment.sharedState.sessions.lockHolders.merging([
                lease.connection.connectionID: id.rawValue
            ]) { $1 }
        }
        guard facts.contains(.listsProcesses) else { return done(substituting(functions, in: statement)) }
        findVisibleUser { user in
            environment.callDelegate {
                $0.listProcesses($1)
            } done: { (rows: [[String?]]) in
                guard lease.isActive else { return }
                functions.processList = ProcessList.table(rows, restrictedTo: user)
                done(substituting(functions, in: statement))
            }
        }
    }

    /// Calls `done` with the only user whose sessions the client may see, or with nil if it may see all.
    private func findVisibleUser(_ done: @escaping (String?) -> Void) {
        guard let user = scope.identity.account?.user else { return done(nil) }
        lease.query(seesAllSessionsSQL) { done((try? $0.get())?.firstField == "1" ? nil : user) }
    }

    private func substituting(_ functions: SessionFunctions, in statement: Statement) -> Statement {
        let sql = functions.substituting(in: statement.sql, statement.classification, mode: mode)
        return sql.map { Statement($0, statement.classification, form: statement.form) } ?? statement
    }
}

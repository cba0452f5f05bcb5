package import ClusterModel
import MariaDBConnector
import NodeConfig
import NodeCore

/// A privilege required by one of the node's own commands. The database never sees these commands, so the node must
/// check the privilege.
///
/// To check it, the node logs in with the client's account and runs a harmless statement that needs the same privilege.
/// Default roles, PUBLIC and recent grants therefore count.
package enum Privilege {
    /// Changing the cluster, which needs REPLICATION MASTER ADMIN.
    case operateCluster
    /// Killing another account's session, which needs CONNECTION ADMIN.
    case killOtherSessions
    /// Starting an import, restoring a table or changing the configuration, which needs UPDATE on the grant tables.
    case importAccounts
    case read(VerifyScope)

    /// Calls `done` with nil if the client has the privilege. On a node without accounts every client has it, except on
    /// a witness.
    package func check(_ client: ClientIdentity, done: @escaping (ReplyError?) -> Void) {
        let authenticator = client.authenticator
        let settings = client.authenticator.node.facts.settings
        let concernsCluster: Bool =
            switch self {
            case .operateCluster, .importAccounts: true
            case .killOtherSessions, .read: false
            }
        if concernsCluster, settings.role == .witness, settings.cluster.secret != nil, !client.isOperator {
            let advice =
                "connect through its data directory, with the cluster's secret, or with a certificate of tls.operators"
            return done(ReplyError(.adminRefused, "a witness has no accounts: \(advice)"))
        }
        guard let account = client.account else { return done(nil) }
        // The server allows every SET on a connection whose password has expired, so such a connection cannot run the
        // probe.
        if let connection = client.boundConnection, !connection.login.isPasswordExpired {
            return check(client, account.user, on: connection, done)
        }
        authenticator.query(probeSQL, as: account) { result in
            guard client.isConnected else { return }
            switch result {
            case .success(let error): done(refusal(of: account.user, error))
            case .failure(.refused(let error)) where !error.isAccountLimit:
                let reason = "the database no longer accepts the login of \(account.user) (\(error.messageText))"
                done(ReplyError(.auth, "\(reason); log in again: .auth <user> <password>"))
            case .failure(let error): done(error.reply)
            }
        }
    }

    /// Runs the probe on the session's own connection, for accounts with which the node cannot log in a second time.
    private func check(
        _ client: ClientIdentity,
        _ user: String,
        on connection: MariaDBConnection,
        _ done: @escaping (ReplyError?) -> Void
    ) {
        guard connection.isOpen else { return done(.loginConnectionLost) }
        // The session could fake read access by creating a temporary table with the probed table's name.
        if case .read = self {
            let message =
                """
                this needs a second login, which the node can't perform for \(user); use ddbnode console, or ddbnode \
                verify
                """
            return done(ReplyError(.adminRefused, message))
        }
        // A connection keeps the privileges that it logged in with.
        client.authenticator.pool.checkPrivilegeGeneration()
        guard client.authenticator.pool.isCurrent(connection) else {
            return done(
                ReplyError(
                    .adminRefused,
                    "accounts or the node's role have changed since \(user) logged in; connect again"
                )
            )
        }
        connection.query(probeSQL) { result in
            guard client.isConnected else { return }
            if case .failure(let error) = result { done(refusal(of: user, error)) } else { done(nil) }
        }
    }

    private var probeSQL: String {
        switch self {
        case .operateCluster:
            return "SET GLOBAL rpl_semi_sync_master_trace_level = @@GLOBAL.rpl_semi_sync_master_trace_level"
        case .importAccounts: return "EXPLAIN UPDATE mysql.global_priv SET User = User WHERE 0"
        case .killOtherSessions: return "SET GLOBAL connect_timeout = @@GLOBAL.connect_timeout"
        case .read(let scope):
            // Without a table, probe one that does not exist: an account that may read the whole database gets "no such
            // table", others "denied".
            let database = Quoting.identifier(scope.database ?? "ddbnode: every database")
            guard let table = scope.table else { return "SELECT 1 FROM \(database).`ddbnode: every table` LIMIT 0" }
            return "SELECT * FROM \(database).\(Quoting.identifier(table)) LIMIT 0"
        }
    }

    private func refusal(of user: String, _ error: DatabaseError?) -> ReplyError? {
        guard let error else { return nil }
        switch (self, error.number) {
        // ER_SPECIFIC_ACCESS_DENIED_ERROR
        case (.operateCluster, 1227):
            let privilege = "REPLICATION MASTER ADMIN"
            return ReplyError(
                .adminRefused,
                "\(user) may not operate the cluster: it lacks \(privilege); GRANT \(privilege) ON *.* TO it"
            )
        // ER_NO_SUCH_TABLE, ER_BAD_DB_ERROR
        case (.read, 1146), (.read, 1049): return nil
        case (.read(let scope), _) where error.isAccessDenied:
            let detail = scope.table == nil ? "" : " (\(error.messageText))"
            return ReplyError(
                .adminRefused,
                """
                \(user) may not verify \(scope.displayName): it lacks SELECT on it\(detail); GRANT SELECT ON \
                \(scope.grantTarget) TO it
                """
            )
        case (.importAccounts, _):
            return ReplyError(.adminRefused, "\(user) may not import or restore data: it needs ALL ON *.*")
        case (.operateCluster, _), (.killOtherSessions, _), (.read, _): return error.reply
        }
    }
}

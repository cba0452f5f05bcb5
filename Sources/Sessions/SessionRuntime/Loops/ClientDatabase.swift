import LocalDatabase
package import MariaDBConnector
import StatementGate

/// The connection settings and accounts for clients' statements on the local database. They depend on the node's role.
package struct ClientDatabase: Sendable {
    /// The target of new connections. Nil if clients' statements cannot run now.
    package let target: DatabaseTarget?
    /// The initial state of a session on that database.
    let defaults: SessionDefaults
    /// The accounts that run administration statements for which the shared client account lacks the privileges.
    package let administratorAccount, grantingAccount: DatabaseAccount?
    var connectionIDProcedure: ConnectionIDProcedure?
    /// The value of `limits.statementMs` in the target's setup.
    var statementMsMax: Int = 0

    /// Returns the account that runs an administration statement for a client without its own account, or nil if the
    /// shared account suffices.
    /// - Parameter isOperator: whether the client could also open the database's own socket, and may therefore grant
    ///   every privilege.
    func account(for office: Classification.AdminScope, isOperator: Bool) -> DatabaseAccount? {
        switch office {
        case .server: administratorAccount
        case .accounts: isOperator ? administratorAccount : grantingAccount
        case .connections: nil
        }
    }
}

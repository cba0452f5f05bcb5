package import MariaDBConnector
import StatementGate

/// How clients reach the node's database, as the node's role wants it.
package struct ClientDatabase: Sendable {
    /// For connections that are opened from now on; nil: clients' statements can't run now.
    package let target: DatabaseTarget?
    /// What sessions begin with there.
    let defaults: SessionDefaults
    /// As whom a bare statement runs that clients' own account can't, where they have none.
    package let administrator, granting: DatabaseAccount?

    /// As whom a bare statement runs where clients have no accounts; nil: as any other. `isOperator`: who can open the database's own socket, too, and so may
    /// hand on every right.
    func account(for office: Classification.AdminScope, isOperator: Bool) -> DatabaseAccount? {
        switch office {
        case .server: administrator
        case .accounts: isOperator ? administrator : granting
        case .connections: nil
        }
    }
}

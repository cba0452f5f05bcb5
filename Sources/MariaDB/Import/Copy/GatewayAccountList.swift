import BlockingClient
import ClusterModel
import StatementGate

/// The table that lists the copies of accounts for gateways, so that an import does not take them for differences.
enum GatewayAccountList {
    static func create(on connection: BlockingConnection) throws(OperationFailure) {
        try connection.run(
            """
            CREATE TABLE IF NOT EXISTS ddbnode.gateway_accounts (user VARCHAR(128), address VARCHAR(64), original_host \
            VARCHAR(255) NOT NULL, PRIMARY KEY (user, address)) ENGINE=InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin
            """
        )
    }

    struct Entry {
        let copy: Account
        let originalHost: String
    }

    static func entries(on connection: BlockingConnection) throws(OperationFailure) -> [Entry] {
        try connection.textRowsIfPresent("SELECT user, address, original_host FROM ddbnode.gateway_accounts").decode {
            Entry(copy: Account(user: $0.text(), host: $0.text(), isRole: false, plugin: ""), originalHost: $0.text())
        }
    }

    /// A copy is listed before it is created, so read the accounts first.
    static func copies(on connection: BlockingConnection) throws(OperationFailure) -> [Account] {
        try entries(on: connection).map(\.copy)
    }

    static func add(_ original: Account, at address: String, on connection: BlockingConnection) throws(OperationFailure)
    {
        let row: String = [original.user, address, original.host].map { Quoting.stringLiteral($0) }.joined(
            separator: ", "
        )
        try connection.run("REPLACE INTO ddbnode.gateway_accounts VALUES (\(row))")
    }

    static func empty(on connection: BlockingConnection) throws(OperationFailure) {
        if try !entries(on: connection).isEmpty { try connection.run("DELETE FROM ddbnode.gateway_accounts") }
    }
}

import BlockingClient
import ClusterModel

/// An account or role of the source, with the statements that recreate it.
struct Account: Equatable, Sendable {
    let user: String
    let host: String
    let isRole: Bool
    let plugin: String
    var createSQL: String = ""
    var grants: [String] = []

    var quotedName: String {
        isPublic ? "PUBLIC" : Quoting.identifier(user) + (isRole ? "" : "@" + Quoting.identifier(host))
    }
    var isPublic: Bool { isRole && user == "PUBLIC" }

    /// Whether the account belongs to a server's installation or to a node. The cluster has its own.
    var isReserved: Bool {
        user.isEmpty || user.hasPrefix("ddbnode_") || user.hasPrefix("mysql.")
            || ["mariadb.sys", "debian-sys-maint"].contains(user)
            || ["root", "mysql"].contains(user) && ["localhost", "127.0.0.1", "::1"].contains(host)
    }

    /// Returns the accounts without their statements, roles first.
    static func list(on server: BlockingConnection) throws(OperationFailure) -> [Account] {
        try server.textRows(
            "SELECT User, Host, \(server.isMariaDB ? "is_role" : "'N'"), plugin FROM mysql.user ORDER BY 1, 2"
        ).map {
            Account(user: $0[0], host: $0[1], isRole: $0[2] == "Y", plugin: $0[3])
        }.sorted { $0.isRole && !$1.isRole }
    }

    static func all(on source: BlockingConnection) throws(OperationFailure) -> [Account] {
        var all = try list(on: source).filter { !$0.isReserved }
        for index in all.indices { try all[index].read(from: source) }
        return all
    }

    private mutating func read(from source: BlockingConnection) throws(OperationFailure) {
        grants = try source.textColumn("SHOW GRANTS FOR \(quotedName)")
        guard source.isMariaDB else { return try readMySQLAccount(from: source) }

        guard !isRole else { return createSQL = "CREATE ROLE \(quotedName)" }
        let statements = try source.textColumn("SHOW CREATE USER \(quotedName)")
        createSQL = statements.first ?? ""
        // A grant repeats the password, which renews it.
        grants += statements.filter { $0.contains(" PASSWORD EXPIRE") }.map {
            $0.replacing(/^CREATE USER/, with: "ALTER USER")
        }
    }

    /// MariaDB can verify only MySQL's native password hashes. Any other account is locked until it gets a new
    /// password.
    private mutating func readMySQLAccount(from source: BlockingConnection) throws(OperationFailure) {
        let condition = "User = \(Quoting.stringLiteral(user)) AND Host = \(Quoting.stringLiteral(host))"
        let row =
            try source.textRows(
                "SELECT authentication_string, account_locked, ssl_type FROM mysql.user WHERE \(condition)"
            ).first ?? ["", "Y", ""]
        let isNative = plugin == "mysql_native_password"
        createSQL =
            "CREATE USER \(quotedName)" + (isNative ? " IDENTIFIED BY PASSWORD \(Quoting.stringLiteral(row[0]))" : "")
            + (row[2].isEmpty ? "" : " REQUIRE SSL") + (isNative && row[1] == "N" ? "" : " ACCOUNT LOCK")
        grants = grants.map { $0.replacing(", CREATE ROLE", with: "").replacing(", DROP ROLE", with: "") }
    }

    var dropSQL: String { "DROP \(isRole ? "ROLE" : "USER") IF EXISTS \(quotedName)" }
}

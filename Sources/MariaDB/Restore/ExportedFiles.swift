package import BlockingClient
package import ClusterModel
import LocalDatabase
package import MariaDBServer
import SchemaCatalog
import SystemIO

/// The work that `ddbnode export` does on a stopped node's database, on a scratch server.
package struct ExportedFiles {
    private static let ownAccountsSQL: String = """
        SELECT User, Host FROM mysql.global_priv WHERE LEFT(User, 8) = 'ddbnode_' OR User IN ('import_accounts', \
        'import_reverse')
        """
    private static let options: [String] = ["--skip-grant-tables", "--innodb-buffer-pool-size=128M"]
    private static let definersSQL: String = """
        SELECT definer FROM mysql.event UNION SELECT definer FROM mysql.proc WHERE db <> 'ddbnode' AND NOT (db = 'sys' \
        AND LEFT(name, 8) = 'ddbnode_') UNION SELECT DEFINER FROM information_schema.TRIGGERS UNION SELECT DEFINER FROM \
        information_schema.VIEWS
        """

    private let server: ScratchServer
    private let connection: BlockingConnection

    /// - Parameter work: a private directory.
    package init(_ programs: MariaDBPrograms, datadir: String, work: String, settings: [ServerSetting])
        throws(OperationFailure)
    {
        // A master that has lost its quorum kills its database. The binlog decides the commits that were waiting, as on
        // any server.
        if FileIO.exists(datadir + "/mariadb.pid") {
            try OperationFailure.catching { () throws(MariaDBServerError) in
                let binlog: [String] = ["--log-bin=\(datadir)/binlog", "--log-bin-index=\(datadir)/binlog.index"]
                try ScratchServer(
                    programs,
                    datadir: datadir,
                    work: work,
                    settings: settings,
                    options: Self.options + binlog
                ).stop()
            }
        }
        server = try OperationFailure.catching { () throws(MariaDBServerError) in
            try ScratchServer(
                programs,
                datadir: datadir,
                work: work,
                settings: settings,
                options: Self.options
            )
        }
        connection = try .forLoading(socket: server.socket, name: "the node's database", user: "root", password: "")
    }

    /// The last transaction that the database has applied as a slave.
    package func appliedPosition() throws(OperationFailure) -> Position {
        Position(list: try connection.textValue("SELECT @@GLOBAL.gtid_slave_pos")) ?? .start
    }

    package func hasOwnAccounts() throws(OperationFailure) -> Bool {
        try connection.textColumn("SELECT User FROM mysql.user WHERE is_role = 'N'").contains {
            !$0.hasPrefix("ddbnode_") && !["", "root", "mysql", "mariadb.sys"].contains($0)
        }
    }

    package func requiresTLS() throws(OperationFailure) -> Bool {
        try !connection.rows("SELECT 1 FROM mysql.user WHERE ssl_type <> '' LIMIT 1").isEmpty
    }

    /// Returns the values that `SET GLOBAL` has given the cluster, in their order, and then the character set and the
    /// collation that result.
    package func globals() throws(OperationFailure) -> [(name: String, value: String)] {
        let known: [String: String] = try connection.variables()
        let stored: [(name: String, value: String)] = try connection.storedSettings().filter { known[$0.name] != nil }
        let pair: [String] = ["character_set_server", "collation_server"]
        for (name, value) in stored where pair.contains(name) {
            try connection.run("SET GLOBAL \(name) = \(Quoting.stringLiteral(value))")
        }
        let values: [String: String] = try connection.variables()
        return stored.filter { !pair.contains($0.name) } + pair.map { ($0, values[$0] ?? "") }
    }

    /// Removes the node's accounts and its database, and stops the server. It can be repeated. Returns the accounts
    /// that stay as definers.
    package func removeNode() throws(OperationFailure) -> [String] {
        let definers: Set<String> = Set(try connection.textColumn(Self.definersSQL))
        let accounts: [(user: String, host: String)] = try connection.textRows(Self.ownAccountsSQL).decode {
            (user: $0.text(), host: $0.text())
        }
        // A slave has marked its events as disabled.
        let events: [ObjectName] = try connection.textRowsIfPresent("SELECT db, name FROM ddbnode.events WHERE enabled")
            .decode { ObjectName(&$0) }
        for event in events {
            try connection.run(
                """
                UPDATE mysql.event SET status = 'ENABLED', modified = modified WHERE status = 'SLAVESIDE_DISABLED' AND \
                db = \(Quoting.stringLiteral(event.database)) AND name = \(Quoting.stringLiteral(event.name))
                """
            )
        }
        // A role would otherwise have no administrator.
        try connection.run(
            """
            REPLACE INTO mysql.roles_mapping SELECT 'localhost', 'root', Role, 'Y' FROM mysql.roles_mapping WHERE \
            LEFT(User, 8) = 'ddbnode_' AND Admin_option = 'Y'
            """,
            "DELETE FROM mysql.columns_priv WHERE Db = 'ddbnode'",
            "DELETE FROM mysql.tables_priv WHERE Db = 'ddbnode'",
            "DELETE FROM mysql.db WHERE Db = 'ddbnode'",
            "DELETE FROM mysql.procs_priv WHERE Db = 'ddbnode'",
            ConnectionIDProcedure.checkRemovalSQL,
            "DELETE FROM mysql.gtid_slave_pos",
            "FLUSH PRIVILEGES"
        )
        for (user, host) in accounts {
            let name: String = Quoting.identifier(user) + "@" + Quoting.identifier(host)
            let isDefiner: Bool = definers.contains("\(user)@\(host)")
            try connection.run(isDefiner ? "ALTER USER \(name) ACCOUNT LOCK" : "DROP USER \(name)")
        }
        try connection.run("DROP DATABASE IF EXISTS ddbnode")
        try stop()
        return accounts.map { "\($0.user)@\($0.host)" }.filter(definers.contains)
    }

    package func stop() throws(OperationFailure) { try OperationFailure.catching(server.stop) }
}

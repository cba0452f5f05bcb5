import BinlogFormat
package import EventLoop
import MariaDBConnector
import SchemaCatalog

/// Operations on the node's own accounts and tables. None of them is written to the binlog, because every node runs
/// them for itself.
@LoopActor package struct AccountAdmin {
    private nonisolated static let createOutcomesTableSQL = """
        CREATE TABLE IF NOT EXISTS ddbnode.outcomes (id VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL \
        PRIMARY KEY, gtid VARCHAR(42) CHARACTER SET ascii COLLATE ascii_bin NULL, at_ms BIGINT UNSIGNED NOT NULL, KEY \
        (at_ms)) ENGINE=InnoDB
        """
    package nonisolated static let createTableStatements: [String] =
        EpochMarker.createTableStatements + [createOutcomesTableSQL]

    /// Lets every account insert only the columns `id` and `at_ms` of `ddbnode.outcomes`. Any INSERT grant on the whole
    /// table is revoked.
    package nonisolated static let publicGrantStatements: [String] = [
        "GRANT INSERT ON ddbnode.outcomes TO PUBLIC", "REVOKE INSERT ON ddbnode.outcomes FROM PUBLIC",
        "GRANT INSERT (id, at_ms) ON ddbnode.outcomes TO PUBLIC",
    ]

    /// Roles granted with the admin option to the accounts that run CREATE ROLE are left out, because the server adds
    /// such a grant each time.
    private static let fingerprintSQL = """
        SELECT MD5(CONCAT_WS('#', (SELECT GROUP_CONCAT(User, '@', Host, '=', JSON_REMOVE(Priv, \
        '$.password_last_changed') ORDER BY User, Host) FROM mysql.global_priv WHERE User LIKE 'ddbnode\\_%'), (SELECT \
        GROUP_CONCAT(CONCAT_WS(',', Host, Db, User, \(GrantTable.databases.valueColumns.joined(separator: ", "))) \
        ORDER BY Host, Db, User) FROM mysql.db WHERE User LIKE 'ddbnode\\_%'), (SELECT GROUP_CONCAT(CONCAT_WS(',', \
        Host, User, Role, Admin_option) ORDER BY Host, User, Role) FROM mysql.roles_mapping WHERE User LIKE \
        'ddbnode\\_%' AND NOT (User IN ('ddbnode_accounts', 'ddbnode_admin') AND Admin_option = 'Y')), (SELECT \
        GROUP_CONCAT(CONCAT_WS(',', Host, User, Table_name, Table_priv, Column_priv) ORDER BY Host, User, Table_name) \
        FROM mysql.tables_priv WHERE Db = 'ddbnode'), (SELECT GROUP_CONCAT(User, Routine_name ORDER BY User) FROM \
        mysql.procs_priv WHERE Db = 'ddbnode'))) AS mark
        """

    let control: ControlConnection
    let unlogged: ControlConnection
    let schema: SharedSchema
    /// Nil for an external database.
    let procedure: ConnectionIDProcedure?

    private var sharedStatements: [String] { Self.publicGrantStatements + (procedure?.definitionSQL ?? []) }

    /// - Parameter opensMemoryTables: pass true on a slave. The server would otherwise log a TRUNCATE on each MEMORY
    ///   table's first use.
    package func createNodeTables(opensMemoryTables: Bool, done: @escaping LocalDatabase.ResultHandler<Void>) {
        runUnlogged(
            Self.createTableStatements + sharedStatements
                + (opensMemoryTables ? [MemoryTables.openingSQL(schema)] : []),
            done
        )
    }

    /// Restores the accounts that the server was started with. If `replacing` is false, they are not dropped, so
    /// clients keep their privileges.
    package func restoreAccounts(
        of server: DatabaseServer,
        replacing: Bool,
        done: @escaping LocalDatabase.ResultHandler<Void>
    ) {
        runUnlogged(server.accountStatements(replacing: replacing) + sharedStatements, done)
    }

    /// Reads a hash of the passwords, privileges, roles and locks of the node's accounts, and of all grants on its
    /// database.
    package func readFingerprint(_ done: @escaping LocalDatabase.ResultHandler<String?>) {
        control.query(Self.fingerprintSQL) { done($0.map(\.firstField)) }
    }

    private func runUnlogged(_ statements: [String], _ done: @escaping LocalDatabase.ResultHandler<Void>) {
        unlogged.runInOrder(statements, done: done)
    }
}

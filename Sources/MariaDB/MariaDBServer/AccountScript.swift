import ClusterModel

/// The SQL that creates the node's accounts. mariadbd runs it (`--init-file`) before accepting connections.
///
/// The script has one statement per line and runs with all privileges, regardless of `read_only`. An error stops the
/// script but not the server, so startup must check the log for one.
package enum AccountScript {
    /// The account that has run CREATE ROLE administers that role. Its replacement must not end that, or no client
    /// could grant the role again.
    private static let rememberRolesSQL: String = """
        SET @roles = (SELECT JSON_ARRAYAGG(JSON_ARRAY(User, Role)) FROM mysql.roles_mapping \
        WHERE User IN ('ddbnode_accounts', 'ddbnode_admin') AND Host = 'localhost' AND Admin_option = 'Y')
        """
    /// Only an administrator of a role may grant it, so the rows are written directly.
    private static let restoreRolesSQL: String = """
        BEGIN NOT ATOMIC IF @roles IS NOT NULL THEN INSERT IGNORE INTO mysql.roles_mapping SELECT 'localhost', \
        account, role_name, 'Y' FROM JSON_TABLE(@roles, '$[*]' COLUMNS (account TEXT CHARSET utf8mb3 PATH '$[0]', \
        role_name TEXT CHARSET utf8mb3 PATH '$[1]')) AS kept; FLUSH PRIVILEGES; END IF; END
        """

    static func text(for accounts: [ServerAccount]) throws(MariaDBServerError) -> String {
        var lines = [
            // The accounts are local to this node. Replicating them would overwrite the slaves' own.
            "SET SESSION sql_log_bin = 0;",
            // The script must behave the same under any server sql_mode.
            "SET SESSION sql_mode = NO_ENGINE_SUBSTITUTION, autocommit = 1;",
            // Only the system's root user may log in as root at the database's socket.
            "ALTER USER IF EXISTS 'root'@'localhost' IDENTIFIED VIA unix_socket;",
            // An installer's open accounts are removed only from files that no node has used. Later ones are the
            // cluster's, which a restart must not change. Avoid DELETE with FLUSH PRIVILEGES here, because errors in
            // the statements after it are not logged.
            "BEGIN NOT ATOMIC IF NOT EXISTS (SELECT 1 FROM mysql.global_priv WHERE LEFT(User, 8) = 'ddbnode_') THEN "
                + "DROP USER IF EXISTS ''@'localhost', ''@'%', 'root'@'127.0.0.1', 'root'@'::1'; END IF; END;",
        ]
        lines += try statements(for: accounts).map { "\($0);" }
        return lines.joined(separator: "\n") + "\n"
    }

    /// Returns the statements that recreate `accounts`. If `replacing` is false, they restore missing passwords and
    /// privileges without ever dropping the accounts, and leave additional privileges in place.
    package static func statements(for accounts: [ServerAccount], replacing: Bool = true) throws(MariaDBServerError)
        -> [String]
    {
        var statements: [String] = []
        for account in accounts {
            guard ServerPaths.isSafeSingleLine(account.name), ServerPaths.isSafeSingleLine(account.password),
                account.privileges.allSatisfy(ServerPaths.isSafeSingleLine)
            else { throw .unwritable(what: "the name, password or a privilege of the account \"\(account.name)\"") }
            let user = "\(Quoting.stringLiteral(account.name))@'localhost'"
            // The password is given as two authentication methods.
            // A replicated password change replaces only the first, so the node can still log in.
            let password = "mysql_native_password USING PASSWORD(\(Quoting.stringLiteral(account.password)))"
            // The server's max_user_connections and default_password_lifetime should apply only to application
            // accounts.
            let limits = "WITH MAX_USER_CONNECTIONS \(Int32.max) PASSWORD EXPIRE NEVER"
            statements.append(
                """
                \(replacing ? "CREATE OR REPLACE" : "ALTER") USER \(user) IDENTIFIED VIA \(password) OR \(password) \
                \(limits)
                """
            )
            statements += account.privileges.map { "GRANT \($0) TO \(user)" }
        }
        return replacing ? [rememberRolesSQL] + statements + [restoreRolesSQL] : statements
    }
}

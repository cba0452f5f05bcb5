import ClusterModel
package import SchemaCatalog

/// The queries that read the digests of definitions. Each row has the kind, the database, the name, the digest and the
/// trait of one object.
///
/// A digest leaves out what differs between equal nodes: the times of changes, an event's status, and the grantor of a
/// privilege.
package enum DefinitionQueries {
    /// The prefix makes every node print a definition in the same way, and limits the wait for a table that DDL holds.
    package static let settingsSQL: String =
        "SET STATEMENT time_zone='+00:00', sql_quote_show_create=1, lock_wait_timeout=1 FOR "

    /// The privileges that MariaDB 10.11 has, and those of them that are older than the ones that later series derive
    /// from SUPER.
    private static let commonPrivileges: UInt64 = 1 << 39 - 1
    private static let oldPrivileges: UInt64 = 1 << 30 - 1
    private static let superPrivilege: UInt64 = 1 << 15
    private static let accountAttributes: [String] = [
        "ssl_type", "ssl_cipher", "x509_issuer", "x509_subject", "max_questions", "max_updates", "max_connections",
        "max_user_connections", "max_statement_time", "is_role", "default_role", "account_locked", "password_lifetime",
    ]

    /// Returns the query for any scope except the tables of a database, which are read one by one.
    package static func selectDigests(in scope: DefinitionScope, isPortable: Bool) -> String {
        switch scope.kind {
        case .accounts: accountsSQL
        case .routines: routinesSQL(scope)
        case .events: eventsSQL(scope)
        case .triggers where scope.database != nil: triggersSQL(scope)
        case .databases, .tables, .triggers, .rows, .versionedRows: databasesSQL(scope, isPortable: isPortable)
        }
    }

    /// Selects the names of a database's tables, of which it opens none.
    package static func selectTableNames(in scope: DefinitionScope) -> String {
        "SELECT TABLE_NAME FROM information_schema.TABLES WHERE \(condition(scope, "TABLE_SCHEMA", "TABLE_NAME"))"
    }

    /// Removes from the output of SHOW CREATE TABLE what each node decides for itself.
    package static func comparablePart(of definition: String) -> String {
        let table: String = TemporaryIndex.removed(from: SchemaQueries.withoutAutoIncrement(definition))
        // A node adds partitions of history when it finds that it needs them, even in a transaction that is rolled
        // back.
        guard let partitions = table.firstRange(of: "\n PARTITION BY SYSTEM_TIME"),
            let automatic = table[partitions.upperBound...].prefix(while: { $0 != "\n" }).firstRange(of: " AUTO")
        else { return table }
        return String(table[..<automatic.upperBound])
    }

    /// The server infers the types of a view's columns, so only their names count.
    package static func portablePart(of table: TableDescription) -> String {
        let columns: [String] = table.columns.map { table.type == "VIEW" ? $0.name : "\($0.name) \($0.type)" }
        let indexes: [String] = table.indexes.filter { $0.name != TemporaryIndex.name }.map {
            "\($0.name) \($0.columns)"
        }
        return ([table.type] + columns + indexes.sorted()).joined(separator: "\n")
    }

    private static func condition(_ scope: DefinitionScope, _ database: String, _ name: String) -> String {
        // The server lists any directory among its files as a database.
        let isUsers: String =
            "\(database) NOT IN \(SchemaScope.reservedDatabasesSQL) AND \(database) NOT LIKE '#mysql50#%'"
        return
            """
            \(SchemaScope(.tables, database: scope.database, name: scope.name).condition(database, name)) AND \
            \(isUsers)
            """
    }

    private static func digest(_ fields: String...) -> String {
        "MD5(CONCAT_WS(0x00, \(fields.map { "COALESCE(BINARY CONCAT(\($0)), '')" }.joined(separator: ", "))))"
    }

    /// The log does not carry NO_DIR_IN_CREATE.
    private static func loggedMode(_ column: String) -> String {
        "REGEXP_REPLACE(CONCAT(\(column)), ',|NO_DIR_IN_CREATE', '')"
    }

    private static func databasesSQL(_ scope: DefinitionScope, isPortable: Bool) -> String {
        let defaults: String = isPortable ? "''" : digest("DEFAULT_COLLATION_NAME", "SCHEMA_COMMENT")
        return """
            SELECT 'database', SCHEMA_NAME, '', \(defaults), NULL FROM information_schema.SCHEMATA \
            WHERE \(condition(DefinitionScope(.databases, database: scope.database), "SCHEMA_NAME", ""))
            """
    }

    private static func triggersSQL(_ scope: DefinitionScope) -> String {
        let name: String =
            "CONCAT('`', REPLACE(TRIGGER_NAME, '`', '``'), '` ON `', REPLACE(EVENT_OBJECT_TABLE, '`', '``'), '`')"
        let definition: String = digest(
            "ACTION_TIMING",
            "EVENT_MANIPULATION",
            "ACTION_ORDER",
            "ACTION_STATEMENT",
            "DEFINER",
            loggedMode("SQL_MODE")
        )
        return """
            SELECT 'trigger', EVENT_OBJECT_SCHEMA, \(name), \(definition), NULL FROM information_schema.TRIGGERS \
            WHERE \(condition(scope, "EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE"))
            """
    }

    /// The server logs a routine's comment in UTF-8, and a replica reads it in the client's character set.
    private static func routinesSQL(_ scope: DefinitionScope) -> String {
        let definition: String = digest(
            "param_list",
            "SUBSTRING_INDEX(returns, ' CHARSET', 1)",
            "body",
            "definer",
            "security_type",
            "is_deterministic",
            "sql_data_access",
            "IF(character_set_client LIKE 'utf8%', comment, '')",
            "aggregate",
            loggedMode("sql_mode")
        )
        return
            "SELECT LOWER(type), db, name, \(definition), NULL FROM mysql.proc WHERE \(condition(scope, "db", "name"))"
    }

    private static func eventsSQL(_ scope: DefinitionScope) -> String {
        let definition: String = digest(
            "body",
            "definer",
            "execute_at",
            "interval_value",
            "interval_field",
            "starts",
            "ends",
            "on_completion",
            "comment",
            loggedMode("sql_mode")
        )
        let trait: String = "IF(on_completion = 'DROP' AND COALESCE(execute_at, ends) IS NOT NULL, 'expiring', NULL)"
        return
            "SELECT 'event', db, name, \(definition), \(trait) FROM mysql.event WHERE \(condition(scope, "db", "name"))"
    }

    private static let accountsSQL: String = {
        let rows: [String] = GrantTable.all.map { table in
            let kind: DefinitionName.Kind = table.name == GrantTable.routines.name ? .routineGrants : .account
            let values: [String] =
                table.name == GrantTable.users.name ? userValuesSQL : table.valueColumns.filter { $0 != "Grantor" }
            let fields: String = (table.keyColumns + values).map { "COALESCE(BINARY CONCAT(\($0)), '')" }.joined(
                separator: ", "
            )
            // MariaDB 11.8 has one more privilege for routines.
            let row: String = "REGEXP_REPLACE(CONCAT_WS(0x00, '\(table.name)', \(fields)), ',?Show Create Routine', '')"
            return """
                SELECT '\(kind.rawValue)' AS kind, \(GrantTable.accountSQL) AS name, MD5(\(row)) AS digest FROM \
                \(table.name) WHERE \(table.clusterRowsSQL)
                """
        }
        return """
            SELECT kind, 'mysql', name, BIT_XOR(CAST(CONV(LEFT(digest, 16), 16, 10) AS UNSIGNED)), NULL \
            FROM (\(rows.joined(separator: " UNION ALL "))) AS grants GROUP BY kind, name
            """
    }()

    /// The server writes the attributes in any order, and may omit those that have their defaults.
    private static var userValuesSQL: [String] {
        let access: String = "CAST(COALESCE(JSON_VALUE(Priv, '$.access'), 0) AS UNSIGNED)"
        let privileges: String = "\(access) & IF(\(access) & \(superPrivilege), \(oldPrivileges), \(commonPrivileges))"
        // Each node salts a password for itself in these plugins.
        let passwords: String = """
            IF(Priv RLIKE 'parsec|caching_sha2', '', CONCAT(COALESCE(JSON_VALUE(Priv, '$.authentication_string'), ''), \
            COALESCE(JSON_EXTRACT(Priv, '$.auth_or'), '')))
            """
        let plugin: String = "NULLIF(JSON_VALUE(Priv, '$.plugin'), 'mysql_native_password')"
        let attributes: [String] = accountAttributes.map { name in
            let defaults: String = name == "password_lifetime" ? "^-1$" : "^(0(\\\\.0*)?|false)$"
            return "REGEXP_REPLACE(JSON_VALUE(Priv, '$.\(name)'), '\(defaults)', '')"
        }
        return [privileges, plugin, passwords, "NULLIF(JSON_VALUE(Priv, '$.password_last_changed') = '0', 0)"]
            + attributes
    }
}

/// A table in which the server stores accounts, with the columns that all supported series have. Timestamps are left
/// out.
package struct GrantTable: Sendable {
    private static let databasePrivileges: [String] = [
        "Select", "Insert", "Update", "Delete", "Create", "Drop", "Grant", "References", "Index", "Alter",
        "Create_tmp_table", "Lock_tables", "Create_view", "Show_view", "Create_routine", "Alter_routine", "Execute",
        "Event", "Trigger", "Delete_history",
    ]

    package static let users: GrantTable = GrantTable(name: "global_priv", key: [], values: ["Priv"])
    package static let databases: GrantTable = GrantTable(
        name: "db",
        key: ["Db"],
        values: databasePrivileges.map { $0 + "_priv" }
    )
    package static let routines: GrantTable = GrantTable(
        name: "procs_priv",
        key: ["Db", "Routine_name", "Routine_type"],
        values: ["Grantor", "Proc_priv"]
    )
    package static let all: [GrantTable] = [
        users, databases, routines,
        GrantTable(name: "tables_priv", key: ["Db", "Table_name"], values: ["Grantor", "Table_priv", "Column_priv"]),
        GrantTable(name: "columns_priv", key: ["Db", "Table_name", "Column_name"], values: ["Column_priv"]),
        GrantTable(name: "roles_mapping", key: ["Role"], values: ["Admin_option"]),
        GrantTable(name: "proxies_priv", key: ["Proxied_host", "Proxied_user"], values: ["With_grant", "Grantor"]),
    ]

    /// SQL for the `user@host` of a row of any of them.
    package static let accountSQL: String = "BINARY CONCAT(User, '@', Host)"

    package let name: String
    package let keyColumns: [String]
    package let valueColumns: [String]

    private init(name: String, key: [String], values: [String]) {
        self.name = "mysql." + name
        keyColumns = ["Host", "User"] + key
        valueColumns = values
    }

    /// SQL that selects the rows that belong to the cluster. Each node makes the others for itself: its own accounts,
    /// the system's accounts on its socket, the grants on its own database, and the installer's proxy grant with the
    /// name of its machine.
    package var clusterRowsSQL: String {
        var terms: [String] = [
            "User NOT LIKE 'ddbnode\\_%'", "NOT (User IN ('root', 'mariadb.sys') AND Host = 'localhost')",
        ]
        if keyColumns.contains("Db") { terms.append("Db <> 'ddbnode'") }
        if keyColumns.contains("Proxied_user") { terms.append("NOT (User = 'root' AND Proxied_user = '')") }
        return terms.joined(separator: " AND ")
    }
}

/// The `@@sql_mode` flags under which the server omits parts of a DDL statement from its binlog.
enum LossySQLMode {
    /// The flags that affect CREATE TABLE … SELECT, whose logged text the server generates.
    static let affectingTables: Set<String> = [
        "NO_FIELD_OPTIONS", "NO_TABLE_OPTIONS", "NO_KEY_OPTIONS", "MYSQL40", "MYSQL323", "NO_BACKSLASH_ESCAPES",
        // These combination modes imply some of the flags above, or cause the same omissions.
        "ANSI", "ORACLE", "DB2", "MSSQL", "POSTGRESQL", "MAXDB",
    ]

    /// The flag that the binlog drops from the sql_mode of a routine, trigger or event.
    static let affectingStoredPrograms = "NO_DIR_IN_CREATE"
}

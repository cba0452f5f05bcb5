/// Names in `@@sql_mode` under which the server leaves parts of a definition out of what it writes to its binlog.
enum TerseMode {
    /// Of a CREATE TABLE … SELECT, whose text the server makes.
    static let ofTables: Set<String> = [
        "NO_FIELD_OPTIONS", "NO_TABLE_OPTIONS", "NO_KEY_OPTIONS", "MYSQL40", "MYSQL323", "NO_BACKSLASH_ESCAPES",
        // Each stands for some of these, or leaves out as much.
        "ANSI", "ORACLE", "DB2", "MSSQL", "POSTGRESQL", "MAXDB",
    ]

    /// Of a routine, trigger or event, whose sql_mode goes without it.
    static let ofBodies = "NO_DIR_IN_CREATE"
}

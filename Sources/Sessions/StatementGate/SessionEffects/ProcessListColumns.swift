/// The columns of the table that stands in for `information_schema.PROCESSLIST`, in their order.
package enum ProcessListColumns {
    /// The columns that nodes report, with their types.
    package static let stored: [(name: String, type: String)] = [
        ("ID", "BIGINT"), ("USER", "VARCHAR(128)"), ("HOST", "VARCHAR(255)"), ("DB", "VARCHAR(64)"),
        ("COMMAND", "VARCHAR(16)"), ("TIME", "INT"), ("STATE", "VARCHAR(64)"), ("INFO", "LONGTEXT"),
        ("TIME_MS", "DECIMAL(22,3)"), ("STAGE", "TINYINT"), ("MAX_STAGE", "TINYINT"), ("PROGRESS", "DECIMAL(7,3)"),
        ("MEMORY_USED", "BIGINT"), ("MAX_MEMORY_USED", "BIGINT"), ("EXAMINED_ROWS", "BIGINT"), ("QUERY_ID", "BIGINT"),
    ]
    package static let computed: [(name: String, expression: String)] = [
        ("INFO_BINARY", "CAST(INFO AS BINARY)"), ("TID", "0"),
    ]
    static let lowercaseNames: Set<String> = Set((stored.map(\.name) + computed.map(\.name)).map { $0.lowercased() })
}

package import StatementGate

/// A table, a view or a sequence, as `information_schema` describes it. A value that the server does not have is empty.
package struct TableDescription: Sendable {
    package struct Column: Sendable {
        package let name: String
        /// The first column has the position 1.
        package let position: Int
        /// The type without its length and attributes, and with them.
        package let type: String, fullType: String
        /// The greatest length of a string. Both are 0 for other types.
        package let characterCountMax: Int, bytesMax: Int
        package let characterSet: String, collation: String
        package let defaultExpression: String
        /// The expression of a generated column, `ROW START` or `ROW END`.
        package let generation: String
        /// A unique key on `NOT NULL` columns counts too, if the table has no primary key.
        package let isInPrimaryKey: Bool
        let extra: String
        /// Whether it meets the query's `markedColumns`.
        package let isMarked: Bool

        package var isVirtual: Bool { extra.contains("VIRTUAL GENERATED") }
        package var isStoredGenerated: Bool { extra.contains("STORED GENERATED") }
        package var isAutoIncrement: Bool { extra.contains("auto_increment") }
        package var isSetOnUpdate: Bool { extra.contains("on update") }
    }

    package struct Index: Sendable {
        package let name: String
        /// `BTREE`, `HASH` and so on. A unique key that is too long for a B-tree is a hash.
        package let type: String
        package let columns: [String]
        package let isUnique: Bool
        /// Whether it is unique, and its columns are `NOT NULL`.
        package let identifiesRows: Bool
        package let hasPrefix: Bool
        /// Whether one of its parts meets the query's `markedKeyParts`.
        package let isMarked: Bool
    }

    package let name: ObjectName
    /// `BASE TABLE`, `SYSTEM VERSIONED`, `VIEW` or `SEQUENCE`.
    package let type: String
    /// It is empty for a view, and for a table that is locked or damaged.
    package let engine: String
    package let isTransactional: Bool
    /// These are the server's estimates.
    package let rowCount: Int, bytes: Int
    package let columns: [Column]
    /// The primary key comes first.
    package let indexes: [Index]

    package var isVersioned: Bool { type == "SYSTEM VERSIONED" }
    package var hasRows: Bool { type == "BASE TABLE" || isVersioned }

    /// The columns in the form that `ColumnHazards` examines.
    package var tableColumns: [TableColumn] {
        columns.map { column in
            let isIndexed: Bool = !column.generation.isEmpty && indexes.contains { $0.columns.contains(column.name) }
            return TableColumn(
                column.name,
                type: column.type,
                generation: column.generation,
                isStored: column.isStoredGenerated,
                isIndexed: isIndexed
            )
        }
    }

    /// The columns of a row in the binlog. They include those that `information_schema` hides: the implicit period of a
    /// system-versioned table, and the hash of a long unique key. They need the parts `TableQuery.loggedColumnParts`.
    package var loggedColumns: [(name: String, type: String)] {
        var logged: [(name: String, type: String)] = columns.map { ($0.name, $0.type) }
        if isVersioned, !columns.contains(where: { $0.generation == "ROW START" }) {
            logged += [("row_start", "timestamp"), ("row_end", "timestamp")]
        }
        if engine != "MEMORY" { logged += indexes.filter { $0.type == "HASH" }.map { ($0.name, "bigint") } }
        return logged
    }
}

import ClusterModel
package import StatementGate

/// A table, a view or a sequence, as `information_schema` describes it. A value that the server does not have is empty.
package struct TableDescription: Sendable {
    package struct Column: Sendable {
        package let name: String
        /// The type without its length and attributes, and with them.
        package let type: String, fullType: String
        package let characterSet: String, collation: String
        package let defaultExpression: String
        /// The expression of a generated column, `ROW START` or `ROW END`.
        package let generation: String
        /// A unique key on `NOT NULL` columns counts too, if the table has no primary key.
        package let isInPrimaryKey: Bool
        fileprivate let extra: String

        package var isVirtual: Bool { extra.contains("VIRTUAL GENERATED") }
        package var isStoredGenerated: Bool { extra.contains("STORED GENERATED") }
        package var isAutoIncrement: Bool { extra.contains("auto_increment") }
        package var isSetOnUpdate: Bool { extra.contains("on update") }

        /// Reads a row of `TableQuery.columnsSQL`.
        init(_ row: [String?]) {
            let text: [String] = row.map { $0 ?? "" }
            (name, type, fullType, characterSet, collation) = (text[2], text[3].lowercased(), text[4], text[5], text[6])
            (defaultExpression, generation, isInPrimaryKey, extra) = (text[7], text[8], text[9] == "PRI", text[10])
        }
    }

    package struct Index: Sendable {
        package let name: String
        /// `BTREE`, `HASH` and so on. A unique key that is too long for a B-tree is a hash.
        package let type: String
        package let columns: [String]
        /// Whether it is unique, and its columns are `NOT NULL`.
        package let identifiesRows: Bool
        package let hasPrefix: Bool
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
}

/// The queries that describe tables. They join nothing on the server, which would take quadratic time, and MySQL
/// answers them too.
package struct TableQuery: Sendable {
    package enum Part: Sendable {
        /// The server must open each table for these.
        case sizes, indexTypes
        case columns, indexes
    }

    /// They must run with an empty `sql_mode`.
    package let statements: [String]
    private let parts: Set<Part>

    /// - Parameters:
    ///   - condition: SQL on `TABLE_SCHEMA` and `TABLE_NAME`. The server reads only the tables that meet it.
    ///   - columnCondition: SQL that selects some rows of `information_schema.COLUMNS`.
    package init(where condition: String, _ parts: Set<Part>, columnCondition: String = "TRUE") {
        self.parts = parts
        let tables: String = """
            SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE, ENGINE, (SELECT TRANSACTIONS FROM information_schema.ENGINES \
            e WHERE e.ENGINE = t.ENGINE), \
            \(parts.contains(.sizes) ? "TABLE_ROWS, DATA_LENGTH + INDEX_LENGTH" : "0, 0") FROM \
            information_schema.TABLES t WHERE \(condition)
            """
        let indexes: String = """
            SELECT TABLE_SCHEMA, TABLE_NAME, INDEX_NAME, \(parts.contains(.indexTypes) ? "INDEX_TYPE" : "''"), \
            COLUMN_NAME, NON_UNIQUE = 0 AND NULLABLE <> 'YES', SUB_PART IS NOT NULL FROM information_schema.STATISTICS \
            WHERE \(condition) ORDER BY INDEX_NAME <> 'PRIMARY', INDEX_NAME, SEQ_IN_INDEX
            """
        statements =
            [tables]
            + (parts.contains(.columns) ? [Self.columnsSQL(where: "\(condition) AND (\(columnCondition))")] : [])
            + (parts.contains(.indexes) ? [indexes] : [])
    }

    package init(_ name: ObjectName, _ parts: Set<Part>) {
        self.init(where: SchemaScope.table(name).condition(), parts)
    }

    static func columnsSQL(where condition: String) -> String {
        """
        SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, DATA_TYPE, COLUMN_TYPE, CHARACTER_SET_NAME, COLLATION_NAME, \
        COLUMN_DEFAULT, GENERATION_EXPRESSION, COLUMN_KEY, EXTRA FROM information_schema.COLUMNS WHERE \(condition) \
        ORDER BY ORDINAL_POSITION
        """
    }

    /// - Parameter results: the rows of each of `statements`.
    package func tables(in results: [[[String?]]]) -> [TableDescription] {
        let columns: [ObjectName: [[String?]]] =
            parts.contains(.columns) ? Dictionary(grouping: results[1], by: ObjectName.init) : [:]
        let keyParts: [ObjectName: [[String?]]] =
            parts.contains(.indexes) ? Dictionary(grouping: results.last ?? [], by: ObjectName.init) : [:]
        return results[0].map { row in
            let name: ObjectName = ObjectName(row)
            return TableDescription(
                name: name,
                type: row[2] ?? "",
                engine: row[3] ?? "",
                isTransactional: row[4] == "YES",
                rowCount: Int(row[5] ?? "") ?? 0,
                bytes: Int(row[6] ?? "") ?? 0,
                columns: columns[name, default: []].map(TableDescription.Column.init),
                indexes: Self.indexes(keyParts[name, default: []][...])
            )
        }
    }

    private static func indexes(_ rows: ArraySlice<[String?]>) -> [TableDescription.Index] {
        guard let first = rows.first else { return [] }
        let own: ArraySlice<[String?]> = rows.prefix { $0[2] == first[2] }
        let index: TableDescription.Index = TableDescription.Index(
            name: first[2] ?? "",
            type: first[3] ?? "",
            columns: own.map { $0[4] ?? "" },
            identifiesRows: own.allSatisfy { $0[5] == "1" },
            hasPrefix: own.contains { $0[6] == "1" }
        )
        return [index] + indexes(rows.dropFirst(own.count))
    }
}

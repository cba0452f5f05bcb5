import ClusterModel

/// The queries that describe tables. They join nothing on the server, which would take quadratic time, and MySQL
/// answers them too.
package struct TableQuery: Sendable {
    package enum Part: Sendable {
        /// The server must open each table for these.
        case sizes, indexTypes
        case columns, indexes
    }

    package static let loggedColumnParts: Set<Part> = [.columns, .indexes, .indexTypes]

    /// Only the caller's conditions can depend on `sql_mode`, as a `Quoting.stringLiteral` does.
    package let statements: [String]
    private let parts: Set<Part>

    /// - Parameters:
    ///   - condition: SQL on `TABLE_SCHEMA` and `TABLE_NAME`. The server reads only the tables that meet it.
    ///   - columnCondition: SQL that selects some rows of `information_schema.COLUMNS`.
    ///   - markedColumns: SQL on the same rows, which sets `Column.isMarked`. Only the server can compare names in its
    ///     own collation.
    ///   - markedKeyParts: SQL on the rows of `information_schema.STATISTICS`, which sets `Index.isMarked`.
    ///   - isForClientSession: makes the results independent of `character_set_results` and `sql_select_limit`.
    package init(
        where condition: String,
        _ parts: Set<Part>,
        columnCondition: String = "TRUE",
        markedColumns: String = "FALSE",
        markedKeyParts: String = "FALSE",
        isForClientSession: Bool = false
    ) {
        var selects: [Select] = [TableRow.select(where: condition, withSizes: parts.contains(.sizes))]
        if parts.contains(.columns) {
            selects.append(ColumnRow.select(where: "\(condition) AND (\(columnCondition))", marked: markedColumns))
        }
        if parts.contains(.indexes) {
            selects.append(
                KeyPartRow.select(where: condition, withTypes: parts.contains(.indexTypes), marked: markedKeyParts)
            )
        }
        self.parts = parts
        statements = selects.map { isForClientSession ? $0.clientSessionSQL : $0.sql }
    }

    package init(_ name: ObjectName, _ parts: Set<Part>, columnCondition: String = "TRUE") {
        self.init(where: SchemaScope.table(name).condition(), parts, columnCondition: columnCondition)
    }

    /// - Parameter results: the rows of each of `statements`. Further results are ignored.
    package func tables(in results: [[[String?]]]) -> [TableDescription] {
        var rest: ArraySlice<[[String?]]> = results[...]
        let tables: [TableRow] = (rest.popFirst() ?? []).decode(TableRow.init)
        let columnRows: [[String?]]? = parts.contains(.columns) ? rest.popFirst() : nil
        let keyPartRows: [[String?]]? = parts.contains(.indexes) ? rest.popFirst() : nil
        let columns: [ObjectName: [TableDescription.Column]] = Self.columns(in: columnRows ?? [])
        let keyParts: [ObjectName: [KeyPartRow]] = Dictionary(
            grouping: (keyPartRows ?? []).decode(KeyPartRow.init),
            by: \.table
        )
        return tables.map { table in
            TableDescription(
                name: table.name,
                type: table.type,
                engine: table.engine,
                isTransactional: table.isTransactional,
                rowCount: table.rowCount,
                bytes: table.bytes,
                columns: columns[table.name, default: []],
                indexes: Self.indexes(of: keyParts[table.name, default: []])
            )
        }
    }

    /// Returns the query for the columns of tables that have been listed already.
    static func columnsSQL(where condition: String) -> String {
        ColumnRow.select(where: condition, marked: "FALSE").sql
    }

    /// - Parameter rows: the result of `columnsSQL`.
    static func columns(in rows: [[String?]]) -> [ObjectName: [TableDescription.Column]] {
        Dictionary(grouping: rows.decode(ColumnRow.init), by: \.table).mapValues { $0.map(\.column) }
    }

    private static func indexes(of keyParts: [KeyPartRow]) -> [TableDescription.Index] {
        var remaining: [String: [KeyPartRow]] = Dictionary(grouping: keyParts, by: \.indexName)
        return keyParts.compactMap { first in
            guard let own = remaining.removeValue(forKey: first.indexName) else { return nil }
            return TableDescription.Index(
                name: first.indexName,
                type: first.indexType,
                columns: own.map(\.column),
                isUnique: first.isUnique,
                identifiesRows: first.isUnique && !own.contains(where: \.isNullable),
                hasPrefix: own.contains(where: \.isPrefix),
                isMarked: own.contains(where: \.isMarked)
            )
        }
    }
}

private struct Select {
    let fields: [String]
    /// The clauses after FROM.
    let source: String

    var sql: String { "SELECT \(fields.joined(separator: ", ")) FROM \(source)" }

    var clientSessionSQL: String {
        Select(fields: fields.map { "CAST((\($0)) AS BINARY)" }, source: "\(source) LIMIT \(Int32.max)").sql
    }
}

private struct TableRow {
    let name: ObjectName
    let type: String
    let engine: String
    let isTransactional: Bool
    let rowCount: Int
    let bytes: Int

    static func select(where condition: String, withSizes: Bool) -> Select {
        let transactions: String = "(SELECT TRANSACTIONS FROM information_schema.ENGINES e WHERE e.ENGINE = t.ENGINE)"
        let sizes: [String] = withSizes ? ["TABLE_ROWS", "DATA_LENGTH + INDEX_LENGTH"] : ["0", "0"]
        return Select(
            fields: ["TABLE_SCHEMA", "TABLE_NAME", "TABLE_TYPE", "ENGINE", transactions] + sizes,
            source: "information_schema.TABLES t WHERE \(condition)"
        )
    }

    init(_ row: inout RowReader) {
        name = ObjectName(&row)
        type = row.text()
        engine = row.text()
        isTransactional = row.text() == "YES"
        rowCount = row.number() ?? 0
        bytes = row.number() ?? 0
    }
}

private struct ColumnRow {
    let table: ObjectName
    let column: TableDescription.Column

    static func select(where condition: String, marked: String) -> Select {
        Select(
            fields: [
                "TABLE_SCHEMA", "TABLE_NAME", "COLUMN_NAME", "ORDINAL_POSITION", "DATA_TYPE", "COLUMN_TYPE",
                "CHARACTER_MAXIMUM_LENGTH", "CHARACTER_OCTET_LENGTH", "CHARACTER_SET_NAME", "COLLATION_NAME",
                "COLUMN_DEFAULT", "GENERATION_EXPRESSION", "COLUMN_KEY", "EXTRA", marked,
            ],
            source: "information_schema.COLUMNS WHERE \(condition) ORDER BY ORDINAL_POSITION"
        )
    }

    init(_ row: inout RowReader) {
        table = ObjectName(&row)
        column = TableDescription.Column(
            name: row.text(),
            position: row.number() ?? 0,
            type: row.text().lowercased(),
            fullType: row.text(),
            characterCountMax: row.number() ?? 0,
            bytesMax: row.number() ?? 0,
            characterSet: row.text(),
            collation: row.text(),
            defaultExpression: row.text(),
            generation: row.text(),
            isInPrimaryKey: row.text() == "PRI",
            extra: row.text(),
            isMarked: row.flag()
        )
    }
}

/// One column of an index.
private struct KeyPartRow {
    let table: ObjectName
    let indexName: String
    let indexType: String
    let column: String
    let isUnique: Bool
    let isNullable: Bool
    let isPrefix: Bool
    let isMarked: Bool

    static func select(where condition: String, withTypes: Bool, marked: String) -> Select {
        Select(
            fields: [
                "TABLE_SCHEMA", "TABLE_NAME", "INDEX_NAME", withTypes ? "INDEX_TYPE" : "''", "COLUMN_NAME",
                "NON_UNIQUE = 0", "NULLABLE = 'YES'", "SUB_PART IS NOT NULL", marked,
            ],
            source: """
                information_schema.STATISTICS WHERE \(condition) ORDER BY INDEX_NAME <> 'PRIMARY', INDEX_NAME, \
                SEQ_IN_INDEX
                """
        )
    }

    init(_ row: inout RowReader) {
        table = ObjectName(&row)
        indexName = row.text()
        indexType = row.text()
        column = row.text()
        isUnique = row.flag()
        isNullable = row.flag()
        isPrefix = row.flag()
        isMarked = row.flag()
    }
}

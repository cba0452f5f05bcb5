import ClusterModel

/// The number and the types of a table's columns, as a table map states them for the rows that follow it.
///
/// A replica assigns a row's values to columns by position, and accepts a table with more or fewer columns. It would
/// then store the values in the wrong ones, without an error.
package struct TableShape: Hashable, Sendable {
    /// The type codes of table maps, by the names in `information_schema`. Compressed columns and old temporal formats
    /// have further codes.
    private static let types: [(names: [String], codes: Set<UInt8>)] = [
        (["tinyint"], [1]), (["smallint"], [2]), (["mediumint"], [9]), (["int"], [3]), (["bigint"], [8]),
        (["float"], [4]), (["double"], [5]), (["decimal"], [0, 246]), (["bit"], [16]),
        (["timestamp"], [7, 17]), (["date"], [10, 14]), (["time"], [11, 19]), (["datetime"], [12, 18]),
        (["year"], [13]), (["varchar", "varbinary"], [15, 141, 253]),
        (["char", "binary", "enum", "set"], [254]),
        (["text", "tinytext", "mediumtext", "longtext", "blob", "tinyblob", "mediumblob", "longblob"], [140, 252]),
        (
            [
                "geometry", "point", "linestring", "polygon", "multipoint", "multilinestring", "multipolygon",
                "geometrycollection",
            ], [255]
        ),
    ]

    package let name: TableMap.Name
    private let typeCodes: [UInt8]

    /// Parses a complete table map. Returns nil if it is malformed.
    package init?(_ event: UnsafeRawBufferPointer) {
        guard let map = TableMap(event), let codes = map.typeCodes(in: event) else { return nil }
        name = map.name
        typeCodes = codes
    }

    /// The tables of the `mysql` database differ between series of MariaDB by design.
    package var isSystemTable: Bool { name.database == "mysql" }

    /// A query for `difference(from:)`. It must run with an empty `sql_mode`, and has no rows if the table does not
    /// exist.
    ///
    /// It adds the columns that `information_schema` hides: the implicit period of a system-versioned table, and the
    /// hash of a long unique key.
    package var columnsSQL: String {
        let table: String =
            """
            TABLE_SCHEMA = \(Quoting.stringLiteral(name.database)) AND TABLE_NAME = \
            \(Quoting.stringLiteral(name.table))
            """
        return """
            SELECT name, type FROM (SELECT ORDINAL_POSITION AS place, COLUMN_NAME AS name, CONCAT(DATA_TYPE) AS type \
            FROM information_schema.COLUMNS WHERE \(table) UNION ALL SELECT 10000, name, 'timestamp' FROM (SELECT \
            'row_start' AS name UNION ALL SELECT 'row_end') AS period_columns WHERE EXISTS (SELECT 1 FROM \
            information_schema.TABLES WHERE \(table) AND TABLE_TYPE = 'SYSTEM VERSIONED') AND NOT EXISTS (SELECT 1 \
            FROM information_schema.COLUMNS WHERE \(table) AND GENERATION_EXPRESSION = 'ROW START') UNION ALL SELECT \
            20000, INDEX_NAME, 'bigint' FROM information_schema.STATISTICS WHERE \(table) AND INDEX_TYPE = 'HASH' AND \
            SEQ_IN_INDEX = 1 AND NOT EXISTS (SELECT 1 FROM information_schema.TABLES WHERE \(table) AND ENGINE = \
            'MEMORY')) AS all_columns ORDER BY place
            """
    }

    /// Returns a clause that names the table and its difference, or nil if it has this shape. A missing table is left
    /// to the server's own error.
    ///
    /// - Parameter columns: the rows of `columnsSQL`.
    package func difference(from columns: [[String?]]) -> String? {
        guard !columns.isEmpty else { return nil }
        let table: String = "table \(name.database).\(name.table)"
        let logged: String = "the logged rows have \(typeCodes.count) (\(typeList))"
        guard columns.count == typeCodes.count else { return "\(table) has \(columns.count) columns, but \(logged)" }
        for (column, code) in zip(columns, typeCodes) {
            let type: String = column[1] ?? ""
            // The server itself compares the types of plugins, such as UUID.
            guard let known = Self.types.first(where: { $0.names.contains(type) }), !known.codes.contains(code) else {
                continue
            }
            return "column \(column[0] ?? "") of \(table) is \(type), but \(Self.typeName(code)) in the logged rows"
        }
        return nil
    }

    private var typeList: String {
        let shownCountMax: Int = 16
        return typeCodes.prefix(shownCountMax).map(Self.typeName).joined(separator: ", ")
            + (typeCodes.count > shownCountMax ? ", ..." : "")
    }

    private static func typeName(_ code: UInt8) -> String {
        types.first { $0.codes.contains(code) }?.names.first ?? "type \(code)"
    }
}

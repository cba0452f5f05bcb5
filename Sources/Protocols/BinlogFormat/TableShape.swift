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

    /// Returns a clause that names the table and its difference, or nil if it has this shape. A missing table is left
    /// to the server's own error.
    ///
    /// - Parameter columns: the table's columns, including the hidden ones. A missing table has none.
    package func difference(from columns: [(name: String, type: String)]) -> String? {
        guard !columns.isEmpty else { return nil }
        let table: String = "table \(name.database).\(name.table)"
        let logged: String = "the logged rows have \(typeCodes.count) (\(typeList))"
        guard columns.count == typeCodes.count else { return "\(table) has \(columns.count) columns, but \(logged)" }
        for (column, code) in zip(columns, typeCodes) {
            let type: String = column.type
            // The server itself compares the types of plugins, such as UUID.
            guard let known = Self.types.first(where: { $0.names.contains(type) }), !known.codes.contains(code) else {
                continue
            }
            return "column \(column.name) of \(table) is \(type), but \(Self.typeName(code)) in the logged rows"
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

import ClusterModel
import TableChecksums

/// A table with rows, and the SQL that reads its values exactly.
package struct Table: Equatable, Sendable {
    package struct Column: Equatable, Sendable {
        /// How a value is written in an INSERT.
        package enum Literal { case number, text, bytes }

        package let name: String
        package let type: String

        package var literal: Literal {
            switch type {
            case "tinyint", "smallint", "mediumint", "int", "bigint", "decimal", "float", "double", "bit", "enum",
                "set":
                .number
            case "date", "datetime", "timestamp", "time", "year", "inet4", "inet6", "uuid": .text
            default: .bytes
            }
        }

        /// The server rounds a FLOAT to six digits when it prints it, and two members of an ENUM can have the same
        /// text.
        package var expression: String {
            Quoting.identifier(name) + (["float", "double"].contains(type) ? "+0e0" : isBitField ? "|0" : "")
        }
        private var isBitField: Bool { ["bit", "enum", "set"].contains(type) }
    }

    package let database: String
    package let name: String
    package let engine: String
    /// The columns that are not generated.
    package var columns: [Column] = []
    /// The start and end columns of a system-versioned table.
    package var period: [Column] = []
    /// The stored generated columns whose values can depend on the session's time zone. A copy computes them again in
    /// UTC.
    package var zonedColumns: [Column] = []
    package var hasKey: Bool = false
    /// These are the server's estimates.
    package var rowCount: Int = 0, bytes: Int = 0

    package var quotedName: String { Quoting.identifier(database) + "." + Quoting.identifier(name) }
    package var isTransactional: Bool { engine == "InnoDB" }

    /// The result is the number of rows and a sum of their hashes, which depends neither on their order nor on the
    /// engine.
    ///
    /// - Parameter copy: the quoted name of a table with the same columns, to read instead of this one.
    package func checksumSQL(ofCopy copy: String? = nil) -> String {
        let values: [ColumnSchema] = (columns + zonedColumns).map { ColumnSchema(name: $0.name, type: $0.type) }
        // MySQL does not print every member, so the same number may stand for another one.
        let members: [ColumnSchema] = columns.filter { ["enum", "set"].contains($0.type) }.map {
            ColumnSchema(name: $0.name, type: "varchar")
        }
        return ChecksumSQL.selectChecksum(of: values + members, from: copy ?? quotedName)
    }

    /// The results of `checksumSQL` for the history rows of a system-versioned table, and for the times at which its
    /// current rows began.
    package var historyChecksumSQL: String? {
        guard let end = period.last?.expression else { return nil }
        let values: [ColumnSchema] = (columns + period).map { ColumnSchema(name: $0.name, type: $0.type) }
        let history: String = "\(quotedName) FOR SYSTEM_TIME ALL WHERE \(end) < '2038-01-19 03:14:07'"
        return ChecksumSQL.selectChecksum(of: values, from: history) + " UNION ALL "
            + ChecksumSQL.selectChecksum(of: values.dropLast(), from: quotedName)
    }

    /// The databases that belong to a server or to a node, and are not imported.
    package static let systemDatabases: [String] = [
        "mysql", "information_schema", "performance_schema", "sys", "ddbnode",
    ]
    package static func isImported(_ column: String) -> String {
        "\(column) NOT IN (\(systemDatabases.map { "'\($0)'" }.joined(separator: ", ")))"
    }

    package static func all(on server: BlockingConnection) throws(OperationFailure) -> [Table] {
        try read(on: server, where: isImported("TABLE_SCHEMA"))
    }

    package static func timeZoneTables(on server: BlockingConnection) throws(OperationFailure) -> [Table] {
        try read(on: server, where: "TABLE_SCHEMA = 'mysql' AND TABLE_NAME LIKE 'time\\_zone%'")
    }

    private static func read(on server: BlockingConnection, where condition: String) throws(OperationFailure) -> [Table]
    {
        func rows(_ fields: String, of view: String, _ rest: String) throws(OperationFailure) -> [[String]: [[String]]]
        {
            let found = try server.textRows(
                "SELECT TABLE_SCHEMA, TABLE_NAME, \(fields) FROM information_schema.\(view) WHERE \(condition) \(rest)")
            return Dictionary(grouping: found) { [$0[0], $0[1]] }.mapValues { $0.map { Array($0.dropFirst(2)) } }
        }
        let tables = try rows(
            "ENGINE, TABLE_TYPE, TABLE_ROWS, DATA_LENGTH + INDEX_LENGTH", of: "TABLES",
            "AND TABLE_TYPE NOT IN ('VIEW', 'SEQUENCE')")
        let columns = try rows(
            "COLUMN_NAME, DATA_TYPE, GENERATION_EXPRESSION, COLUMN_KEY, EXTRA", of: "COLUMNS",
            "ORDER BY ORDINAL_POSITION")
        return tables.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map { name, found in
            var table = Table(database: name[0], name: name[1], engine: found[0][0])
            table.rowCount = Int(found[0][2]) ?? 0
            table.bytes = Int(found[0][3]) ?? 0
            let own = columns[name] ?? []
            table.columns = own.filter { $0[2].isEmpty }.map { Column(name: $0[0], type: $0[1]) }
            let zonedTerms =
                own.filter { $0[1] == "timestamp" }.map { Quoting.identifier($0[0]) } + [
                    "unix_timestamp(", "from_unixtime(",
                ]
            table.zonedColumns = own.filter { row in
                row[4].contains("STORED GENERATED") && zonedTerms.contains { row[2].contains($0) }
            }.map {
                Column(name: $0[0], type: $0[1])
            }
            table.hasKey = own.contains { $0[3] == "PRI" }
            if found[0][1] == "SYSTEM VERSIONED" {
                table.period = [("ROW START", "row_start"), ("ROW END", "row_end")].map { expression, implicitName in
                    own.first { $0[2] == expression }.map { Column(name: $0[0], type: $0[1]) }
                        ?? Column(name: implicitName, type: "timestamp")
                }
            }
            return table
        }
    }
}

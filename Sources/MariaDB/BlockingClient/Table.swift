import ClusterModel
package import SchemaCatalog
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

    /// A row of `checksumSQL` or `historyChecksumSQL`.
    package struct Checksum: Equatable, Sendable {
        package let rowCount: Int
        /// It is empty if there are no rows.
        package let sum: String

        package static func read(_ sql: String, on server: BlockingConnection) throws(OperationFailure) -> [Checksum] {
            try server.textRows(sql).decode { Checksum(rowCount: $0.number() ?? 0, sum: $0.text()) }
        }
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
    package static let systemDatabases: [String] = SchemaScope.systemDatabases + ["ddbnode"]
    package static func isImported(_ column: String) -> String {
        "\(column) NOT IN \(SchemaScope.reservedDatabasesSQL)"
    }

    package static func all(on server: BlockingConnection) throws(OperationFailure) -> [Table] {
        try read(on: server, where: isImported("TABLE_SCHEMA"))
    }

    package static func all(in database: String, on server: BlockingConnection) throws(OperationFailure) -> [Table] {
        try read(on: server, where: "TABLE_SCHEMA = \(Quoting.stringLiteral(database))").filter {
            $0.database == database
        }
    }

    package static func timeZoneTables(on server: BlockingConnection) throws(OperationFailure) -> [Table] {
        try read(on: server, where: "TABLE_SCHEMA = 'mysql' AND TABLE_NAME LIKE 'time\\_zone%'")
    }

    /// Returns nil for a view or a sequence too.
    package static func named(database: String, name: String, on server: BlockingConnection) throws(OperationFailure)
        -> Table?
    {
        try read(on: server, where: SchemaScope(.tables, database: database, name: name).condition()).first
    }

    private static func read(on server: BlockingConnection, where condition: String) throws(OperationFailure) -> [Table]
    {
        all(among: try server.tables(TableQuery(where: condition, [.sizes, .columns])))
    }

    /// - Parameter described: with their sizes and columns.
    package static func all(among described: [TableDescription]) -> [Table] {
        described.filter { $0.type != "VIEW" && $0.type != "SEQUENCE" }.map(Table.init).sorted {
            ($0.database, $0.name) < ($1.database, $1.name)
        }
    }
}

extension Table {
    fileprivate init(_ table: TableDescription) {
        func columns(where isWanted: (TableDescription.Column) -> Bool) -> [Column] {
            table.columns.filter(isWanted).map { Column(name: $0.name, type: $0.type) }
        }
        self.init(
            database: table.name.database,
            name: table.name.name,
            engine: table.engine,
            rowCount: table.rowCount,
            bytes: table.bytes
        )
        self.columns = columns { $0.generation.isEmpty }
        let zonedTerms: [String] =
            columns { $0.type == "timestamp" }.map { Quoting.identifier($0.name) } + [
                "unix_timestamp(", "from_unixtime(",
            ]
        zonedColumns = columns { column in
            column.isStoredGenerated && zonedTerms.contains { column.generation.contains($0) }
        }
        hasKey = table.columns.contains(where: \.isInPrimaryKey)
        guard table.isVersioned else { return }
        period = [("ROW START", "row_start"), ("ROW END", "row_end")].map { expression, implicitName in
            columns { $0.generation == expression }.first ?? Column(name: implicitName, type: "timestamp")
        }
    }
}

extension BlockingConnection {
    package func tables(_ query: TableQuery) throws(OperationFailure) -> [TableDescription] {
        query.tables(in: try query.statements.map { sql throws(OperationFailure) in try textRows(sql) })
    }
}

import ClusterModel

/// The name of an object to compare: a table, a view, a sequence or, if `table` is nil, a database.
package struct TableName: Hashable, Codable, Sendable, Comparable, CustomStringConvertible {
    package let database: String
    package let table: String?

    package init(database: String, table: String?) {
        self.database = database
        self.table = table
    }

    package var description: String {
        DefinitionName(entry: self)?.description ?? table.map { "\(database).\($0)" } ?? database
    }

    /// The name quoted for SQL.
    var quotedForSQL: String {
        table.map { "\(Quoting.identifier(database)).\(Quoting.identifier($0))" } ?? Quoting.identifier(database)
    }

    /// Orders by database, with each database before its tables.
    package static func < (a: TableName, b: TableName) -> Bool {
        (a.database, a.table ?? "") < (b.database, b.table ?? "")
    }
}

package import ClusterModel

/// The name of a table, a view, a sequence or a stored program.
package struct ObjectName: Hashable, Sendable {
    package let database: String
    package let name: String

    package init(database: String, name: String) {
        self.database = database
        self.name = name
    }

    /// Reads two fields.
    package init(_ row: inout RowReader) { self.init(database: row.text(), name: row.text()) }

    package var quoted: String { Quoting.identifier(database) + "." + Quoting.identifier(name) }
}

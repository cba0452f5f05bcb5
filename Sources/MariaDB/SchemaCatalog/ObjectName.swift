import ClusterModel

/// The name of a table, a view, a sequence or a stored program.
package struct ObjectName: Hashable, Sendable {
    package let database: String
    package let name: String

    package init(database: String, name: String) {
        self.database = database
        self.name = name
    }

    /// Reads the first two fields of a row.
    package init(_ row: [String?]) { self.init(database: row[0] ?? "", name: row[1] ?? "") }

    package var quoted: String { Quoting.identifier(database) + "." + Quoting.identifier(name) }
}

import ClusterModel
package import StatementGate

/// A part of the schema that is read as a whole.
package struct SchemaScope: Hashable, Sendable {
    package enum Kind: Sendable {
        /// Views and sequences count as tables, and a trigger belongs to its table.
        case tables
        case routines
        /// The table that has the trigger of this name.
        case trigger
        /// This names nothing to read. It says that one of the stale tables may be a sequence.
        case sequence
    }

    package static let everything: [SchemaScope] = [SchemaScope(.tables), SchemaScope(.routines)]
    package static let systemDatabases: [String] = ["mysql", "information_schema", "performance_schema", "sys"]
    package static let systemDatabasesSQL: String = listSQL(systemDatabases)
    /// These also include the node's own database.
    package static let reservedDatabasesSQL: String = listSQL(systemDatabases + ["ddbnode"])

    /// `information_schema` ignores case, but `Sys` is a user's database.
    private static func listSQL(_ databases: [String]) -> String {
        "(\(databases.map { "BINARY '\($0)'" }.joined(separator: ", ")))"
    }

    package let kind: Kind
    /// Nil stands for all.
    package let database: String?, name: String?

    package init(_ kind: Kind, database: String? = nil, name: String? = nil) {
        self.kind = kind
        self.database = database
        self.name = name
    }

    package static func table(_ name: ObjectName) -> SchemaScope {
        SchemaScope(.tables, database: name.database, name: name.name)
    }

    /// Returns the parts that a logged statement may have changed.
    ///
    /// - Parameter isUTF8: whether the statement's text is. Otherwise only ASCII names are known.
    package static func changed(by statement: LoggedStatement, isUTF8: Bool) -> [SchemaScope] {
        guard let (type, objects) = statement.definedObjects else { return [] }
        let sequence: [SchemaScope] = type == .table && statement.mayCreateSequence ? [SchemaScope(.sequence)] : []
        guard !objects.isEmpty else { return everything + sequence }
        let known: (String?) -> String? = { isUTF8 || $0?.utf8.allSatisfy { $0 < 0x80 } == true ? $0 : nil }
        return objects.flatMap { object -> [SchemaScope] in
            let database: String? = known(object.database)
            let name: String? = known(object.table)
            let kinds: [Kind] =
                switch type {
                case .database: [.tables, .routines]
                case .routine: [.routines]
                case .trigger where database != nil && name != nil: [.trigger]
                case .table, .trigger: [.tables]
                }
            return kinds.map { SchemaScope($0, database: database, name: database == nil ? nil : name) }
        } + sequence
    }

    /// Returns SQL on the two columns that have the names of an object's database and of the object.
    package func condition(_ databaseColumn: String = "TABLE_SCHEMA", _ nameColumn: String = "TABLE_NAME") -> String {
        let terms: [String] = [(databaseColumn, database), (nameColumn, name)].compactMap { column, value in
            value.map { "\(column) = \(Quoting.stringLiteral($0))" }
        }
        return terms.isEmpty ? "TRUE" : terms.joined(separator: " AND ")
    }
}

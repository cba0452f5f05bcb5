import ClusterModel
package import SchemaCatalog

/// An object whose definition nodes compare.
package struct DefinitionName: Hashable, Codable, Sendable, Comparable, CustomStringConvertible {
    package enum Kind: String, Codable, Sendable, CaseIterable {
        case database, table, trigger, procedure, function, package, event, account
        case packageBody = "package body"
        /// An account's privileges on routines. A replica grants some by itself, so they are compared apart from the
        /// account.
        case routineGrants = "routine privileges of"
    }

    package let kind: Kind
    /// It is `mysql` for an account.
    package let database: String
    /// It is empty for a database, `user@host` for an account, and `` `trigger` ON `table` `` for a trigger.
    package let name: String

    package init(_ kind: Kind, database: String, name: String = "") {
        self.kind = kind
        self.database = database
        self.name = name
    }

    package var description: String {
        switch kind {
        case .database: "database \(database)"
        case .account, .routineGrants: "\(kind.rawValue) \(name.hasSuffix("@") ? String(name.dropLast()) : name)"
        case .table, .trigger, .procedure, .function, .package, .packageBody, .event:
            "\(kind.rawValue) \(database).\(name)"
        }
    }

    /// The order is that of the bytes, which every node agrees on.
    package static func < (a: DefinitionName, b: DefinitionName) -> Bool {
        a.sortKey.lexicographicallyPrecedes(b.sortKey)
    }

    private var sortKey: String.UTF8View { "\(database)\0\(name)\0\(kind.rawValue)".utf8 }

    /// The smallest scope that has the object.
    package var scope: DefinitionScope {
        switch kind {
        case .database: DefinitionScope(.databases, database: database)
        case .table: DefinitionScope(.tables, database: database, name: name)
        case .trigger: DefinitionScope(.triggers, database: database)
        case .procedure, .function, .package, .packageBody: DefinitionScope(.routines, database: database, name: name)
        case .event: DefinitionScope(.events, database: database, name: name)
        case .account, .routineGrants: .accounts
        }
    }

    /// Whether a reading of the scope finds the object, if it exists.
    package func isIn(_ wider: DefinitionScope) -> Bool {
        guard wider.kind == scope.kind, wider.database == nil || wider.database == database else { return false }
        guard let wanted = wider.name else { return true }
        if kind == .trigger { return name.hasSuffix(" ON " + Quoting.identifier(wanted)) }
        return kind == .table ? name == wanted : name.lowercased() == wanted.lowercased()
    }

    // MARK: Known differences

    /// The object's entry in `KnownDifferences`, which release 0.4.0 can read. No table's name ends with a space.
    package var entry: TableName { TableName(database: database, table: name + Self.suffix(of: kind)) }

    /// Returns nil if the entry names a table whose rows were compared.
    package init?(entry: TableName) {
        guard let table = entry.table, table.hasSuffix(" "),
            let kind = Kind.allCases.first(where: { table.hasSuffix(Self.suffix(of: $0)) })
        else { return nil }
        self.init(kind, database: entry.database, name: String(table.dropLast(Self.suffix(of: kind).count)))
    }

    private static func suffix(of kind: Kind) -> String { " (\(kind.rawValue)) " }
}

import ClusterModel
import SchemaCatalog
import TableChecksums

/// The tables that a verification compares, and on whose behalf.
enum VerifySelection {
    case requested(VerifyScope)
    /// All tables from the given one on, for the schedule.
    case scheduled(from: TableName?)
    /// The tables that were known to differ, or on whose rows each node has run DDL.
    case recheck(Set<TableName>)

    var isBackground: Bool { if case .requested = self { false } else { true } }
    var scope: VerifyScope { if case .requested(let scope) = self { scope } else { .all } }

    /// The definitions that are compared beside those of the tables.
    var definitionScopes: [DefinitionScope] {
        if case .recheck = self { return [] }
        let kinds: [DefinitionScope.Kind] = scope.table == nil ? [.triggers, .routines, .events] : [.triggers]
        return kinds.map { DefinitionScope($0, database: scope.database, name: scope.table) }
            + (scope.database == nil ? [.accounts] : [])
    }

    func contains(_ name: TableName) -> Bool {
        guard DefinitionName(entry: name) == nil else { return false }
        return switch self {
        case .requested(let scope):
            (scope.database == nil || scope.database == name.database)
                && (scope.table == nil || scope.table == name.table)
        case .scheduled(let first): first.map { name >= $0 } ?? true
        case .recheck(let names): names.contains(name)
        }
    }
}

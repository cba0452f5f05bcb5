import ClusterModel
import TableChecksums

/// The tables that a verification compares, and on whose behalf.
enum VerifySelection {
    case requested(VerifyScope)
    /// All tables from the given one on, for the schedule.
    case scheduled(from: TableName?)
    /// The tables that were known to differ.
    case recheck(Set<TableName>)

    var isBackground: Bool { if case .requested = self { false } else { true } }
    var scope: VerifyScope { if case .requested(let scope) = self { scope } else { .all } }

    func contains(_ name: TableName) -> Bool {
        switch self {
        case .requested(let scope): (scope.database ?? name.database) == name.database && (scope.table == nil || scope.table == name.table)
        case .scheduled(let first): first.map { name >= $0 } ?? true
        case .recheck(let names): names.contains(name)
        }
    }
}

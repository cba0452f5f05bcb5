import BinlogFormat
import SchemaCatalog

/// Decides which table maps of a replay must be compared with their tables, and whether the server has applied the DDL
/// that precedes them.
struct UncheckedTables {
    enum Step: Equatable {
        case accept
        case compare
        /// The table's definition depends on transactions that wait in the relay log.
        case applyAndCompare
    }

    /// Beyond this number of scopes, all tables count as changed.
    private static let scopesMax: Int = 1000

    /// The shapes that have fitted. The names are in lower case, because the server may ignore case.
    private var fitting: [TableMap.Name: Set<TableShape>] = [:]
    private var unapplied: Set<SchemaScope> = []
    /// The DDL of the open transaction. `CREATE TABLE … SELECT` logs the definition together with its rows.
    private var current: [SchemaScope] = []

    var hasUnappliedDDL: Bool { !unapplied.isEmpty }

    mutating func ddlRead(_ scopes: [SchemaScope]) {
        for scope in scopes where scope.kind == .tables {
            let folded: SchemaScope = SchemaScope(
                .tables,
                database: scope.database?.lowercased(),
                name: scope.name?.lowercased()
            )
            current.append(folded)
            if let database = folded.database, let table = folded.name {
                fitting[TableMap.Name(database: database, table: table)] = nil
            } else {
                fitting = [:]
            }
        }
    }

    mutating func transactionEnded() {
        unapplied.formUnion(current)
        if unapplied.count > Self.scopesMax { unapplied = [SchemaScope(.tables)] }
        current = []
    }

    mutating func relayLogApplied() { unapplied = [] }

    mutating func shapeFitted(_ shape: TableShape) { fitting[Self.folded(shape.name), default: []].insert(shape) }

    func step(for shape: TableShape) -> Step {
        let folded: TableMap.Name = Self.folded(shape.name)
        guard !shape.isSystemTable, fitting[folded]?.contains(shape) != true else { return .accept }
        let covering: [SchemaScope] = [
            SchemaScope(.tables), SchemaScope(.tables, database: folded.database),
            SchemaScope(.tables, database: folded.database, name: folded.table),
        ]
        guard !covering.contains(where: current.contains) else { return .accept }
        return unapplied.isDisjoint(with: covering) ? .compare : .applyAndCompare
    }

    private static func folded(_ name: TableMap.Name) -> TableMap.Name {
        TableMap.Name(database: name.database.lowercased(), table: name.table.lowercased())
    }
}

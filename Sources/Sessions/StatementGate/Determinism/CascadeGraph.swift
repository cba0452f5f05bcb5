/// The foreign keys through which a DELETE changes other tables.
///
/// The deletion of a system-versioned row is logged as an update, so a replica opens the child tables for their ON UPDATE rules. InnoDB then
/// follows the ON DELETE rules, and crashes in a table that is not open if it must compute a value for an index there.
package struct CascadeGraph: Sendable {
    package struct Table: Hashable, Sendable {
        private let database: String
        private let name: String

        package init(_ database: String, _ name: String) {
            self.database = database
            self.name = name
        }
    }

    package var versioned: Set<Table> = []
    /// The tables with an index on a virtual column, which includes a long unique key.
    package var withComputedIndex: Set<Table> = []
    private var children: [Table: [(table: Table, rulesDiffer: Bool)]] = [:]

    package init() {}

    package mutating func link(_ parent: Table, to child: Table, rulesDiffer: Bool) { children[parent, default: []].append((child, rulesDiffer)) }

    /// The tables in which a cascade crashes a replica.
    package var hazards: Set<Table> {
        let deleted: Set<Table> = descendants(of: versioned)
        let unprepared: [Table] = deleted.flatMap { children[$0, default: []].filter(\.rulesDiffer).map(\.table) }
        return descendants(of: Set(unprepared)).intersection(withComputedIndex)
    }

    /// The result includes the tables themselves.
    private func descendants(of tables: Set<Table>) -> Set<Table> {
        var found: Set<Table> = tables
        var pending: [Table] = Array(tables)
        while let parent = pending.popLast() {
            for child in children[parent, default: []] where found.insert(child.table).inserted { pending.append(child.table) }
        }
        return found
    }
}

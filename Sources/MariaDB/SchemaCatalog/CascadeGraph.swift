/// The foreign keys through which a DELETE changes other tables.
///
/// The deletion of a system-versioned row is logged as an update, so a replica opens the child tables for their ON
/// UPDATE rules. InnoDB then follows the ON DELETE rules, and crashes in a table that is not open if it must compute a
/// value for an index there.
package struct CascadeGraph: Sendable {
    /// Each row has a child and its parent. InnoDB's own dictionary answers without opening any table.
    package static let foreignKeysSQL: String = {
        let names: [String] = ["FOR_NAME", "REF_NAME"].flatMap { path in
            [1, -1].map { "CONVERT(CONVERT(BINARY SUBSTRING_INDEX(\(path), '/', \($0)) USING filename) USING utf8mb4)" }
        }
        return
            """
            SELECT \(names[0]), \(names[1]), \(names[2]) AS parent_db, \(names[3]) AS parent, TYPE FROM \
            information_schema.INNODB_SYS_FOREIGN
            """
    }()

    private var children: [ObjectName: [(table: ObjectName, rulesDiffer: Bool)]] = [:]
    /// The tables that any foreign key refers to.
    package private(set) var parents: Set<ObjectName> = []

    /// Reads the rows of `foreignKeysSQL`.
    package init(_ rows: [[String?]]) {
        for row in rows {
            // The bits are CASCADE and SET NULL for DELETE, and then the same for UPDATE.
            let (parent, rules): (ObjectName, Int) = (ObjectName(Array(row[2...])), row[4].flatMap { Int($0) } ?? 0)
            parents.insert(parent)
            if rules & 3 != 0 { children[parent, default: []].append((ObjectName(row), rules & 3 != rules >> 2 & 3)) }
        }
    }

    /// Returns the tables that a replica has not opened when a DELETE cascades into them.
    package func unopenedTables(below versioned: some Sequence<ObjectName>) -> Set<ObjectName> {
        descendants(
            of: Set(
                descendants(of: Set(versioned)).flatMap { children[$0, default: []].filter(\.rulesDiffer).map(\.table) }
            )
        )
    }

    /// Returns a column of such a table for which the replica crashes.
    package static func computedColumn(of table: TableDescription) -> String? {
        let virtual: [String] = table.columns.filter(\.isVirtual).map(\.name)
        return table.indexes.flatMap { index in index.columns.filter { index.type == "HASH" || virtual.contains($0) } }
            .min()
    }

    /// The result includes the tables themselves.
    private func descendants(of tables: Set<ObjectName>) -> Set<ObjectName> {
        var found: Set<ObjectName> = tables
        var pending: [ObjectName] = Array(tables)
        while let parent = pending.popLast() {
            for child in children[parent, default: []] where found.insert(child.table).inserted {
                pending.append(child.table)
            }
        }
        return found
    }
}

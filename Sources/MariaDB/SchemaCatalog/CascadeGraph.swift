import ClusterModel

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

    private struct ForeignKey {
        let child: ObjectName
        let parent: ObjectName
        /// Each has one bit for CASCADE and one for SET NULL.
        let deleteRule: Int
        let updateRule: Int

        init(_ row: inout RowReader) {
            child = ObjectName(&row)
            parent = ObjectName(&row)
            let rules: Int = row.number() ?? 0
            deleteRule = rules & 3
            updateRule = (rules >> 2) & 3
        }
    }

    private var children: [ObjectName: [(table: ObjectName, rulesDiffer: Bool)]] = [:]
    /// The tables that any foreign key refers to.
    package private(set) var parents: Set<ObjectName> = []

    /// Reads the rows of `foreignKeysSQL`.
    package init(_ rows: [[String?]]) {
        for key in rows.decode(ForeignKey.init) {
            parents.insert(key.parent)
            guard key.deleteRule != 0 else { continue }
            children[key.parent, default: []].append((key.child, key.deleteRule != key.updateRule))
        }
    }

    /// Returns the child of each row of `foreignKeysSQL`.
    package static func childTables(in rows: [[String?]]) -> [ObjectName] { rows.decode(ForeignKey.init).map(\.child) }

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

/// The differences in one table's rows between a node and the reference node (the master).
package struct RowDifferences: Equatable, Sendable {
    /// The maximum number of keys reported for each kind of difference.
    package static let reportedKeysMax = 10

    /// The rows with one kind of difference: their count and the first keys.
    package struct Rows: Equatable, Sendable {
        package private(set) var count = 0
        package private(set) var keys: [Key] = []

        mutating func add(_ key: Key) {
            count += 1
            if keys.count < RowDifferences.reportedKeysMax { keys.append(key) }
        }
    }

    /// Rows that only the reference node has.
    package internal(set) var missingRows = Rows()
    /// Rows that only this node has.
    package internal(set) var extraRows = Rows()
    /// Rows that both nodes have, with different values.
    package internal(set) var changedRows = Rows()
    /// For a table without a usable key, the row counts on this node and on the reference.
    package internal(set) var keylessRowCounts: (here: Int, reference: Int)?
    /// Whether the search stopped early, so that there may be more differences.
    package internal(set) var isSearchIncomplete = false

    package init() {}

    package static func == (a: RowDifferences, b: RowDifferences) -> Bool {
        a.missingRows == b.missingRows && a.extraRows == b.extraRows && a.changedRows == b.changedRows
            && a.isSearchIncomplete == b.isSearchIncomplete && a.keylessRowCounts?.here == b.keylessRowCounts?.here
            && a.keylessRowCounts?.reference == b.keylessRowCounts?.reference
    }

    package var isEmpty: Bool { differingRowCount == 0 && keylessRowCounts == nil }
    package var differingRowCount: Int { missingRows.count + extraRows.count + changedRows.count }

    /// Compares the rows of a range. Both lists may be in any order.
    mutating func compare(_ reference: [RowDigest], _ here: [RowDigest]) {
        let own = Dictionary(here.map { ($0.key, $0.digest) }) { first, _ in first }
        let wanted = Dictionary(reference.map { ($0.key, $0.digest) }) { first, _ in first }
        for row in reference {
            guard let found = own[row.key] else {
                missingRows.add(row.key)
                continue
            }
            if found != row.digest { changedRows.add(row.key) }
        }
        for row in here where wanted[row.key] == nil { extraRows.add(row.key) }
    }

    /// Returns a one-line summary, such as `1 row changed: (7); 2 rows missing: (9), (10)`.
    package func summary(_ key: [ColumnSchema]) -> String {
        if let keylessRowCounts {
            return keylessRowCounts.here == keylessRowCounts.reference
                ? "\(keylessRowCounts.here) rows, as on the master, with other values; no usable key to identify them"
                : """
                \(keylessRowCounts.here) rows here, \(keylessRowCounts.reference) on the master; no usable key to \
                identify them
                """
        }
        let parts = [(changedRows, "changed"), (missingRows, "missing"), (extraRows, "extra")].filter { $0.0.count > 0 }
            .map { rows, what in
                let names = rows.keys.map { Self.displayText($0, key) }.joined(separator: ", ")
                return
                    """
                    \(rows.count) \(rows.count == 1 ? "row" : "rows") \(what): \
                    \(names)\(rows.count > rows.keys.count ? ", …" : "")
                    """
            }
        let columns = key.map(\.name).joined(separator: ", ")
        return parts.joined(separator: "; ") + " (by \(columns))"
            + (isSearchIncomplete ? "; not searched further, there may be more" : "")
    }

    private static func displayText(_ key: Key, _ columns: [ColumnSchema]) -> String {
        "(\(zip(key.columnValues, columns).map { $1.displayText($0) }.joined(separator: ", ")))"
    }
}

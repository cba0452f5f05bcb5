/// The differences in one table's rows between a node and the reference node (the master).
package struct RowDifferences: Equatable, Sendable {
    /// The maximum number of keys reported for each kind of difference.
    package static let namedMax = 10

    /// The rows with one kind of difference: their count and the first keys.
    package struct Rows: Equatable, Sendable {
        package private(set) var count = 0
        package private(set) var keys: [Key] = []

        mutating func add(_ key: Key) {
            count += 1
            if keys.count < RowDifferences.namedMax { keys.append(key) }
        }
    }

    /// Rows that only the reference node has.
    package internal(set) var missing = Rows()
    /// Rows that only this node has.
    package internal(set) var extra = Rows()
    /// Rows that both nodes have, with different values.
    package internal(set) var changed = Rows()
    /// For a table without a usable key, the row counts on this node and on the reference.
    package internal(set) var counts: (here: Int, reference: Int)?
    /// Whether the search stopped early, so that there may be more differences.
    package internal(set) var isCut = false

    package init() {}

    package static func == (a: RowDifferences, b: RowDifferences) -> Bool {
        a.missing == b.missing && a.extra == b.extra && a.changed == b.changed && a.isCut == b.isCut && a.counts?.here == b.counts?.here
            && a.counts?.reference == b.counts?.reference
    }

    package var isEmpty: Bool { rowCount == 0 && counts == nil }
    package var rowCount: Int { missing.count + extra.count + changed.count }

    /// Compares the rows of a range. Both lists may be in any order.
    mutating func compare(_ reference: [RowDigest], _ here: [RowDigest]) {
        let own = Dictionary(here.map { ($0.key, $0.digest) }) { first, _ in first }
        let wanted = Dictionary(reference.map { ($0.key, $0.digest) }) { first, _ in first }
        for row in reference {
            guard let found = own[row.key] else {
                missing.add(row.key)
                continue
            }
            if found != row.digest { changed.add(row.key) }
        }
        for row in here where wanted[row.key] == nil { extra.add(row.key) }
    }

    /// Returns a one-line summary, such as `1 row changed: (7); 2 rows missing: (9), (10)`.
    package func explanation(_ key: [ColumnSchema]) -> String {
        if let counts {
            return counts.here == counts.reference
                ? "\(counts.here) rows, as on the master, with other values; no usable key to identify them"
                : "\(counts.here) rows here, \(counts.reference) on the master; no usable key to identify them"
        }
        let parts = [(changed, "changed"), (missing, "missing"), (extra, "extra")].filter { $0.0.count > 0 }.map { rows, what in
            let names = rows.keys.map { Self.shown($0, key) }.joined(separator: ", ")
            return "\(rows.count) \(rows.count == 1 ? "row" : "rows") \(what): \(names)\(rows.count > rows.keys.count ? ", …" : "")"
        }
        let columns = key.map(\.name).joined(separator: ", ")
        return parts.joined(separator: "; ") + " (by \(columns))" + (isCut ? "; not searched further, there may be more" : "")
    }

    private static func shown(_ key: Key, _ columns: [ColumnSchema]) -> String {
        "(\(zip(key.parts, columns).map { $1.shown($0) }.joined(separator: ", ")))"
    }
}

/// The way in which a slave applies a transaction that updates or deletes many rows of one table.
///
/// Without a unique key, the database scans for each row, so the cost is quadratic. An index makes it linear, but must
/// be built first.
package enum BulkApplyMethod: Equatable, Sendable {
    /// The table needs no index, or cannot have one.
    case plain
    /// The slave tries without an index, and builds one if the transaction takes longer than building it would.
    case trial(budgetMs: Int)
    case index

    /// Indexing a row costs as much as scanning about half this many.
    private static let scansPerIndexedRow: Double = 120

    /// - Parameters:
    ///   - tableRows: the server's estimate, which may be too low.
    ///   - canRollBack: whether the transaction changes only transactional tables.
    package init(changedRows: Int, tableRows: Int, hasAnyIndex: Bool, canRollBack: Bool) {
        let changed = Double(changedRows)
        let all = Double(max(tableRows, changedRows))
        // The rows are at least the first ones of the table, and at worst its last ones.
        let scannedRows = changed * (canRollBack ? changed : all)
        if !hasAnyIndex, scannedRows > Self.scansPerIndexedRow * all {
            self = .index
        } else {
            self = canRollBack ? .trial(budgetMs: 100 + Int((3 * all + 50 * changed) / 1000)) : .plain
        }
    }
}

/// Counts the rows that one transaction updates or deletes in each table. A replica must search for each of them.
package struct ChangedRows {
    /// A transaction that changes fewer rows of a table is applied without a look at the table's keys.
    package static let defaultLimit: Int = 32

    /// The tables whose limit differs from the default. `Int.max` exempts a table.
    private let limits: [TableMap.Name: Int]
    private var maps: [(id: UInt64, map: TableMap, count: Int)] = []

    private var followsRows: Bool = false
    /// Whether a rollback may leave some of the changes, even if the GTID event says that the transaction is
    /// transactional.
    ///
    /// An autocommit statement that changes both kinds of table is logged as two statements in one such transaction,
    /// and only the first has an annotation. A sequence counts as a non-transactional table.
    private(set) var mayBeMixed: Bool = false

    package init(limits: [TableMap.Name: Int]) { self.limits = limits }

    /// The row counts of the tables that have reached their limit.
    package var bulkChanges: [TableMap.Name: Int] {
        guard maps.contains(where: { $0.count > 0 }) else { return [:] }
        return Dictionary(maps.map { ($0.map.name, $0.count) }, uniquingKeysWith: +).filter {
            $0.value >= limits[$0.key, default: Self.defaultLimit]
        }
    }

    /// Adds an event of the transaction without counting its rows.
    package mutating func skip(_ type: EventType) {
        if type == .tableMap, followsRows { mayBeMixed = true }
        followsRows = RowEvent.Kind(type) != nil
    }

    /// Adds a complete event of the transaction.
    package mutating func add(_ event: UnsafeRawBufferPointer, _ type: EventType) {
        skip(type)
        guard type == .tableMap || type == .updateRowsV1 || type == .deleteRowsV1, let id = TableMap.tableID(event)
        else { return }
        let index = maps.firstIndex { $0.id == id }
        if type == .tableMap {
            guard index == nil, var map = TableMap(event), limits[map.name] != .max else { return }
            map.readColumns(event)
            maps.append((id, map, 0))
        } else if let index {
            let imagesPerRow = type == .updateRowsV1 ? 2 : 1
            maps[index].count +=
                (maps[index].map.imageCount(in: event, bitmapCount: imagesPerRow) ?? imagesPerRow) / imagesPerRow
        }
    }
}

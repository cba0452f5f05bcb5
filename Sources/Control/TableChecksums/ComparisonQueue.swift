import SchemaCatalog

/// The pages of definitions that the master still has to compare with one slave.
///
/// Named objects come first, so that a comparison of everything delays no report about the latest DDL. The oldest and
/// the newest of them take turns, so that a long migration delays no report about the DDL before or after it.
package struct ComparisonQueue: Sendable {
    private struct Item {
        let start: DefinitionPage.Start
        /// The slave must have applied the log up to here, or it would merely be behind.
        let sequence: UInt64
        let notBeforeMs: Int

        func isDue(applied: UInt64, nowMs: Int) -> Bool { sequence <= applied && notBeforeMs <= nowMs }
    }

    package static let retryMs: Int = 1000
    private static let itemCountMax: Int = 50_000

    private var narrow: [Item] = []
    private var wide: [Item] = []
    private var queued: Set<DefinitionPage.Start> = []
    private var takesNewest: Bool = false

    package init() {}

    package var isEmpty: Bool { queued.isEmpty }

    /// - Parameter sequence: the end of the master's log now.
    package mutating func add(_ starts: [DefinitionPage.Start], sequence: UInt64, notBeforeMs: Int = .min) {
        guard queued.count < Self.itemCountMax else {
            self = ComparisonQueue()
            return add(DefinitionScope.everything.map { DefinitionPage.Start($0) }, sequence: sequence)
        }
        for start in starts where queued.insert(start).inserted {
            let item: Item = Item(start: start, sequence: sequence, notBeforeMs: notBeforeMs)
            let isWide: Bool = start.scope.name == nil && [.tables, .triggers].contains(start.scope.kind)
            if isWide { wide.append(item) } else { narrow.append(item) }
        }
    }

    package func hasWork(applied: UInt64, nowMs: Int) -> Bool {
        [narrow, wide].joined().contains { $0.isDue(applied: applied, nowMs: nowMs) }
    }

    /// - Parameter applied: the sequence number that the slave has applied.
    package mutating func takeNext(applied: UInt64, nowMs: Int) -> DefinitionPage.Start? {
        let isDue: (Item) -> Bool = { $0.isDue(applied: applied, nowMs: nowMs) }
        if let index = takesNewest ? narrow.lastIndex(where: isDue) : narrow.firstIndex(where: isDue) {
            takesNewest.toggle()
            return queued.remove(narrow.remove(at: index).start)
        }
        return wide.firstIndex(where: isDue).flatMap { queued.remove(wide.remove(at: $0).start) }
    }
}

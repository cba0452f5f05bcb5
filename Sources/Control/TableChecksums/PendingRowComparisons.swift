package import ClusterModel

/// The tables on whose rows each node has run DDL for itself, with the slaves that have not been compared since.
package struct PendingRowComparisons: Sendable {
    /// The scheduled verification finds the differences of any further tables.
    private static let tableCountMax: Int = 10_000
    private static let retryMs: Int = 30_000

    private var slavesByTable: [TableName: Set<NodeID>] = [:]
    /// The tables of the running comparison that no later DDL has changed.
    private var running: Set<TableName> = []
    private var notBeforeMs: [NodeID: Int] = [:]

    package init() {}

    package mutating func add(_ table: TableName, slaves: Set<NodeID>) {
        guard slavesByTable.count < Self.tableCountMax, !slaves.isEmpty else { return }
        slavesByTable[table] = slaves
        running.remove(table)
    }

    /// Returns the tables that can be compared with one of these slaves now.
    package func dueTables(replicating: Set<NodeID>, nowMs: Int) -> Set<TableName> {
        let ready: Set<NodeID> = replicating.filter { slave in notBeforeMs[slave].map { $0 <= nowMs } ?? true }
        return Set(slavesByTable.filter { !$0.value.isDisjoint(with: ready) }.keys)
    }

    package mutating func began(_ tables: Set<TableName>) { running = tables }

    /// - Parameter missing: the slaves that have not taken part to the end. They get another comparison later.
    package mutating func finished(missing: Set<NodeID>, nowMs: Int) {
        for table in exchange(&running, with: []) {
            let rest: Set<NodeID> = slavesByTable[table, default: []].intersection(missing)
            slavesByTable[table] = rest.isEmpty ? nil : rest
        }
        notBeforeMs = Dictionary(uniqueKeysWithValues: missing.map { ($0, nowMs + Self.retryMs) })
    }
}

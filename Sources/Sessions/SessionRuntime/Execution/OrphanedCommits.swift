import MariaDBConnector

/// Holds connections whose commits are still waiting after their clients got an error or disconnected. Each is closed
/// when its commit ends.
final class OrphanedCommits {
    private let budget: PoolBudget
    private var connectionsByID: [ObjectIdentifier: MariaDBConnection] = [:]
    /// The connections that moved from a pool slot to an overflow slot. Overflow slots are limited, so the others keep
    /// their pool slot.
    private var overflowConnectionIDs: Set<ObjectIdentifier> = []

    init(_ budget: PoolBudget) { self.budget = budget }

    func add(_ connection: MariaDBConnection) {
        let id = ObjectIdentifier(connection)
        connectionsByID[id] = connection
        connection.upload.isClientGone = true
        guard budget.acquireOverflowSlot() else { return }
        overflowConnectionIDs.insert(id)
        connection.pool?.releaseSlotWithoutClosing(connection)
    }

    /// Called when a statement ends on any connection, orphaned or not.
    func closeIfOrphaned(_ connection: MariaDBConnection) {
        let id = ObjectIdentifier(connection)
        guard connectionsByID.removeValue(forKey: id) != nil else { return }
        connection.discard()
        if overflowConnectionIDs.remove(id) != nil { budget.releaseOverflowSlot() }
    }
}

import EventLoop
import MariaDBConnector
import NodeCore

/// Holds connections whose commits are still waiting after their clients got an error or disconnected. Each is closed when its commit ends.
final class OrphanedCommits {
    private let pool: ConnectionPool
    private var all: [ObjectIdentifier: MariaDBConnection] = [:]
    /// The connections that moved from a pool slot to an overflow slot. Overflow slots are limited, so the others keep their pool slot.
    private var besides: Set<ObjectIdentifier> = []

    init(_ pool: ConnectionPool) { self.pool = pool }

    func add(_ connection: MariaDBConnection) {
        let id = ObjectIdentifier(connection)
        all[id] = connection
        connection.isOrphaned = true
        guard pool.budget.acquireOverflowSlot() else { return }
        besides.insert(id)
        pool.letGo(connection)
    }

    /// Called when a statement ends on any connection, orphaned or not.
    func ended(_ connection: MariaDBConnection) {
        let id = ObjectIdentifier(connection)
        guard all.removeValue(forKey: id) != nil else { return }
        guard besides.remove(id) != nil else { return pool.discard(connection) }
        connection.close()
        pool.budget.releaseOverflowSlot()
    }
}

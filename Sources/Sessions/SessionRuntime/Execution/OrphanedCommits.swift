import EventLoop
import MariaDBConnector
import NodeCore

/// Connections whose commits wait though nobody waits for them: their clients were told, or are gone. Each ends by itself.
final class OrphanedCommits {
    private let pool: ConnectionPool
    private var all: [ObjectIdentifier: MariaDBConnection] = [:]
    /// Those that others may take the places of: the database has room for some beyond the pool's. Further ones keep their places there.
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

    /// The statement on a connection is through, whoever's it is.
    func ended(_ connection: MariaDBConnection) {
        let id = ObjectIdentifier(connection)
        guard all.removeValue(forKey: id) != nil else { return }
        guard besides.remove(id) != nil else { return pool.discard(connection) }
        connection.close()
        pool.budget.releaseOverflowSlot()
    }
}

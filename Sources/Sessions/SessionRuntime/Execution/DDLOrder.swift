import Synchronization

/// Keeps the DDL statements on one table in the order of their arrival, which the server's queue cannot do for one that steps aside.
final class DDLOrder: Sendable {
    private let entries: Mutex<[(id: ObjectIdentifier, tables: Set<String>)]> = Mutex([])

    func add(_ id: ObjectIdentifier, tables: Set<String>) { entries.withLock { $0.append((id, tables)) } }

    func remove(_ id: ObjectIdentifier) { entries.withLock { $0.removeAll { $0.id == id } } }

    func hasEarlier(than id: ObjectIdentifier) -> Bool {
        entries.withLock { all in
            guard let index = all.firstIndex(where: { $0.id == id }) else { return false }
            return all[..<index].contains { !$0.tables.isDisjoint(with: all[index].tables) }
        }
    }
}

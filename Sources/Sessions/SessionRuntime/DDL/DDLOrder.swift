import Synchronization

/// Keeps the DDL statements on one table in the order of their arrival, which the server's queue cannot do for one that
/// waits outside it.
final class DDLOrder: Sendable {
    private struct Entry {
        let id: ObjectIdentifier
        let tables: Set<String>
        /// Whether the statement is to enter the server's queue as soon as the earlier ones have.
        var isUrgent: Bool = false
    }

    private let entries: Mutex<[Entry]> = Mutex([])

    func add(_ id: ObjectIdentifier, tables: Set<String>) {
        entries.withLock { $0.append(Entry(id: id, tables: tables)) }
    }

    func remove(_ id: ObjectIdentifier) { entries.withLock { $0.removeAll { $0.id == id } } }

    /// Makes the statement urgent, and with it all that it has to follow.
    func hurry(_ id: ObjectIdentifier) {
        entries.withLock { all in
            guard let last = all.firstIndex(where: { $0.id == id }) else { return }
            var tables: Set<String> = all[last].tables
            for index in (0...last).reversed() where !all[index].tables.isDisjoint(with: tables) {
                all[index].isUrgent = true
                tables.formUnion(all[index].tables)
            }
        }
    }

    func isUrgent(_ id: ObjectIdentifier) -> Bool { entries.withLock { $0.contains { $0.id == id && $0.isUrgent } } }

    func hasEarlier(than id: ObjectIdentifier) -> Bool {
        entries.withLock { all in
            guard let index = all.firstIndex(where: { $0.id == id }) else { return false }
            return all[..<index].contains { !$0.tables.isDisjoint(with: all[index].tables) }
        }
    }
}

import EventLoop

/// A pool's idle connections, in the order in which they were released.
struct IdleConnections {
    private struct Entry {
        let connection: MariaDBConnection
        let idleSinceMs: Int
    }

    private var entries: [Entry] = []

    mutating func add(_ connection: MariaDBConnection) {
        entries.append(Entry(connection: connection, idleSinceMs: EventLoop.nowMs()))
    }

    mutating func remove(_ connection: MariaDBConnection) { entries.removeAll { $0.connection === connection } }

    mutating func extractOldest() -> MariaDBConnection? { entries.isEmpty ? nil : entries.removeFirst().connection }

    /// The most recently released connection is used first, so that the others expire.
    mutating func extractNewest(of account: DatabaseAccount) -> MariaDBConnection? {
        entries.lastIndex { $0.connection.target.account == account }.map { entries.remove(at: $0).connection }
    }

    mutating func extractAll(where isGoing: (MariaDBConnection, _ sinceMs: Int) -> Bool) -> [MariaDBConnection] {
        let going = entries.filter { isGoing($0.connection, $0.idleSinceMs) }
        guard !going.isEmpty else { return [] }
        entries.removeAll { isGoing($0.connection, $0.idleSinceMs) }
        return going.map(\.connection)
    }
}

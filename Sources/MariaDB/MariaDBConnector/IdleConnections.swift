import EventLoop

/// A pool's connections that nobody uses, in the order in which they were given back.
struct IdleConnections {
    private struct Entry {
        let connection: MariaDBConnection
        let sinceMs: Int
    }

    private var entries: [Entry] = []

    var isEmpty: Bool { entries.isEmpty }
    var count: Int { entries.count }

    func has(_ account: DatabaseAccount, in database: [UInt8], sinceMs: Int) -> Bool {
        entries.contains { $0.sinceMs > sinceMs && $0.connection.target.account == account && $0.connection.database == database }
    }

    mutating func add(_ connection: MariaDBConnection) { entries.append(Entry(connection: connection, sinceMs: EventLoop.nowMs())) }

    mutating func remove(_ connection: MariaDBConnection) { entries.removeAll { $0.connection === connection } }

    mutating func takeOldest() -> MariaDBConnection? { entries.isEmpty ? nil : entries.removeFirst().connection }

    /// One of `account`: that of number `preferred`, else one that is in `database`, else one that can go there. The most recent first: the others grow old and
    /// are closed.
    /// - Parameter sparing: not one that is reserved, unless it is the preferred one.
    mutating func take(_ account: DatabaseAccount, _ database: [UInt8]?, _ preferred: UInt?, sparing: Bool) -> MariaDBConnection? {
        let index =
            // A session that runs statements under two accounts prefers none of the other account's.
            entries.lastIndex {
                $0.connection.connectionID == preferred && $0.connection.target.account == account
                    && (database != nil || $0.connection.database == nil)
            }
            ?? entries.lastIndex {
                $0.connection.target.account == account && $0.connection.database == database && !(sparing && $0.connection.isReserved)
            }
            ?? entries.lastIndex {
                $0.connection.target.account == account && (database != nil || $0.connection.database == nil)
                    && !(sparing && $0.connection.isReserved)
            }
        return index.map { entries.remove(at: $0).connection }
    }

    /// Whoever used them last is gone: what is left in them is nobody's.
    func leave(by session: UInt64) {
        for entry in entries where entry.connection.lastUser == session { (entry.connection.isReserved, entry.connection.lastUser) = (false, 0) }
    }

    mutating func takeAll(where isGoing: (MariaDBConnection, _ sinceMs: Int) -> Bool) -> [MariaDBConnection] {
        let going = entries.filter { isGoing($0.connection, $0.sinceMs) }
        guard !going.isEmpty else { return [] }
        entries.removeAll { isGoing($0.connection, $0.sinceMs) }
        return going.map(\.connection)
    }
}

import EventLoop

/// A pool's idle connections, in the order in which they were released.
struct IdleConnections {
    private struct Entry {
        let connection: MariaDBConnection
        let idleSinceMs: Int
    }

    private var entries: [Entry] = []

    var isEmpty: Bool { entries.isEmpty }
    var count: Int { entries.count }

    func hasRecentlyUsed(_ account: DatabaseAccount, in database: [UInt8], sinceMs: Int) -> Bool {
        entries.contains { $0.idleSinceMs > sinceMs && $0.connection.target.account == account && $0.connection.session.database == database }
    }

    mutating func add(_ connection: MariaDBConnection) { entries.append(Entry(connection: connection, idleSinceMs: EventLoop.nowMs())) }

    mutating func remove(_ connection: MariaDBConnection) { entries.removeAll { $0.connection === connection } }

    mutating func extractOldest() -> MariaDBConnection? { entries.isEmpty ? nil : entries.removeFirst().connection }

    /// Removes and returns a connection of `account`: the one with ID `preferred`, else one in `database`, else one that can switch to it.
    /// Among equal matches, the most recently used connection is chosen, so that the others expire.
    /// - Parameter sparing: skips reserved connections, except the preferred one.
    mutating func extractBestMatch(_ account: DatabaseAccount, _ database: [UInt8]?, _ preferred: UInt?, sparing: Bool) -> MariaDBConnection? {
        let index =
            // A session can run statements under two accounts, so its preferred connection may belong to the other account.
            entries.lastIndex {
                $0.connection.connectionID == preferred && $0.connection.target.account == account
                    && (database != nil || $0.connection.session.database == nil)
            }
            ?? entries.lastIndex {
                $0.connection.target.account == account && $0.connection.session.database == database
                    && !(sparing && $0.connection.residue.isReserved)
            }
            ?? entries.lastIndex {
                $0.connection.target.account == account && (database != nil || $0.connection.session.database == nil)
                    && !(sparing && $0.connection.residue.isReserved)
            }
        return index.map { entries.remove(at: $0).connection }
    }

    /// Clears the reservation and the last user of the connections that `session` used last, because that session has ended.
    func clearReservations(by session: UInt64) {
        for entry in entries where entry.connection.residue.lastSessionID == session {
            entry.connection.residue.isReserved = false
            entry.connection.residue.lastSessionID = 0
        }
    }

    mutating func extractAll(where isGoing: (MariaDBConnection, _ sinceMs: Int) -> Bool) -> [MariaDBConnection] {
        let going = entries.filter { isGoing($0.connection, $0.idleSinceMs) }
        guard !going.isEmpty else { return [] }
        entries.removeAll { isGoing($0.connection, $0.idleSinceMs) }
        return going.map(\.connection)
    }
}

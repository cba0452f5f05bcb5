/// The reason that the pool could not provide a connection.
package enum PoolError: Error, Sendable {
    /// The database is unreachable. The value is the last error, if known.
    case databaseDown(DatabaseError?)
    /// The database refused this account.
    case refused(DatabaseError)
    /// All connections stayed in use until the wait timed out.
    case exhausted(connectionsMax: Int)
    /// The account has used up its share. The remaining connections are reserved for other accounts.
    case accountFull(connections: Int, of: Int)
    /// A KILL has ended the wait for a connection that was being opened.
    case interrupted
    case closed
}

/// The limits and timeouts of a pool.
package struct PoolLimits: Sendable {
    package var connectionsMax: Int
    package var idleTimeoutMs: Int
    package var waitersMax: Int
    /// The longest time that a caller waits for a connection.
    package var waitTimeoutMs: Int

    package init(connectionsMax: Int, idleMs: Int, waitersMax: Int = 100_000, waitMs: Int = 10_000) {
        self.connectionsMax = connectionsMax
        self.idleTimeoutMs = idleMs
        self.waitersMax = waitersMax
        self.waitTimeoutMs = waitMs
    }
}

/// Identifies a caller that is waiting for a connection.
package struct PoolTicket: Hashable, Sendable {
    let number: UInt64
}

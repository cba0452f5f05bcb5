/// A node's current replication role.
package enum Role: String, Sendable, CaseIterable {
    /// Accepts writes and streams its binlog to the slaves.
    case master
    /// Applies the master's binlog, serves reads and forwards writes.
    case slave
}

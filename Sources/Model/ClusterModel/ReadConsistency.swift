/// The consistency level of a connection's reads.
package enum ReadConsistency: String, CaseIterable, Sendable {
    /// Reads see whatever the node has applied.
    case local
    /// Reads see at least everything that this connection has written or read.
    case session
    /// Reads see every write that was acknowledged to any client before the read arrived.
    case linearizable
}

package import AdminAPI
package import ClusterModel

/// One request of a client. Requests are answered in order, and each gets exactly one reply.
package enum Request: Equatable, Sendable {
    /// A statement as it was sent, without the line end. A trailing `;` is kept.
    case sql([UInt8])
    case command(Command)
    /// An invalid request. It gets this error, and the connection stays open.
    case malformed(code: ProtocolErrorCode, message: String)
    /// An error after which the start of the next request is unknown, so the connection is closed.
    case fatal(code: ProtocolErrorCode, message: String)
}

/// A request that begins with a dot.
package enum Command: Equatable, Sendable {
    /// A command about the node or the cluster. All other commands concern the session.
    case admin(AdminCommand)
    case ping
    case role
    case format(ReplyFormat)
    /// Waits until the node has applied the position. Without `milliseconds`, the node's default timeout applies.
    case wait(Position, milliseconds: UInt64?)
    case reset
    case auth(user: [UInt8], password: [UInt8])
    case consistency(ReadConsistency)
    /// Limits the age of the data that reads see. Nil removes the limit.
    case maxStaleness(milliseconds: UInt64?)
    /// Kills a session on any node, or only its statement.
    case kill(UInt32, isQuery: Bool)
    case whoami
    /// Names the transaction that the next statement belongs to.
    case id(TransactionID)
    /// Asks whether the transaction with that ID has committed.
    case outcome(TransactionID)
    case help
    case quit
    /// Turns a connection from another node into a replication link. `.help` does not list this command or those below.
    case link(version: Int)
    /// Switches a connection from another node to the peer protocol.
    case peer(version: Int)
    /// Begins a client session that a slave forwards to the master. Later replies on the connection are binary.
    case forwarded(by: NodeID, version: Int)
    /// Turns a gateway's connection into a link for `GatewayMessage`s.
    case gatewayLink(version: Int)
    /// Begins a client session of the gateway whose link has named this instance. It continues like a forwarded
    /// session.
    case gatewaySession(instance: String, version: Int)
}

/// How the replies of a connection are written.
package enum ReplyFormat: String, CaseIterable, Sendable {
    case tsv
    case json
}

package import ClusterModel
package import StatementGate

/// The facts outside a session that its decisions depend on, at the time of one event.
package struct SessionContext {
    package var node: NodeConditions
    package var connection: LocalConnection
    /// The position that this node's database has applied.
    package var applied: Position
    package var lastRequest: UInt64
    package var nowMs: Int

    package init(node: NodeConditions, connection: LocalConnection, applied: Position, lastRequest: UInt64, nowMs: Int) {
        (self.node, self.connection, self.applied, self.lastRequest, self.nowMs) = (node, connection, applied, lastRequest, nowMs)
    }
}

/// The node's role, availability and limits.
package struct NodeConditions {
    package var role = Role.slave
    /// How often the node has become master or stopped being master.
    package var roleChanges = 0
    package var knowsMaster = false
    package var isStopping = false
    /// Statements wait for a master only if the node has served clients before.
    package var wasReady = false
    /// Whether new writes must wait because a switchover is in progress.
    package var holdsWrites = false
    /// Whether the node can serve reads. If so, the error for a failed write says that reads still work.
    package var servesReads = false
    /// The reason why the local database cannot run statements now.
    package var notReady: ReplyError?
    /// The reason why the node serves no data at all: it is a witness, or it was removed.
    package var dataRefusal: ReplyError?
    /// The reason why a write could not reach a quorum now.
    package var writeRefusal: ReplyError?
    package var defaultAutocommit = true
    /// How long a statement waits for a master (`failover.clientWaitMs`).
    package var clientWaitMs = 0
    /// How long a read waits for the local database to catch up (`session.readYourWritesMs`).
    package var readWaitMs = 0

    package init() {}
}

/// The session's connection to the local database.
package struct LocalConnection {
    package enum Status { case unpinned, pinned, pinnedButClosed }

    package var status = Status.unpinned
    /// Whether a second, privileged connection holds server-wide locks for the session.
    package var holdsServerLocks = false
    /// With `sql_auto_is_null` on, any query may ask for the last inserted row.
    package var findsLastInsertedRow = false
    package var hasTransactionID = false
    package var mode = LexicalMode.standard

    package init() {}
}

package import ClusterModel
package import StatementGate

/// The facts outside a session that its decisions depend on, at the time of one event.
package struct SessionContext {
    package var node: NodeConditions
    /// Whether the statement belongs to a request for whose end a switchover waits.
    package var delaysSwitchover: Bool = false
    package var connection: LocalConnection
    /// The position that this node's database has applied.
    package var appliedPosition: Position
    package var lastRequestNumber: UInt64
    package var nowMs: Int
    /// The last write that any session of this slave has had acknowledged.
    package var acknowledgedPosition = Position.start
    /// The last commit that this master has released to its database and its slaves.
    package var releasedPosition = Position.start

    package var unixTimeMs: UInt64 = 0
    /// Whether a new master still runs only replays.
    package var isInGracePeriod: Bool = false
    /// Whether this master may have a successor, so that it must confirm its leadership before a read.
    package var lacksLease: Bool = false
    /// Whether flow control limits the rate of write transactions.
    package var isThrottling = false
    package var mayHaveTemporaryIndex = false
    /// Whether the session's last reply was an error or had warnings.
    package var hadConditions: Bool = false
    /// Whether the current statement has returned a result set.
    package var hasResultSet: Bool = false

    package init(node: NodeConditions, connection: LocalConnection, applied: Position, lastRequest: UInt64, nowMs: Int)
    {
        self.node = node
        self.connection = connection
        self.appliedPosition = applied
        self.lastRequestNumber = lastRequest
        self.nowMs = nowMs
    }
}

/// The node's role, availability and limits.
package struct NodeConditions {
    package var role = Role.slave
    /// How often the node has become master or stopped being master.
    package var roleChangeCount = 0
    /// A number that changes whenever the master is lost or replaced.
    package var masterGeneration = 0
    /// Nil unless this node is master.
    package var term: MasterTerm?
    /// These two follow `failover.replay`.
    package var replaysTransactions = false, replaysAutocommitWrites = false
    package var knowsMaster = false
    /// A gateway has the role of a slave, but no database.
    package var isGateway: Bool = false
    package var isStopping = false
    /// Statements wait for a master only if the node has served clients before.
    package var hasEverBeenReady = false
    /// Whether new writes must wait because a switchover is in progress.
    package var delaysNewWrites = false
    /// Whether the node can serve reads. If so, the error for a failed write says that reads still work.
    package var servesReads = false
    /// The reason why the local database cannot run statements now.
    package var notReadyError: ReplyError?
    /// The reason why the node serves no data at all: it is a witness, or it was removed.
    package var dataRefusal: ReplyError?
    /// The reason why a write could not reach a quorum now.
    package var writeRefusal: ReplyError?
    package var defaultAutocommit = true
    package var isSerializableByDefault: Bool = false
    /// This follows `session.saveRoundTrips`.
    package var savesRoundTrips: Bool = false
    /// This follows `session.directPath`.
    package var allowsStandingDecisions: Bool = false
    /// How long a statement waits for a master (`failover.clientWaitMs`).
    package var masterWaitMs = 0
    /// How long a read waits for the local database to catch up (`session.readYourWritesMs`).
    package var readYourWritesWaitMs = 0

    package init() {}
}

/// The session's connection to the local database.
package struct LocalConnection {
    package enum Status { case unpinned, pinned, pinnedButClosed }

    /// A connection is pinned while it has state that `PinReasons` lists. The session may also own one that has none.
    package var status = Status.unpinned
    package var exists: Bool = false
    /// Whether a second, privileged connection holds server-wide locks for the session.
    package var holdsServerLocks = false
    /// With `sql_auto_is_null` on, any query may ask for the last inserted row.
    package var isSQLAutoIsNullOn = false
    package var hasTransactionID = false
    package var lexicalMode = LexicalMode.standard

    package init() {}
}

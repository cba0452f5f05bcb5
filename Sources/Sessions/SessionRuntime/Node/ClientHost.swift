package import ClusterModel
package import ConsistencyCheck
package import EventLoop
package import MariaDBConnector
package import TextProtocol

/// Has the database say who a client is, and what its account may do now: each time by a login of that account's own.
@LoopActor package protocol ClientLogins: AnyObject, Sendable {
    typealias Done = @LoopActor (Result<DatabaseError?, PoolError>) -> Void

    /// Proves an account; `hasFailed`: this connection tried a wrong password before. `done` hears why it may not log in.
    func logIn(_ session: UInt64, as account: DatabaseAccount, from host: PeerHost, hasFailed: Bool, done: @escaping Done)
    /// A client is about to log in by itself: `mayBegin` hears when its address may try. `tried` is to follow.
    func admit(_ session: UInt64, from host: PeerHost, hasFailed: Bool, mayBegin: @escaping @LoopActor () -> Void)
    /// What came of that; `done` hears when sessions may go by the account's rights.
    func tried(from host: PeerHost, isWrong: Bool, done: @escaping @LoopActor () -> Void)
    /// In the place of `tried`: a client of that address was let in without asking the database.
    func knew(_ host: PeerHost)
    /// The client is gone.
    func leave(_ session: UInt64)
    /// Runs a small statement as that account, or the one that clients share. `done` hears what the server said against it.
    func ask(_ question: String, as account: DatabaseAccount?, done: @escaping Done)
}

/// What clients' sessions ask of their node. It is on a loop of its own, so each answer comes later: see `ClientService.ask`.
@LoopActor package protocol ClientHost: AnyObject, Sendable {
    typealias Done = @LoopActor @Sendable (Result<[ReplyField], ReplyError>) -> Void
    typealias Rows = @LoopActor @Sendable ([[String?]]) -> Void

    /// Has all loops told what the node is now, where that has changed.
    func tellClients()
    /// Why clients' statements can't run now; nil when they can.
    var notReady: ReplyError? { get }

    /// A client set variables of the server: sessions that begin from now on have them, once `done` is told.
    func renewDefaults(_ done: @escaping @LoopActor @Sendable (Bool) -> Void)

    // Reads

    /// Up to where a linearizable read must see that comes now.
    func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void)
    /// Whether the log has, for sure, another transaction where that one was.
    func hasTakenBack(_ position: Position) -> Bool
    /// How old what is applied here may be, in milliseconds; nil: not known.
    var stalenessMs: Int? { get }

    // Who a client is, and what it may do

    var logins: any ClientLogins { get }

    func perform(_ kill: SessionKill, done: @escaping @LoopActor @Sendable (SessionKill.Outcome) -> Void)

    // What operators ask of it

    func nodes() -> [NodeStatus]
    func statusRows() -> [[String?]]
    func remove(_ id: NodeID, _ done: @escaping Done)
    func rebuild() throws(ReplyError) -> [ReplyField]
    func promote(force: Bool, done: @escaping Done)
    func switchOver(to id: NodeID?, done: @escaping Done)
    /// Ends the node, as an operator wants it.
    func shutDown()
    func restart() -> Result<[ReplyField], ReplyError>
    func reloadSettings() -> Result<[ReplyField], ReplyError>
    /// Of automatic failover, on all nodes.
    func pause(_ isPaused: Bool, done: @escaping Done)
    /// Of all nodes.
    func digests(_ done: @escaping Rows)
    func sessions(_ done: @escaping Rows)
    /// Begins to compare for that session; `done` hears that another one is under way, or what came of it.
    func verify(_ scope: VerifyScope, for session: UInt64, done: @escaping @LoopActor @Sendable (Result<VerifyOutcome, ReplyError>) -> Void)
    func cancelVerify(for session: UInt64)
}

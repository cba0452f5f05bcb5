package import AdminService
package import Authentication
package import ClusterModel
package import EventLoop
import LocalDatabase
import MariaDBConnector
package import NodeConfig
package import NodeCore
package import NodeLogging
package import PeerProtocol
import SessionMachine
import StatementGate

/// The requests that sessions make of their node. The delegate runs on the node's loop, so sessions use `SessionEnvironment.callDelegate`.
@LoopActor package protocol SessionDelegate: AnyObject, Sendable {
    /// Sends the node's facts to all client loops, if they have changed.
    func publishFacts()
    /// The reason why clients' statements cannot run now, or nil if they can.
    var notReady: ReplyError? { get }
    /// Reads the server's global variables again after a client changed them, for the sessions that begin afterwards.
    func reloadDefaults(_ done: @escaping @LoopActor @Sendable (Bool) -> Void)
    /// Finds the position that a linearizable read must see if it arrives now.
    func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void)
    /// Whether the log certainly has another transaction at that position, because a failover rolled the original back.
    func wasRolledBack(_ position: Position) -> Bool
    /// The greatest possible age of the locally applied data, or nil if it is unknown.
    var stalenessMs: Int? { get }
    /// Kills a session on any node.
    func perform(_ kill: SessionKill, done: @escaping @LoopActor @Sendable (SessionKill.Outcome) -> Void)
}

/// The services on the node's loop that client loops call.
package struct NodeServices: Sendable {
    let delegate: any SessionDelegate
    let logins: any LoginService
    let admin: any AdminHandler
}

/// The resources that all sessions of one loop share: database connections, caches, and the view of the node.
package final class SessionEnvironment {
    package let loop: EventLoop
    package let log: NodeLog
    package let common: SharedClientState
    package let authenticator: Authenticator
    package let admin: AdminGateway
    let pool: ConnectionPool
    let lanes: StatementLanes
    /// A connection of the node's administrator account, for queries alongside clients' statements.
    let lookups: ControlConnection
    let orphanedCommits: OrphanedCommits
    let meter: LoopMeter
    var kinds = FastReadTracker()
    var texts = ClassificationCache()
    private(set) var database: ClientDatabase?
    /// The account shared by clients without their own. It keeps its last value while the database has no target.
    private(set) var clientAccount: DatabaseAccount?
    private(set) var defaults = SessionDefaults()
    // These two are derived from the session defaults and the node's facts, and cached because every statement needs them.
    private(set) var lexicalMode = LexicalMode.standard
    private(set) var conditions = NodeConditions()
    private let view: NodeView
    private let delegate: any SessionDelegate

    init(_ loop: EventLoop, _ common: SharedClientState, _ services: NodeServices, _ facts: NodeFacts, log: NodeLog, meter: LoopMeter = LoopMeter()) {
        (self.loop, self.common, self.log, self.meter, delegate) = (loop, common, log, meter, services.delegate)
        view = NodeView(loop, facts) { services.delegate.publishFacts() }
        pool = ConnectionPool(loop, limits: Self.poolLimits(facts.settings), budget: common.pool, rights: common.rights)
        lanes = StatementLanes(loop, pool)
        pool.retired = { [weak lanes] in lanes?.retire() }
        lookups = ControlConnection(loop)
        orphanedCommits = OrphanedCommits(pool)
        authenticator = Authenticator(view, common.slots, services.logins, pool: pool, lookups: lookups, rights: common.rights)
        admin = AdminGateway(view, services.admin, log: log)
        update(facts)
    }

    private static func poolLimits(_ settings: NodeSettings) -> PoolLimits {
        PoolLimits(connectionsMax: settings.pool.connectionsMax, idleMs: settings.pool.idleMs)
    }

    // MARK: The node

    package var node: NodeFacts { _read { yield view.facts } }
    package var settings: NodeSettings { _read { yield view.facts.settings } }
    var role: Role { conditions.role }
    var applied: AppliedPosition { common.applied }
    var outcomes: OutcomeRegistry { common.outcomes }
    /// A commit that waits for a quorum must not be killed, because the database would then complete it without the quorum.
    var commitsWait: Bool { applied.limit != nil }

    package func update(_ facts: NodeFacts) {
        if facts.settings != settings { pool.limits = Self.poolLimits(facts.settings) }
        view.facts = facts
        (conditions.role, conditions.roleChanges, conditions.knowsMaster) = (facts.role, facts.roleChanges, facts.masterAddress != nil)
        (conditions.isStopping, conditions.wasReady, conditions.holdsWrites) = (facts.isStopping, facts.wasReady, facts.holdsWrites)
        (conditions.notReady, conditions.dataRefusal, conditions.writeRefusal) = (facts.notReady, facts.dataRefusal, facts.writeRefusal)
        (conditions.clientWaitMs, conditions.readWaitMs) = (facts.settings.failover.clientWaitMs, facts.settings.session.readYourWritesMs)
        conditions.servesReads = facts.servesReads
    }

    /// Runs `request` on the node's loop, and `done` on this one.
    func ask<Value: Sendable>(
        _ request: @escaping @LoopActor @Sendable (any SessionDelegate, @escaping NodeView.Reply<Value>) -> Void, done: @escaping (Value) -> Void
    ) {
        view.ask({ [delegate] in request(delegate, $0) }, done: done)
    }

    /// Records that a client's statement committed on this node, so that any read that follows its reply sees it.
    func committed(_ gtid: GTID) {
        if role == .master { applied.committed(Position(gtid), term: node.appliedTerm, nowMs: EventLoop.nowMs()) }
    }

    package func reportShortage(of kind: ResourceShortages.Kind) { if common.reportShortage(of: kind) { log.warning(kind.event) } }

    // MARK: The database

    /// Opens new connections to this database from now on. Pinned connections stay as they are.
    func use(_ new: ClientDatabase) {
        (database, defaults) = (new, new.defaults)
        clientAccount = new.target?.account ?? clientAccount
        (lexicalMode, conditions.defaultAutocommit) = (defaults.lexicalMode, defaults.autocommit)
        lanes.retire()
        pool.use(new.target, administrator: new.administrator)
    }

    /// Stops opening connections for clients' statements.
    func closeDatabase() {
        lanes.retire()
        pool.use(nil, administrator: nil)
    }

    func end() {
        lanes.retire()
        pool.close()
        lookups.use(nil)
    }

    // MARK: Values for drivers

    /// The ID by which drivers know a session. It is unique in the cluster, and larger than the database's own connection IDs.
    package func connectionID(session number: UInt64) -> UInt32 { SessionKill.connectionID(node: node.id, session: number) }

    /// A 10.x version gets the prefix `5.5.5-`, because clients older than MariaDB 11 read only the first number and must not find 10 there.
    package var serverVersion: String {
        let version = node.databaseVersion.first?.isNumber ?? false ? node.databaseVersion : "10.11.0-MariaDB"
        return version.hasPrefix("10.") ? "5.5.5-\(version)" : version
    }

    package var greeting: (collation: UInt8, status: ServerStatus) { (defaults.collation, defaults.status) }

    // MARK: Limits

    /// The largest request of a driver. The database applies its own `max_allowed_packet` if that is lower.
    package var packetBytesMax: Int { max(settings.limits.lineBytes, defaults.packetBytes, 64 << 20) }
    /// The largest request that a slave forwards: a driver's largest, plus room for the forwarding protocol's header.
    var forwardedBytesMax: Int { packetBytesMax + 4096 }
    /// The memory for the requests of all clients. One request of the largest size always fits.
    var requestMemoryBytes: Int {
        max(settings.limits.allRequestBytes, settings.limits.lineBytes, defaults.packetBytes > 64 << 20 ? forwardedBytesMax : 0)
    }
    /// The number of further request bytes that one client may buffer now.
    package var requestRoomBytes: Int { max(0, requestMemoryBytes - common.requestBytes) + RequestPipeline.uncountedBytes }
}

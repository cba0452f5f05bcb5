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
import SchemaCatalog
import SessionMachine
package import StatementGate

/// The process in which sessions run: a node or a gateway.
@LoopActor package protocol SessionHost: AnyObject, Sendable {
    /// Sends the process's facts to all client loops, if they have changed.
    func publishFacts()
    /// Nil on a gateway, whose sessions have every statement answered by the master.
    var sessionDelegate: (any SessionDelegate)? { get }
}

/// The requests that sessions make of a node with a database. The delegate runs on the node's loop, so sessions use
/// `SessionEnvironment.callDelegate`.
@LoopActor package protocol SessionDelegate: AnyObject, Sendable {
    /// The reason why clients' statements cannot run now, or nil if they can.
    var notReady: ReplyError? { get }
    /// Keeps the node from overwriting the global variables that the connection's next statement may assign.
    func announceGlobals(_ names: [String], on connectionID: UInt, _ done: @escaping @LoopActor () -> Void)
    /// Ends an announcement that `serverStateChanged` has not ended, and undoes the statement's assignments.
    func abandonGlobals(on connectionID: UInt)
    /// Replicates the global variables and the events that a client has changed, and reloads the defaults of sessions.
    func serverStateChanged(
        _ assignments: [GlobalAssignment],
        on connectionID: UInt,
        by author: String,
        _ done: @escaping @LoopActor @Sendable (ReplyError?) -> Void
    )
    /// Tells the gateways the `DefinitionsVersion` now, instead of with the next heartbeat.
    func announceDefinitions()
    /// Finds the position that a linearizable read must see if it arrives now.
    func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void)
    /// Whether the log certainly has another transaction at that position, because a failover rolled the original back.
    func wasRolledBack(_ position: Position) -> Bool
    /// The greatest possible age of the locally applied data, or nil if it is unknown.
    var stalenessMs: Int? { get }
    /// Makes the local binlog complete from now on, because a client reads it or asks about it.
    func prepareBinlog(_ done: @escaping @LoopActor @Sendable (ReplyError?) -> Void)
    /// Returns the committed events after `position` that one of the node's own files has, or nil if none does.
    func retainedEvents(after position: Position) -> RetainedEvents?
    /// Returns the last log entry of a master that has a successor.
    func lastPosition(writtenBy serverID: UInt32) -> Position?
    /// Kills a session on any node.
    func perform(_ kill: SessionKill, done: @escaping @LoopActor @Sendable (SessionKill.Outcome) -> Void)
    /// Collects the rows of the process list from all nodes.
    func listProcesses(_ done: @escaping @LoopActor @Sendable ([[String?]]) -> Void)
}

/// A part of the log that the database's binlog does not have.
package struct RetainedEvents: Sendable {
    package let end: Position
    /// Returns the next complete events, or none at the end. It blocks, and must not be called concurrently.
    package let read: @Sendable () throws -> [UInt8]

    package init(end: Position, read: @escaping @Sendable () throws -> [UInt8]) {
        self.end = end
        self.read = read
    }
}

/// The services on the process's main loop that client loops call.
package struct HostServices: Sendable {
    let host: any SessionHost
    let delegate: (any SessionDelegate)?
    let logins: any LoginService
    let admin: any AdminHandler
}

/// The resources that all sessions of one loop share: database connections, caches, and the view of the node.
package final class SessionEnvironment {
    package let loop: EventLoop
    package let log: NodeLog
    package let sharedState: SharedClientState
    package let authenticator: Authenticator
    package let admin: AdminGateway
    let pool: ConnectionPool
    /// The connections of the node's own accounts. A session that needs one keeps its own meanwhile, so they have their
    /// own limit.
    let privilegedPool: ConnectionPool
    /// The client numbers of the sessions that own a connection of `pool`.
    var connectionOwners: Set<UInt64> = []
    /// Called between two requests of a session that owns a connection. It is set while another session waits for one.
    var onConnectionUnused: ((_ clientNumber: UInt64) -> Void)?
    /// A number that changes whenever the open connections no longer suit the node's role.
    private(set) var databaseGeneration: Int = 0
    /// A number that changes whenever a new connection may inherit other global values.
    private(set) var globalsGeneration: UInt64 = 0
    /// A connection of the node's administrator account, for queries alongside clients' statements.
    let administratorConnection: ControlConnection
    let replayReadings: SharedReadings
    let orphanedCommits: OrphanedCommits
    /// The loop time at which the current switchover began, if there is one.
    private(set) var switchoverBeganAtMs: Int?
    let meter: LoopMeter
    private(set) lazy var masterConnections: MasterConnections = MasterConnections(self)
    var reachCache: ReachCache = ReachCache()
    var insertShapes: InsertShapes = InsertShapes()
    var classificationCache = ClassificationCache()
    private(set) var database: ClientDatabase?
    /// The account shared by clients without their own. It keeps its last value while the database is down.
    private(set) var clientAccount: DatabaseAccount?
    private(set) var defaults = SessionDefaults()
    // These two are derived from the session defaults and the node's facts, and cached because every statement needs
    // them.
    private(set) var lexicalMode = LexicalMode.standard
    private(set) var conditions = NodeConditions()
    /// The last term in which this node has been master.
    private(set) var lastTerm: MasterTerm?
    /// Each session has at most one statement here.
    private var graceWaiters: [() -> Void] = []
    private let nodeView: NodeView
    private let delegate: (any SessionDelegate)?

    init(
        _ loop: EventLoop,
        _ common: SharedClientState,
        _ services: HostServices,
        _ facts: NodeFacts,
        log: NodeLog,
        meter: LoopMeter = LoopMeter()
    ) {
        self.loop = loop
        self.sharedState = common
        self.log = log
        self.meter = meter
        delegate = services.delegate
        nodeView = NodeView(loop, facts) { services.host.publishFacts() }
        pool = ConnectionPool(
            loop,
            limits: Self.poolLimits(facts.settings),
            budget: common.poolBudget,
            rights: common.privilegeGeneration
        )
        privilegedPool = ConnectionPool(
            loop,
            limits: PoolLimits(connectionsMax: common.privilegedPoolBudget.connectionsMax, idleMs: 1000),
            budget: common.privilegedPoolBudget,
            rights: common.privilegeGeneration
        )
        administratorConnection = ControlConnection(loop)
        replayReadings = SharedReadings(loop, administratorConnection) { common.gracePeriod.replaysAdvanced(by: 0) }
        orphanedCommits = OrphanedCommits(common.poolBudget)
        authenticator = Authenticator(
            nodeView,
            common.slots,
            services.logins,
            pool: pool,
            lookups: administratorConnection,
            rights: common.privilegeGeneration
        )
        admin = AdminGateway(nodeView, services.admin, log: log)
        update(facts)
    }

    /// The pool closes an idle connection before the server would, because a statement could otherwise meet it as it
    /// closes.
    private static func poolLimits(_ settings: NodeSettings, _ defaults: SessionDefaults = SessionDefaults())
        -> PoolLimits
    {
        let serverMs: Int = min(defaults.waitTimeoutMs ?? .max, defaults.interactiveTimeoutMs ?? .max)
        return PoolLimits(
            connectionsMax: settings.pool.connectionsMax,
            idleMs: min(settings.pool.idleTimeoutMs, serverMs / 2)
        )
    }

    // MARK: The node

    package var node: NodeFacts { _read { yield nodeView.facts } }
    package var settings: NodeSettings { _read { yield nodeView.facts.settings } }
    // Another module would copy all facts or settings to read one of these.
    package var isGateway: Bool { conditions.isGateway }
    package var hasGatewaySlot: Bool { node.gateway?.slot != nil }
    package var isStopping: Bool { conditions.isStopping }
    package var hasAccounts: Bool { settings.authentication == .accounts }
    package var outputBufferBytes: Int { settings.limits.outputBufferBytes }
    package var masterWaitMs: Int { conditions.masterWaitMs }
    var role: Role { conditions.role }
    var appliedPosition: AppliedPosition { sharedState.appliedPosition }
    var outcomes: OutcomeRegistry { sharedState.outcomes }
    /// Whether the database is down, or may stop at any moment because this master is handing over.
    var isLosingDatabase: Bool { conditions.delaysNewWrites || conditions.notReadyError != nil || !node.isDatabaseUp }
    /// Whether this node is a master that may have a successor.
    var lacksLease: Bool { role == .master && !sharedState.leaderLease.isValid(nowMs: EventLoop.nowMs()) }
    /// A commit that waits for a quorum must not be killed, because the database would then complete it without the
    /// quorum.
    var commitsWaitForQuorum: Bool { appliedPosition.quorumLimit != nil }

    package func update(_ facts: NodeFacts) {
        if facts.settings != settings { pool.limits = Self.poolLimits(facts.settings, defaults) }
        let replay = facts.settings.failover.replay
        conditions.replaysTransactions = replay != .off
        conditions.replaysAutocommitWrites = replay == .all
        conditions.savesRoundTrips = facts.settings.session.savesRoundTrips
        conditions.allowsStandingDecisions = facts.settings.session.usesDirectPath
        if (facts.masterAddress, facts.epoch, facts.roleChangeCount) != (
            node.masterAddress, node.epoch, node.roleChangeCount
        ) {
            conditions.masterGeneration += 1
        }

        nodeView.facts = facts
        defer { switchoverBeganAtMs = conditions.delaysNewWrites ? switchoverBeganAtMs ?? EventLoop.nowMs() : nil }
        conditions.role = facts.statementRole
        conditions.roleChangeCount = facts.roleChangeCount
        conditions.term = facts.term
        lastTerm = facts.term ?? lastTerm
        conditions.isGateway = facts.gateway != nil
        conditions.knowsMaster = facts.masterAddress != nil
        conditions.isStopping = facts.isStopping
        conditions.hasEverBeenReady = facts.hasServedClients
        conditions.delaysNewWrites = facts.delaysWrites
        conditions.notReadyError = facts.notReadyError
        conditions.dataRefusal = facts.dataRefusal
        conditions.writeRefusal = facts.writeRefusal
        conditions.masterWaitMs = facts.settings.failover.clientWaitForMasterMs
        conditions.readYourWritesWaitMs = facts.settings.session.readYourWritesTimeoutMs
        conditions.servesReads = facts.servesReads
    }

    /// Call this only while the grace period is open.
    func afterGracePeriod(_ done: @escaping () -> Void) { graceWaiters.append(done) }

    package func gracePeriodEnded() { for done in exchange(&graceWaiters, with: []) { done() } }

    /// Runs `request` on the node's loop, and `done` on this one. Only a session that uses the local database may call
    /// this.
    func callDelegate<Value: Sendable>(
        _ request: @escaping @LoopActor @Sendable (any SessionDelegate, @escaping NodeView.Reply<Value>) -> Void,
        done: @escaping (Value) -> Void
    ) {
        guard let delegate else { return assertionFailure("a gateway has no database to ask") }
        nodeView.callOnNodeLoop({ request(delegate, $0) }, done: done)
    }

    /// Records that a client's statement committed on this node, so that any read that follows its reply sees it.
    func recordCommit(_ gtid: GTID) {
        if role == .master {
            appliedPosition.recordCommit(Position(gtid), term: node.appliedTerm, nowMs: EventLoop.nowMs())
        }
    }

    package func reportShortage(of kind: ResourceShortages.Kind) {
        if sharedState.reportShortage(of: kind) { log.warning(kind.logMessage) }
    }

    // MARK: The database

    /// Opens new connections to this database from now on. Sessions keep theirs, unless the server or its role is
    /// another.
    func use(_ new: ClientDatabase) {
        // The first setup statement has the defaults, and the others depend on the role.
        if new.target?.endpoint != database?.target?.endpoint
            || new.target?.setupStatements.dropFirst() != database?.target?.setupStatements.dropFirst()
        {
            databaseGeneration += 1
        }
        globalsGeneration += 1
        database = new
        defaults = new.defaults
        pool.limits = Self.poolLimits(settings, defaults)
        clientAccount = new.target?.account ?? clientAccount
        lexicalMode = defaults.lexicalMode
        conditions.defaultAutocommit = defaults.autocommit
        conditions.isSerializableByDefault = defaults.isSerializable
        for pool in [pool, privilegedPool] { pool.use(new.target, administrator: new.administratorAccount) }
    }

    /// Finds out whether a connection has broken because the whole database is going away. The node learns of an exit
    /// only later.
    func checkWhetherDatabaseIsLost(_ done: @escaping (Bool) -> Void) {
        guard !isLosingDatabase, settings.database.mode == .private else { return done(isLosingDatabase) }
        administratorConnection.query("DO 0") { done((try? $0.get()) == nil) }
    }

    /// Whether the database is known to have no routine, trigger or view that reads a count of its caller.
    var hasNoCountReaders: Bool {
        sharedState.schema.traits.isDisjoint(with: [SchemaTraits(reading: .all), .staleRoutine])
    }

    /// Calls `done` with whether the text reaches an object with the trait, or with nil if that cannot be found out
    /// now.
    func check(
        _ text: @autoclosure () -> Mentions,
        reaches trait: SchemaTraits,
        along path: SchemaIndex.Path = .all,
        done: @escaping (Bool?) -> Void
    ) {
        sharedState.schema.check(text(), reaches: trait, along: path, on: loop, done: done)
    }

    /// Stops opening connections for clients' statements.
    func closeDatabase() {
        databaseGeneration += 1
        for pool in [pool, privilegedPool] { pool.use(nil, administrator: nil) }
    }

    func shutDown() {
        masterConnections.closeIdle()
        for pool in [pool, privilegedPool] { pool.close() }
        administratorConnection.setTarget(nil)
    }

    // MARK: Values for drivers

    /// A 10.x version gets the prefix `5.5.5-`, because clients older than MariaDB 11 read only the first number and
    /// must not find 10 there.
    package var serverVersion: String {
        let version = node.databaseVersion.first?.isNumber ?? false ? node.databaseVersion : "10.11.0-MariaDB"
        return version.hasPrefix("10.") ? "5.5.5-\(version)" : version
    }

    package var handshakeDefaults: (collation: UInt8, status: ServerStatus) {
        (defaults.collationID, defaults.statusFlags)
    }
    package var handshakeCollations: HandshakeCollations { defaults.collations }

    // MARK: Limits

    /// The largest request of a driver. The database applies its own `max_allowed_packet` if that is lower.
    package var packetBytesMax: Int { max(settings.limits.requestBytesMax, defaults.maxAllowedPacketBytes, 64 << 20) }
    /// The largest request that a slave forwards: a driver's largest, plus room for the forwarding protocol's header.
    var forwardedRequestBytesMax: Int { packetBytesMax + 4096 }
    /// The memory for the requests of all clients. One request of the largest size always fits.
    var allRequestBytesMax: Int {
        max(
            settings.limits.totalRequestBytesMax,
            settings.limits.requestBytesMax,
            defaults.maxAllowedPacketBytes > 64 << 20 ? forwardedRequestBytesMax : 0
        )
    }
    /// The number of further request bytes that one client may buffer now.
    package var availableRequestBytes: Int {
        max(0, allRequestBytesMax - sharedState.requestBytes) + RequestPipeline.budgetExemptBytes
    }
}

import ClusterModel
package import EventLoop
package import MariaDBConnector
package import MySQLProtocol
package import NodeConfig
import NodeCore
package import NodeLogging
import StatementGate
import TextProtocol

/// Serves clients on one loop: their sessions, and the database connections that these share.
package final class ClientService {
    private static let tickMs = 1000

    package let loop: EventLoop
    package let log: NodeLog
    package let common: ClientsInCommon
    private let host: any ClientHost
    /// Replaced as a whole, between two turns of the loop.
    package private(set) var node: NodeFacts
    private(set) var database: ClientDatabase?
    /// The one that clients share, as it was told last.
    private(set) var clientAccount: DatabaseAccount?
    private(set) var defaults = SessionDefaults()
    /// Each statement is read by it.
    private(set) var lexicalMode = LexicalMode.standard
    let pool: ConnectionPool
    let lanes: StatementLanes
    var kinds = StatementKinds()
    var texts = ClassifiedTexts()
    var knownAccounts = KnownAccounts()
    var recentLogins = RecentLogins()
    let relayedLogins: RelayedLogins
    /// What sessions look up beside their statements, as the node's administrator.
    let lookups: ControlConnection
    let leftCommits: OrphanedCommits
    package private(set) var sessions: [UInt64: ClientSession] = [:]
    /// Connections that have shown nothing yet, and have no client's place.
    package let newcomers: Doorstep
    /// Connections of HTTP, which have none either.
    package let visitors: Doorstep
    let meter: LoopMeter
    var isSparing = false
    private var whenDrained: (() -> Void)?

    package init(
        _ loop: EventLoop, _ common: ClientsInCommon, for host: any ClientHost, _ node: NodeFacts, log: NodeLog, meter: LoopMeter = LoopMeter()
    ) {
        self.meter = meter
        (self.loop, self.common, self.host, self.node, self.log) = (loop, common, host, node, log)
        let settings = node.settings
        pool = ConnectionPool(
            loop, limits: PoolLimits(connectionsMax: settings.pool.connectionsMax, idleMs: settings.pool.idleMs), budget: common.pool,
            rights: common.rights)
        let lanes = StatementLanes(loop, pool)
        self.lanes = lanes
        pool.retired = { [weak lanes] in lanes?.retire() }
        lookups = ControlConnection(loop)
        newcomers = Doorstep(loop, milliseconds: Doorstep.proofMs)
        visitors = Doorstep(loop, milliseconds: Self.loginMs)
        relayedLogins = RelayedLogins(loop)
        leftCommits = OrphanedCommits(pool)
        pool.lacking = { [weak self] in self?.spareConnectionLater() }
        tickLater()
    }

    // MARK: The node

    /// Takes over what the node is now.
    package func take(_ new: NodeFacts) {
        if new.settings != node.settings {
            pool.limits = PoolLimits(connectionsMax: new.settings.pool.connectionsMax, idleMs: new.settings.pool.idleMs)
        }
        node = new
    }

    /// Asks the node, which is on a loop of its own; `done` hears here.
    func ask<Value: Sendable>(
        _ question: @escaping @LoopActor @Sendable (any ClientHost, @escaping @LoopActor @Sendable (Value) -> Void) -> Void,
        done: @escaping (Value) -> Void
    ) {
        let answer = loop.await(done)
        LoopActor.post { [host] in
            question(host) {
                // Whoever has the answer goes by what the node was by then.
                host.tellClients()
                answer.give($0)
            }
        }
    }

    /// Tells the node something that it has no answer to.
    func tell(_ word: @escaping @LoopActor @Sendable (any ClientHost) -> Void) { LoopActor.post { [host] in word(host) } }

    // MARK: The database

    /// Clients' connections are opened like that from now on; those that sessions keep stay as they are.
    package func use(_ new: ClientDatabase) {
        database = new
        if !defaults.isKnown {
            // Drivers that logged in before the database was up were given status flags that have turned out wrong.
            if new.defaults.status != defaults.status {
                for session in Array(sessions.values) where session.local.keepsConnection { session.client?.close() }
            }
        } else if new.defaults.sqlMode != defaults.sqlMode {
            for session in sessions.values { session.local.keep(sqlMode: defaults.sqlMode) }
        }
        clientAccount = new.target?.account ?? clientAccount
        defaults = new.defaults
        lexicalMode = defaults.lexicalMode
        use(new.target, new.administrator)
    }

    /// Clients' statements can't run for now.
    package func close() { use(nil, nil) }

    private func use(_ target: DatabaseTarget?, _ administrator: DatabaseAccount?) {
        lanes.retire()
        pool.use(target, administrator: administrator)
    }

    /// The node's own connections; nil: the database is down.
    package func look(by administrator: DatabaseTarget?) { lookups.use(administrator) }

    // MARK: Sessions

    /// A session without a place among the clients'.
    package func newSession(_ client: any FrontEnd, _ replies: any ReplySink) -> ClientSession {
        ClientSession(self, number: common.nextSession(), client, replies)
    }

    package func serve(_ session: ClientSession) {
        let number = session.number
        sessions[number] = session
        common.enter(session.isAllowed ? nil : stranger(session), ofHost: max(1, settings.limits.connectionsMax / Self.hostsShare))
    }

    /// The master is another one from now on.
    package func masterChanged() {
        // Those that other nodes forward are told at their next statement, which may be on its way: so it can be forwarded elsewhere.
        for session in Array(sessions.values) { session.masterChanged() }
    }

    /// What was forwarded to the master is over.
    package func dropForwarded() { for session in Array(sessions.values) { session.forwarded?.drop() } }

    func ended(_ session: ClientSession) {
        guard sessions.removeValue(forKey: session.number) != nil else { return }
        common.leave(session.number)
        if sessions.isEmpty { drained() }
    }

    /// It turned out to be another node: what it did as a client is over.
    package func forget(_ session: ClientSession) {
        session.leave()
        ended(session)
    }

    // MARK: Time and end

    private func tickLater() {
        let beganNs = EventLoop.now()
        // Held by it: a loop's service lives as long as the process.
        loop.after(milliseconds: Self.tickMs) { [self] in
            meter.add(delayUs: max(0, Int(EventLoop.now() - beganNs) / 1000 - Self.tickMs * 1000))
            sweep()
            lanes.trim()
            tickLater()
        }
    }

    /// Lets running requests finish, within the limit; `done` is called once all clients are gone.
    package func drain(_ done: @escaping () -> Void) {
        whenDrained = done
        for session in Array(sessions.values) { session.drain() }
        if sessions.isEmpty { return drained() }
        loop.after(milliseconds: settings.shutdown.drainMs) { [self] in
            guard !sessions.isEmpty else { return }
            log.warning("requests still running are given up", ["clients": "\(sessions.count)"])
            for session in Array(sessions.values) { session.client?.close() }
        }
    }

    private func drained() {
        let done = whenDrained
        whenDrained = nil
        done?()
    }

    package func end() {
        lanes.retire()
        pool.close()
        lookups.use(nil)
    }
}

/// What sessions ask about most.
extension ClientService {
    package var settings: NodeSettings { node.settings }
    var applied: AppliedPosition { common.applied }
    var outcomes: Outcomes { common.outcomes }
    package var isStopping: Bool { node.isStopping }
    /// The number by which clients of MariaDB's own protocol know their session, another one on each node; the database's own are smaller.
    package func connectionID(of session: ClientSession) -> UInt32 {
        1 << 31 | UInt32(node.id.rawValue & 0xff) << 23 | UInt32(truncatingIfNeeded: session.number) & 0x7f_ffff
    }
    /// What clients are to take this server for: those before MariaDB 11 read no further than the first number, and must not find a 10 there.
    package var serverVersion: String {
        let version = node.databaseVersion.first?.isNumber ?? false ? node.databaseVersion : "10.11.0-MariaDB"
        return version.hasPrefix("10.") ? "5.5.5-\(version)" : version
    }
    /// The collation and the status flags of the greeting.
    package var greeting: (collation: UInt8, status: ServerStatus) { (defaults.collation, defaults.status) }

    /// The largest request of a driver. The database applies its own `max_allowed_packet` if that is lower.
    package var packetBytesMax: Int { max(settings.limits.lineBytes, defaults.packetBytes, 64 << 20) }

    /// The largest request that a slave forwards: a driver's, with its envelope.
    var forwardedBytesMax: Int { packetBytesMax + 4096 }

    /// The memory for the requests of all clients. One request of the largest size always fits.
    var requestMemoryBytes: Int {
        let limits = settings.limits
        return max(limits.allRequestBytes, limits.lineBytes, defaults.packetBytes > 64 << 20 ? forwardedBytesMax : 0)
    }

    var role: Role { node.role }
    var masterWords: String { node.masterWords }
    /// Whether commits wait for other nodes: then a commit under way must not be broken off, since the database would let it through.
    var commitsWait: Bool { applied.limit != nil }

    /// A client's statement committed here: whoever reads after its reply must see that.
    func committed(_ gtid: GTID) {
        if role == .master { applied.committed(Position(gtid), term: node.appliedTerm, nowMs: EventLoop.nowMs()) }
    }

    package func ranOut(of kind: Shortages.Kind) { if common.ranOut(of: kind) { log.warning(kind.event) } }
}

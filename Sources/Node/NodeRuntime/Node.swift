import BinlogFormat
import ClusterModel
import Consensus
import ConsistencyCheck
import Digests
import EventLoop
import MariaDBConnector
import Master
import Monitoring
import NodeConfig
import NodeCore
import NodeLogging
import NodeStorage
import PeerTransport
import Replication
import SessionRuntime
import Slave
import Snapshots
import StatementGate
import SystemIO
import Telemetry
import TextFrontEnd
import TextProtocol

/// One running node: its database, its role, its clients.
@LoopActor final class Node {
    private static let sweepMs = 1000
    static let starting = ReplyError(.notReady, "this node is starting; try again shortly")

    let context: NodeContext
    private let threads: ClientThreads
    private(set) lazy var clients = ClientLoops(context, on: threads, for: self) { [unowned self] in facts }
    /// What sessions have this node verify, by their numbers.
    var verifications: [UInt64: VerifyRun] = [:]
    private(set) lazy var memoryTables = MemoryTables(self)
    private(set) lazy var tableCheck = TableCheck(loop, log: log)
    private(set) lazy var unfitMaster = UnfitMaster(self)
    private(set) lazy var verifier = Verifier(context, for: self)
    private(set) lazy var databaseWatch = DatabaseWatch(self)
    private(set) lazy var snapshots = SnapshotServer(context, for: self)
    private(set) lazy var elections = ElectionDriver(context, for: self, seed: .random(in: .min ... .max))
    private(set) lazy var search = LeaderSearch(self)
    private(set) lazy var observer = Observer(context, for: self)
    private(set) lazy var feed = LiveFeed(observer)
    var blocked: ReplyError? = Node.starting {
        didSet {
            if oldValue == nil { blockedMs = EventLoop.nowMs() }
            clients.nodeChanged()
        }
    }
    /// When it last ceased to serve.
    private var blockedMs = EventLoop.nowMs()
    var activeRole: (any ActiveRole)? { didSet { clients.nodeChanged() } }
    /// The database ends, and the node's role with it.
    var isHalting = false
    /// How often it became master, or ceased to be.
    var roleChanges = 0 { didSet { clients.nodeChanged() } }
    /// The change of master that an operator asked for, under way.
    var change: Switchover? { didSet { clients.nodeChanged() } }
    /// An operator wants this node to be master.
    var promotion: ManualPromotion?
    /// It began on an empty folder, as the first master of all.
    var foundsCluster = false
    /// For `health`: another cluster has this one's name.
    var otherCluster: String?
    /// For `health`: an address of HTTP is bound, and nobody accepts there.
    var httpTrouble: String?
    /// For `health`: the account of an external database may not create the node's own tables.
    var ownTablesTrouble: String?
    /// When failover was paused; nil where that was before its start.
    var pausedMs: Int?
    /// Writes wait: another node becomes master.
    var holdsWrites: Bool { change?.holdsWrites ?? false }
    /// Other nodes that are connected to ask something.
    var askers: [ObjectIdentifier: PeerServer] = [:]
    /// Links whose other end has not proven who it is.
    private(set) lazy var unproven = Doorstep(loop, milliseconds: Doorstep.proofMs)
    private(set) var databaseVersion = "-"
    /// Where clients that speak MariaDB's own protocol are told to connect; nil: nowhere.
    var mysqlAddress: NodeAddress?
    /// The values that clients see for server variables such as `socket` and `port`.
    var endpoints = EndpointVariables()
    /// Where browsers are told to connect.
    var httpAddress: NodeAddress?
    let startedMs = EventLoop.nowMs()

    /// Told once, when clients' statements can run for the first time.
    var becameReady: (@LoopActor () -> Void)?
    /// The node can't go on: why.
    var failed: (@LoopActor (String) -> Void)?
    /// An operator wants the process to end.
    var toldToStop: (@LoopActor () -> Void)?
    /// Or to begin again, or to read its settings again; both give what that operator is told.
    var toldToRestart, toldToReload: (@LoopActor () -> Result<[ReplyField], ReplyError>)?
    private var whenStopped: (@LoopActor () -> Void)?

    init(
        _ loop: EventLoop, _ threads: ClientThreads, _ settings: NodeSettings, _ directory: NodeDirectory, address: String, log: NodeLog
    ) throws(StoredProblem) {
        self.threads = threads
        context = try NodeContext(loop, settings, directory, address: address, log: log)
        probe.looked = { [unowned self] in unfitMaster.look() }
        sweepLater()
    }

    // MARK: Who it is

    /// How clients' statements are treated.
    var role: Role { activeRole?.role ?? .slave }
    var epoch: Epoch { elections.epoch }

    /// As clients are told it.
    var roleWord: String {
        if role == .master { return "master" }
        if isWitness { return "witness" }
        return activeRole is MasterRole || electsByItself && elections.leader == nil ? "candidate" : "slave"
    }

    /// Where the master is, as far as this node knows.
    var masterAddress: NodeAddress? {
        if role == .master { return NodeAddress(address) }
        if let leader = elections.leader, leader != id, let member = membership.configuration.member(leader) {
            return elections.address(of: member)
        }
        return electsByItself ? nil : leaderLink?.address
    }

    /// As messages tell it: `host:port`, or `-`.
    var masterWords: String { masterAddress?.description ?? "-" }

    /// Why clients' statements can't run now; nil when they can.
    var notReady: ReplyError? { blocked.map { activeRole?.notReady ?? $0 } }

    /// The `server_id` of its database: a master's stands in what it writes, a slave's must be in nothing that was ever written.
    var serverID: UInt32 { role == .master ? WriterID(epoch: epoch, node: id)?.server ?? WriterID.idle(id) : WriterID.idle(id) }

    // MARK: The database

    func heard(_ event: NodeDatabase.Event) {
        switch event {
        case .up(let version):
            databaseVersion = version
            databaseWatch.begin()
            clients.databaseBegins()
            useDatabase(database?.administrator)
            checkDatabase()
        case .down(let why):
            block(ReplyError(.databaseDown, "the database of node \(id) is down (\(why)); try again shortly"))
            activeRole?.databaseIsDown()
            useDatabase(nil)
        case .failed(let why):
            if activeRole?.databaseFailed(why) != true { failed?(why) }
        case .halted: databaseHalted()
        case .stopped:
            syncBinlog()
            whenStopped?()
        }
    }

    /// The node's own connections; nil: the database is down.
    func useDatabase(_ target: DatabaseTarget?) {
        control.use(target)
        memoryTables.connection.use(target)
        probe.use(target)
        tableCheck.use(target, afterCrash: database?.startedAfterCrash ?? false)
        clients.look(by: target)
    }

    /// Clients' statements can't run for now.
    func block(_ error: ReplyError) {
        blocked = error
        clients.close()
    }

    func checkDatabase() {
        control.query(ServerSupport.query) { [self] result in
            let server: ServerSupport
            do { server = ServerSupport(rows: try result.get().rows) } catch { return retryPreparation("\(error)") }
            if let refusal = server.refusal { return failed?(refusal) ?? () }
            if let warning = server.warning, context.layout.isEmpty { log.warning(warning) }
            context.layout = server.layout(isPrivate: settings.database.mode == .private)
            checkExternalDatabase(server)
        }
    }

    private func checkExternalDatabase(_ server: ServerSupport) {
        guard settings.database.mode == .external else { return prepareDatabase() }
        if activeRole is SlaveRole, let host = settings.database.host, !NodeAddress(host: host, port: 0).isLoopback {
            failed?("a slave's external database replicates from the node over loopback, so it must run on the same machine; it is at \(host)")
            return
        }
        ExternalCheck.run(control, server, role: role) { [self] problems in
            guard problems.isEmpty else {
                let list = problems.map { "  - \($0)" }.joined(separator: "\n")
                failed?("the external database is not fit for a \(role.rawValue):\n\(list)")
                return
            }
            control.query("SELECT @@GLOBAL.proxy_protocol_networks") { [self] result in
                if case .success(let found) = result { database?.mayTellOfClients(found.first ?? "") }
                prepareDatabase()
            }
        }
    }

    private func prepareDatabase() {
        clients.findDefaults { [self] error in
            if let error { return retryPreparation("\(error)") }
            makeOwnTables { [self] problem in if let problem { retryPreparation(problem) } else { checkBase() } }
        }
    }

    private func checkBase() {
        let use: BaseCheck.Use = role == .master ? .master(serverID: serverID, epoch: epoch) : .slave(journalEnd: journalEnd)
        BaseCheck(context: context, use: use) { [self] outcome in
            switch outcome {
            case .ready(let position): handDatabaseToRole(at: position)
            case .retry(let why): retryPreparation(why)
            case .refused(let why): failed?(why)
            }
        }.run()
    }

    private func handDatabaseToRole(at position: Position) {
        if role == .master { applied.advanced(to: position) }
        guard let activeRole else { return retryPreparation("the node has no role yet") }
        tableCheck.tick()
        activeRole.databaseIsUp { [self] problem in
            guard self.activeRole === activeRole else { return }
            if let problem { return retryPreparation(problem) }
            openForClients()
        }
    }

    private func openForClients() {
        let tookMs = blocked == nil ? 0 : EventLoop.nowMs() - blockedMs
        clients.open()
        blocked = nil
        if let becameReady { becameReady() } else { log.record("serving again", ["position": "\(applied.value)", "after_ms": "\(tookMs)"]) }
        becameReady = nil
        if role == .master { memoryTables.spread() }
    }

    /// Clients can ask how the cluster is.
    func readyWithoutDatabase() {
        blocked = nil
        becameReady?()
        becameReady = nil
    }

    /// The database was opened for writes.
    func becameMaster() {
        roleChanges += 1
        openForClients()
        clients.tell { $0.masterChanged() }
        if let change = elections.loss.change(nowMs: EventLoop.nowMs()) { observer.record(change, in: epoch) }
    }

    private func retryPreparation(_ why: String) {
        log.warning("the database could not be prepared; trying again", ["why": why])
        loop.after(milliseconds: 500) { [self] in
            guard database?.endpoint != nil, blocked != nil, !isStopping else { return }
            checkDatabase()
        }
    }

    /// Connections that sessions keep stay as they are.
    func renewClientConnections() { if blocked == nil { clients.open() } }

    // MARK: Clients

    /// Clients were served at some time: a change of master is what they wait for.
    var wasReady: Bool { becameReady == nil }

    /// A connection turned out to be another node's.
    func linkArrived(_ connection: Connection, version: Int, rest: [UInt8]) {
        guard let channel = adopt(connection) else { return }
        guard version == 1, let activeRole, !isStopping else {
            log.warning("a node asked for a link that can't be made", ["version": "\(version)"])
            return channel.close()
        }
        activeRole.linkArrived(channel, rest: rest)
    }

    /// Nil where it can't be watched; then it is closed.
    func adopt(_ connection: Connection) -> Channel? {
        let channel = Channel(loop, connection)
        do throws(SystemError) { try channel.start(ClosingHandler()) } catch { return nil }
        return channel
    }

    private func sweepLater() {
        // Held by it: a node lives as long as its process.
        loop.after(milliseconds: Self.sweepMs) { [self] in
            guard !isStopping else { return }
            clients.tick()
            databaseWatch.tick()
            if clients.common.takeTableDamage() { tableCheck.clientMetDamage() }
            if blocked == nil { tableCheck.tick() }
            search.tick()
            context.watchCertificate()
            log.tellRepeats()
            sweepLater()
        }
    }

    // MARK: Changing

    /// Takes over what can change while the node runs.
    func reload(_ new: NodeSettings) {
        context.reload(new)
        probe.silentAfterMs = new.failover.silentDatabaseMs
        clients.reload()
        renewClientConnections()
    }

    // MARK: Stopping

    func shutDown() { toldToStop?() }
    func restart() -> Result<[ReplyField], ReplyError> { toldToRestart?() ?? .failure(Self.starting) }
    func reloadSettings() -> Result<[ReplyField], ReplyError> { toldToReload?() ?? .failure(Self.starting) }

    /// Lets running requests finish, within the limit, then stops the database. `done` is called once.
    func stop(because why: String, _ done: @escaping @LoopActor () -> Void) {
        guard !isStopping else { return }
        context.isStopping = true
        whenStopped = done
        log.record("stopping", ["why": why, "clients": "\(clients.common.clients)"])
        verifier.stop()
        for asker in askers.values { asker.close() }
        clients.drain { [self] in finishStopping() }
    }

    private var isFinishing = false

    private func finishStopping() {
        guard !isFinishing else { return }
        isFinishing = true
        // An orderly end of the database would let through what waits for other nodes.
        let hasWaiting = context.commitsWait && (activeRole as? MasterRole).map { $0.gate.trackedWatermark < $0.logEnd } ?? false
        elections.stop()
        activeRole?.stop()
        clients.end()
        guard settings.database.mode == .external, activeRole is SlaveRole, database?.endpoint != nil else {
            return leaveDatabase(killing: hasWaiting)
        }
        // It lives on, and would take the log from whoever listens next where this node did.
        let timer = loop.after(milliseconds: Self.lastWordMs) { [self] in control.use(nil) }
        LocalBinlogServer.dismissReplica(control) { [self] error in
            loop.cancel(timer)
            if let error { log.warning("the database may go on as a replica: run STOP SLAVE there", ["error": "\(error)"]) }
            leaveDatabase(killing: false)
        }
    }

    private static let lastWordMs = 3000

    private func leaveDatabase(killing: Bool) {
        useDatabase(nil)
        if let database { database.stop(killing: killing) } else { whenStopped?() }
    }
}

extension Node {
    var loop: EventLoop { context.loop }
    var log: NodeLog { context.log }
    var settings: NodeSettings { context.settings }
    var directory: NodeDirectory { context.directory }
    var address: String { context.address }
    var membership: Membership {
        get { context.membership }
        set { context.membership = newValue }
    }
    var control: ControlConnection { context.control }
    var positions: ControlConnection { context.positions }
    var probe: DatabaseProbe { context.probe }
    var database: NodeDatabase? {
        get { context.database }
        set { context.database = newValue }
    }
    var isWitness: Bool { context.isWitness }
    var electsByItself: Bool { context.electsByItself }
    var electionRules: ElectionRules { context.electionRules }
    var applied: AppliedPosition { context.applied }
    var id: NodeID { context.id }
    var isStopping: Bool { context.isStopping }
}

import AdminAPI
import AdminService
import Authentication
import Backup
import BackupMachine
import ClusterConfig
import ClusterModel
import Consensus
import ConsistencyCheck
import DataDirectory
import EventLoop
import LocalDatabase
import MariaDBConnector
import Master
import Monitoring
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import Replication
import ReplicationLog
import SessionRuntime
import Slave
import SlaveMachine
import Snapshots
import StatementGate
import SystemIO
import TableChecksums

/// The composition root of a running node. It creates the node's components and stops them. Each component owns its own
/// state.
@LoopActor final class Node: NodeServices {
    private static let tickMs = 1000
    private static let binlogRetryMs = 20
    /// The time that an external database gets to stop replicating at shutdown.
    private static let stopReplicaTimeoutMs = 3000

    let context: NodeContext
    weak var process: (any NodeProcess)?
    private let threads: ClientThreads
    private let startConfiguration: StartConfiguration
    private var onStopped: (@LoopActor () -> Void)?
    private var isFinishing = false

    private lazy var addressBook: AddressBook = AddressBook(
        context.loop,
        directory: context.directory.path,
        log: context.log
    )
    private(set) lazy var roles: RoleState = RoleState(
        context,
        elections: { [unowned self] in elections },
        onChange: { [unowned self] in clients.nodeChanged() }
    )
    private lazy var database: DatabaseSupervisor = DatabaseSupervisor(
        self,
        onHalted: { [unowned self] in roleController.databaseHalted() },
        onStopped: { [unowned self] in onStopped?() }
    )
    private lazy var members: MembershipKeeper = MembershipKeeper(self, database) { [unowned self] in
        roleController.follow($0, elections.epoch)
    }
    private lazy var changes: MasterChanges = MasterChanges(self, database, members)
    private lazy var roleController: RoleController = RoleController(self, database, members, changes)
    private lazy var leaderSearch: LeaderSearch = LeaderSearch(self, members)
    private lazy var gateways: GatewayService = GatewayService(self, database) { [unowned self] in
        reporter.isFirstStartPending
    }
    private lazy var unhealthyHandover: UnhealthyMasterHandover = UnhealthyMasterHandover(self, changes)
    private(set) lazy var seriesHandover: OlderSeriesHandover = OlderSeriesHandover(self, changes)
    private lazy var siteHandover: PreferredSiteHandover = PreferredSiteHandover(self, changes)
    private(set) lazy var configuration: ConfigurationKeeper = ConfigurationKeeper(context, startConfiguration) {
        [unowned self] in apply($0)
    }
    private lazy var configurationFollower: ConfigurationFollower = ConfigurationFollower(self)
    private lazy var configurationLeader: ConfigurationLeader = ConfigurationLeader(self) {
        [unowned self] request, id, timeoutMs, done in
        admin.relay.send(
            .control(request),
            to: id,
            for: AdminSender(number: 0, auditName: "node \(context.id)"),
            withinMs: timeoutMs,
            done: done
        )
    }
    private(set) lazy var repositoryTester: RepositoryTester = RepositoryTester(context)
    private lazy var admin: ClusterAdmin = ClusterAdmin(
        self,
        database,
        changes,
        reporter,
        gateways,
        configurationFollower,
        configurationLeader,
        alarms
    )
    private lazy var gatewayWatch: GatewayWatch = GatewayWatch(self, gateways, configurationLeader)
    private lazy var alarms: NodeAlarms = NodeAlarms(self, reporter, gateways, gatewayWatch, configurationLeader)
    private(set) lazy var importKeeper: ImportKeeper = ImportKeeper(
        context,
        duty: { [unowned self] in database.settingsDuty },
        mysqlAddress: { [unowned self] in reporter.reachableMySQLAddress },
        changed: { [unowned self] in
            clients.nodeChanged()
            database.importPhaseChanged()
        }
    )
    private(set) lazy var backup: BackupService = BackupService(context, delegate: self)
    private(set) lazy var reporter: NodeReporter = NodeReporter(
        self,
        database,
        members,
        changes.failoverPause,
        leaderSearch,
        gateways,
        gatewayWatch,
        seriesHandover
    )
    private(set) lazy var peers: PeerService = PeerService(self, members, admin, gateways)
    private(set) lazy var peerQueries: PeerQueries = PeerQueries(context, clients) { [unowned self] in
        elections.address(of: $0)
    }
    private(set) lazy var clientAccess: ClientAccess = ClientAccess(context, on: threads, host: self, admin: admin) {
        [unowned self] in
        reporter.facts
    }
    private(set) lazy var elections: ElectionDriver = ElectionDriver(
        context,
        for: roleController,
        seed: .random(in: .min ... .max)
    )
    private(set) lazy var snapshots: SnapshotServer = SnapshotServer(context, for: roles)
    private(set) lazy var verifier: Verifier = Verifier(context, for: roles)
    private(set) lazy var monitor: Monitor = Monitor(context, for: reporter)
    private(set) lazy var liveFeed: LiveFeed = LiveFeed(monitor)
    private(set) lazy var verifySchedule: ScheduledVerification = ScheduledVerification(context, verifier)
    private(set) lazy var definitionMonitor: DefinitionMonitor = DefinitionMonitor(context, verifier) {
        [unowned self] in
        backup.masterMayDifferFromLog(in: $0)
    }
    private(set) lazy var splitParty: SplitParty = SplitParty(
        context: context,
        elections: elections,
        role: { [unowned self] in roles.current },
        storeList: { [unowned self] list throws(SystemError) in try members.store(list) }
    )
    private(set) lazy var copyGuard: CopyGuard = CopyGuard(context) { [unowned self] in
        clients.nodeChanged()
        if roleController.hasStarted, (try? process?.restart()) == nil { fail(copyGuard.refusal?.messageText ?? "") }
    }
    private(set) lazy var splitClaimant: SplitClaimant = SplitClaimant(splitParty) { [unowned self] in clients }
    private(set) lazy var splitResponder: SplitResponder = SplitResponder(splitParty) { [unowned self] in
        clients.nodeChanged()
    }

    init(
        _ loop: EventLoop,
        _ threads: ClientThreads,
        _ start: StartConfiguration,
        _ directory: NodeDirectory,
        address: String,
        log: NodeLog
    ) throws(MembershipFileError) {
        self.threads = threads
        startConfiguration = start
        context = try NodeContext(loop, start.settings, directory, address: address, log: log)
        context.probe.onChecked = { [unowned self] in unhealthyHandover.handOverIfUnhealthy() }
        scheduleTick()
    }

    var clients: ClientLoops { clientAccess.loops }

    func start(in process: any NodeProcess) {
        self.process = process
        monitor.startMonitoring()
        alarms.start()
        reporter.programs.start()
        configuration.reportStart()
        roleController.start()
        scheduleFastTick()
    }

    private func scheduleFastTick() {
        context.loop.after(milliseconds: min(Self.tickMs, elections.electionTimeoutMs) / 5) { [self] in
            guard !context.isStopping else { return }
            splitResponder.tick()
            splitClaimant.tick()
            configurationFollower.tick()
            configurationLeader.tick()
            scheduleFastTick()
        }
    }

    func fail(_ reason: String) { process?.fail(reason) }

    /// Applies the settings that can change while the node runs.
    private func apply(_ new: NodeSettings) {
        context.reload(new)
        roles.current.master?.settingsReloaded()
        if backup.retireIfOutdated() { backup = BackupService(context, delegate: self, replacing: backup) }
        clients.reloadSettings()
        database.renewClientConnections()
    }

    private func scheduleTick() {
        // The timer's strong reference keeps this `Node` alive for as long as the process runs.
        context.loop.after(milliseconds: Self.tickMs) { [self] in
            guard !context.isStopping else { return }
            if context.database.isUp { clients.privilegeWatch.tick() }
            reporter.masterMySQLAddress = peerQueries.mysqlAddress(ofMaster: roles.masterAddress)
            database.tick()
            importKeeper.tick()
            backup.tick()
            if let record = roles.leaderLink?.masterProfile?.verification { verifier.adoptRecord(record) }
            verifySchedule.tick(slaves: database.settingsDuty == .master ? roles.current.master?.slaves.profiles : nil)
            definitionMonitor.tick(
                slaves: roles.isMaster && database.isServing ? roles.current.master?.slaves.profiles : nil,
                mayWrite: database.settingsDuty == .master
            )
            if !clients.sharedState.replicas.sortedByServerID.isEmpty { context.replicationLog.recordBinlogUse() }
            leaderSearch.tick()
            copyGuard.tick()
            configuration.tick()
            siteHandover.tick()
            seriesHandover.tick()
            addressBook.tick(hosts: hostsInUse)
            context.warnIfCertificateExpires()
            context.log.flushSuppressedLines()
            scheduleTick()
        }
    }

    private var hostsInUse: Set<String> {
        let others: [NodeAddress] = [context.settings.listenAddress, roles.masterAddress].compactMap(\.self)
        return Set((context.membership.memberSet.members.map(\.address) + others).map(\.host))
    }

    // MARK: Stopping

    /// Lets running requests finish within `shutdown.drainMs`, then stops the database. `done` is called once.
    func stop(because reason: String, _ done: @escaping @LoopActor () -> Void) {
        guard !context.isStopping else { return }
        let archivedMoment: Moment? = backup.currentMoment
        context.isStopping = true
        onStopped = done
        context.log.logAndAudit("stopping", ["why": reason, "clients": "\(clients.sharedState.slots.clientCount)"])
        verifier.stop()
        definitionMonitor.tick(slaves: nil, mayWrite: false)
        importKeeper.stopWorker()
        peers.closeAll()
        clients.drain { [self] in backup.finish(currentAt: archivedMoment) { [self] in finishStopping() } }
    }

    private func finishStopping() {
        guard !isFinishing else { return }
        isFinishing = true
        // A clean shutdown of the database would complete the commits that still wait for a quorum.
        let hasWaiting =
            context.commitsWaitForQuorum
            && roles.current.master.map { $0.commitGate.quorumWatermark < $0.logEnd } ?? false
        elections.stop()
        roles.current.activeRole?.stop()
        clients.shutDown()
        guard !context.database.isPrivate, case .slave = roles.current, context.database.isUp else {
            return database.stop(killing: hasWaiting || roles.isFencingDatabase)
        }
        // An external database outlives the node, and would replicate from whichever process binds the node's port
        // next.
        let timer = context.loop.after(milliseconds: Self.stopReplicaTimeoutMs) { [context] in
            context.database.control.setTarget(nil)
        }
        LocalBinlogServer.disconnectReplica(context.database) { [self] result in
            context.loop.cancel(timer)
            if case .failure(let error) = result {
                context.log.warning("the database may go on as a replica: run STOP SLAVE there", ["error": "\(error)"])
            }
            database.stop(killing: false)
        }
    }
}

extension Node: SessionHost, SessionDelegate {
    var sessionDelegate: (any SessionDelegate)? { self }
    func listProcesses(_ done: @escaping @LoopActor @Sendable ([[String?]]) -> Void) {
        peerQueries.processes.get { done($0) }
    }

    func publishFacts() { clients.publishNow() }
    var notReady: ReplyError? { database.notReady }
    var stalenessMs: Int? { roles.current.activeRole?.stalenessMs }
    func prepareBinlog(_ done: @escaping @LoopActor @Sendable (ReplyError?) -> Void) {
        prepareBinlog(untilMs: EventLoop.nowMs() + context.settings.failover.clientWaitForMasterMs, done)
    }

    private func prepareBinlog(untilMs: Int, _ done: @escaping @LoopActor @Sendable (ReplyError?) -> Void) {
        context.replicationLog.recordBinlogUse()
        guard context.directory.state.hasPartialBinlog else { return done(nil) }
        guard let slave = roles.current.slave else {
            // A takeover completes the binlog.
            guard EventLoop.nowMs() < untilMs else {
                return done(ReplyError(.notReady, "this node is changing its role; try again shortly"))
            }
            context.loop.after(milliseconds: Self.binlogRetryMs) { [self] in prepareBinlog(untilMs: untilMs, done) }
            return
        }
        slave.replica.completeBinlog { result in
            done(
                result.failure.map {
                    ReplyError(.notReady, "this slave can't start its binlog now: \($0); try again, or ask the master")
                }
            )
        }
    }

    func retainedEvents(after position: Position) -> RetainedEvents? {
        guard roles.current.logHistory?.contains(position) == true,
            let file = context.replicationLog.committedFile(after: position)
        else {
            return nil
        }
        let cursor = LogFileCursor(file, after: position)
        return RetainedEvents(end: file.end) { try cursor.readDumpEvents() }
    }

    func lastPosition(writtenBy serverID: UInt32) -> Position? {
        roles.current.logHistory?.runs.dropLast().last { $0.serverID == serverID }?.end
    }

    func wasRolledBack(_ position: Position) -> Bool { roles.current.logHistory?.contradicts(position) ?? false }
    func perform(_ kill: SessionKill, done: @escaping @LoopActor @Sendable (SessionKill.Outcome) -> Void) {
        peers.perform(kill, done: done)
    }

    func announceGlobals(_ names: [String], on connectionID: UInt, _ done: @escaping @LoopActor () -> Void) {
        database.globals.announce(names, on: connectionID, done)
    }

    func abandonGlobals(on connectionID: UInt) { database.globals.abandon(on: connectionID) }

    func serverStateChanged(
        _ assignments: [GlobalAssignment],
        on connectionID: UInt,
        by author: String,
        _ done: @escaping @LoopActor @Sendable (ReplyError?) -> Void
    ) {
        database.globals.record(assignments, on: connectionID, by: author) { [self] error in
            database.reloadDefaults { done(error) }
        }
    }

    func announceDefinitions() { gateways.announceDefinitions() }

    func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void) {
        guard let active = roles.current.activeRole else { return done(.failure(.starting)) }
        active.confirmedPosition(done)
    }
}

extension Node: MasterDelegate {
    var preAuthLimiter: PreAuthConnectionLimiter { peers.unauthenticated }
    var transactionIDs: any TransactionIDKeeper { clientAccess.outcomeMaintenance }
    var clusterProblem: String? { reporter.health.problem }
    var localProblem: String? { reporter.localProblem }
    var hasPlannedLag: Bool { roles.current.slave?.hasPlannedLag == true }
    var readAvailabilityHint: String { reporter.servesReads ? "; reads still work here" : "" }
    var serverID: UInt32 { roles.serverID }
    func isLeading(as master: MasterRole) -> Bool { roles.current.master === master }
    func becameMaster() {
        roleController.becameMaster()
        if let master = roles.current.master { GraceDriver(self, master, gateways).begin() }
        configurationLeader.tick()
    }
    func storeMemberList(_ list: MemberList) throws(SystemError) { try members.store(list) }
    func closeForwardedSessions(_ id: NodeID) { clients.broadcast { $0.slaveFellSilent(id) } }
    func replicateMemoryTables() { database.memoryTables.slaveRestarted() }
    func checkMasterFitness() { unhealthyHandover.handOverIfUnhealthy() }
    var verificationText: String { verifier.record.text }

    /// Exits the process, unless this node has already resigned as master, which it does if other nodes can take over.
    func failedToLead(_ master: MasterRole, _ problem: MembershipDriver.Problem) {
        guard isLeading(as: master) else { return }
        fail(
            """
            this node can't be master: \(problem.explanation); check that the data directory has space and belongs to \
            the user that runs ddbnode
            """
        )
    }
}

extension Node: BackupDelegate {
    var backupDuty: BackupConditions.Duty {
        switch database.settingsDuty {
        case .none: .none
        case .slave: .slave
        case .pausedMaster: .pausedMaster
        case .master: .master
        }
    }
    var logHistory: LogHistory? { roles.current.logHistory }
    var inheritedLogEnd: Position? { roles.current.master?.inheritedLogEnd }
    var nodeStatuses: [NodeStatus] {
        let profiles: [NodeID: NodeProfile] = roles.current.master?.slaves.profiles ?? [:]
        let equal: [NodeStatus] = roles.nodes().filter { $0.id == context.id || !divergedNodes.contains($0.id) }
        return equal.filter { [nil, context.database.series].contains(profiles[$0.id]?.series) }
    }
    var slaveStops: [Position] { roles.current.master?.slaves.profiles.values.compactMap(\.stoppedAfter) ?? [] }
    var liveMaster: NodeID? { roles.liveMaster }

    func send(_ request: BackupRequest, to node: NodeID, done: @escaping @LoopActor @Sendable (AdminReply?) -> Void) {
        admin.relay.send(
            .control(.backup(request)),
            to: node,
            for: AdminSender(number: 0, auditName: "node \(context.id)")
        ) { result in
            if case .success(.control(let reply)) = result { done(reply) } else { done(nil) }
        }
    }
}

extension Node: SlaveDelegate {
    var masterAddress: NodeAddress? { roles.masterAddress }
    var masterDescription: String { roles.masterDescription }
    func install(members text: String, isFromMaster: Bool) { members.install(text, isFromMaster: isFromMaster) }
    func caughtUpWithLeader() { roles.caughtUpWithMaster() }
    var rebuildRequest: RebuildTurns.Request { roles.current.slave?.snapshot.machine.rebuildRequest ?? .idle }
    var divergedNodes: Set<NodeID> { verifier.knownDifferences.nodes }
    var differencesText: String? { verifier.knownDifferences.abridgedText }
    func removedFromCluster() { members.removedByMaster() }
    func refusedAsCopy(_ why: String) { copyGuard.retire(because: why) }
    func admittedToCluster() { members.admittedByMaster() }
}

extension ReplyError {
    static let starting = ReplyError(.notReady, "this node is starting; try again shortly")
}

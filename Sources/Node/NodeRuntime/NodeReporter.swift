import AdminAPI
import Authentication
import Backup
import ClusterModel
import Consensus
import ConsistencyCheck
import DataDirectory
import EventLoop
import LocalDatabase
import Master
import Monitoring
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
import Replication
import ReplicationLog
import SessionRuntime
import Slave
import Snapshots
import StatementGate
import SystemIO
import Telemetry

/// Describes the node: to its sessions (`facts`), to operators (`statusFields`, `health`) and to monitoring (`report`).
@LoopActor final class NodeReporter {
    /// The addresses at which MySQL and HTTP clients reach the node. They are set once the listeners are open.
    var mysqlAddress: NodeAddress?, httpAddress: NodeAddress?
    /// This node's master port, and the master's MySQL port.
    var masterPortAddress: NodeAddress?, masterMySQLAddress: NodeAddress?
    /// The values that clients see for server variables such as `socket` and `port`.
    var endpoints = EndpointVariables()
    /// A message for `health`, if the HTTP port was bound but accepting connections on it could not be started.
    var httpProblem: String?
    /// Whether the statements and scripts of a new cluster have yet to finish. Until then, drivers are admitted only
    /// through the Unix socket.
    var isFirstStartPending: Bool { hasFirstStartWork && !context.isWitness && roles.current.slave == nil }
    var hasFirstStartWork: Bool = false

    private unowned let node: any NodeServices
    private let supervisor: DatabaseSupervisor
    private let membership: MembershipKeeper
    private let failoverPause: FailoverPause
    private let leaderSearch: LeaderSearch
    private let gateways: GatewayService
    private let gatewayWatch: GatewayWatch
    private let context: NodeContext
    let programs: ProgramWatch
    private static let slowFailoverMs: Int = 5000

    private let seriesHandover: OlderSeriesHandover
    private let startedMs = EventLoop.nowMs()
    private let startedAtUnixMs: Int = Int(WallClock.unixTimeMs())

    init(
        _ node: any NodeServices,
        _ supervisor: DatabaseSupervisor,
        _ membership: MembershipKeeper,
        _ failoverPause: FailoverPause,
        _ leaderSearch: LeaderSearch,
        _ gateways: GatewayService,
        _ gatewayWatch: GatewayWatch,
        _ seriesHandover: OlderSeriesHandover
    ) {
        self.seriesHandover = seriesHandover
        self.node = node
        self.supervisor = supervisor
        self.membership = membership
        self.failoverPause = failoverPause
        self.leaderSearch = leaderSearch
        self.gateways = gateways
        self.gatewayWatch = gatewayWatch
        context = node.context
        programs = ProgramWatch(node.context)
    }

    private var settings: NodeSettings { context.settings }
    private var roles: RoleState { node.roles }
    private var memberSet: MemberSet { context.membership.memberSet }
    private var isFailoverPaused: Bool { failoverPause.isPaused }
    private var isAutoFailoverActive: Bool { context.hasAutomaticFailover && !isFailoverPaused }

    var reachableMySQLAddress: NodeAddress? {
        mysqlAddress.map {
            $0.isWildcard
                ? NodeAddress(host: NodeAddress(context.advertisedAddress)?.host ?? $0.host, port: $0.port) : $0
        }
    }

    /// The reason why this node has no part in the cluster that serves.
    private var absenceError: ReplyError? {
        node.copyGuard.refusal ?? membership.removalError ?? node.splitResponder.exclusionError
    }

    var servesReads: Bool { supervisor.isServing && context.probe.healthProblem == nil }

    // MARK: Sessions

    var facts: NodeFacts {
        var facts = NodeFacts(
            settings,
            id: context.id,
            uuid: context.directory.state.uuid,
            address: context.advertisedAddress
        )
        facts.statementRole = roles.current.statementRole
        facts.reportedRole = roles.reportedRole
        facts.roleChangeCount = roles.roleChangeCount
        // A master that is stepping down reports its own epoch to waiting requests, even if the election has moved to a
        // later epoch.
        facts.epoch = roles.current.master?.epoch ?? elections.epoch
        if roles.isMaster, let master = roles.current.master {
            facts.term = master.term
            facts.termStart = master.termStart
        }
        facts.masterPortAddress = masterPortAddress
        facts.masterMySQLAddress = masterMySQLAddress
        facts.masterAddress = roles.masterAddress
        facts.servesReads = servesReads
        facts.noMasterReason = roles.noMasterReason
        facts.notReadyError = supervisor.notReady
        facts.hasServedClients = supervisor.hasServedClients
        facts.writeRefusal = roles.current.activeRole?.writeRefusal ?? node.importKeeper.writeRefusal
        facts.formerMasterHeardMs = elections.formerLeaderHeardMs
        facts.dataRefusal =
            context.isWitness ? .witnessRefusal(master: roles.masterDescription) : absenceError
        facts.delaysWrites = roles.isSwitchingOver || node.splitClaimant.delaysWrites
        facts.isStopping = context.isStopping
        facts.isDatabaseUp = context.database.isUp
        facts.memberSet = memberSet
        facts.removedNodeIDs = context.membership.removedMembers.map(\.id)
        facts.appliedTerm = context.appliedPosition.generation
        facts.databaseVersion = supervisor.version
        facts.endpoints = endpoints
        return facts
    }

    // MARK: Status

    var statusFields: [StatusField] {
        let members = memberSet.members.map { "\($0.id)=\($0.kind.nameInFile)" }.joined(separator: " ")
        let identity = [
            StatusField("node", context.id.rawValue), StatusField("role", value: .role(roles.reportedRole)),
            StatusField("epoch", elections.epoch.rawValue), StatusField("cluster", settings.cluster.name),
            StatusField("address", context.advertisedAddress), StatusField("site", settings.site),
            StatusField("mysql", mysqlAddress?.description ?? "off"),
            StatusField("http", httpAddress?.description ?? "off"), StatusField("master", roles.masterDescription),
            StatusField("version", DDBVersion.text), StatusField("commit", buildCommit),
            StatusField("protocol", ProtocolVersion.newestSupported.number),
            StatusField("protocol.cluster", value: clusterVersion.map { .number(Int($0.number)) } ?? .text("-")),
        ]
        let database = [
            StatusField("database", context.isWitness ? "none" : context.database.isUp ? "up" : "down"),
            StatusField("database.mode", settings.database.mode.rawValue),
            StatusField("database.version", supervisor.version),
            StatusField("database.corrections", supervisor.driftMonitor.correctionCount),
            StatusField("members", members.isEmpty ? "-" : members), StatusField("failover", failoverDescription),
            StatusField("uptime_ms", EventLoop.nowMs() - startedMs),
        ]
        let pool = clients.sharedState.poolUsage
        let tls = settings.tls.clientEncryption.rawValue
        let access = [
            StatusField(
                "tls",
                context.certificateDaysLeft.map { "\(tls), the node's certificate expires in \($0) days" } ?? tls
            ),
            StatusField("authentication", authenticationDescription),
            StatusField("guessing", clients.loginQueue.guessingSummary),
            StatusField("clients", clients.sharedState.slots.clientCount),
            StatusField("clients.max", settings.limits.connectionsMax), StatusField("pool.in_use", pool.inUse),
            StatusField("pool.idle", pool.idle), StatusField("pool.waiting", pool.waiting),
            StatusField("pool.max", settings.pool.connectionsMax), StatusField("health", value: .health(health)),
        ]
        let firstStart = isFirstStartPending ? [StatusField("first_start", "pending")] : []
        let importing =
            node.importKeeper.phase.isActive ? [StatusField("import", node.importKeeper.phase.rawValue)] : []
        return [
            identity, firstStart, importing, node.backup.statusFields, database,
            roles.current.activeRole?.statusFields ?? [], node.verifier.statusFields,
            node.definitionMonitor.statusFields, [CutOffAlarm(context).statusField], access,
        ].flatMap {
            $0
        }
    }

    /// Nil if this node has no link to a master.
    private var clusterVersion: ProtocolVersion? {
        if let master = roles.current.master { return master.clusterVersion }
        guard let link = roles.leaderLink, link.isJoined else { return nil }
        return link.masterProfile?.clusterVersion
    }

    private var failoverDescription: String {
        let voters = memberSet.voters.count
        let holders = memberSet.dataVoters.count
        if isFailoverPaused { return "paused: no other node takes over by itself until .resume" }
        if context.hasAutomaticFailover {
            return "automatic: \(memberSet.majoritySize) of \(voters) nodes must be able to reach each other"
        }
        if settings.failover.mode == .manual {
            return "manual (failover.mode is manual): run .promote on the node that should become master"
        }
        if !context.database.isPrivate { return "manual: the database is external" }
        if voters < 2 { return "none: there is one voting node" }
        guard voters > 2 else {
            return
                """
                manual: of two voting nodes neither can know whether the other is dead or cut off, so none takes over \
                by itself; add a third node or a witness, or run .promote
                """
        }
        return
            """
            manual: with replication.acks for \(context.electionRules.guaranteedCopies(memberSet)) of \(holders) nodes \
            an elected master may lack acknowledged writes; raise it, or set failover.mayLoseWrites
            """
    }

    private var authenticationDescription: String {
        guard settings.authentication == .none, !context.isWitness else {
            let seesAddresses = context.isWitness || context.database.server?.acceptsProxyHeaders ?? true
            return seesAddresses
                ? settings.authentication.rawValue
                : "accounts, matched as if every client came from this node: see proxy_protocol_networks"
        }
        return context.database.isPrivate
            ? "none: any client that reaches this port can run SQL, as an account without administrative privileges"
            : """
            none: any client of this port can run SQL as the node's own account in the external database, limited only \
            by the statement gate
            """
    }

    // MARK: Health

    var health: Health {
        if let refusal = absenceError { return .problem("Not serving: \(refusal.messageText).") }
        let own: [String] = roleIndependentProblems.map(\.text)
        let role = roleHealth
        let all = own + [role.problem ?? (own.isEmpty ? roles.current.follower?.clusterProblem : nil)].compactMap { $0 }
        return all.isEmpty ? role : .problem(all.joined(separator: " "))
    }

    /// The problems of this node alone, which it reports to its master.
    var localProblem: String? {
        let all: [String] = localProblems.map(\.text)
        return all.isEmpty ? nil : all.joined(separator: " ")
    }

    private var localProblems: [HealthProblem] {
        roleIndependentProblems + HealthProblem.list([(.logLost, roles.current.slave?.logLossMessage)])
    }

    private var roleIndependentProblems: [HealthProblem] {
        // A node that hears a forced master and does not follow it finds no master, but must not advise a second forced
        // promotion.
        let split: String? = node.splitResponder.droppedWitnessProblem ?? node.splitResponder.healthProblem
        let cluster: [HealthProblem] = HealthProblem.list([
            (.splitBrain, membership.duplicateClusterProblem), (.nodeCopy, node.copyGuard.healthProblem),
            (.credentials, node.configuration.secretProblem), (.resources, clients.sharedState.shortageMessage),
            (.splitBrain, node.splitClaimant.healthProblem), (.splitBrain, split),
            (.noMaster, split == nil ? leaderSearch.healthProblem : nil), (.series, seriesHandover.healthProblem),
            (.hungLoop, clients.sharedState.watchdog.healthProblem),
        ])
        let services: [HealthProblem] = HealthProblem.list([
            (.nodesDiffer, node.verifier.differencesMessage), (.certificate, context.certificateProblem),
            (.logFile, AuditLog.shared.writeFailure), (.logFile, AuditLog.slowQueryLog.writeFailure),
            (.writesCutOff, CutOffAlarm(context).healthProblem), (.delivery, node.monitor.speaker.healthProblem),
            (.nodeSettings, httpProblem), (.importFailed, node.importKeeper.healthProblem),
            (.backup, node.backup.healthProblem), (.blocking, node.monitor.activity.blocking?.sentence),
        ])
        let unwantedVote: String =
            "This node is master and votes, although its failover.votes is false: run ddbnode switchover, or let it vote."
        let rest: [HealthProblem] = HealthProblem.list([
            (.firstStart, isFirstStartPending ? "The first-start scripts have not finished." : nil),
            (.diskLow, diskWarning), (.programs, programs.healthProblem),
            (.failoverPaused, isFailoverPaused ? "Automatic failover is paused: run .resume." : nil),
            (.nodeSettings, roles.isMaster && !settings.failover.votes ? unwantedVote : nil),
        ])
        let database: [HealthProblem] = supervisor.driftMonitor.healthProblems + services + supervisor.healthProblems
        return cluster + database + rest + gatewayWatch.problems
    }

    /// Warns of low disk space. `roleHealth` reports a disk that is already full.
    private var diskWarning: String? {
        guard let space = context.probe.diskSpace, space.isLow(freeBytesMin: settings.limits.diskFreeBytesMin),
            context.probe.healthProblem == nil
        else {
            return nil
        }
        return
            """
            The disk of \(context.directory.path) has only \(space.freeBytes >> 20) MiB free: free up space before \
            writes stop.
            """
    }

    private var roleHealth: Health {
        if let trouble = context.probe.healthProblem {
            guard roles.isMaster else { return .problem("This node is unhealthy: \(trouble.explanation).") }
            let next =
                isAutoFailoverActive
                ? "It hands over to an up-to-date slave whose database works; .nodes shows their states."
                : isFailoverPaused
                    ? "It hands over after ddbnode resume."
                    : """
                    There is no automatic failover: find out what blocks the database, or stop this node and promote a \
                    slave.
                    """
            return .problem("This master is unhealthy: \(trouble.explanation). \(next)")
        }
        guard let notReady = supervisor.notReady else {
            return roles.current.activeRole?.health ?? .problem("Starting.")
        }
        // The role's health message may say what the node is waiting for.
        let detail = !roles.isMaster || context.commitsWaitForQuorum ? roles.current.activeRole?.health.text : nil
        return .problem(["Not serving: \(notReady.messageText).", detail].compactMap { $0 }.joined(separator: " "))
    }
}

extension NodeReporter: MonitoredNode {
    var backupTimes: BackupTimes? { node.backup.times }
    var clients: ClientLoops { node.clients }
    var elections: ElectionDriver { node.elections }
    var hasDataDifferences: Bool { node.verifier.differencesMessage != nil }
    var verificationMetrics: VerificationMetrics? { context.isWitness ? nil : node.verifier.metrics }
    var journal: JournalIndex? { roles.current.slave?.journal.index }
    var redundancy: Redundancy? {
        roles.isMaster ? Redundancy(roles.nodes(), heardWithinMs: settings.failover.electionTimeoutMs) : nil
    }
    func storePauseState(pausedFor master: NodeID?) -> Bool { failoverPause.store(pausedFor: master) }

    var report: NodeReport {
        let own = roles.nodes().first { $0.id == context.id }
        let isRemoved = context.directory.state.isRemoved
        let probe = context.probe
        let scheme = settings.tls.clientEncryption == .require ? "https" : "http"
        var report = NodeReport()
        report.id = Int(context.id.rawValue)
        report.epoch = Int(clamping: elections.epoch.rawValue)
        report.role = roles.reportedRole
        report.state =
            context.isStopping
            ? .stopping : isRemoved ? .removed : probe.healthProblem?.memberState ?? own?.state ?? .starting
        if context.directory.state.isCopy { report.state = .copy }
        let health = self.health
        report.features = Feature.all
        report.version = "\(DDBVersion.text) (\(buildCommit))"
        report.databaseVersion = supervisor.version == "-" ? "" : supervisor.version
        report.diskFreeBytes = probe.diskSpace.map { Int(clamping: $0.freeBytes) }
        report.diskSizeBytes = probe.diskSpace.map { Int(clamping: $0.sizeBytes) }
        report.startedAtUnixMs = startedAtUnixMs
        report.hasHealthProblem = health.problem != nil
        report.healthText = health.text
        report.serviceName = ProcessEnvironment.serviceName
        report.problems = localProblems
        report.healthProblems = (report.problems ?? []).map(\.text).joined(separator: " ")
        report.progressText = progressMessage
        report.appliedPosition = "\(context.appliedPosition.value)"
        report.clientCount = clients.sharedState.slots.clientCount
        report.mysqlAddress = mysqlAddress.map(replacingWildcardHost) ?? ""
        report.masterPortAddress = masterPortAddress.map(replacingWildcardHost) ?? ""
        report.httpURL = httpAddress.map { "\(scheme)://\(replacingWildcardHost($0))/" } ?? ""
        report.isDatabaseHealthy = context.database.isUp && probe.healthProblem == nil
        report.databaseUnresponsiveMs = probe.unansweredPingMs
        report.isServing =
            supervisor.isServing && !isRemoved && !context.isStopping && (context.isWitness || report.isDatabaseHealthy)
        if isFirstStartPending { report.isServing = false }
        report.acceptsWrites = roles.isMaster && report.isServing && roles.current.activeRole?.writeRefusal == nil
        if report.acceptsWrites, let refusal = node.importKeeper.writeRefusal {
            report.acceptsWrites = false
            report.isImporting = true
            report.progressText = refusal.messageText
        }
        report.gateways = gateways.statuses
        report.backups = backupTimes
        report.settings = node.configuration.summary
        report.isFailoverPaused = isFailoverPaused
        report.hasAutomaticFailover = isAutoFailoverActive
        report.isInContactWithMaster = roles.leaderLink?.hasRecentHeartbeat ?? false
        if let master = roles.current.master, let redundancy {
            report.linkedNodeIDs = redundancy.reachableNodes.map { "\($0.id)" }.joined(separator: " ")
            report.requiredCopies = master.commitGate.requiredCopies
            report.writeQuota = master.throttle.quota
            report.failoverEstimateMs = master.throttle.failoverEstimateMs
            report.failuresTolerated =
                isAutoFailoverActive
                ? redundancy.failuresTolerated(
                    in: memberSet,
                    copies: master.commitGate.requiredCopies,
                    inSync: master.inSyncTracker.requiredNodes
                ) : 0
        }
        if let slave = roles.current.slave, report.isServing {
            report.hasPlannedLag = slave.hasPlannedLag
            report.isSynchronous = report.isInContactWithMaster && slave.isSynchronous
            (report.lagMs, report.lagBytes) =
                report.isInContactWithMaster
                ? (slave.lagMs(told: own?.lagMs), slave.lagBytes()) : (slave.stalenessMs, nil)
        }
        return report
    }

    /// Returns the address as text, with a wildcard host replaced by the node's advertised host.
    private func replacingWildcardHost(_ address: NodeAddress) -> String {
        NodeAddress(
            host: address.isWildcard ? NodeAddress(context.advertisedAddress)?.host ?? address.host : address.host,
            port: address.port
        )
        .description
    }

    private var progressMessage: String {
        let all = [
            roles.current.slave?.snapshot.progressDescription.map { "Taking a snapshot: \($0)." },
            node.snapshots.progressDescription.map { "Sending a snapshot: \($0)." },
            node.verifier.progressText.map { "Verifying: \($0)." }, node.backup.summary,
            roles.isMaster ? node.monitor.activity.schemaChangeText : nil,
            roles.current.master?.throttle.failoverEstimateMs.flatMap {
                $0 < Self.slowFailoverMs
                    ? nil : "A failover would take about \($0 / 1000) s now, because the slaves are still applying."
            },
        ]
        return all.compactMap { $0 }.joined(separator: " ")
    }
}

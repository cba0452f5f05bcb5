import AdminAPI
import AdminService
import Backup
import ClusterConfig
import ClusterModel
import Consensus
import ConsistencyCheck
import DataDirectory
import EventLoop
import LocalDatabase
import MariaDBServer
import Master
import Monitoring
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import SessionRuntime
import Slave
import Telemetry

/// Carries out every `AdminCommand`.
@LoopActor final class ClusterAdmin: AdminHandler {
    private lazy var inspector = SingleFlight<Inspection>(context.loop, restMs: 100) { [unowned self] in
        let done: @LoopActor @Sendable (Inspection) -> Void = $0
        node.clients.findSessionsAtRisk { [self] in nodeInspector.run(sessionsAtRisk: $0, done) }
    }
    private unowned let node: any NodeServices
    private let database: DatabaseSupervisor
    private let changes: MasterChanges
    private let reporter: NodeReporter
    private let gateways: GatewayService
    private let alarms: NodeAlarms
    let follower: ConfigurationFollower
    let leader: ConfigurationLeader
    /// The running verifications, by client number.
    private var verifications: [UInt64: VerifyRun] = [:]

    init(
        _ node: any NodeServices,
        _ database: DatabaseSupervisor,
        _ changes: MasterChanges,
        _ reporter: NodeReporter,
        _ gateways: GatewayService,
        _ follower: ConfigurationFollower,
        _ leader: ConfigurationLeader,
        _ alarms: NodeAlarms
    ) {
        self.alarms = alarms
        self.follower = follower
        self.leader = leader
        self.node = node
        self.database = database
        self.changes = changes
        self.reporter = reporter
        self.gateways = gateways
    }

    private var context: NodeContext { node.context }

    var relay: CommandRelay { CommandRelay(context: context, elections: node.elections, handler: self) }
    private var nodeInspector: NodeInspector {
        NodeInspector(
            context: context,
            keeper: node.configuration,
            tester: node.repositoryTester,
            address: node.elections.address(of:)
        )
    }
    private var tokens: TokenIssuer { TokenIssuer(context: context, source: node.configuration.resolver.source) }

    func perform(_ command: AdminCommand, for sender: AdminSender, done: @escaping Done) {
        do throws(ReplyError) {
            switch command {
            case .status: done(.success(.status(reporter.statusFields)))
            case .nodes:
                done(.success(.nodes(node.roles.nodes(), replicas: node.clients.sharedState.replicas.sortedByServerID)))
            case .events:
                done(
                    .success(
                        .table(
                            AdminTable(
                                ["time", "event", "details"],
                                AuditLog.shared.recentEvents.map { [$0.time, $0.name, $0.detailsJSON] }
                            )
                        )
                    )
                )
            case .digests:
                node.monitor.digestsFetcher.get {
                    done(.success(.table(AdminTable(["node"] + DigestTable.columnNames, $0))))
                }
            case .sessions:
                node.monitor.sessionsFetcher.get {
                    done(.success(.table(AdminTable(["node"] + SessionRow.columnNames, $0))))
                }
            case .settings: done(.success(.table(database.globals.table)))
            case .verify(let scope): try verify(scope, client: sender.number, done: done)
            case .overview:
                node.monitor.clusterSummaryFetcher.get {
                    done(.success(.table(AdminTable(["node", "name", "value"], $0.overview.rows))))
                }
            case .history:
                node.monitor.eventsFetcher.get {
                    done(.success(.table(AdminTable(Incident.columnNames, Monitor.historyRows($0)))))
                }
            case .inspect: inspector.get { done(.success(.table($0.table))) }
            case .reach(let address):
                nodeInspector.reach(address) { result in
                    let reason: String? = result.failure?.description
                    let isReached: String = reason == nil ? "yes" : "no"
                    done(.success(.presented(.fields([.text("reached", isReached), .text("why", reason ?? "-")]))))
                }
            case .createToken(let seconds):
                done(.success(try tokens.create(lifetimeSeconds: seconds, isForGateways: false)))
            case .createGatewayToken(let seconds):
                done(.success(try tokens.create(lifetimeSeconds: seconds, isForGateways: true)))
            case .revokeGatewayKey(let id):
                try gateways.revokeKey(id) {
                    done($0.map { .failure($0) } ?? .success(.presented(.fields([.text("revoked", id)]))))
                }
            case .listTokens: done(.success(try tokens.list()))
            case .revokeToken(let id): done(.success(try tokens.revoke(id)))
            case .redeemToken(let request):
                let master = reporter.isFirstStartPending ? nil : node.roles.masterAddress
                done(.success(try tokens.redeem(request, master: master, databaseVersion: database.version)))
            case .control(let request): try perform(request, for: sender, done: done)
            case .released(let request, _):
                try perform(request, for: sender) {
                    done($0.map { if case .control(let reply) = $0 { .table(reply.dotCommandTable) } else { $0 } })
                }
            case .relayed(let id, let command): relay.send(command, to: id, for: sender, done: done)
            case .remove(let id): try remove(id, done: done)
            case .setVote(let id, let votes):
                guard let master = node.roles.current.master else {
                    throw ReplyError(
                        .notMaster,
                        "only the master changes votes; it is at \(node.roles.masterDescription)"
                    )
                }
                let fields: [ReplyField] = [.number("node", UInt64(id.rawValue)), .text("vote", votes ? "on" : "off")]
                try master.setVote(of: id, to: votes) {
                    done($0.map { .failure($0) } ?? .success(.presented(.fields(fields))))
                }
            case .rebuild: done(.success(try rebuild()))
            case .promote(let force): try changes.promote(force: force, done: done)
            case .promoteAfterSiteLoss: try changes.promote(force: true, isFinal: true, done: done)
            case .switchover(let id, let patience): changes.switchOver(to: id, patience, done: done)
            case .pause: changes.failoverPause.setOnAllNodes(true, done: done)
            case .resume: changes.failoverPause.setOnAllNodes(false, done: done)
            case .acknowledge:
                node.monitor.queryAllMembers(.acknowledge) { answers in
                    let cleared: [NodeID] = answers.filter { $0.reply?.rows?.isEmpty == false }.map(\.node)
                    done(.success(.acknowledged(cleared, unanswered: answers.filter { $0.reply == nil }.map(\.node))))
                }
            case .reload: done(.success(try process.reload()))
            case .restart:
                try process.restart()
                done(.success(.restartBegun))
            case .shutdown:
                done(.success(.shutdownBegun))
                node.process?.shutDown()
            }
        } catch {
            done(.failure(error))
        }
    }

    private func perform(_ request: AdminRequest, for sender: AdminSender, done: @escaping Done) throws(ReplyError) {
        switch request {
        case .features: done(.success(.control(.features(Feature.all))))
        case .upgradeState:
            let state: AdminReply = .upgradeState(
                record: context.upgradeRecord,
                origin: context.database.server?.files?.origin,
                installed: reporter.programs.otherSeries
            )
            done(.success(.control(state)))
        case .seriesCheck(let former, let target):
            try NodeSeriesCheck(context, from: former, to: target).run(on: context.loop) {
                done($0.map { .control(.findings($0)) })
            }
        case .sessions:
            node.monitor.activity.sessionsFetcher.get { done(.success(.control(.sessions($0.rows, gaps: $0.gaps)))) }
        case .activity(let since, let until):
            node.monitor.activity.report(since: since.seconds, until: until.seconds) {
                done($0.map { .control(.activity($0)) })
            }
        case .importing(let request): try node.importKeeper.perform(request, done: done)
        case .backup(let request): done(.success(.control(try node.backup.perform(request))))
        case .rotate(let action, let secret):
            done(
                .success(
                    .control(
                        try CredentialRotation(context: context, keeper: node.configuration, gateways: gateways)
                            .perform(action, secret)
                    )
                )
            )
        case .alarms(let request): try alarms.perform(request, by: sender.auditName) { done($0.map { .control($0) }) }
        case .config(let request):
            if case .check = request { follower.forbidRestart() }
            let commands: ConfigRequestHandler = ConfigRequestHandler(
                node: node,
                globals: database.globals,
                leader: leader
            )
            try commands.perform(request, by: sender.auditName) { done($0.map { .control($0) }) }
        }
    }

    func cancel(client: UInt64) { if let run = verifications.removeValue(forKey: client) { node.verifier.cancel(run) } }

    private var process: any NodeProcess {
        get throws(ReplyError) {
            guard let process = node.process else { throw .starting }
            return process
        }
    }

    private func verify(_ scope: VerifyScope, client: UInt64, done: @escaping Done) throws(ReplyError) {
        let run = node.verifier.startRun(scope) { [self] outcome in
            verifications[client] = nil
            done(
                outcome.error.map { .failure($0) }
                    ?? .success(.table(AdminTable(VerifyOutcome.columnNames, outcome.tableRows, at: outcome.position)))
            )
        }
        guard let run else {
            throw ReplyError(.verifyRunning, "this node is verifying already; .status shows the progress")
        }
        verifications[client] = run
    }

    private func remove(_ id: NodeID, done: @escaping Done) throws(ReplyError) {
        switch node.roles.current {
        case .master(let master): master.remove(id) { done($0.map { .removed(id, $0.address) }) }
        case .slave, .witness:
            throw ReplyError(.notMaster, "only the master removes nodes; it is at \(node.roles.masterDescription)")
        case .none: throw .starting
        }
    }

    private func rebuild() throws(ReplyError) -> AdminResult {
        switch node.roles.current {
        case .slave(let slave):
            try slave.rebuilder.forceRebuild()
            return .rebuildBegun(from: context.appliedPosition.value)
        case .witness: throw ReplyError(.badRequest, "a witness has no database that could be rebuilt")
        case .master where node.roles.isMaster:
            throw ReplyError(
                .badRequest,
                "this node is master, and the others are rebuilt from it: run .switchover first, then .rebuild here"
            )
        case .master, .none: throw ReplyError(.notReady, "this node is starting, or was just elected; see .status")
        }
    }
}

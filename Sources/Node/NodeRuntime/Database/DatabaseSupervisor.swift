import AdminAPI
import Authentication
import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
import ReplicationLog
import SessionRuntime
import Telemetry

/// Brings the database from "accepts connections" to "serves clients", each time that it comes up.
///
///     up ─► version and settings checked ─► schema read ─► own tables created ─► existing data checked
///        ─► configured by the role ─► open for clients
@LoopActor final class DatabaseSupervisor {
    private static let retryMs = 500

    /// Statements wait for a new master only if this is true. Before the node has first served clients, they fail at
    /// once.
    private(set) var hasServedClients = false
    private(set) var version = "-"
    private(set) lazy var memoryTables = MemoryTables(context.loop, database.schema, log: context.log) {
        [unowned self] in
        node.roles.isMaster && isServing && !context.isStopping
    } isChangingMaster: { [unowned self] in
        node.roles.isChangingMaster
    }
    private(set) lazy var globals = GlobalVariablesKeeper(context, delegate: self)
    private(set) lazy var driftMonitor: DatabaseWatch = DatabaseWatch(node, self)
    private let tableCheck: TableCheck
    private let cascadeCheck: CascadeCheck
    private let definitionWatch: DefinitionWatch
    private unowned let node: any NodeServices
    private let context: NodeContext
    private let onHalted: () -> Void
    private let onStopped: () -> Void
    /// The error for clients' statements. Nil while they can run.
    private var blockingError: ReplyError? = .starting {
        didSet {
            if oldValue == nil { blockedSinceMs = EventLoop.nowMs() }
            node.clients.nodeChanged()
        }
    }
    private var blockedSinceMs = EventLoop.nowMs()
    /// Set if the account of an external database may not create the node's own tables.
    private var ownTablesProblem: String?
    private let sandboxProblem: String?
    private var retryTimer: TimerID?
    private var preparationCount: Int = 0
    private var externalStartTime: String?

    init(_ node: any NodeServices, onHalted: @escaping () -> Void, onStopped: @escaping () -> Void) {
        self.node = node
        self.onHalted = onHalted
        self.onStopped = onStopped
        context = node.context
        sandboxProblem =
            context.database.isPrivate && !context.isWitness
            ? Sandbox.ownershipProblem(in: context.directory.path) : nil
        tableCheck = TableCheck(node.context.loop, log: node.context.log)
        cascadeCheck = CascadeCheck(context.loop, context.database.schema)
        definitionWatch = DefinitionWatch(
            context.loop,
            context.database.schema.shared.definitionChanges,
            directory: context.database.isPrivate ? context.directory.path + "/mariadb" : nil,
            log: context.log
        )
    }

    private var database: LocalDatabase { context.database }
    private var role: Role { node.roles.current.statementRole }

    var isServing: Bool { blockingError == nil }
    var notReady: ReplyError? {
        if database.server?.isUpgrading == true {
            return ReplyError(
                .notReady,
                "node \(context.id) upgrades its database's files; see upgrade.log in its data directory"
            )
        }
        return blockingError.map { node.roles.current.activeRole?.notReady ?? $0 }
    }
    var healthProblems: [HealthProblem] {
        let own: [HealthProblem] = HealthProblem.list([
            (.databaseSettings, ownTablesProblem), (.nodeSettings, sandboxProblem),
            (.dataAtRisk, tableCheck.healthProblem),
            (.databaseSettings, schemaProblem), (.databaseSettings, globals.healthProblem),
            (.databaseSettings, node.clientAccess.defaultsProblem),
        ])
        guard node.roles.isMaster else { return own }
        let risks: [String?] = [
            crashProblem, database.sequenceProblem, cascadeCheck.problem, memoryTables.healthProblem,
        ]
        return own + HealthProblem.list(risks.map { (.dataAtRisk, $0) })
    }

    private var schemaProblem: String? {
        database.schema.failure.flatMap {
            $0.lostConnection
                ? nil
                : "This node cannot read the definitions of tables or routines (\($0.messageText)): see mariadb.log."
        }
    }

    /// Only a master that no other node could replace serves with this problem.
    private var crashProblem: String? {
        guard case .inconsistent(let why) = context.replicationLog.crashRecovery.verdict else { return nil }
        if context.directory.state.inDoubtXIDs == nil, context.membership.memberSet.members.count == 1 {
            return
                """
                This master may differ from its log: \(why). Check that statement, make a new base backup, and restart \
                the node.
                """
        }
        let advice: String = context.directory.state.inDoubtXIDs == nil ? "Run" : "Do not end them here: run"
        return
            "This master may differ from its log: \(why). \(advice) .switchover, after which this node rebuilds itself."
    }

    /// Creates the `DatabaseServer`. On failure, it begins to shut the node down with an error and returns false.
    func createServer() -> Bool {
        do {
            database.server = try DatabaseServer(
                context.loop,
                context.settings,
                directory: context.directory.path,
                log: context.log
            ) { [self] in
                handle($0)
            }
        } catch {
            node.fail("\(error)")
        }
        return database.server != nil
    }

    func tick() {
        driftMonitor.tick()
        if node.clients.sharedState.consumeTableDamage() { tableCheck.requestScanAfterDamage() }
        if isServing { tableCheck.runDueChecks() }
        if isServing { definitionWatch.tick(privilegeChangeCount: node.clients.privilegeWatch.changeCount) }
        if isServing, node.roles.isMaster { cascadeCheck.runIfDue() }
    }

    // MARK: Server events

    private func handle(_ event: DatabaseServer.Event) {
        switch event {
        case .up(let version):
            self.version = version
            // Without another copy, a restart is the operator's way to end a report. If that cannot be stored, the
            // report stays.
            if context.membership.memberSet.members.count == 1 {
                try? context.replicationLog.crashRecovery.databaseReconciled()
            }
            context.replicationLog.crashRecovery.databaseStarted()
            connect(to: database.administratorTarget)
            checkServer()
        case .down(let reason):
            database.pendingDDL?.databaseEnded(cleanly: false)
            blockClients(
                ReplyError(.databaseDown, "the database of node \(context.id) is down (\(reason)); try again shortly")
            )
            node.roles.current.activeRole?.databaseIsDown()
            connect(to: nil)
        case .failed(let reason):
            guard node.process?.retryStart(after: reason) != true else { return }
            if node.roles.current.activeRole?.databaseFailed(reason) != true { node.fail(reason) }
        case .halted:
            database.pendingDDL?.databaseEnded(cleanly: false)
            onHalted()
        case .stopped:
            database.pendingDDL?.databaseEnded(cleanly: database.server?.hasStoppedCleanly == true)
            context.replicationLog.syncBinlog()
            onStopped()
        }
    }

    /// Points the node's own connections at the database, or closes them.
    private func connect(to target: DatabaseTarget?) {
        let isNewRun: Bool = target != nil && database.server?.hasResumed != true
        if isNewRun { driftMonitor.serverStarted() }
        if isNewRun { definitionWatch.databaseStarted() }
        // An external server may only have been unreachable; see `detectExternalRestart`.
        if isNewRun, database.isPrivate { node.clients.sharedState.outcomes.databaseRestarted() }
        definitionWatch.connection.setTarget(target)
        node.importKeeper.stopWorker()
        database.control.setTarget(target)
        memoryTables.connection.setTarget(target)
        globals.setTarget(target, isNewRun: isNewRun)
        database.probe.setTarget(target)
        cascadeCheck.connection.setTarget(target)
        database.schema.setTarget(target, isNewRun: isNewRun)
        tableCheck.setTarget(target, isNewRun: isNewRun, afterCrash: database.server?.startedAfterCrash ?? false)
        node.clientAccess.setAdministratorTarget(by: target)
    }

    private func blockClients(_ error: ReplyError) {
        blockingError = error
        node.clientAccess.closeDatabase()
    }

    /// Stops using the database. Clients' statements get this error.
    func disconnect(_ error: ReplyError) {
        blockClients(error)
        connect(to: nil)
    }

    /// Ends a former master's use of its database. It is killed, so that no commit that waits for a quorum can
    /// complete, unless it can be shown to have none.
    ///
    /// - Parameter position: in a planned change, the end of the log that a quorum has.
    func fence(keepingServerAt position: Position?) {
        guard let position else { return database.server?.halt(killing: true) ?? () }
        Demotion.run(database, at: position, serverID: WriterID.nonMasterServerID(context.id)) { [self] result in
            guard !context.isStopping, node.roles.isFencingDatabase else { return }
            guard let failure = result.failure else {
                database.pendingDDL?.databaseEnded(cleanly: true)
                return database.server?.suspend() ?? ()
            }
            context.log.warning("the former master's database restarts", ["why": failure.description])
            fence(keepingServerAt: nil)
        }
    }

    func stop(killing: Bool) {
        connect(to: nil)
        if let server = database.server { server.stop(killing: killing) } else { onStopped() }
    }

    // MARK: Preparation

    /// Prepares the database again if it was being prepared for the previous role.
    func roleChanged() { if database.isUp, !isServing { checkServer() } }

    /// The returned callback does nothing once a later preparation has begun. Concurrent preparations would race: one
    /// could record the accounts' fingerprint while the other changes their privileges.
    private func nextStep<each Value>(_ step: @escaping @LoopActor (repeat each Value) -> Void)
        -> @LoopActor (repeat each Value) -> Void
    {
        let preparation: Int = preparationCount
        return { [self] (value: repeat each Value) in if preparation == preparationCount { step(repeat each value) } }
    }

    private func checkServer() {
        preparationCount += 1
        context.loop.cancel(retryTimer.take())
        database.readServerSupport(
            nextStep { [self] result in
                let server: ServerSupport
                do { server = try result.get() } catch { return retryPreparation("\(error)") }
                if let refusal = server.unsupportedReason { return node.fail(refusal) }
                if let warning = server.untestedVersionWarning, context.clusterWideServerSettings.isEmpty {
                    context.log.warning(warning)
                }
                context.clusterWideServerSettings = server.settingsThatMustMatch(isPrivate: database.isPrivate)
                if database.isPrivate { readSessionDefaults() } else { checkExternalDatabase(server) }
            }
        )
    }

    private func checkExternalDatabase(_ server: ServerSupport) {
        if case .slave = node.roles.current, let host = context.settings.database.host,
            !NodeAddress(host: host, port: 0).isLoopback
        {
            return node.fail(
                """
                a slave's external database replicates from the node over loopback, so it must run on the same \
                machine; it is at \(host)
                """
            )
        }
        ExternalCheck(database, server, role: role).run(
            done: nextStep { [self] problems in
                guard problems.isEmpty else {
                    return node.fail(
                        "the external database is not fit for a \(role.rawValue):"
                            + problems.map { "\n  - \($0)" }.joined()
                    )
                }
                database.detectProxyProtocol(nextStep(detectExternalRestart))
            }
        )
    }

    /// Only another start time proves that the server's earlier transactions can no longer commit.
    private func detectExternalRestart() {
        database.readStartTime(
            nextStep { [self] result in
                let startTime: String?
                do { startTime = try result.get() } catch { return retryPreparation("\(error)") }
                if startTime != externalStartTime { node.clients.sharedState.outcomes.databaseRestarted() }
                externalStartTime = startTime
                readSessionDefaults()
            }
        )
    }

    private func readSessionDefaults() {
        globals.applyAtStart(
            nextStep { [self] error in
                if let error { return retryPreparation("the global variables can't be read: \(error)") }
                node.importKeeper.readPhase()
                node.clientAccess.loadDefaults(
                    nextStep { [self] error in if let error { retryPreparation("\(error)") } else { readSchema() } }
                )
            }
        )
    }

    private func readSchema() {
        database.schema.afterReading(
            nextStep { [self] in
                // A slave must know its MEMORY tables before anything opens one.
                guard let error = database.schema.failure, !database.schema.hasListedTables else {
                    return createOwnTables()
                }
                retryPreparation("the tables can't be listed: \(error)")
            }
        )
    }

    private func createOwnTables() {
        database.accounts.createNodeTables(
            opensMemoryTables: role != .master,
            done: nextStep { [self] result in
                ownTablesProblem = nil
                switch result {
                case .failure(let error) where error.isAccessDenied && !database.isPrivate:
                    continueWithoutOwnTables(error)
                case .failure(let error): retryPreparation("the node's own tables can't be created: \(error)")
                case .success:
                    driftMonitor.recordAccountsFingerprint(
                        nextStep { [self] error in
                            if let error {
                                retryPreparation("the node's own accounts can't be read: \(error)")
                            } else {
                                checkExistingData()
                            }
                        }
                    )
                }
            }
        )
    }

    /// A master needs its own tables only for transaction IDs. A slave needs them to apply the log.
    private func continueWithoutOwnTables(_ error: DatabaseError) {
        let advice = "GRANT ALL ON ddbnode.* TO the node's account WITH GRANT OPTION, and restart the node"
        guard role == .master else {
            return node.fail("the node cannot create its own tables in the external database (\(error)): \(advice)")
        }
        context.log.warning(
            "the node cannot create its own tables, so transaction ids do not work",
            ["why": "\(error)", "do": advice]
        )
        ownTablesProblem = "This node cannot create its own tables, so transaction ids do not work: \(advice)."
        checkExistingData()
    }

    private func checkExistingData() {
        let use: ExistingDataCheck.IntendedRole =
            role == .master
            ? .master(serverID: node.roles.serverID, epoch: node.elections.epoch)
            : .slave(journalEnd: context.replicationLog.journal?.writtenPosition ?? .start)
        ExistingDataCheck(
            context: context,
            use: use,
            done: nextStep { [self] outcome in
                switch outcome {
                case .ready(let position):
                    context.replicationLog.crashRecovery.check(
                        isMaster: role == .master,
                        done: nextStep { [self] result in
                            if let failure = result.failure { return retryPreparation(failure.description) }
                            guard role == .master else { return handToRole(at: position) }
                            SequenceRepair(database, context.log).run(nextStep { [self] in handToRole(at: position) })
                        }
                    )
                case .retry(let reason): retryPreparation(reason)
                case .refused(let reason): node.fail(reason)
                }
            }
        ).run()
    }

    private func handToRole(at position: Position) {
        if role == .master { context.appliedPosition.recordPolledPosition(to: position) }
        guard let active = node.roles.current.activeRole else { return retryPreparation("the node has no role yet") }
        tableCheck.runDueChecks()
        active.databaseIsUp { [self] result in
            guard node.roles.current.activeRole === active else { return }
            if let failure = result.failure { retryPreparation(failure.description) } else { openForClients() }
        }
    }

    private func retryPreparation(_ reason: String) {
        context.log.warning("the database could not be prepared; trying again", ["why": reason])
        context.loop.cancel(retryTimer)
        retryTimer = context.loop.after(milliseconds: Self.retryMs) { [self] in if !context.isStopping { roleChanged() }
        }
    }

    // MARK: Serving

    func openForClients() {
        let tookMs = isServing ? 0 : EventLoop.nowMs() - blockedSinceMs
        node.clientAccess.openDatabase()
        configuration.formerSQLMode = node.clientAccess.formerSQLMode
        if hasServedClients {
            context.log.logAndAudit(
                "serving again",
                ["position": "\(context.appliedPosition.value)", "after_ms": "\(tookMs)"]
            )
        }
        unblockClients()
        if role == .master { memoryTables.masterBeganServing() }
        node.importKeeper.tick()
    }

    /// Lets clients' requests run. A witness has no database, so its clients can only ask about the cluster.
    func unblockClients() {
        blockingError = nil
        guard !hasServedClients else { return }
        node.process?.becameReady()
        hasServedClients = true
    }

    /// Makes new pooled connections use the current settings. Sessions keep theirs.
    func renewClientConnections() { if isServing { node.clientAccess.openDatabase() } }
}

extension DatabaseSupervisor: GlobalVariablesDelegate {
    var settingsDuty: GlobalVariablesKeeper.Duty {
        guard isServing, !context.isStopping else { return .none }
        guard node.roles.isMaster else { return .slave }
        return node.roles.isChangingMaster || node.roles.current.activeRole?.writeRefusal != nil
            ? .pausedMaster : .master
    }

    /// Gives all sessions the current global values. A session on a slave would otherwise read and write under
    /// different ones.
    ///
    /// No application writes while an import runs, so the source's `sql_mode` need not wait for a restart.
    func reloadDefaults(_ done: @escaping @LoopActor () -> Void) {
        node.clientAccess.reloadDefaults(allowsNewParsing: node.importKeeper.phase.refusesWrites) { [self] _ in
            configuration.formerSQLMode = node.clientAccess.formerSQLMode
            renewClientConnections()
            done()
        }
    }

    /// A slave can receive an import's settings before it has read the phase.
    func importPhaseChanged() {
        guard settingsDuty != .none else { return }
        node.clientAccess.reloadDefaults(allowsNewParsing: true) { [self] hasChanged in
            if hasChanged { renewClientConnections() }
        }
    }

    var configuration: ConfigurationKeeper { node.configuration }

    func settingsChanged(_ done: @escaping @LoopActor () -> Void) {
        reloadDefaults { [self] in
            node.clients.broadcast { $0.globalsChanged() }
            done()
        }
    }
}

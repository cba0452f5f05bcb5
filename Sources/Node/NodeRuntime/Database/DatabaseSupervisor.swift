import ClusterModel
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

/// Brings the database from "accepts connections" to "serves clients", each time that it comes up.
///
///     up ─► version and settings checked ─► own tables created ─► existing data checked ─► configured by the role ─► open for clients
@LoopActor final class DatabaseSupervisor {
    private static let retryMs = 500

    /// Statements wait for a new master only if this is true. Before the node has first served clients, they fail at once.
    private(set) var wasReady = false
    private(set) var version = "-"
    private(set) lazy var memoryTables = MemoryTables(context.loop, log: context.log) { [unowned self] in
        node.roles.isMaster && isServing && !context.isStopping
    }
    let watch: DatabaseWatch
    private let tableCheck: TableCheck
    private unowned let node: Node
    private let context: NodeContext
    /// The error for clients' statements. Nil while they can run.
    private var blocked: ReplyError? = .starting {
        didSet {
            if oldValue == nil { blockedMs = EventLoop.nowMs() }
            node.clients.nodeChanged()
        }
    }
    private var blockedMs = EventLoop.nowMs()
    /// Set if the account of an external database may not create the node's own tables.
    private var ownTablesProblem: String?

    init(_ node: Node) {
        (self.node, context, watch, tableCheck) = (node, node.context, DatabaseWatch(node), TableCheck(node.context.loop, log: node.context.log))
    }

    private var database: LocalDatabase { context.database }
    private var role: Role { node.roles.current.statementRole }

    var isServing: Bool { blocked == nil }
    var notReady: ReplyError? { blocked.map { node.roles.current.active?.notReady ?? $0 } }
    var problems: [String?] { [ownTablesProblem, tableCheck.problem] }

    /// Creates the `DatabaseServer`. On failure, it begins to shut the node down with an error and returns false.
    func createServer() -> Bool {
        do {
            database.server = try DatabaseServer(context.loop, context.settings, directory: context.directory.path, log: context.log) { [self] in
                handle($0)
            }
        } catch {
            node.fail("\(error)")
        }
        return database.server != nil
    }

    func tick() {
        watch.tick()
        if node.clients.common.consumeTableDamage() { tableCheck.damageReported() }
        if isServing { tableCheck.tick() }
    }

    // MARK: Server events

    private func handle(_ event: DatabaseServer.Event) {
        switch event {
        case .up(let version):
            self.version = version
            watch.serverStarted()
            node.clients.databaseStarted()
            connect(to: database.administrator)
            checkServer()
        case .down(let reason):
            block(ReplyError(.databaseDown, "the database of node \(context.id) is down (\(reason)); try again shortly"))
            node.roles.current.active?.databaseIsDown()
            connect(to: nil)
        case .failed(let reason): if node.roles.current.active?.databaseFailed(reason) != true { node.fail(reason) }
        case .halted: node.roles.databaseHalted()
        case .stopped:
            context.replicationLog.syncBinlog()
            node.databaseStopped()
        }
    }

    /// Points the node's own connections at the database, or closes them.
    private func connect(to target: DatabaseTarget?) {
        database.control.use(target)
        memoryTables.connection.use(target)
        database.probe.use(target)
        tableCheck.use(target, afterCrash: database.server?.startedAfterCrash ?? false)
        node.clients.look(by: target)
    }

    private func block(_ error: ReplyError) {
        blocked = error
        node.clients.close()
    }

    /// Stops using the database. Clients' statements get this error.
    func disconnect(_ error: ReplyError) {
        block(error)
        connect(to: nil)
    }

    func stop(killing: Bool) {
        connect(to: nil)
        if let server = database.server { server.stop(killing: killing) } else { node.databaseStopped() }
    }

    // MARK: Preparation

    /// Prepares the database again if it was being prepared for the previous role.
    func roleChanged() { if database.isUp, !isServing { checkServer() } }

    private func checkServer() {
        database.readSupport { [self] result in
            let server: ServerSupport
            do { server = try result.get() } catch { return retry("\(error)") }
            if let refusal = server.refusal { return node.fail(refusal) }
            if let warning = server.warning, context.layout.isEmpty { context.log.warning(warning) }
            context.layout = server.layout(isPrivate: database.isPrivate)
            if database.isPrivate { readSessionDefaults() } else { checkExternal(server) }
        }
    }

    private func checkExternal(_ server: ServerSupport) {
        if case .slave = node.roles.current, let host = context.settings.database.host, !NodeAddress(host: host, port: 0).isLoopback {
            return node.fail(
                "a slave's external database replicates from the node over loopback, so it must run on the same machine; it is at \(host)")
        }
        ExternalCheck(database, server, role: role).run { [self] problems in
            guard problems.isEmpty else {
                return node.fail("the external database is not fit for a \(role.rawValue):" + problems.map { "\n  - \($0)" }.joined())
            }
            database.detectProxyProtocol(readSessionDefaults)
        }
    }

    private func readSessionDefaults() {
        node.clients.loadDefaults { [self] error in if let error { retry("\(error)") } else { createOwnTables() } }
    }

    private func createOwnTables() {
        database.accounts.createOwnTables(opensMemoryTables: role != .master) { [self] result in
            ownTablesProblem = nil
            switch result {
            case .failure(let error) where error.isAccessDenied && !database.isPrivate: continueWithoutOwnTables(error)
            case .failure(let error): retry("the node's own tables can't be created: \(error)")
            case .success:
                watch.recordAccounts { [self] error in
                    if let error { retry("the node's own accounts can't be read: \(error)") } else { checkExistingData() }
                }
            }
        }
    }

    /// A master needs its own tables only for transaction IDs. A slave needs them to apply the log.
    private func continueWithoutOwnTables(_ error: DatabaseError) {
        let advice = "GRANT ALL ON ddbnode.* TO the node's account WITH GRANT OPTION, and restart the node"
        guard role == .master else { return node.fail("the node cannot create its own tables in the external database (\(error)): \(advice)") }
        context.log.warning("the node cannot create its own tables, so transaction ids do not work", ["why": "\(error)", "do": advice])
        ownTablesProblem = "This node cannot create its own tables, so transaction ids do not work: \(advice)."
        checkExistingData()
    }

    private func checkExistingData() {
        let use: ExistingDataCheck.Use =
            role == .master
            ? .master(serverID: node.roles.serverID, epoch: node.elections.epoch)
            : .slave(journalEnd: context.replicationLog.journal?.written ?? .start)
        ExistingDataCheck(context: context, use: use) { [self] outcome in
            switch outcome {
            case .ready(let position): handToRole(at: position)
            case .retry(let reason): retry(reason)
            case .refused(let reason): node.fail(reason)
            }
        }.run()
    }

    private func handToRole(at position: Position) {
        if role == .master { context.applied.advanced(to: position) }
        guard let active = node.roles.current.active else { return retry("the node has no role yet") }
        tableCheck.tick()
        active.databaseIsUp { [self] problem in
            guard node.roles.current.active === active else { return }
            if let problem { retry(problem) } else { openForClients() }
        }
    }

    private func retry(_ reason: String) {
        context.log.warning("the database could not be prepared; trying again", ["why": reason])
        context.loop.after(milliseconds: Self.retryMs) { [self] in if !context.isStopping { roleChanged() } }
    }

    // MARK: Serving

    func openForClients() {
        let tookMs = isServing ? 0 : EventLoop.nowMs() - blockedMs
        node.clients.open()
        if wasReady { context.log.record("serving again", ["position": "\(context.applied.value)", "after_ms": "\(tookMs)"]) }
        serveWithoutDatabase()
        if role == .master { memoryTables.spread() }
    }

    /// Lets clients' requests run. A witness has no database, so its clients can only ask about the cluster.
    func serveWithoutDatabase() {
        blocked = nil
        guard !wasReady else { return }
        node.process?.becameReady()
        wasReady = true
    }

    /// Makes new pooled connections use the current settings. Connections that are pinned to a session stay as they are.
    func renewClientConnections() { if isServing { node.clients.open() } }
}

package import AdminService
package import Authentication
import ClusterModel
package import EventLoop
import LocalDatabase
package import MariaDBConnector
import NodeConfig
package import NodeCore
import NodeLogging
package import PeerProtocol
import TLS
import Telemetry

/// The node's handle on the client loops: distributes connections among them, and publishes the node's state and database target to them.
///
/// Updates are sent in order, as one batch at the end of the loop's turn, so that no session sees a half-applied change.
@LoopActor package final class ClientLoops: IterationEndWork {
    /// The node's facts are polled because some of them change with time alone, without an event.
    private static let factsPollIntervalMs = 50

    private let context: NodeContext
    private let currentFacts: @LoopActor () -> NodeFacts
    package let sharedState: SharedClientState
    private let clientLoops: [ClientLoop]
    /// Serves operators on the node's own loop, so that busy client loops cannot delay them.
    private let operatorLoop: ClientLoop
    /// HTTP has its own loop, so that busy clients delay no health probe, and a flood of HTTP requests delays no client or election.
    private let httpLoop: ClientLoop
    package let privilegeWatch: PrivilegeWatch
    private let viewDetector: SessionViewDetector
    package let loginQueue: LoginQueue
    package let outcomeMaintenance: OutcomeMaintenance
    private var defaults = SessionDefaults()
    private var publishedFacts: NodeFacts
    private var pendingMessages: [@Sendable (ClientService) -> Void] = []
    private var isPublishScheduled = false
    private var roundRobinIndex = 0

    /// - Parameter facts: returns the node's current state.
    package init(
        _ context: NodeContext, on threads: ClientThreads, delegate: any SessionDelegate, admin: any AdminHandler,
        facts: @escaping @LoopActor () -> NodeFacts
    ) {
        self.context = context
        self.currentFacts = facts
        let settings = context.settings
        sharedState = SharedClientState(
            context.appliedPosition, context.encryption, connectionsMax: settings.pool.connectionsMax,
            outputBytes: settings.limits.totalOutputBytesMax,
            loops: threads.clientThreads.count, writeGate: context.writeGate, mayHaveTemporaryIndex: context.database.mayHaveTemporaryIndex,
            hasRecentReaders: context.database.hasRecentReaders, pendingDDL: context.database.pendingDDL)
        privilegeWatch = PrivilegeWatch(context.loop, sharedState.privilegeGeneration)
        viewDetector = SessionViewDetector(context.database.control, sharedState.sessionViewFlag)
        loginQueue = LoginQueue(context, privilegeWatch, sharedState.privilegeGeneration)
        outcomeMaintenance = OutcomeMaintenance(context, sharedState.outcomes) { facts().writeRefusal != nil }
        publishedFacts = facts()
        operatorLoop = ClientLoop(LoopActor.executor)
        // This is safe because `operatorLoop` runs on the current loop and thread.
        nonisolated(unsafe) let own = context.loop
        let common = sharedState
        let told = publishedFacts
        let log = context.log
        let services = NodeServices(delegate: delegate, logins: loginQueue, admin: admin)
        operatorLoop.assumeIsolated { $0.startService(own, common, services, told, log: log) }
        func begin(_ executor: LoopExecutor, _ loop: EventLoop) -> ClientLoop {
            let new = ClientLoop(executor)
            // This is safe because no other thread uses the new loop.
            nonisolated(unsafe) let made = loop
            executor.post { new.assumeIsolated { $0.startService(made, common, services, told, log: log) } }
            return new
        }
        clientLoops = threads.clientThreads.map { begin($0, $1) }
        httpLoop = begin(threads.httpThread.0, threads.httpThread.1)
        context.database.control.linkedConnections += [context.database.positionConnection, privilegeWatch.connection]
        scheduleFactsPoll()
    }

    private var allLoops: [ClientLoop] { clientLoops + [operatorLoop, httpLoop] }
    package var meters: [(name: String, meter: LoopMeter)] {
        [("node", operatorLoop.meter), ("http", httpLoop.meter)] + clientLoops.enumerated().map { ("clients-\($0 + 1)", $1.meter) }
    }
    package var clientLoopCount: Int { clientLoops.count }

    // MARK: Connections

    /// Runs `body`, which serves a new connection, on the next client loop in round-robin order.
    package func postToNextClientLoop(_ body: @escaping @Sendable (ClientService) -> Void) {
        roundRobinIndex = (roundRobinIndex + 1) % clientLoops.count
        clientLoops[roundRobinIndex].post(body)
    }

    package func postToOperatorLoop(_ body: @escaping @Sendable (ClientService) -> Void) { operatorLoop.post(body) }
    package func postToHTTPLoop(_ body: @escaping @Sendable (ClientService) -> Void) { httpLoop.post(body) }

    // MARK: Publishing

    /// Called when the node's facts may have changed.
    package func nodeChanged() { schedulePublish() }

    /// Broadcasts a message to every loop, after all earlier messages.
    package func broadcast(_ message: @escaping @Sendable (ClientService) -> Void) {
        pendingMessages.append(message)
        schedulePublish()
    }

    private func schedulePublish() {
        guard !isPublishScheduled else { return }
        isPublishScheduled = true
        context.loop.runAtIterationEnd(self)
    }

    package func loopIterationEnded() {
        isPublishScheduled = false
        publishNow()
    }

    package func publishNow() {
        let now = currentFacts()
        if now != publishedFacts {
            publishedFacts = now
            pendingMessages.insert({ $0.environment.update(now) }, at: 0)
        }
        guard !pendingMessages.isEmpty else { return }
        let all = pendingMessages
        pendingMessages = []
        for loop in self.allLoops { loop.post { service in for message in all { message(service) } } }
    }

    private func scheduleFactsPoll() {
        context.loop.after(milliseconds: Self.factsPollIntervalMs) { [weak self] in
            self?.nodeChanged()
            self?.scheduleFactsPoll()
        }
    }

    // MARK: The database

    /// Sets the target of each loop's administrator connection. Nil means that the database is down.
    package func setAdministratorTarget(by administrator: DatabaseTarget?) {
        broadcast { $0.environment.administratorConnection.setTarget(administrator) }
    }

    package func databaseStarted() { viewDetector.databaseStarted() }

    /// The `health` message about session defaults that the node does not support, or nil if there are none.
    package var defaultsProblem: String? { defaults.healthProblem }

    /// Reloads the defaults after a client changed global variables. `done` receives whether the defaults for new connections changed.
    ///
    /// - Parameter allowsNewParsing: whether a `sql_mode` that changes how SQL is parsed applies at once.
    package func reloadDefaults(allowsNewParsing: Bool, _ done: @escaping @LoopActor (Bool) -> Void) {
        let old = defaults
        loadDefaults { [self] error in
            if error == nil, !allowsNewParsing { defaults = old.updated(by: defaults) }
            done(defaults != old)
        }
    }

    /// Reads the session defaults from the database. `done` receives the error, or nil on success.
    package func loadDefaults(_ done: @escaping @LoopActor (DatabaseError?) -> Void) {
        context.database.control.query(SessionDefaults.defaultsQuery) { [self] result in
            switch result {
            case .success(let found):
                defaults = SessionDefaults(found)
                done(nil)
            case .failure(let error): done(error)
            }
        }
    }

    /// Opens new database connections with the settings for the node's current role. Pinned connections stay as they are.
    package func openDatabase() {
        let settings = context.settings
        // Every connection gets the same setup, so that the server parses SQL as the gate does.
        var setup = [defaults.connectionSetupSQL(statementMs: settings.limits.statementTimeoutMs, waitTimeoutS: DatabaseServer.waitTimeoutS)]
        // The gate already refuses writes on a slave. This blocks any that it misses, whatever the account's privileges are.
        if currentFacts().statementRole == .slave { setup.append("SET SESSION TRANSACTION READ ONLY") }
        let target = context.database.server?.clientTarget(
            setup: setup, multiStatements: settings.session.allowsMultiStatements || settings.mysql.allowsMultiStatements)
        let database = ClientDatabase(
            target: target, defaults: defaults, administratorAccount: context.database.server?.administratorLogin,
            grantingAccount: context.database.server?.grantingLogin)
        loginQueue.setDatabaseTarget(target)
        broadcast { $0.use(database) }
        privilegeWatch.databaseOpened()
    }

    /// Stops running clients' statements until `openDatabase` is called.
    package func closeDatabase() {
        loginQueue.setDatabaseTarget(nil)
        broadcast { $0.environment.closeDatabase() }
    }

    // MARK: Timers, queries and shutdown

    /// Must be called once a second.
    package func pollPrivilegesAndViews() {
        guard context.database.server?.endpoint != nil else { return }
        privilegeWatch.tick()
        viewDetector.checkViews()
    }

    /// Applies the settings that can change at run time.
    package func reloadSettings() { sharedState.outputBudget.bytesMax = context.settings.limits.totalOutputBytesMax }

    package func reportShortage(of kind: ResourceShortages.Kind) { if sharedState.reportShortage(of: kind) { context.log.warning(kind.logMessage) } }

    /// Finds the sessions that are writing or have an open transaction, after all earlier messages are applied. See `ClientSession.activeWork`.
    package func findActiveWork(endingReadersAfterMs milliseconds: Int, holdsReplayable: Bool, _ done: @escaping @LoopActor ([ActiveWork]) -> Void) {
        collectFromAllLoops({ $0.activeWork(endingReadersAfterMs: milliseconds, holdsReplayable: holdsReplayable) }) { done($0.flatMap { $0 }) }
    }

    package func perform(_ kill: SessionKill, done: @escaping @LoopActor (SessionKill.Outcome) -> Void) {
        collectFromAllLoops({ $0.perform(kill) }) { done($0.max() ?? .unknown) }
    }

    /// Returns this node's rows of the process list, built on the HTTP loop.
    package func listProcesses(includingDatabaseThreads: Bool, _ done: @escaping @LoopActor @Sendable ([[String?]]) -> Void) {
        collectFromAllLoops({ $0.sessions.values.compactMap(\.process) }) { [httpLoop] found in
            httpLoop.post {
                ProcessList.rows(found.flatMap { $0 }, includingDatabaseThreads: includingDatabaseThreads, $0.environment) { rows in
                    LoopActor.post { done(rows) }
                }
            }
        }
    }

    /// Calls `done` with rows of `SessionRow.columnNames`. They are built on the HTTP loop, so that neither clients nor the node are delayed.
    package func listSessions(_ done: @escaping @LoopActor @Sendable ([[String?]]) -> Void) {
        collectFromAllLoops({ $0.sessions.values.map(\.sessionRow) }) { [httpLoop] found in
            httpLoop.post { SessionRow.listRows(found.flatMap { $0 }, $0.environment) { rows in LoopActor.post { done(rows) } } }
        }
    }

    /// Calls `done` with rows of `DigestTable.columnNames`, which are built on the HTTP loop.
    package func listDigests(most: Int, _ done: @escaping @LoopActor @Sendable ([[String?]]) -> Void) {
        httpLoop.post { [allLoops] _ in
            let rows = allLoops.reduce(into: DigestTable()) { $0.add($1.meter.digests) }.rows(most: most)
            LoopActor.post { done(rows) }
        }
    }

    /// Lets running requests finish within `shutdown.drainMs`, and calls `done` once all clients are gone.
    package func drain(_ done: @escaping @LoopActor () -> Void) {
        let drained = ResultCollector<Bool>(allLoops.count) { _ in done() }
        broadcast { service in service.drain { LoopActor.post { drained.add(true) } } }
    }

    package func shutDown() {
        loginQueue.closePool()
        broadcast { $0.environment.shutDown() }
    }

    /// Runs `question` on every loop, after all earlier messages, and collects the results.
    private func collectFromAllLoops<Value: Sendable>(
        _ question: @escaping @Sendable (ClientService) -> Value, _ done: @escaping @LoopActor ([Value]) -> Void
    ) {
        let answers = ResultCollector<Value>(allLoops.count, done)
        broadcast { service in
            let value = question(service)
            LoopActor.post { answers.add(value) }
        }
    }
}

/// Collects one result from each loop, and calls `done` when it has them all.
@LoopActor package final class ResultCollector<Value: Sendable> {
    private var remainingCount: Int
    private var values: [Value] = []
    private let onComplete: @LoopActor ([Value]) -> Void

    package init(_ count: Int, _ done: @escaping @LoopActor ([Value]) -> Void) {
        remainingCount = count
        self.onComplete = done
    }

    package func add(_ value: Value) {
        values.append(value)
        remainingCount -= 1
        if remainingCount == 0 { onComplete(values) }
    }
}

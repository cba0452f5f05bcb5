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
@LoopActor package final class ClientLoops: TurnEndWork {
    /// The node's facts are polled because some of them change with time alone, without an event.
    private static let lookMs = 50

    private let context: NodeContext
    private let facts: @LoopActor () -> NodeFacts
    package let common: SharedClientState
    private let clients: [ClientLoop]
    /// Serves operators on the node's own loop, so that busy client loops cannot delay them.
    private let operators: ClientLoop
    /// HTTP has its own loop, so that busy clients delay no health probe, and a flood of HTTP requests delays no client or election.
    private let http: ClientLoop
    package let rights: PrivilegeWatch
    private let views: SessionViewDetector
    package let logins: LoginQueue
    package let outcomeMaintenance: OutcomeMaintenance
    private var defaults = SessionDefaults()
    private var told: NodeFacts
    private var messages: [@Sendable (ClientService) -> Void] = []
    private var isPublishScheduled = false
    private var next = 0

    /// - Parameter facts: returns the node's current state.
    package init(
        _ context: NodeContext, on threads: ClientThreads, delegate: any SessionDelegate, admin: any AdminHandler,
        facts: @escaping @LoopActor () -> NodeFacts
    ) {
        self.context = context
        self.facts = facts
        let settings = context.settings
        common = SharedClientState(
            context.applied, context.encryption, connectionsMax: settings.pool.connectionsMax, outputBytes: settings.limits.allOutputBytes,
            loops: threads.all.count)
        rights = PrivilegeWatch(context.loop, common.rights)
        views = SessionViewDetector(context.database.control, common.views)
        logins = LoginQueue(context, rights, common.rights)
        outcomeMaintenance = OutcomeMaintenance(context, common.outcomes) { facts().writeRefusal != nil }
        told = facts()
        operators = ClientLoop(LoopActor.executor)
        // This is safe because `operatorLoop` runs on the current loop and thread.
        nonisolated(unsafe) let own = context.loop
        let (common, told, log) = (common, told, context.log)
        let services = NodeServices(delegate: delegate, logins: logins, admin: admin)
        operators.assumeIsolated { $0.begin(own, common, services, told, log: log) }
        func begin(_ executor: LoopExecutor, _ loop: EventLoop) -> ClientLoop {
            let new = ClientLoop(executor)
            // This is safe because no other thread uses the new loop.
            nonisolated(unsafe) let made = loop
            executor.post { new.assumeIsolated { $0.begin(made, common, services, told, log: log) } }
            return new
        }
        clients = threads.all.map { begin($0, $1) }
        http = begin(threads.http.0, threads.http.1)
        context.database.control.besides = [context.database.positions, rights.connection]
        scheduleCheck()
    }

    private var all: [ClientLoop] { clients + [operators, http] }
    package var meters: [(name: String, meter: LoopMeter)] {
        [("node", operators.meter), ("http", http.meter)] + clients.enumerated().map { ("clients-\($0 + 1)", $1.meter) }
    }
    package var count: Int { clients.count }

    // MARK: Connections

    /// Runs `body`, which serves a new connection, on the next client loop in round-robin order.
    package func serve(_ body: @escaping @Sendable (ClientService) -> Void) {
        next = (next + 1) % clients.count
        clients[next].post(body)
    }

    package func serveOperator(_ body: @escaping @Sendable (ClientService) -> Void) { operators.post(body) }
    package func serveHTTP(_ body: @escaping @Sendable (ClientService) -> Void) { http.post(body) }

    // MARK: Publishing

    /// Called when the node's facts may have changed.
    package func nodeChanged() { schedulePublish() }

    /// Broadcasts a message to every loop, after all earlier messages.
    package func tell(_ message: @escaping @Sendable (ClientService) -> Void) {
        messages.append(message)
        schedulePublish()
    }

    private func schedulePublish() {
        guard !isPublishScheduled else { return }
        isPublishScheduled = true
        context.loop.atTurnEnd(self)
    }

    package func turnEnded() {
        isPublishScheduled = false
        publishNow()
    }

    package func publishNow() {
        let now = facts()
        if now != told {
            told = now
            messages.insert({ $0.environment.update(now) }, at: 0)
        }
        guard !messages.isEmpty else { return }
        let all = messages
        messages = []
        for loop in self.all { loop.post { service in for message in all { message(service) } } }
    }

    private func scheduleCheck() {
        context.loop.after(milliseconds: Self.lookMs) { [weak self] in
            self?.nodeChanged()
            self?.scheduleCheck()
        }
    }

    // MARK: The database

    /// Sets the target of each loop's administrator connection. Nil means that the database is down.
    package func look(by administrator: DatabaseTarget?) { tell { $0.environment.lookups.use(administrator) } }

    package func databaseStarted() { views.begin() }

    /// Reloads the defaults after a client changed global variables. `done` receives whether the defaults for new connections changed.
    package func reloadDefaults(_ done: @escaping @LoopActor (Bool) -> Void) {
        let old = defaults
        loadDefaults { [self] error in
            if error == nil { defaults = old.renewed(by: defaults) }
            done(defaults != old)
        }
    }

    /// Reads the session defaults from the database. `done` receives the error, or nil on success.
    package func loadDefaults(_ done: @escaping @LoopActor (DatabaseError?) -> Void) {
        context.database.control.query(SessionDefaults.query) { [self] result in
            switch result {
            case .success(let found):
                defaults = SessionDefaults(found)
                done(nil)
            case .failure(let error): done(error)
            }
        }
    }

    /// Opens new database connections with the settings for the node's current role. Pinned connections stay as they are.
    package func open() {
        let settings = context.settings
        // Every connection gets the same setup, so that the server parses SQL as the gate does.
        var setup = [defaults.setup(statementMs: settings.limits.statementMs, waitTimeoutS: DatabaseServer.waitTimeoutS)]
        // The gate already refuses writes on a slave. This blocks any that it misses, whatever the account's privileges are.
        if facts().role == .slave { setup.append("SET SESSION TRANSACTION READ ONLY") }
        let target = context.database.server?.client(
            setup: setup, multiStatements: settings.session.multiStatements || settings.mysql.multiStatements)
        let database = ClientDatabase(
            target: target, defaults: defaults, administrator: context.database.server?.administratorLogin,
            granting: context.database.server?.grantingLogin)
        logins.use(target)
        tell { $0.use(database) }
    }

    /// Stops running clients' statements until `openDatabase` is called.
    package func close() {
        logins.use(nil)
        tell { $0.environment.closeDatabase() }
    }

    // MARK: Timers, queries and shutdown

    /// Must be called once a second.
    package func tick() {
        guard context.database.server?.endpoint != nil else { return }
        rights.tick()
        views.look()
    }

    /// Applies the settings that can change at run time.
    package func reload() { common.output.bytesMax = context.settings.limits.allOutputBytes }

    package func reportShortage(of kind: ResourceShortages.Kind) { if common.reportShortage(of: kind) { context.log.warning(kind.event) } }

    /// Finds the database connection IDs of the sessions that are writing or have an open transaction, after all earlier messages are
    /// applied. Transactions that have only read and have been idle for `milliseconds` are ended first.
    package func findActiveConnections(endingReadersAfterMs milliseconds: Int, _ done: @escaping @LoopActor ([UInt]) -> Void) {
        gather({ $0.activeConnections(endingReadersAfterMs: milliseconds) }) { done($0.flatMap { $0 }) }
    }

    package func perform(_ kill: SessionKill, done: @escaping @LoopActor (SessionKill.Outcome) -> Void) {
        gather({ $0.perform(kill) }) { done($0.max() ?? .unknown) }
    }

    /// Calls `done` with rows of `SessionRow.columnNames`. They are built on the HTTP loop, so that neither clients nor the node are delayed.
    package func sessions(_ done: @escaping @LoopActor @Sendable ([[String?]]) -> Void) {
        gather({ $0.sessions.values.map(\.row) }) { [http] found in
            http.post { SessionRow.list(found.flatMap { $0 }, $0.environment) { rows in LoopActor.post { done(rows) } } }
        }
    }

    /// Calls `done` with rows of `DigestTable.columns`, which are built on the HTTP loop.
    package func digests(most: Int, _ done: @escaping @LoopActor @Sendable ([[String?]]) -> Void) {
        http.post { [all] _ in
            let rows = all.reduce(into: DigestTable()) { $0.add($1.meter.digests) }.rows(most: most)
            LoopActor.post { done(rows) }
        }
    }

    /// Lets running requests finish within `shutdown.drainMs`, and calls `done` once all clients are gone.
    package func drain(_ done: @escaping @LoopActor () -> Void) {
        let drained = Gathering<Bool>(all.count) { _ in done() }
        tell { service in service.drain { LoopActor.post { drained.add(true) } } }
    }

    package func end() {
        logins.end()
        tell { $0.environment.end() }
    }

    /// Runs `question` on every loop, after all earlier messages, and collects the results.
    private func gather<Value: Sendable>(_ question: @escaping @Sendable (ClientService) -> Value, _ done: @escaping @LoopActor ([Value]) -> Void) {
        let answers = Gathering<Value>(all.count, done)
        tell { service in
            let value = question(service)
            LoopActor.post { answers.add(value) }
        }
    }
}

/// Collects one result from each loop, and calls `done` when it has them all.
@LoopActor private final class Gathering<Value: Sendable> {
    private var left: Int
    private var values: [Value] = []
    private let done: @LoopActor ([Value]) -> Void

    init(_ count: Int, _ done: @escaping @LoopActor ([Value]) -> Void) {
        left = count
        self.done = done
    }

    func add(_ value: Value) {
        values.append(value)
        left -= 1
        if left == 0 { done(values) }
    }
}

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

/// The node's side of the loops that serve clients: spreads connections over them, and tells them what the node is and how its database is reached.
///
/// Whatever is told goes at the end of a turn, all of it in its order, so that no session sees the node between two states.
@LoopActor package final class ClientLoops: TurnEndWork {
    /// Some of what sessions go by changes with time alone.
    private static let lookMs = 50

    private let context: NodeContext
    private let facts: @LoopActor () -> NodeFacts
    package let common: SharedClientState
    private let clients: [ClientLoop]
    /// For those who look after the node, on its own loop: however busy clients keep theirs.
    private let operators: ClientLoop
    /// Busy clients hold up no probe, and a flood of requests no client and no election.
    private let http: ClientLoop
    package let rights: PrivilegeWatch
    private let views: SessionViewDetector
    package let logins: LoginQueue
    package let upkeep: OutcomeMaintenance
    private var defaults = SessionDefaults()
    private var told: NodeFacts
    private var messages: [@Sendable (ClientService) -> Void] = []
    private var isPublishScheduled = false
    private var next = 0

    /// - Parameter facts: what the node is now.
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
        upkeep = OutcomeMaintenance(context, common.outcomes) { facts().writeRefusal != nil }
        told = facts()
        operators = ClientLoop(LoopActor.executor)
        // It is this very loop, and this its thread.
        nonisolated(unsafe) let own = context.loop
        let (common, told, log) = (common, told, context.log)
        let services = NodeServices(delegate: delegate, logins: logins, admin: admin)
        operators.assumeIsolated { $0.begin(own, common, services, told, log: log) }
        func begin(_ executor: LoopExecutor, _ loop: EventLoop) -> ClientLoop {
            let new = ClientLoop(executor)
            // Nobody else has it.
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

    /// Has the loop whose turn it is serve a newcomer.
    package func serve(_ body: @escaping @Sendable (ClientService) -> Void) {
        next = (next + 1) % clients.count
        clients[next].post(body)
    }

    /// The same for somebody who looks after the node.
    package func serveOperator(_ body: @escaping @Sendable (ClientService) -> Void) { operators.post(body) }
    package func serveHTTP(_ body: @escaping @Sendable (ClientService) -> Void) { http.post(body) }

    // MARK: Telling

    /// The node may be another than it was.
    package func nodeChanged() { schedulePublish() }

    /// Every loop hears it, behind what was told before.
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

    /// The node's own connections follow it; nil: it is down.
    package func look(by administrator: DatabaseTarget?) { tell { $0.environment.lookups.use(administrator) } }

    /// The server was started.
    package func databaseStarted() { views.begin() }

    /// A client changed the server's variables. `done` hears whether new connections are to begin otherwise.
    package func reloadDefaults(_ done: @escaping @LoopActor (Bool) -> Void) {
        let old = defaults
        loadDefaults { [self] error in
            if error == nil { defaults = old.renewed(by: defaults) }
            done(defaults != old)
        }
    }

    /// `done` hears what is wrong, or nil once it is known what sessions begin with there.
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

    /// Clients' connections are opened as the node's role wants it from now on; those that sessions keep stay as they are.
    package func open() {
        let settings = context.settings
        // Clients' sessions start alike on every connection: how their SQL is read must be what the gate thinks it is.
        var setup = [defaults.setup(statementMs: settings.limits.statementMs, waitTimeoutS: DatabaseServer.waitTimeoutS)]
        // A second wall behind the gate, whatever the account may do.
        if facts().role == .slave { setup.append("SET SESSION TRANSACTION READ ONLY") }
        let target = context.database.server?.client(
            setup: setup, multiStatements: settings.session.multiStatements || settings.mysql.multiStatements)
        let database = ClientDatabase(
            target: target, defaults: defaults, administrator: context.database.server?.administratorLogin,
            granting: context.database.server?.grantingLogin)
        logins.use(target)
        tell { $0.use(database) }
    }

    /// Clients' statements can't run for now.
    package func close() {
        logins.use(nil)
        tell { $0.environment.closeDatabase() }
    }

    // MARK: Time and end

    /// To be called once a second.
    package func tick() {
        guard context.database.server?.endpoint != nil else { return }
        rights.tick()
        views.look()
    }

    /// Takes over what can change while the node runs.
    package func reload() { common.output.bytesMax = context.settings.limits.allOutputBytes }

    package func reportShortage(of kind: ResourceShortages.Kind) { if common.reportShortage(of: kind) { context.log.warning(kind.event) } }

    /// Sessions that write here, or have a transaction open: by the server's numbers of their connections. Transactions that have only read, and that nobody
    /// went on with for so long, are ended first. What was told before holds by then.
    package func findActiveConnections(endingReadersAfterMs milliseconds: Int, _ done: @escaping @LoopActor ([UInt]) -> Void) {
        gather({ $0.activeConnections(endingReadersAfterMs: milliseconds) }) { done($0.flatMap { $0 }) }
    }

    package func perform(_ kill: SessionKill, done: @escaping @LoopActor (SessionKill.Outcome) -> Void) {
        gather({ $0.perform(kill) }) { done($0.max() ?? .unknown) }
    }

    /// Of `SessionRow.columns`; put together beside the loops that others wait for, as the next.
    package func sessions(_ done: @escaping @LoopActor @Sendable ([[String?]]) -> Void) {
        gather({ $0.sessions.values.map(\.row) }) { [http] found in
            http.post { SessionRow.list(found.flatMap { $0 }, $0.environment) { rows in LoopActor.post { done(rows) } } }
        }
    }

    /// Of `DigestTable.columns`.
    package func digests(most: Int, _ done: @escaping @LoopActor @Sendable ([[String?]]) -> Void) {
        http.post { [all] _ in
            let rows = all.reduce(into: DigestTable()) { $0.add($1.meter.digests) }.rows(most: most)
            LoopActor.post { done(rows) }
        }
    }

    /// Lets running requests finish, within the limit; `done` is called once all clients are gone.
    package func drain(_ done: @escaping @LoopActor () -> Void) {
        let drained = Gathering<Bool>(all.count) { _ in done() }
        tell { service in service.drain { LoopActor.post { drained.add(true) } } }
    }

    package func end() {
        logins.end()
        tell { $0.environment.end() }
    }

    /// Asks every loop, behind what was told before.
    private func gather<Value: Sendable>(_ question: @escaping @Sendable (ClientService) -> Value, _ done: @escaping @LoopActor ([Value]) -> Void) {
        let answers = Gathering<Value>(all.count, done)
        tell { service in
            let value = question(service)
            LoopActor.post { answers.add(value) }
        }
    }
}

/// What several loops answer, until all have.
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

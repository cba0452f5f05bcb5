package import AdminAPI
package import AdminService
package import Authentication
import ClusterModel
package import EventLoop
import NodeConfig
package import NodeCore
package import NodeLogging
package import PeerProtocol
import TLS
import Telemetry

/// The node's handle on the client loops: distributes connections among them, and publishes the node's state to them.
///
/// Updates are sent in order, as one batch at the end of the loop's turn, so that no session sees a half-applied
/// change.
@LoopActor package final class ClientLoops: IterationEndWork {
    /// The node's facts are polled because some of them change with time alone, without an event.
    private static let factsPollIntervalMs = 50

    private let loop: EventLoop
    private let log: NodeLog
    private let currentFacts: @LoopActor () -> NodeFacts
    package let sharedState: SharedClientState
    private let clientLoops: [ClientLoop]
    /// Serves operators on the node's own loop, so that busy client loops cannot delay them.
    private let operatorLoop: ClientLoop
    /// HTTP has its own loop, so that busy clients delay no health probe, and a flood of HTTP requests delays no client
    /// or election.
    private let httpLoop: ClientLoop
    package let privilegeWatch: PrivilegeWatch
    package let loginQueue: LoginQueue
    private var publishedFacts: NodeFacts
    private var pendingMessages: [@Sendable (ClientService) -> Void] = []
    private var isPublishScheduled = false
    private var roundRobinIndex = 0

    /// - Parameter facts: returns the node's current state.
    package init(
        _ loop: EventLoop,
        _ log: NodeLog,
        _ sharedState: SharedClientState,
        on threads: ClientThreads,
        host: any SessionHost,
        admin: any AdminHandler,
        facts: @escaping @LoopActor () -> NodeFacts
    ) {
        self.loop = loop
        self.log = log
        self.sharedState = sharedState
        self.currentFacts = facts
        privilegeWatch = PrivilegeWatch(loop, sharedState.privilegeGeneration)
        loginQueue = LoginQueue(
            loop,
            log,
            privilegeWatch,
            sharedState.privilegeGeneration,
            clientBudget: sharedState.poolBudget
        )
        publishedFacts = facts()
        operatorLoop = ClientLoop(LoopActor.executor)
        // This is safe because `operatorLoop` runs on the current loop and thread.
        nonisolated(unsafe) let own = self.loop
        let common = sharedState
        let told = publishedFacts
        let services = HostServices(host: host, delegate: host.sessionDelegate, logins: loginQueue, admin: admin)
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
        scheduleFactsPoll()
        sharedState.watchdog.watch(
            Dictionary(uniqueKeysWithValues: namedLoops.map { ($0.name, $0.loop.executor) }),
            log: log
        )
    }

    private var allLoops: [ClientLoop] { clientLoops + [operatorLoop, httpLoop] }
    private var namedLoops: [(name: String, loop: ClientLoop)] {
        [("node", operatorLoop), ("http", httpLoop)] + clientLoops.enumerated().map { ("clients-\($0 + 1)", $1) }
    }
    package var meters: [(name: String, meter: LoopMeter)] { namedLoops.map { ($0.name, $0.loop.meter) } }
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
        loop.runAtIterationEnd(self)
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
        loop.after(milliseconds: Self.factsPollIntervalMs) { [weak self] in
            self?.nodeChanged()
            self?.scheduleFactsPoll()
        }
    }

    // MARK: Timers, queries and shutdown

    /// Applies the settings that can change at run time.
    package func reloadSettings() {
        sharedState.outputBudget.bytesMax = currentFacts().settings.limits.totalOutputBytesMax
    }

    package func reportShortage(of kind: ResourceShortages.Kind) {
        if sharedState.reportShortage(of: kind) { log.warning(kind.logMessage) }
    }

    /// Finds the sessions that are writing or have an open transaction, after all earlier messages are applied. See
    /// `SessionDrain`.
    package func findActiveWork(
        endingReadersAfterMs milliseconds: Int,
        holdsReplayable: Bool,
        _ done: @escaping @LoopActor ([ActiveWork]) -> Void
    ) {
        collectFromAllLoops({ $0.activeWork(endingReadersAfterMs: milliseconds, holdsReplayable: holdsReplayable) }) {
            done($0.flatMap { $0 })
        }
    }

    /// Call this when a new master is known, after the sessions have been told so.
    package func whenClaimsSettled(_ done: @escaping @LoopActor () -> Void) {
        let settled: ResultCollector<Bool> = ResultCollector(allLoops.count) { _ in done() }
        broadcast { service in service.whenClaimsSettled { LoopActor.post { settled.add(true) } } }
    }

    package func whenAllLoopsHaveCaughtUp(_ done: @escaping @LoopActor () -> Void) {
        collectFromAllLoops({ _ in true }) { _ in done() }
    }

    package func findLastingWork(_ done: @escaping @LoopActor ([LastingWork]) -> Void) {
        collectFromAllLoops({ $0.sessions.values.compactMap(\.lastingWork) }) { done($0.flatMap(\.self)) }
    }

    /// Finds the sessions of gateways and slaves that a failover would end.
    package func findSessionsAtRisk(_ done: @escaping @LoopActor ([SessionReport.Risk]) -> Void) {
        collectFromAllLoops({ $0.sessions.values.compactMap(\.report.risk) }) { done($0.flatMap(\.self)) }
    }

    package func perform(_ kill: SessionKill, done: @escaping @LoopActor (SessionKill.Outcome) -> Void) {
        collectFromAllLoops({ $0.perform(kill) }) { done($0.max() ?? .unknown) }
    }

    /// Returns this node's rows of the process list, built on the HTTP loop.
    package func listProcesses(
        includingDatabaseThreads: Bool,
        _ done: @escaping @LoopActor @Sendable ([[String?]]) -> Void
    ) {
        collectFromAllLoops({ $0.sessions.values.compactMap(\.process) }) { [httpLoop] found in
            httpLoop.post {
                ProcessList.rows(
                    found.flatMap { $0 },
                    includingDatabaseThreads: includingDatabaseThreads,
                    $0.environment
                ) { rows in
                    LoopActor.post { done(rows) }
                }
            }
        }
    }

    /// Calls `done` with rows of `SessionRow.columnNames`. They are built on the HTTP loop, so that neither clients nor
    /// the node are delayed.
    package func listSessions(_ done: @escaping @LoopActor @Sendable ([[String?]]) -> Void) {
        collectFromAllLoops({ $0.sessions.values.map(\.sessionRow) }) { [httpLoop] found in
            httpLoop.post {
                SessionRow.listRows(found.flatMap { $0 }, $0.environment) { rows in LoopActor.post { done(rows) } }
            }
        }
    }

    /// Finds what each session does. The sample is completed on the HTTP loop.
    ///
    /// - Parameter weightMs: the time that it stands for in the history, or nil if an operator has asked for it.
    package func sampleActivity(weightMs: Int?, _ done: @escaping @LoopActor @Sendable (ActivitySample) -> Void) {
        let beganMs: Int = EventLoop.nowMs()
        collectFromAllLoops({ $0.sessions.values.compactMap { $0.sample(weightMs: weightMs ?? 0) } }) {
            [httpLoop] found in
            httpLoop.post {
                $0.activityProbe.complete(found.flatMap(\.self), seenAtMs: beganMs, isForOperator: weightMs == nil) {
                    sample in
                    LoopActor.post { done(sample) }
                }
            }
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
        _ question: @escaping @Sendable (ClientService) -> Value,
        _ done: @escaping @LoopActor ([Value]) -> Void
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

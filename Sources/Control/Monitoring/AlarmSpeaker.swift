package import ClusterModel
package import EventLoop
package import NodeConfig
package import NodeLogging
package import Telemetry

/// Watches the problems for which one node or gateway speaks, and delivers their alarms to its hook and to the
/// cluster's webhook.
@LoopActor package final class AlarmSpeaker {
    package struct Identity {
        /// A phrase such as `node 1`.
        let name: String
        /// It is empty on a gateway.
        let nodeID: String
        let cluster: String

        package init(name: String, nodeID: String, cluster: String) {
            self.name = name
            self.nodeID = nodeID
            self.cluster = cluster
        }
    }

    private enum Route: CaseIterable { case hook, webhook }

    package var receiver: AlarmReceiver?
    let hook: EventCommand
    private let loop: EventLoop
    private let log: NodeLog
    private let identity: @LoopActor () -> Identity
    private var watch: AlarmWatch = AlarmWatch()
    private var outboxes: [Route: AlarmOutbox] = [:]
    private var busyRoutes: Set<Route> = []

    package init(
        _ loop: EventLoop,
        directory: String,
        log: NodeLog,
        settings: @escaping @LoopActor () -> EventSettings,
        identity: @escaping @LoopActor () -> Identity
    ) {
        self.loop = loop
        self.log = log
        self.identity = identity
        hook = EventCommand(directory: directory, log: log, settings: settings)
    }

    package var hasListener: Bool { Route.allCases.contains(where: isConfigured) }
    package var hookFailureCount: Int { hook.failureCount }

    package var healthProblem: String? {
        let webhook: String? = outboxes[.webhook]?.failure.map {
            "An alarm was not delivered, because \($0): repair the receiver, or run ddbnode alarms enable."
        }
        return webhook ?? hook.healthProblem
    }

    /// The raised alarms for a successor, which repeats at once those that a receiver still waits for.
    package var openAlarms: [AlarmWatch.Raised] {
        watch.raised.sorted { $0.key < $1.key }.map { key, raised in
            var open: AlarmWatch.Raised = raised
            if outboxes.values.contains(where: { $0.isWaiting(key) }) { open.announcedAtUnixMs = 0 }
            return open
        }
    }

    package func adopt(_ alarms: [AlarmWatch.Raised]) { watch.adopt(alarms) }

    /// This node no longer speaks for the cluster, and cannot see whether its problems last.
    package func handOver() {
        let keys: [String] = watch.handOver(keeping: .noMaster)
        for route in Route.allCases { outboxes[route]?.remove(keys) }
    }

    /// Call this every second or two.
    package func check(_ observations: [AlarmWatch.Observation], delayMs: Int) {
        let nowMs: Int = EventLoop.nowMs()
        for alarm in watch.check(observations, delayMs: delayMs, nowMs: nowMs, unixMs: Int(WallClock.unixTimeMs())) {
            let incident: Incident = record(alarm)
            for route in Route.allCases where isConfigured(route) {
                outboxes[route, default: AlarmOutbox()].add(incident, key: alarm.key, nowMs: nowMs)
            }
        }
        for route in Route.allCases { sendNext(on: route) }
    }

    /// Makes one attempt on each route.
    package func test(_ candidate: AlarmReceiver?, done: @escaping @LoopActor (StepResult) -> Void) {
        let incident: Incident = record(.test(from: identity().name))
        hook.send(incident) { [loop] hookResult in
            let result: StepResult = hookResult.mapError { StepFailure("events.command has failed: \($0)") }
            guard let candidate else { return done(result) }
            Webhook(loop: loop, receiver: candidate).send(incident) { done($0.failure == nil ? result : $0) }
        }
    }

    package func sendHeartbeat(to receiver: AlarmReceiver, done: @escaping @LoopActor (StepResult) -> Void) {
        Webhook(loop: loop, receiver: receiver).sendHeartbeat(done: done)
    }

    private func record(_ alarm: Alarm) -> Incident {
        let own: Identity = identity()
        let time: String = WallClock.iso8601Timestamp()
        let details: [String: String] = [
            "cluster": own.cluster, "speaker": own.name, "kind": alarm.kind.rawValue, "subject": alarm.subject,
            "summary": alarm.summary, EventSeverity.key: alarm.severity.rawValue,
        ]
        AuditLog.shared.addEvent(alarm.state.rawValue, details.sorted(by: <).map { ($0, $1) }, at: time)
        log.notice("\(alarm.state.rawValue)", ["kind": alarm.kind.rawValue, "summary": alarm.summary])
        return Incident(time: time, node: own.nodeID, what: alarm.state.rawValue, details: details)
    }

    private func isConfigured(_ route: Route) -> Bool { route == .hook ? hook.isConfigured : receiver != nil }

    private func sendNext(on route: Route) {
        guard isConfigured(route) else { return outboxes[route] = nil }
        guard !busyRoutes.contains(route), let letter = outboxes[route]?.next(nowMs: EventLoop.nowMs()) else { return }
        busyRoutes.insert(route)
        let ended: @LoopActor (StepResult) -> Void = { [self] result in
            busyRoutes.remove(route)
            outboxes[route]?.attemptEnded(letter, failure: result.failure?.description, nowMs: EventLoop.nowMs())
            guard let failure = result.failure else { return sendNext(on: route) }
            if route == .webhook { log.warning("an alarm was not delivered; trying again", ["why": "\(failure)"]) }
        }
        if route == .webhook, let receiver {
            Webhook(loop: loop, receiver: receiver).send(letter.incident, done: ended)
        } else {
            hook.send(letter.incident, done: ended)
        }
    }
}

import AdminAPI
import ClusterModel
import EventLoop
import JSONCoding
import Monitoring
import NodeConfig
import NodeCore
import NodeLogging
import Slave
import Telemetry

/// Gives a node's `AlarmSpeaker` the problems for which the node speaks, and sends the master's heartbeat.
///
/// The problems come from the summary that `ddbnode status` shows, so that the two cannot disagree.
@LoopActor final class NodeAlarms {
    typealias Done = ConfigurationLeader.Done

    private static let checkIntervalMs: Int = 1000
    private static let heartbeatIntervalMs: Int = 60_000

    private unowned let node: any NodeServices
    private let reporter: NodeReporter
    private let gateways: GatewayService
    private let gatewayWatch: GatewayWatch
    private let configuration: ConfigurationLeader
    private var speaksForCluster: Bool = false
    private var nextHeartbeatMs: Int = 0

    init(
        _ node: any NodeServices,
        _ reporter: NodeReporter,
        _ gateways: GatewayService,
        _ gatewayWatch: GatewayWatch,
        _ configuration: ConfigurationLeader
    ) {
        self.node = node
        self.reporter = reporter
        self.gateways = gateways
        self.gatewayWatch = gatewayWatch
        self.configuration = configuration
    }

    private var context: NodeContext { node.context }
    private var speaker: AlarmSpeaker { node.monitor.speaker }

    // MARK: Watching

    func start() {
        speaker.receiver = context.alarmReceiver
        scheduleCheck()
    }

    private func scheduleCheck() { context.loop.after(milliseconds: Self.checkIntervalMs) { [self] in check() } }

    private func check() {
        guard !context.isStopping else { return }
        gatewayWatch.tick()
        if speaker.receiver != context.alarmReceiver { nextHeartbeatMs = 0 }
        speaker.receiver = context.alarmReceiver
        let hasMaster: Bool = node.roles.leaderLink?.hasRecentHeartbeat == true
        guard speaker.hasListener, !hasMaster || node.monitor.awaitsRestart else {
            handOver()
            return report([])
        }
        node.monitor.clusterSummaryFetcher.get { [self] summary in
            guard !context.isStopping else { return }
            if !summary.isReportedByMaster { handOver() }
            let isLeading: Bool = summary.isReportedByMaster && configuration.isReady
            if isLeading, !exchange(&speaksForCluster, with: true) { speaker.adopt(storedAlarms) }
            report(summary.observations(restarts: node.monitor.restarts(in: summary)))
            guard isLeading else { return }
            let open: [AlarmWatch.Raised] = speaker.openAlarms.filter { $0.alarm.kind != .noMaster }
            configuration.publish(ClusterKeys.raisedAlarms, open.isEmpty ? nil : JSON.line(open))
            sendHeartbeatIfDue()
        }
    }

    private func report(_ observations: [AlarmWatch.Observation]) {
        speaker.check(observations, delayMs: context.settings.events.alarmDelayMs)
        scheduleCheck()
    }

    private func handOver() {
        speaksForCluster = false
        speaker.handOver()
    }

    private var storedAlarms: [AlarmWatch.Raised] {
        context.clusterConfiguration[ClusterKeys.raisedAlarms].flatMap { JSON.decode($0.utf8) } ?? []
    }

    private func sendHeartbeatIfDue() {
        guard let receiver = speaker.receiver, EventLoop.nowMs() >= nextHeartbeatMs else { return }
        let own: NodeReport = reporter.report
        guard own.acceptsWrites || own.isImporting, own.problems?.contains(where: { $0.kind == .hungLoop }) != true
        else { return }
        nextHeartbeatMs = EventLoop.nowMs() + Self.heartbeatIntervalMs
        speaker.sendHeartbeat(to: receiver) { [context] result in
            if let failure = result.failure { context.log.warning("a heartbeat has failed", ["why": "\(failure)"]) }
        }
    }

    // MARK: Requests

    func perform(_ request: AlarmRequest, by author: String, done: @escaping Done) throws(ReplyError) {
        switch request {
        case .describe(let candidate):
            let stored: AlarmReceiver? = context.alarmReceiver
            let values: [String: String?] = [
                "format": stored?.format.rawValue, "webhook": stored.flatMap { AlarmReceiver.host(of: $0.webhook) },
                "heartbeat": stored?.heartbeat.flatMap(AlarmReceiver.host), "stored": stored == candidate ? "yes" : nil,
            ]
            done(.success(.values(values.compactMapValues(\.self))))
        case .store(let receiver):
            try configuration.change(
                ConfigChange([AlarmReceiver.key: receiver.map { JSON.line($0) }]),
                by: author,
                done: done
            )
        case .test(let candidate): test(candidate ?? context.alarmReceiver) { done(.success(.values($0))) }
        case .dismissGateways(let word): done(.success(.values(["count": "\(try gatewayWatch.dismiss(word))"])))
        }
    }

    private func test(_ receiver: AlarmReceiver?, done: @escaping @LoopActor ([String: String]) -> Void) {
        guard receiver != nil || speaker.hasListener else { return gateways.testAlarms(nil, done: done) }
        speaker.test(receiver) { [self] result in
            var outcomes: [String: String] = ["node \(context.id)": result.failure?.description ?? ""]
            gateways.testAlarms(receiver) { [self] others in
                outcomes.merge(others) { $1 }
                guard node.roles.isMaster, let receiver, receiver.heartbeat != nil else { return done(outcomes) }
                speaker.sendHeartbeat(to: receiver) {
                    outcomes["the heartbeat"] = $0.failure?.description ?? ""
                    done(outcomes)
                }
            }
        }
    }
}

extension NodeContext {
    var alarmReceiver: AlarmReceiver? { clusterConfiguration[AlarmReceiver.key].flatMap { JSON.decode($0.utf8) } }
}

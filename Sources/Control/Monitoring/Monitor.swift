package import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
import JSONCoding
import LocalDatabase
import NodeConfig
package import NodeCore
import NodeLogging
package import PeerProtocol
import PeerTransport
import Replication
import SessionRuntime
package import Telemetry

/// Collects this node's state and history, and queries the other nodes on demand.
@LoopActor package final class Monitor {
    /// Each node's response to a request. The reply is nil for a node that did not respond in time.
    package typealias RepliesByNode = [(node: NodeID, reply: PeerReply?)]

    static let reportTimeoutMs = 1000
    static let tableTimeoutMs = 3000

    let context: NodeContext
    unowned let monitoredNode: any MonitoredNode
    package let speaker: AlarmSpeaker
    /// The members that have announced a restart: the start of the process that did, and the time of that notice.
    private var restartNotices: [Int: (startedAtUnixMs: Int, heardAtMs: Int)] = [:]
    /// On a master, the time at which each unreachable member was lost.
    var unreachableSinceMs: [NodeID: Int] = [:]
    var reachableMembers: Set<NodeID> = []
    /// The members whose last report said that failover is not paused, although it is on this node.
    var pauseMismatches: Set<NodeID> = []
    private var timeline = Timeline()
    private let startedAtUnixMs = Int(WallClock.unixTimeMs())

    package private(set) lazy var reportFetcher = SingleFlight<NodeReport>(context.loop, restMs: 5) { [unowned self] in
        $0(monitoredNode.report)
    }
    package private(set) lazy var metricsFetcher = SingleFlight<LazyResponseBody>(context.loop, restMs: 100) {
        [unowned self] done in
        done(LazyResponseBody { [metrics = collectMetrics()] in Array(metrics.prometheusText.utf8) })
    }
    package private(set) lazy var clusterSummaryFetcher = SingleFlight<ClusterSummary>(context.loop, restMs: 200) {
        [unowned self] done in
        queryAllMembers(.report, milliseconds: Self.reportTimeoutMs) { [self] answers in
            done(makeClusterSummary(answers.filter { $0.node != context.id }.compactMap { $0.reply?.report }))
        }
    }
    package private(set) lazy var eventsFetcher = SingleFlight<RepliesByNode>(context.loop, restMs: 100) {
        [unowned self] in
        queryAllMembers(.events, milliseconds: Self.reportTimeoutMs, $0)
    }
    package private(set) lazy var sessionsFetcher = makeTableFetcher(.sessions, SessionRow.columnNames)
    package private(set) lazy var digestsFetcher = makeTableFetcher(
        .digests(most: MonitoringRequest.digestsMax),
        DigestTable.columnNames
    )

    package private(set) lazy var activity: ClusterActivity = ClusterActivity(
        context,
        clients: { [unowned self] in monitoredNode.clients }
    ) {
        [unowned self] request, done in
        queryAllMembers(
            .activity(request),
            milliseconds: Self.tableTimeoutMs,
            own: { activity.handle(request, of: Int(context.id.rawValue), done: $0) },
            done
        )
    }

    package init(_ context: NodeContext, for host: any MonitoredNode) {
        self.context = context
        speaker = AlarmSpeaker(context.loop, directory: context.directory.path, log: context.log) {
            context.settings.events
        } identity: {
            AlarmSpeaker.Identity(
                name: "node \(context.id)",
                nodeID: "\(context.id)",
                cluster: context.settings.cluster.name
            )
        }
        self.monitoredNode = host
    }

    package func startMonitoring() {
        AuditLog.shared.setListener { [self] event in LoopActor.post { self.publishAuditEvent(event) } }
        scheduleTimelineSample()
        scheduleMemberCheck()
    }

    // MARK: This node

    private func scheduleTimelineSample() {
        context.loop.after(milliseconds: Timeline.sampleIntervalMs) { [self] in
            let report = monitoredNode.report
            let all = monitoredNode.clients.meters.flatMap(\.meter.counters.statementsByGroup).reduce(
                into: StatementCounters()
            ) { $0.add($1) }
            timeline.addSample(
                all,
                sequence: report.isServing ? context.appliedPosition.value.sequence : nil,
                lagMs: report.lagMs,
                nowMs: EventLoop.nowMs(),
                wallMs: Int(WallClock.unixTimeMs())
            )
            if let lag = report.lagMs {
                context.counters.replicationLags.add(microseconds: min(lag, .max / 1000) * 1000)
            }
            reconcileFailoverPause()
            scheduleTimelineSample()
        }
    }

    private func collectMetrics() -> NodeMetrics {
        let settings = context.settings
        let pool = monitoredNode.clients.sharedState.poolUsage
        var metrics = NodeMetrics()
        metrics.clusterName = settings.cluster.name
        metrics.nodeReport = monitoredNode.report
        metrics.nodeCounters = context.counters
        metrics.nodeCounters.eventCommandFailures = speaker.hookFailureCount
        metrics.startedAtUnixMs = startedAtUnixMs
        metrics.loopCounters = monitoredNode.clients.meters.map { ($0.name, $0.meter.counters) }
        if let present = monitoredNode.redundancy?.reachableNodes.map(\.id) {
            metrics.memberReachability = otherMembers.map { ("\($0.id)", present.contains($0.id)) }
        }
        metrics.appliedSequence = Int(clamping: context.appliedPosition.value.sequence)
        metrics.hasDataDifferences = monitoredNode.hasDataDifferences
        metrics.databaseCrashCount = context.database.server?.crashCount ?? 0
        metrics.clientsMax = settings.limits.connectionsMax
        metrics.poolUsage = (pool.inUse, pool.idle, pool.waiting, settings.pool.connectionsMax)
        metrics.backupTimes = monitoredNode.backupTimes
        metrics.verification = monitoredNode.verificationMetrics
        metrics.blockingMs = activity.blocking?.durationMs ?? 0
        metrics.hasCutOffWrites = CutOffAlarm(context).isRaised
        metrics.diskUsage = context.probe.diskSpace.map {
            (
                Int(clamping: $0.freeBytes), Int(clamping: $0.sizeBytes),
                $0.isLow(freeBytesMin: settings.limits.diskFreeBytesMin)
            )
        }
        metrics.journalUsage = monitoredNode.journal.map {
            ($0.totalBytes, $0.segments.count, settings.replication.journalBytesMax)
        }
        metrics.certificateExpiryUnixMs = context.certificateSecondsLeft.map {
            (Int(WallClock.unixTimeMs() / 1000) + $0) * 1000
        }
        return metrics
    }

    /// Answers a monitoring request. `done` receives nil if it fails.
    package func handleRequest(
        _ inquiry: MonitoringRequest,
        of asker: String,
        done: @escaping @LoopActor @Sendable (PeerReply?) -> Void
    ) {
        switch inquiry {
        case .report:
            var report = monitoredNode.report
            report.lastEventID = recentIncidents.last.map { $0.time + $0.name } ?? ""
            done(.report(report))
        case .samples(let afterMs): done(.rows(timeline.rows(afterMs: afterMs)))
        case .events: done(.rows(recentIncidents.map { [$0.time, $0.name, $0.detailsJSON] }))
        case .digests(let most): monitoredNode.clients.listDigests(most: most) { done(.rows($0)) }
        case .sessions: monitoredNode.clients.listSessions { done(.rows($0)) }
        case .pause(let master): done(monitoredNode.storePauseState(pausedFor: master) ? .rows([]) : nil)
        case .acknowledge: done((try? CutOffAlarm(context).acknowledge()).map { .rows($0 ? [["acknowledged"]] : []) })
        case .restarting(let startedAtUnixMs):
            if let id = Int(asker) { restartNotices[id] = (startedAtUnixMs, EventLoop.nowMs()) }
            done(.rows([]))
        case .incident(let time, let what, let details):
            guard var fields = JSON.members(of: Array(details.utf8)) else { return done(nil) }
            fields[Incident.originNodeKey] = asker
            AuditLog.shared.addEvent(what, fields.sorted { $0.key < $1.key }.map { ($0, $1) }, at: time)
            done(.rows([]))
        }
    }

    // MARK: Restarts

    /// Lets the other nodes hold their alarms about this one back.
    package func announceRestart() {
        queryAllMembers(.restarting(startedAtUnixMs: monitoredNode.report.startedAtUnixMs ?? 0)) { _ in }
    }

    package var awaitsRestart: Bool { !restartNotices.isEmpty }

    /// Returns the restarts that are still in progress, and forgets the others.
    package func restarts(in summary: ClusterSummary) -> [Int: Int] {
        let recent = restartNotices.filter { EventLoop.nowMs() - $0.value.heardAtMs < ClusterSummary.restartHoldMs }
        let unfinished: [Int: Int] = summary.unfinished(recent.mapValues(\.startedAtUnixMs))
        restartNotices = recent.filter { unfinished[$0.key] != nil }
        return unfinished
    }

    // MARK: Other nodes

    var otherMembers: [Member] { context.membership.memberSet.members.filter { $0.id != context.id } }

    func makePeerClient(to member: Member) -> PeerClient {
        PeerClient(context, member.id, monitoredNode.elections.address(of: member).description)
    }

    func makeClusterSummary(_ others: [NodeReport]) -> ClusterSummary {
        ClusterSummary(
            name: context.settings.cluster.name,
            context.membership.memberSet,
            own: monitoredNode.report,
            others: others,
            sites: context.sites
        )
    }

    /// Sends a request to every member, including this node. The responses are sorted by node ID.
    package func queryAllMembers(
        _ inquiry: MonitoringRequest,
        milliseconds: Int? = nil,
        _ done: @escaping @LoopActor @Sendable (RepliesByNode) -> Void
    ) {
        queryAllMembers(
            .monitoring(inquiry),
            milliseconds: milliseconds ?? Self.tableTimeoutMs,
            own: { handleRequest(inquiry, of: "\(context.id)", done: $0) },
            done
        )
    }

    private func queryAllMembers(
        _ request: PeerRequest,
        milliseconds: Int,
        own: (@escaping @LoopActor @Sendable (PeerReply?) -> Void) -> Void,
        _ done: @escaping @LoopActor @Sendable (RepliesByNode) -> Void
    ) {
        let others = otherMembers
        var answers: RepliesByNode = []
        let take: @LoopActor @Sendable (NodeID, PeerReply?) -> Void = { node, reply in
            guard !answers.contains(where: { $0.node == node }) else { return }
            answers.append((node, reply))
            if answers.count > others.count { done(answers.sorted { $0.node < $1.node }) }
        }
        for other in others {
            makePeerClient(to: other).sendRequestAndClose(request, milliseconds: milliseconds) {
                take(other.id, $0)
            }
        }
        own { [id = context.id] in take(id, $0) }
        context.loop.after(milliseconds: Self.tableTimeoutMs) { [id = context.id] in take(id, nil) }
    }

    /// Returns a fetcher that merges a table from all nodes, with the node ID as first column. An unresponsive node
    /// gets a placeholder row.
    private func makeTableFetcher(_ inquiry: MonitoringRequest, _ columns: [String]) -> SingleFlight<[[String?]]> {
        let missing: [String?] = Array(repeating: nil, count: columns.count - 1) + ["(this node does not answer)"]
        return SingleFlight(context.loop, restMs: 100) { [unowned self] done in
            queryAllMembers(inquiry) { answers in
                done(
                    answers.flatMap { node, reply in
                        (reply?.rows ?? [missing]).filter { $0.count >= columns.count }.map {
                            ["\(node)"] + $0.prefix(columns.count)
                        }
                    }
                )
            }
        }
    }
}

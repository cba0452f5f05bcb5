package import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
import LocalDatabase
import MariaDBConnector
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
    /// Each node's response to a request. The rows are nil for a node that did not respond in time.
    package typealias Answers = [(node: NodeID, rows: [[String?]]?)]

    static let reportMs = 1000
    static let tableMs = 3000

    let context: NodeContext
    unowned let host: any MonitoredNode
    let command: EventCommand
    /// On a master, the time at which each unreachable member was lost.
    var absent: [NodeID: Int] = [:]
    var met: Set<NodeID> = []
    /// The number of consecutive checks in which failover was paused on this node but not on its master.
    var pauseMismatches = 0
    private var timeline = Timeline()
    private let startedMs = Int(WallClock.milliseconds())

    package private(set) lazy var report = SingleFlight<NodeReport>(context.loop, restMs: 5) { [unowned self] in $0(host.report) }
    package private(set) lazy var metrics = SingleFlight<LazyResponseBody>(context.loop, restMs: 100) { [unowned self] done in
        done(LazyResponseBody { [metrics = measure()] in Array(metrics.text.utf8) })
    }
    package private(set) lazy var cluster = SingleFlight<ClusterSummary>(context.loop, restMs: 200) { [unowned self] done in
        askAll(.report, milliseconds: Self.reportMs) { [self] answers in
            done(picture(answers.filter { $0.node != context.id }.compactMap { $0.rows.flatMap { NodeReport(rows: $0) } }))
        }
    }
    package private(set) lazy var events = SingleFlight<Answers>(context.loop, restMs: 100) { [unowned self] in
        askAll(.events, milliseconds: Self.reportMs, $0)
    }
    package private(set) lazy var sessions = table(.sessions, SessionRow.columns)
    package private(set) lazy var digests = table(.digests(most: MonitoringRequest.digestsMax), DigestTable.columns)

    package init(_ context: NodeContext, for host: any MonitoredNode) {
        (self.context, command) = (context, EventCommand(context))
        self.host = host
    }

    package func begin() {
        AuditLog.node.listen { [self] event in LoopActor.post { self.recorded(event) } }
        sampleLater()
        watchMembers()
    }

    // MARK: This node

    /// The `health` message about a recent failure of `events.command`, or nil if there was none.
    package var trouble: String? { command.trouble }

    private func sampleLater() {
        context.loop.after(milliseconds: Timeline.everyMs) { [self] in
            let report = host.report
            let all = host.clients.meters.flatMap(\.meter.measures.statements).reduce(into: StatementCounters()) { $0.add($1) }
            timeline.add(
                all, sequence: report.isServing ? context.applied.value.sequence : nil, lagMs: report.lagMs, nowMs: EventLoop.nowMs(),
                wallMs: Int(WallClock.milliseconds()))
            if let lag = report.lagMs { context.measures.lags.add(microseconds: min(lag, .max / 1000) * 1000) }
            checkPause()
            sampleLater()
        }
    }

    private func measure() -> NodeMetrics {
        let (settings, pool) = (context.settings, host.clients.common.poolUsage)
        var metrics = NodeMetrics()
        (metrics.cluster, metrics.node, metrics.measures, metrics.startedMs) = (settings.cluster.name, host.report, context.measures, startedMs)
        metrics.loops = host.clients.meters.map { ($0.name, $0.meter.measures) }
        if let present = host.redundancy?.present.map(\.id) { metrics.members = others.map { ("\($0.id)", present.contains($0.id)) } }
        (metrics.sequence, metrics.differs, metrics.crashes) = (
            Int(clamping: context.applied.value.sequence), host.differs, context.database.server?.crashes ?? 0
        )
        (metrics.clientsMax, metrics.pool) = (settings.limits.connectionsMax, (pool.inUse, pool.idle, pool.waiting, settings.pool.connectionsMax))
        metrics.disk = context.probe.space.map {
            (Int(clamping: $0.freeBytes), Int(clamping: $0.sizeBytes), $0.isLow(freeBytesMin: settings.limits.diskFreeBytesMin))
        }
        metrics.journal = host.journal.map { ($0.totalBytes, $0.segments.count, settings.replication.journalBytesMax) }
        metrics.certificateEndsMs = context.certificateSeconds.map { (Int(WallClock.milliseconds() / 1000) + $0) * 1000 }
        return metrics
    }

    /// Answers a monitoring request. `done` receives nil if it fails.
    package func answer(_ inquiry: MonitoringRequest, of asker: String, done: @escaping @LoopActor @Sendable ([[String?]]?) -> Void) {
        switch inquiry {
        case .report:
            var report = host.report
            report.lastEvent = incidents.last.map { $0.time + $0.what } ?? ""
            done(report.rows)
        case .samples(let afterMs): done(timeline.rows(afterMs: afterMs))
        case .events: done(incidents.map { [$0.time, $0.what, $0.details] })
        case .digests(let most): host.clients.digests(most: most) { done($0) }
        case .sessions: host.clients.sessions { done($0) }
        case .pause(let master): done(host.keep(pausedFor: master) ? [] : nil)
        case .incident(let time, let what, let details):
            guard var fields = FlatJSON.members(of: Array(details.utf8)) else { return done(nil) }
            fields[Incident.origin] = asker
            AuditLog.node.add(what, fields.sorted { $0.key < $1.key }.map { ($0, $1) }, at: time)
            done([])
        }
    }

    // MARK: Other nodes

    var others: [Member] { context.membership.configuration.members.filter { $0.id != context.id } }

    func line(to member: Member) -> PeerClient { PeerClient(context, member.id, host.elections.address(of: member).description) }

    func picture(_ others: [NodeReport]) -> ClusterSummary {
        ClusterSummary(name: context.settings.cluster.name, context.membership.configuration, own: host.report, others: others)
    }

    /// Sends a request to every member, including this node. The responses are sorted by node ID.
    package func askAll(_ inquiry: MonitoringRequest, milliseconds: Int? = nil, _ done: @escaping @LoopActor @Sendable (Answers) -> Void) {
        let others = others
        var answers: Answers = []
        let take: @LoopActor @Sendable (NodeID, [[String?]]?) -> Void = { node, rows in
            guard !answers.contains(where: { $0.node == node }) else { return }
            answers.append((node, rows))
            if answers.count > others.count { done(answers.sorted { $0.node < $1.node }) }
        }
        for other in others { line(to: other).askOnce(.monitoring(inquiry), milliseconds: milliseconds ?? Self.tableMs) { take(other.id, $0) } }
        answer(inquiry, of: "\(context.id)") { [id = context.id] in take(id, $0) }
        context.loop.after(milliseconds: Self.tableMs) { [id = context.id] in take(id, nil) }
    }

    /// Returns a fetcher that merges a table from all nodes, with the node ID as first column. An unresponsive node gets a placeholder row.
    private func table(_ inquiry: MonitoringRequest, _ columns: [String]) -> SingleFlight<[[String?]]> {
        let missing: [String?] = Array(repeating: nil, count: columns.count - 1) + ["(this node does not answer)"]
        return SingleFlight(context.loop, restMs: 100) { [unowned self] done in
            askAll(inquiry) { answers in
                done(
                    answers.flatMap { node, rows in
                        (rows ?? [missing]).filter { $0.count >= columns.count }.map { ["\(node)"] + $0.prefix(columns.count) }
                    })
            }
        }
    }
}

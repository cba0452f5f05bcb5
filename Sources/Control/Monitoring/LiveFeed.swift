import ClusterModel
import Consensus
package import EventLoop
import JSONCoding
import NodeCore
import PeerProtocol
import PeerTransport
import SessionRuntime
import Telemetry

/// Streams server-sent events to dashboards. While any dashboard is open, every node is polled twice a second.
@LoopActor package final class LiveFeed {
    package nonisolated static let dashboardsMax = 32
    private static let pollIntervalMs = 500
    /// The timeout for a node that answered the last poll. Timeout plus poll interval must stay below 2 s, the deadline
    /// for showing a fault.
    private static let pollTimeoutMs = 700
    /// Timeline samples and statement digests are fetched once per this many polls.
    private static let ticksPerStatisticsFetch = 4
    private static let digestsMax = 10

    /// The polling state of one node.
    @LoopActor private final class PolledNode {
        /// The connection to the node. Nil for the local node, or if not connected.
        var peerClient: PeerClient?
        var isPollInFlight = false
        var hasBeenPolled = false
        var report: NodeReport?
        var eventRows: [[String?]]?
        var lastEventID: String?
        var lastSampleMs = 0
        var needsStatistics = true
    }

    private let monitor: Monitor
    private var context: NodeContext { monitor.context }
    private var dashboardMailboxes: [EventMailbox] = []
    private var polledNodes: [NodeID: PolledNode] = [:]
    /// Counts polls, modulo `ticksPerStatisticsFetch`. Nil while no dashboard is open.
    private var tickCount: Int?
    private var lastSentHealth: [String?] = []

    package init(_ observer: Monitor) { self.monitor = observer }

    /// Sends events to `watcher` until it is closed. Returns false if too many dashboards are open.
    package func subscribe(_ watcher: EventMailbox) -> Bool {
        dashboardMailboxes.removeAll { !$0.isOpen }
        guard dashboardMailboxes.count < Self.dashboardsMax else { return false }
        dashboardMailboxes.append(watcher)
        // Resend all data for the new dashboard. Dashboards that are already open ignore the duplicates.
        for source in polledNodes.values {
            source.lastEventID = nil
            source.lastSampleMs = 0
            source.needsStatistics = true
        }
        if tickCount == nil { pollAllNodes() }
        return true
    }

    private func pollAllNodes() {
        dashboardMailboxes.removeAll { !$0.isOpen }
        let ids = dashboardMailboxes.isEmpty ? [] : monitor.otherMembers.map(\.id) + [context.id]
        for id in polledNodes.keys where !ids.contains(id) { polledNodes.removeValue(forKey: id)?.peerClient?.close() }
        guard !dashboardMailboxes.isEmpty else {
            tickCount = nil
            lastSentHealth = []
            return
        }
        tickCount = ((tickCount ?? 0) + 1) % Self.ticksPerStatisticsFetch
        for id in ids where polledNodes[id] == nil { polledNodes[id] = PolledNode() }
        for (id, source) in polledNodes {
            if tickCount == 0 { source.needsStatistics = true }
            if !source.isPollInFlight { poll(id, source) }
        }
        sendClusterSummary(onlyNews: false)
        context.loop.after(milliseconds: Self.pollIntervalMs) { [self] in pollAllNodes() }
    }

    private func sendRequest(
        _ id: NodeID,
        _ source: PolledNode,
        _ inquiry: MonitoringRequest,
        milliseconds: Int = Monitor.reportTimeoutMs,
        done: @escaping @LoopActor @Sendable (PeerReply?) -> Void
    ) {
        guard id != context.id else { return monitor.handleRequest(inquiry, of: "\(id)", done: done) }
        if source.peerClient == nil {
            source.peerClient = monitor.otherMembers.first { $0.id == id }.map(monitor.makePeerClient)
        }
        guard let line = source.peerClient else { return done(nil) }
        line.sendRequest(.monitoring(inquiry), milliseconds: milliseconds, done: done)
    }

    private func poll(_ id: NodeID, _ source: PolledNode) {
        source.isPollInFlight = true
        sendRequest(
            id,
            source,
            .report,
            milliseconds: source.report == nil ? Monitor.reportTimeoutMs : Self.pollTimeoutMs
        ) { [self] reply in
            source.isPollInFlight = false
            source.hasBeenPolled = true
            source.report = reply?.report
            if id != context.id { sendClusterSummary(onlyNews: true) }
            // If the poll failed, close the connection. The next poll reconnects, to the node's new address if it has
            // changed.
            guard let report = source.report else { return source.peerClient.take()?.close() ?? () }
            if report.lastEventID != source.lastEventID { fetchEvents(id, source, upTo: report.lastEventID) }
            if source.needsStatistics { fetchStatistics(id, source) }
        }
    }

    private func fetchEvents(_ id: NodeID, _ source: PolledNode, upTo last: String) {
        sendRequest(id, source, .events) { [self] reply in
            guard let rows = reply?.rows else { return }
            source.eventRows = rows
            source.lastEventID = last
            let all: Monitor.RepliesByNode = polledNodes.map { ($0, $1.eventRows.map { .rows($0) }) }
            broadcastEvent("history") { Monitor.historyJSON(all) }
        }
    }

    private func fetchStatistics(_ id: NodeID, _ source: PolledNode) {
        source.needsStatistics = false
        let afterMs = source.lastSampleMs
        sendRequest(id, source, .samples(afterMs: afterMs)) { [self] reply in
            guard let rows = reply?.rows, let last = rows.last?.first?.flatMap({ Int($0) }) else { return }
            if source.lastSampleMs == afterMs { source.lastSampleMs = last }
            broadcastEvent("samples", of: id, rows)
        }
        sendRequest(id, source, .digests(most: Self.digestsMax)) { [self] in
            if let rows = $0?.rows { broadcastEvent("digests", of: id, rows) }
        }
    }

    private func sendClusterSummary(onlyNews: Bool) {
        guard polledNodes.values.allSatisfy(\.hasBeenPolled) else {
            return broadcastEvent("waiting") { .boolean(true) }
        }
        let picture = monitor.makeClusterSummary(polledNodes.filter { $0.key != context.id }.compactMap(\.value.report))
        let news =
            [picture.healthVerdict.explanation]
            + polledNodes.keys.sorted().map { picture.problem(of: Int($0.rawValue)) }
        guard !onlyNews || news != lastSentHealth else { return }
        lastSentHealth = news
        broadcastEvent("cluster") { picture.json(isForOperator: true) }
    }

    private func broadcastEvent(_ name: String, of id: NodeID, _ rows: [[String?]]) {
        broadcastEvent(name) {
            .object([("node", .text("\(id)")), ("rows", .list(rows.map { .list($0.map { .text($0) }) }))])
        }
    }

    /// Encodes an event once, on the HTTP loop, and sends it to every dashboard. Source:
    /// html.spec.whatwg.org/multipage/server-sent-events.html.
    private func broadcastEvent(_ name: String, _ document: @escaping @Sendable () -> JSON) {
        monitor.monitoredNode.clients.postToHTTPLoop { [dashboardMailboxes] _ in
            let bytes = Array("event: \(name)\ndata: ".utf8) + document().encodedBytes + [0x0a, 0x0a]
            for watcher in dashboardMailboxes { watcher.add(bytes) }
        }
    }
}

import ClusterModel
import Consensus
package import EventLoop
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import SessionRuntime
import Telemetry

/// Streams server-sent events to dashboards. While any dashboard is open, every node is polled twice a second.
@LoopActor package final class LiveFeed {
    package nonisolated static let watchersMax = 32
    private static let tickMs = 500
    /// The timeout for a node that answered the last poll. Timeout plus poll interval must stay below 2 s, the deadline for showing a fault.
    private static let answerMs = 700
    /// Timeline samples and statement digests are fetched once per this many polls.
    private static let tablesTicks = 4
    private static let digestsMax = 10

    /// The polling state of one node.
    @LoopActor private final class Source {
        /// The connection to the node. Nil for the local node, or if not connected.
        var line: PeerClient?
        var isAsked = false
        var wasAsked = false
        var report: NodeReport?
        var events: [[String?]]?
        var lastEvent: String?
        var lastSampleMs = 0
        var wantsTables = true
    }

    private let observer: Monitor
    private var context: NodeContext { observer.context }
    private var watchers: [EventMailbox] = []
    private var sources: [NodeID: Source] = [:]
    /// Counts polls, modulo `ticksPerStatisticsFetch`. Nil while no dashboard is open.
    private var ticks: Int?
    private var told: [String?] = []

    package init(_ observer: Monitor) { self.observer = observer }

    /// Sends events to `watcher` until it is closed. Returns false if too many dashboards are open.
    package func add(_ watcher: EventMailbox) -> Bool {
        watchers.removeAll { !$0.isOpen }
        guard watchers.count < Self.watchersMax else { return false }
        watchers.append(watcher)
        // Resend all data for the new dashboard. Dashboards that are already open ignore the duplicates.
        for source in sources.values { (source.lastEvent, source.lastSampleMs, source.wantsTables) = (nil, 0, true) }
        if ticks == nil { tick() }
        return true
    }

    private func tick() {
        watchers.removeAll { !$0.isOpen }
        let ids = watchers.isEmpty ? [] : observer.others.map(\.id) + [context.id]
        for id in sources.keys where !ids.contains(id) { sources.removeValue(forKey: id)?.line?.close() }
        guard !watchers.isEmpty else { return (ticks, told) = (nil, []) }
        ticks = ((ticks ?? 0) + 1) % Self.tablesTicks
        for id in ids where sources[id] == nil { sources[id] = Source() }
        for (id, source) in sources {
            if ticks == 0 { source.wantsTables = true }
            if !source.isAsked { poll(id, source) }
        }
        sendCluster(onlyNews: false)
        context.loop.after(milliseconds: Self.tickMs) { [self] in tick() }
    }

    private func ask(
        _ id: NodeID, _ source: Source, _ inquiry: MonitoringRequest, milliseconds: Int = Monitor.reportMs,
        done: @escaping @LoopActor @Sendable ([[String?]]?) -> Void
    ) {
        guard id != context.id else { return observer.answer(inquiry, of: "\(id)", done: done) }
        if source.line == nil { source.line = observer.others.first { $0.id == id }.map(observer.line) }
        guard let line = source.line else { return done(nil) }
        line.ask(.monitoring(inquiry), milliseconds: milliseconds, done: done)
    }

    private func poll(_ id: NodeID, _ source: Source) {
        source.isAsked = true
        ask(id, source, .report, milliseconds: source.report == nil ? Monitor.reportMs : Self.answerMs) { [self] rows in
            (source.isAsked, source.wasAsked, source.report) = (false, true, rows.flatMap { NodeReport(rows: $0) })
            if id != context.id { sendCluster(onlyNews: true) }
            // If the poll failed, close the connection. The next poll reconnects, to the node's new address if it has changed.
            guard let report = source.report else { return source.line.take()?.close() ?? () }
            if report.lastEvent != source.lastEvent { fetchEvents(id, source, upTo: report.lastEvent) }
            if source.wantsTables { fetchTables(id, source) }
        }
    }

    private func fetchEvents(_ id: NodeID, _ source: Source, upTo last: String) {
        ask(id, source, .events) { [self] rows in
            guard let rows else { return }
            (source.events, source.lastEvent) = (rows, last)
            let all: Monitor.Answers = sources.map { ($0, $1.events) }
            send("history") { Monitor.history(all) }
        }
    }

    private func fetchTables(_ id: NodeID, _ source: Source) {
        source.wantsTables = false
        let afterMs = source.lastSampleMs
        ask(id, source, .samples(afterMs: afterMs)) { [self] rows in
            guard let rows, let last = rows.last?.first?.flatMap({ Int($0) }) else { return }
            if source.lastSampleMs == afterMs { source.lastSampleMs = last }
            send("samples", of: id, rows)
        }
        ask(id, source, .digests(most: Self.digestsMax)) { [self] in if let rows = $0 { send("digests", of: id, rows) } }
    }

    private func sendCluster(onlyNews: Bool) {
        guard sources.values.allSatisfy(\.wasAsked) else { return send("waiting") { .flag(true) } }
        let picture = observer.picture(sources.filter { $0.key != context.id }.compactMap(\.value.report))
        let news = [picture.verdict.explanation] + sources.keys.sorted().map { picture.problem(of: Int($0.rawValue)) }
        guard !onlyNews || news != told else { return }
        told = news
        send("cluster") { picture.document(isForOperator: true) }
    }

    private func send(_ name: String, of id: NodeID, _ rows: [[String?]]) {
        send(name) { .object([("node", .text("\(id)")), ("rows", .list(rows.map { .list($0.map { .text($0) }) }))]) }
    }

    /// Encodes an event once, on the HTTP loop, and sends it to every dashboard. Source: html.spec.whatwg.org/multipage/server-sent-events.html.
    private func send(_ name: String, _ document: @escaping @Sendable () -> JSONValueTree) {
        observer.host.clients.serveHTTP { [watchers] _ in
            let bytes = Array("event: \(name)\ndata: ".utf8) + document().bytes + [0x0a, 0x0a]
            for watcher in watchers { watcher.add(bytes) }
        }
    }
}

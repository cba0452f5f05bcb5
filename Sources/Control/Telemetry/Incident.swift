package import ClusterModel
package import JSONCoding

/// An event from a node's audit log.
package struct Incident: Hashable, Sendable {
    package static let failoverEvent = "failover"
    package static let switchoverEvent = "switchover"
    package static let logTruncatedEvent = "what this node's log had beyond the cluster's is cut off"
    /// The events that are copied to every node, because the node that recorded them may be the next to fail.
    package static let broadcastEvents = [failoverEvent, switchoverEvent, logTruncatedEvent]
    /// The key in `details` that marks an event copied from another node. Its value is the ID of that node.
    package static let originNodeKey = "told_by"

    package let time: String
    package let node: String
    package let eventName: String
    package let severity: EventSeverity
    package let details: [String: String]

    package init(time: String, node: String, what: String, details: [String: String]) {
        var details = details
        self.node = details.removeValue(forKey: Self.originNodeKey) ?? node
        severity = details.removeValue(forKey: EventSeverity.key).flatMap(EventSeverity.init) ?? .info
        self.time = time
        self.eventName = what
        self.details = details
    }

    /// Nil unless the history of activity marks the event.
    package var markKind: ActivityMark.Kind? {
        if [Self.failoverEvent, Self.switchoverEvent].contains(eventName) { return .master }
        return ["configuration reloaded", "a setting of the database was changed"].contains(eventName)
            ? .configuration : nil
    }

    /// A one-sentence description.
    package var summary: String { details["summary"] ?? EventSentences.sentence(for: eventName, details) }

    private var sortedDetails: [(key: String, value: String)] {
        details.filter { $0.key != "summary" }.sorted { $0.key < $1.key }
    }

    package var json: JSON { json(summary) }

    private func json(_ summary: String) -> JSON {
        .object([
            ("time", .text(time)), ("node", .number(Int(node))), ("event", .text(eventName)),
            ("summary", .text(summary)), ("details", .object(sortedDetails.map { ($0, .text($1)) })),
            ("severity", .text(severity.rawValue)),
        ])
    }

    /// Merges several nodes' events, oldest first and without duplicates. The summary of a failover or switchover also
    /// mentions the transactions that it caused to be truncated from a node's log.
    private static func history(_ incidents: [Incident]) -> [(incident: Incident, summary: String)] {
        var seen: Set<Incident> = []
        let all = incidents.sorted { $0.time < $1.time }.filter { seen.insert($0).inserted }
        let changes = all.filter { $0.eventName == failoverEvent || $0.eventName == switchoverEvent }
        let costs = Dictionary(grouping: all.filter { $0.eventName == logTruncatedEvent }) {
            $0.causingMasterChange(among: changes)
        }
        return all.map { ($0, ([$0] + (costs[$0] ?? [])).map(\.summary).joined(separator: "; ")) }
    }

    package static func historyJSON(_ incidents: [Incident]) -> JSON { .list(history(incidents).map { $0.json($1) }) }

    package static let columnNames: [String] = ["time", "node", "event", "summary", "details", "severity"]

    package static func historyRows(_ incidents: [Incident]) -> [[String?]] {
        history(incidents).map { incident, summary in
            [
                incident.time, incident.node, incident.eventName, summary,
                JSON.object(incident.sortedDetails.map { ($0, .text($1)) }).encodedText, incident.severity.rawValue,
            ]
        }
    }

    private var epoch: UInt64 { details["epoch"].flatMap { UInt64($0) } ?? 0 }

    /// For a log truncation, returns the change of master that caused it: the first one after the truncated
    /// transactions were written.
    private func causingMasterChange(among changes: [Incident]) -> Incident? {
        guard let written = details["last"].flatMap({ GTID($0) })?.epoch.rawValue else {
            return changes.first { $0.epoch == epoch }
        }
        return changes.filter { $0.epoch > written && $0.epoch <= epoch }.min { $0.epoch < $1.epoch }
    }
}

package import ClusterModel
import Consensus
import EventLoop
package import JSONCoding
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
package import Telemetry

/// Records cluster events in the audit log, and passes them on to `events.command` and the other nodes.
extension Monitor {
    private static let memberCheckIntervalMs = 500

    /// The recent audit events, except those that unprivileged clients can cause. Entries written before this process
    /// started lack the `isUnprivileged` flag, so failed logins are also excluded by name.
    var recentIncidents: [AuditLog.Event] {
        AuditLog.shared.recentEvents.filter { !$0.isUnprivileged && $0.name != AuditLog.failedLoginEvent }
    }

    /// Records that this node has begun to serve as master.
    package func recordMasterChange(_ change: FailoverTimer.MasterChange, in epoch: Epoch) {
        let what = change.isPlanned ? Incident.switchoverEvent : Incident.failoverEvent
        let ms = change.writeOutageMs
        context.counters[keyPath: change.isPlanned ? \NodeCounters.switchoverOutages : \.failoverOutages].add(
            microseconds: ms * 1000
        )
        if !change.isPlanned { context.counters.lastFailoverUnixMs = Int(WallClock.unixTimeMs()) }
        if !change.isPlanned { unreachableSinceMs[change.formerMaster] = EventLoop.nowMs() - ms }
        context.log.logAndAudit(
            what,
            [
                "from": "\(change.formerMaster)", "to": "\(context.id)", "epoch": "\(epoch)",
                "without_writes_ms": "\(ms)", "why": change.cause,
                "summary":
                    """
                \(what): \(ms.dividedBy1000Text) s without writes; node \(context.id) is master, since \
                \(change.cause)
                """,
            ],
            as: change.isPlanned ? .notice : .warning
        )
    }

    func publishAuditEvent(_ event: AuditLog.Event) {
        guard let details = JSON.members(of: Array(event.detailsJSON.utf8)), details[Incident.originNodeKey] == nil
        else { return }
        let incident: Incident = Incident(time: event.time, node: "\(context.id)", what: event.name, details: details)
        // Alarms have a queue of their own.
        if Alarm.State(rawValue: event.name) == nil { speaker.hook.enqueue(incident) }
        if event.name == "stopping" { activity.recorder.endStep() }
        if let kind = incident.markKind, monitoredNode.redundancy != nil || kind == .master {
            activity.recorder.mark(kind, incident.summary)
        }
        guard Incident.broadcastEvents.contains(event.name) else { return }
        let copy = MonitoringRequest.incident(time: event.time, what: event.name, details: event.detailsJSON)
        for other in otherMembers {
            makePeerClient(to: other).sendRequestAndClose(.monitoring(copy), milliseconds: Self.tableTimeoutMs) { _ in }
        }
    }

    /// On a master, periodically records which members become unreachable or return.
    func scheduleMemberCheck() {
        let dueMs = EventLoop.nowMs() + Self.memberCheckIntervalMs
        context.loop.after(milliseconds: Self.memberCheckIntervalMs) { [self] in
            // A late timer means that this node stalled. Skip the check, because members whose heartbeats are still
            // unread would seem unreachable.
            if EventLoop.nowMs() - dueMs <= Self.memberCheckIntervalMs / 2 { recordReachabilityChanges() }
            activity.recorder.tick(isMaster: monitoredNode.redundancy != nil)
            scheduleMemberCheck()
        }
    }

    private func recordReachabilityChanges() {
        guard !context.isStopping, let present = monitoredNode.redundancy?.reachableNodes.map(\.id) else {
            unreachableSinceMs = [:]
            reachableMembers = []
            return
        }
        for id in otherMembers.map(\.id) {
            if present.contains(id) {
                if reachableMembers.insert(id).inserted { sendFailoverPause(to: id) }
                guard let awayMs = unreachableSinceMs.removeValue(forKey: id).map({ EventLoop.nowMs() - $0 }) else {
                    continue
                }
                context.log.logAndAudit(
                    "a member is back",
                    [
                        "node": "\(id)", "away_ms": "\(awayMs)",
                        "summary": "node \(id) is back after \(awayMs.dividedBy1000Text) s",
                    ]
                )
            } else if reachableMembers.remove(id) != nil {
                unreachableSinceMs[id] = EventLoop.nowMs()
                context.log.logAndAudit(
                    "a member is away",
                    ["node": "\(id)", "summary": "node \(id) is away: the master cannot reach it"],
                    as: .warning
                )
            }
        }
    }

    /// Merges the nodes' responses to `MonitoringRequest.events` into one history. Safe to call on any thread.
    package nonisolated static func historyJSON(_ answers: RepliesByNode) -> JSON {
        Incident.historyJSON(incidents(in: answers))
    }
    package nonisolated static func historyRows(_ answers: RepliesByNode) -> [[String?]] {
        Incident.historyRows(incidents(in: answers))
    }

    private nonisolated static func incidents(in answers: RepliesByNode) -> [Incident] {
        answers.flatMap { node, reply in
            (reply?.rows ?? []).decode { row -> Incident? in
                guard let time = row.optionalText(), let what = row.optionalText(), let details = row.optionalText()
                else { return nil }
                return Incident(
                    time: time,
                    node: "\(node)",
                    what: what,
                    details: JSON.members(of: Array(details.utf8)) ?? [:]
                )
            }
        }

    }
}

package import ClusterModel
import Consensus
import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
package import Telemetry

/// Records cluster events in the audit log, and passes them on to `events.command` and the other nodes.
extension Monitor {
    private static let membersMs = 500

    /// The recent audit events, except those that unprivileged clients can cause. Entries written before this process started lack
    /// the `isUnprivileged` flag, so failed logins are also excluded by name.
    var incidents: [AuditLog.Event] { AuditLog.node.last.filter { !$0.isUnprivileged && $0.what != AuditLog.failedLogin } }

    /// Records that this node has begun to serve as master.
    package func record(_ change: FailoverTimer.Change, in epoch: Epoch) {
        let (what, ms) = (change.isPlanned ? Incident.switchover : Incident.failover, change.withoutWritesMs)
        context.measures[keyPath: change.isPlanned ? \NodeCounters.switchovers : \.failovers].add(microseconds: ms * 1000)
        if !change.isPlanned { context.measures.lastFailoverMs = Int(WallClock.milliseconds()) }
        if !change.isPlanned { absent[change.former] = EventLoop.nowMs() - ms }
        context.log.record(
            what,
            [
                "from": "\(change.former)", "to": "\(context.id)", "epoch": "\(epoch)", "without_writes_ms": "\(ms)", "why": change.cause,
                "summary": "\(what): \(ms.inThousands) s without writes; node \(context.id) is master, since \(change.cause)",
            ])
    }

    func recorded(_ event: AuditLog.Event) {
        guard let details = FlatJSON.members(of: Array(event.details.utf8)), details[Incident.origin] == nil else { return }
        command.add(Incident(time: event.time, node: "\(context.id)", what: event.what, details: details))
        guard Incident.shared.contains(event.what) else { return }
        let copy = MonitoringRequest.incident(time: event.time, what: event.what, details: event.details)
        for other in others { line(to: other).askOnce(.monitoring(copy), milliseconds: Self.tableMs) { _ in } }
    }

    /// On a master, periodically records which members become unreachable or return.
    func watchMembers() {
        let dueMs = EventLoop.nowMs() + Self.membersMs
        context.loop.after(milliseconds: Self.membersMs) { [self] in
            // A late timer means that this node stalled. Skip the check, because members whose heartbeats are still unread would seem unreachable.
            if EventLoop.nowMs() - dueMs <= Self.membersMs / 2 { noteMembers() }
            watchMembers()
        }
    }

    private func noteMembers() {
        guard !context.isStopping, let present = host.redundancy?.present.map(\.id) else { return (absent, met) = ([:], []) }
        for id in others.map(\.id) {
            if present.contains(id) {
                if met.insert(id).inserted { sendPause(to: id) }
                guard let awayMs = absent.removeValue(forKey: id).map({ EventLoop.nowMs() - $0 }) else { continue }
                context.log.record(
                    "a member is back", ["node": "\(id)", "away_ms": "\(awayMs)", "summary": "node \(id) is back after \(awayMs.inThousands) s"])
            } else if met.remove(id) != nil {
                absent[id] = EventLoop.nowMs()
                context.log.record("a member is away", ["node": "\(id)", "summary": "node \(id) is away: the master cannot reach it"])
            }
        }
    }

    /// Merges the nodes' responses to `MonitoringRequest.events` into one history. Safe to call on any thread.
    package nonisolated static func history(_ answers: Answers) -> JSONValueTree {
        let incidents = answers.flatMap { node, rows in
            (rows ?? []).compactMap { row -> Incident? in
                guard row.count >= 3, let time = row[0], let what = row[1], let details = row[2] else { return nil }
                return Incident(time: time, node: "\(node)", what: what, details: FlatJSON.members(of: Array(details.utf8)) ?? [:])
            }
        }
        return Incident.history(incidents)
    }
}

package import AdminAPI
package import ClusterModel
import Consensus
import EventLoop
import LocalDatabase
import NodeCore
package import Replication
import ReplicationLog
import Snapshots

/// Status and health reporting for the master and its members.
extension MasterRole {

    package func nodes() -> [NodeStatus] {
        let own = NodeStatus(
            id: context.id, role: .master, address: context.advertisedAddress,
            state: takeover?.state ?? (delegate.notReady == nil ? .serving : .starting),
            received: advertisedPosition, applied: context.appliedPosition.value, lagMs: 0, lastSeenMs: 0)
        let connected = slaves.compactMap { $0.status(master: advertisedPosition, lag: &lagTracker) }
        let now = EventLoop.nowMs()
        let away = membershipDriver.otherMembers.filter { member in !connected.contains { $0.id == member.id } }.map {
            NodeStatus(
                id: $0.id, role: $0.kind == .witness ? .witness : .slave, address: $0.address.description, state: .away, received: .start,
                applied: .start, lagMs: nil, lastSeenMs: lastHeardMs[$0.id].map { now - $0 })
        }
        return ([own] + connected + away).sorted { $0.id < $1.id }
    }

    /// The newest protocol version that every member is known to speak. A member that is not connected may run any release.
    package var clusterVersion: ProtocolVersion {
        let versions = membershipDriver.otherMembers.map { member in
            slaves.first { $0.member?.id == member.id }?.slaveProtocolVersion ?? .oldestSupported
        }
        return (versions + [.newestSupported]).min() ?? .oldestSupported
    }

    package var statusFields: [StatusField] {
        var fields = [
            StatusField("received", advertisedPosition), StatusField("committed", advertisedPosition), StatusField("applied", advertisedPosition),
            StatusField("replication.acks", acksDescription), StatusField("commits", commitGate.stateDescription),
            StatusField("in_sync", inSyncTracker.inSyncDescription),
            StatusField("slaves.connected", slaves.count { !$0.isWitness }),
        ]
        for slave in nodes() where slave.role == .slave {
            let progress = "received=\(slave.receivedPosition) applied=\(slave.appliedPosition) lag_ms=\(slave.lagMs.map(String.init) ?? "-")"
            fields.append(StatusField("slave.\(slave.id)", "state=\(slave.state) \(progress) address=\(slave.address)"))
        }
        fields += throttle.statusFields
        let purge = context.replicationLog.binlogPurge
        fields += purge.statusFields
        let left = otherDataNodes.filter { (receivedPositions[$0.id] ?? .start) < purge.logStartsAfter ?? .start }
        if !left.isEmpty { fields.append(StatusField("binlog.too_short_for", left.map { "\($0.id)" }.joined(separator: ","))) }
        return fields + delegate.snapshots.statusFields
    }

    private var acksDescription: String {
        let voters = max(1, membershipDriver.configuration.dataVoters.count)
        if inSyncTracker.requiredNodes != nil { return "all in sync: the witness knows who that is" }
        return commitGate.mustGateCommits ? "\(commitGate.requiredCopies - 1), with the master \(commitGate.requiredCopies) of \(voters) nodes" : "0"
    }

    package var health: Health {
        if let healthProblem { return .problem(healthProblem) }
        let count = nodes().count { $0.role == .slave }
        return .healthy("\(count) slave\(count == 1 ? " follows" : "s follow") this master.")
    }

    private var healthProblem: String? {
        if let takeover { return takeover.healthMessage }
        if let explanation = commitGate.blockedMessage { return explanation }
        let all = nodes().filter { $0.role == .slave }
        if commitGate.isQuorumLost {
            return "This master refuses writes: they must be on \(commitGate.requiredCopies) nodes, and too few are within reach."
        }
        if all.isEmpty { return "This master serves alone: no slave has joined yet, so nothing protects its data." }
        if let witness = nodes().first(where: { $0.role == .witness && $0.state == .away }) {
            return "This master serves, but its witness, node \(witness.id) at \(witness.address), is away: if a slave fails now, writes wait for it."
        }
        let list = all.compactMap { slave -> String? in
            let who = "node \(slave.id) at \(slave.address)"
            // A slave in state `joining` counts as a problem too, because a slave with a full disk rejoins again and again.
            guard slave.state.isReplicating else {
                return "\(who) is \(slave.state)" + applyFailureHint(slave.id) + staleMemberHint(slave.id)
            }
            return slave.lagMs.flatMap { $0 > NodeStatus.healthyLagMsMax ? "\(who) is \($0 / 1000) s behind" : nil }
        }
        // Omit a slave's problem if the master has the same one, such as paused failover, so that it is reported only once.
        let reports = slaves.compactMap { slave in
            slave.member.flatMap { member in
                slave.reportedProblem.flatMap { $0 == delegate.localProblem ? nil : "Node \(member.id) at \(member.address) reports: \($0)" }
            }
        }
        guard list.isEmpty else { return (["This master serves, but \(list.joined(separator: "; "))."] + reports).joined(separator: " ") }
        return reports.isEmpty ? nil : (["This master serves."] + reports).joined(separator: " ")
    }
}

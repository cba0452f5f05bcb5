import AdminAPI
import ClusterModel
import Consensus
import NodeCore

/// Judges the members of a master that serves and has its quorum.
struct MasterHealth {
    let nodes: [NodeStatus]
    let memberSet: MemberSet
    let slaves: [SlaveSummary]
    /// The master's own problem. A slave that has the same one, such as paused failover, is not reported again.
    let localProblem: String?

    var health: Health {
        let all: [NodeStatus] = nodes.filter { $0.role == .slave }
        guard !all.isEmpty else {
            return .problem("This master serves alone: no slave has joined yet, so nothing protects its data.")
        }
        if let witness = nodes.first(where: { $0.role == .witness && $0.state == .away }) {
            return .problem(
                "This master serves, but its witness, node \(witness.id) at \(witness.address), is away: "
                    + "if a slave fails now, writes wait for it."
            )
        }
        let problems: [String] = all.compactMap(problem(of:))
        guard problems.isEmpty, reports.isEmpty else {
            let detail: String = problems.isEmpty ? "" : ", but " + problems.joined(separator: "; ")
            return .problem((["This master serves\(detail)."] + reports).joined(separator: " "))
        }
        return .healthy("\(all.count) slave\(all.count == 1 ? " follows" : "s follow") this master.")
    }

    private func problem(of slave: NodeStatus) -> String? {
        let who: String = "node \(slave.id) at \(slave.address)"
        // State `joining` counts as a problem too, because a slave with a full disk rejoins again and again.
        guard slave.state.isReplicating else {
            let failure: String? = slaves.first { $0.member.id == slave.id }?.applyFailureReason
            let remedy: String = failure.map { " (\($0); its .status shows the remedy)" } ?? ""
            let stale: String = StaleMembers(memberSet: memberSet, slaves: slaves).hint(for: slave.id)
            return "\(who) is \(slave.state)\(remedy)\(stale)"
        }
        guard slaves.first(where: { $0.member.id == slave.id })?.hasPlannedLag != true else { return nil }
        return slave.lagMs.flatMap { $0 > NodeStatus.healthyLagMsMax ? "\(who) is \($0 / 1000) s behind" : nil }
    }

    private var reports: [String] {
        slaves.compactMap { slave in
            guard let problem = slave.reportedProblem, problem != localProblem else { return nil }
            return "Node \(slave.member.id) at \(slave.member.address) reports: \(problem)"
        }
    }
}

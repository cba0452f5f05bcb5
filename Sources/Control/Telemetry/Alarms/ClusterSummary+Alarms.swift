import ClusterModel
import Consensus

/// The problems for which one node speaks.
extension ClusterSummary {
    package static let restartHoldMs: Int = 600_000
    /// The limit for a new node's first copy, an import and a cluster's first start.
    private static let setUpHoldMs: Int = 6 * 3_600_000

    /// Whether this node is the master that speaks for the cluster.
    package var isReportedByMaster: Bool { masterReport?.id == localReport.id }

    /// Whether another node speaks for the cluster.
    private var hasOtherMaster: Bool {
        !isReportedByMaster && (masterReport != nil || localReport.isInContactWithMaster)
    }

    /// - Parameter restarts: the nodes that have announced a restart, with the start of the process that did.
    package func observations(restarts: [Int: Int]) -> [AlarmWatch.Observation] {
        guard !hasOtherMaster, !isRemoved, localReport.state != .copy else { return [] }
        let isRestarting: Bool = memberIDs.contains { restarts[$0] != nil && problem(of: $0) != nil }
        let outageHoldMs: Int = isRestarting ? Self.restartHoldMs : 0
        guard isReportedByMaster else { return [AlarmWatch.Observation(outage(.noMaster), holdMs: outageHoldMs)] }
        let isFirstStart: Bool = localReport.problems?.contains { $0.kind == .firstStart } == true
        let areWritesStopped: Bool = healthVerdict.level == .critical
        // The alarm about the writes names the nodes that cause it.
        let commonHoldMs: Int = isFirstStart ? Self.setUpHoldMs : areWritesStopped ? .max : 0
        var all: [AlarmWatch.Observation] = []
        if areWritesStopped {
            let holdMs: Int = isFirstStart ? Self.setUpHoldMs : outageHoldMs
            all.append(AlarmWatch.Observation(outage(.writesStopped), holdMs: holdMs))
        }
        for id in memberIDs {
            let condition: Condition? = condition(of: id)
            let routineMs: Int = restarts[id] != nil ? Self.restartHoldMs : setUpHoldMs(of: id, condition?.kind)
            if let condition {
                let own: String = report(id).map { $0.hasHealthProblem ? " " + $0.healthText : "" } ?? ""
                let problem: HealthProblem = HealthProblem(condition.kind, "\(name(of: id)) \(condition.phrase).\(own)")
                all.append(
                    AlarmWatch.Observation(Alarm(problem, of: "node \(id)"), holdMs: max(commonHoldMs, routineMs))
                )
            }
            // A node that has failed has many further problems, but one that only lags does not.
            let isFailed: Bool = condition != nil && condition?.kind != .lag
            let holdMs: Int = isFailed ? .max : max(commonHoldMs, restarts[id] == nil ? 0 : Self.restartHoldMs)
            all += alarms(of: id).map { AlarmWatch.Observation($0, holdMs: holdMs) }
        }
        // A problem of the cluster that one node holds back must not hide another node's report of it.
        return all.enumerated().sorted { ($0.element.holdMs, $0.offset) < ($1.element.holdMs, $1.offset) }.map(
            \.element
        )
    }

    /// Returns the restarts that have not ended yet.
    package func unfinished(_ restarts: [Int: Int]) -> [Int: Int] {
        restarts.filter { id, startedAtUnixMs in
            memberIDs.contains(id) && (problem(of: id) != nil || report(id)?.startedAtUnixMs == startedAtUnixMs)
        }
    }

    private func setUpHoldMs(of id: Int, _ kind: ProblemKind?) -> Int {
        let isLearner: Bool = memberSet.members.contains {
            $0.id.rawValue == id && $0.kind == .learner && !sites.nonVoters.contains($0.id)
        }
        let isLoading: Bool =
            kind == .lag && localReport.isImporting || isLearner && (kind == .lag || kind == .snapshot)
        return isLoading ? Self.setUpHoldMs : 0
    }

    private func name(of id: Int) -> String {
        "Node \(id)" + (memberSet.members.first { $0.id.rawValue == id }.map { " at \($0.address)" } ?? "")
    }

    private func outage(_ kind: ProblemKind) -> Alarm {
        let others: [String] = memberIDs.filter { $0 != localReport.id }.compactMap { id in
            condition(of: id).map { "\(name(of: id)) \($0.phrase)." }
        }
        let own: [String] =
            localReport.hasHealthProblem ? ["\(name(of: localReport.id)): \(localReport.healthText)"] : []
        return Alarm(HealthProblem(kind, ([healthVerdict.explanation] + others + own).joined(separator: " ")), of: "")
    }

    private func alarms(of id: Int) -> [Alarm] {
        guard let node = report(id) else { return [] }
        let unknown: [HealthProblem] = node.healthProblems.isEmpty ? [] : [HealthProblem(.other, node.healthProblems)]
        // A node that finds no master has a condition too.
        return (node.problems ?? unknown).filter { $0.kind != .noMaster }.map { problem in
            let text: String = problem.kind.scope == .cluster ? problem.text : "\(name(of: id)): \(problem.text)"
            return Alarm(HealthProblem(problem.kind, text), of: "node \(id)")
        }
    }
}

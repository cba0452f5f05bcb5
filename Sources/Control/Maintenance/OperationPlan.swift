import ClusterModel
package import Telemetry

/// The steps that carry out an operator's request in the cluster's current state, and what the operator should know
/// before they run.
package struct OperationPlan: Equatable, Sendable {
    package enum Request: Equatable, Sendable {
        /// Without a target, the most advanced slave is chosen.
        case switchover(to: Int?)
        case promote(Int, force: Bool)
        case remove(Int), rebuild(Int), restart(Int)
        case rollingRestart, pause, resume, acknowledge
    }

    package enum Step: Equatable, Sendable {
        case switchover(from: Int, to: Int)
        case promote(Int, force: Bool)
        case remove(Int), rebuild(Int), restart(Int)
        case pause, resume, acknowledge

        package var sentence: String {
            switch self {
            case .switchover(let from, let to):
                "Make node \(to) the master instead of node \(from). Writes wait briefly, and none is lost."
            case .promote(let id, let force): "Make node \(id) the master\(force ? " by force" : "")."
            case .remove(let id): "Remove node \(id) from the cluster permanently."
            case .rebuild(let id): "Replace the database of node \(id) with a snapshot of another node."
            case .restart(let id): "Restart node \(id), which disconnects its clients."
            case .pause: "Pause automatic failover."
            case .resume: "Resume automatic failover."
            case .acknowledge: "Clear the report that acknowledged writes were cut off."
            }
        }

        package var json: JSONValueTree {
            let (action, node): (String, Int?) =
                switch self {
                case .switchover(_, let to): ("switchover", to)
                case .promote(let id, _): ("promote", id)
                case .remove(let id): ("remove", id)
                case .rebuild(let id): ("rebuild", id)
                case .restart(let id): ("restart", id)
                case .pause: ("pause", nil)
                case .resume: ("resume", nil)
                case .acknowledge: ("acknowledge", nil)
                }
            return .object([("action", .text(action)), ("node", .number(node)), ("description", .text(sentence))])
        }
    }

    package struct Refusal: Error, Equatable {
        package let reason: String
    }

    package private(set) var steps: [Step] = []
    package private(set) var warnings: [String] = []

    /// Whether the plan disturbs clients or discards data.
    package var needsConfirmation: Bool { steps.contains { $0 != .pause && $0 != .resume } }

    package init(_ request: Request, in cluster: ClusterOverview) throws(Refusal) {
        switch request {
        case .switchover(let target): steps = [try cluster.switchover(to: target)]
        case .promote(let id, let force): try planPromotion(of: cluster.reachable(id), force: force, cluster)
        case .remove(let id): try planRemoval(of: cluster.existing(id), cluster)
        case .rebuild(let id): try planRebuild(of: cluster.reachable(id), cluster)
        case .restart(let id): try planRestart(of: cluster.reachable(id), cluster)
        case .rollingRestart: try planRollingRestart(cluster)
        case .pause:
            steps = [.pause]
            warnings = ["If the master fails, writes stop until you run ddbnode resume or ddbnode promote."]
        case .resume: steps = [.resume]
        case .acknowledge:
            steps = [.acknowledge]
            warnings = ["This restores nothing. The writes stay in cut-off in each node's data directory."]
        }
    }

    private mutating func planPromotion(of node: ClusterOverview.Member, force: Bool, _ cluster: ClusterOverview)
        throws(Refusal)
    {
        guard !node.isWitness else { throw Refusal(reason: "node \(node.id) is a witness, which cannot be master") }
        if let master = cluster.master {
            let advice = master.id == node.id ? "" : "; use ddbnode switchover --to \(node.id), which loses nothing"
            throw Refusal(reason: "node \(master.id) is master\(advice)")
        }
        steps = [.promote(node.id, force: force)]
        guard force else { return }
        warnings = [
            "Acknowledged writes that node \(node.id) has not received are lost. It has applied \(node.applied?.description ?? "nothing").",
            "Continue only if the unreachable nodes are down. If they still run, the cluster has two masters until they meet again.",
        ]
    }

    private mutating func planRemoval(of node: ClusterOverview.Member, _ cluster: ClusterOverview) throws(Refusal) {
        _ = try cluster.requiredMaster()
        steps = (node.isMaster ? [try cluster.switchover(to: nil)] : []) + [.remove(node.id)]
        if node.state != nil {
            warnings.append(
                "Node \(node.id) at \(node.address) still runs. It will refuse all statements; stop it afterwards.")
        }
        if node.votes, cluster.members.count(where: \.votes) <= 3 {
            warnings.append(
                "Fewer than three voters remain, so there is no automatic failover until another node joins.")
        }
    }

    private mutating func planRebuild(of node: ClusterOverview.Member, _ cluster: ClusterOverview) throws(Refusal) {
        guard !node.isWitness else { throw Refusal(reason: "node \(node.id) is a witness, which has no database") }
        guard try cluster.requiredMaster().id != node.id else {
            throw Refusal(
                reason:
                    "node \(node.id) is the master, from which the others are rebuilt; name a slave, or run ddbnode switchover first"
            )
        }
        steps = [.rebuild(node.id)]
        warnings =
            ["Node \(node.id) serves no clients meanwhile, and needs disk space for a second copy of the data."]
            + cluster.quorumWarnings(node)
    }

    private mutating func planRestart(of node: ClusterOverview.Member, _ cluster: ClusterOverview) throws(Refusal) {
        let handover = node.isMaster ? try? cluster.switchover(to: nil) : nil
        steps = [handover, .restart(node.id)].compactMap(\.self)
        warnings =
            node.isMaster && handover == nil
            ? ["No slave can take over, so writes stop during the restart."] : cluster.quorumWarnings(node)
    }

    private mutating func planRollingRestart(_ cluster: ClusterOverview) throws(Refusal) {
        let master = try cluster.requiredMaster()
        if let failed = cluster.members.first(where: { !$0.isWorking }) {
            throw Refusal(
                reason:
                    "node \(failed.id) \(failed.problem ?? "is not working"); repair or remove it before a rolling restart"
            )
        }
        try planRestart(of: master, cluster)
        steps = cluster.members.filter { !$0.isMaster }.map { .restart($0.id) } + steps
    }
}

extension ClusterOverview {
    fileprivate typealias Refusal = OperationPlan.Refusal

    fileprivate func existing(_ id: Int) throws(Refusal) -> Member {
        guard let node = member(id) else {
            throw Refusal(
                reason:
                    "the cluster has no node \(id); its nodes are \(members.map { "\($0.id)" }.joined(separator: ", "))"
            )
        }
        return node
    }

    fileprivate func reachable(_ id: Int) throws(Refusal) -> Member {
        let node = try existing(id)
        guard node.state != nil else {
            throw Refusal(reason: "node \(id) at \(node.address) does not answer; start it, or remove it")
        }
        return node
    }

    fileprivate func requiredMaster() throws(Refusal) -> Member {
        guard let master else {
            throw Refusal(reason: "the cluster has no master now; see ddbnode status and ddbnode promote")
        }
        return master
    }

    fileprivate func switchover(to target: Int?) throws(Refusal) -> OperationPlan.Step {
        let master = try requiredMaster()
        let candidates = members.filter { !$0.isMaster && !$0.isWitness && $0.votes && $0.state?.isReplicating == true }
        guard let target else {
            guard
                let best = candidates.max(by: {
                    ($0.problem == nil ? 1 : 0, $0.applied ?? .start) < (
                        $1.problem == nil ? 1 : 0, $1.applied ?? .start
                    )
                })
            else { throw Refusal(reason: "no slave can become master now; see ddbnode status") }
            return .switchover(from: master.id, to: best.id)
        }
        let node = try reachable(target)
        guard !node.isMaster else { throw Refusal(reason: "node \(target) is master already") }
        guard candidates.contains(node) else {
            throw Refusal(
                reason:
                    "node \(target) cannot become master: it \(node.isWitness ? "is a witness" : node.problem ?? "does not vote yet")"
            )
        }
        return .switchover(from: master.id, to: target)
    }

    fileprivate func quorumWarnings(_ node: Member) -> [String] {
        let voters = members.filter(\.votes)
        guard node.isWorking, voters.count >= 3,
            2 * voters.count(where: { $0.id != node.id && $0.isWorking }) <= voters.count
        else { return [] }
        return ["The other working nodes are not a majority, so writes may stop until node \(node.id) is back."]
    }
}

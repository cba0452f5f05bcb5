package import ClusterModel
package import JSONCoding
package import Telemetry

/// The steps that carry out an operator's request in the cluster's current state, and what the operator should know
/// before they run.
package struct OperationPlan: Equatable, Sendable {
    package enum Request: Equatable, Sendable {
        /// Without a target, the most advanced slave is chosen.
        case switchover(to: Int?)
        case switchoverToSite(String)
        case promote(Int, force: Bool, isSiteLost: Bool = false)
        case setVote(Int, Bool)
        case remove(Int), rebuild(Int), restart(Int)
        case rollingRestart, pause, resume, acknowledge
    }

    package enum Step: Equatable, Sendable {
        case switchover(from: Int, to: Int)
        case promote(Int, force: Bool, isSiteLost: Bool = false)
        case setVote(Int, Bool), preferSite(String), chooseSeries(ServerSeries)
        case remove(Int), rebuild(Int), restart(Int)
        case pause, resume, acknowledge

        package var sentence: String {
            switch self {
            case .switchover(let from, let to):
                "Make node \(to) the master instead of node \(from). Writes wait briefly, and none is lost."
            case .promote(let id, _, isSiteLost: true): "Make node \(id) the master by force, irreversibly."
            case .promote(let id, let force, _): "Make node \(id) the master\(force ? " by force" : "")."
            case .setVote(let id, let votes): votes ? "Give node \(id) a vote." : "Take the vote from node \(id)."
            case .preferSite(let site): "Make \(site) the preferred site."
            case .chooseSeries(let series): "Keep the master on MariaDB \(series) from now on."
            case .remove(let id): "Remove node \(id) from the cluster permanently."
            case .rebuild(let id): "Replace the database of node \(id) with a snapshot of another node."
            case .restart(let id): "Restart node \(id), which disconnects its clients."
            case .pause: "Pause automatic failover."
            case .resume: "Resume automatic failover."
            case .acknowledge: "Clear the report that acknowledged writes were cut off."
            }
        }

        package var json: JSON {
            let (action, node): (String, Int?) =
                switch self {
                case .switchover(_, let to): ("switchover", to)
                case .promote(let id, _, _): ("promote", id)
                case .setVote(let id, let votes): (votes ? "vote-on" : "vote-off", id)
                case .preferSite: ("prefer-site", nil)
                case .chooseSeries: ("choose-series", nil)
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

    package struct Refusal: Error, Equatable { package let reason: String }

    package private(set) var steps: [Step] = []
    package private(set) var warnings: [String] = []

    /// Whether the plan disturbs clients or discards data.
    package var needsConfirmation: Bool { steps.contains { $0 != .pause && $0 != .resume } }

    package init(_ request: Request, in cluster: ClusterOverview) throws(Refusal) {
        switch request {
        case .switchover(let target): try planSwitchover(to: target, cluster)
        case .switchoverToSite(let site): try planMove(to: site, cluster)
        case .promote(let id, let force, let isSiteLost):
            try planPromotion(of: cluster.reachable(id), force: force, cluster)
            if isSiteLost { try planLossOfSite(promoting: cluster.reachable(id), cluster) }
        case .setVote(let id, let votes): try planVote(of: cluster.reachable(id), votes, cluster)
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
        for case .switchover(let from, let to) in steps {
            guard let old = cluster.member(from)?.series, let new = cluster.member(to)?.series, new > old else {
                continue
            }
            warnings.append(
                """
                Node \(to) has MariaDB \(new), which node \(from) with \(old) may be unable to follow. ddbnode upgrade \
                checks the nodes first.
                """
            )
            if case .switchover = request { steps.insert(.chooseSeries(new), at: 0) }
        }
    }

    private mutating func planSwitchover(to target: Int?, _ cluster: ClusterOverview) throws(Refusal) {
        steps = [try cluster.switchover(to: target)]
        guard case .switchover(_, let id)? = steps.first, let site = cluster.member(id)?.site,
            let preferred = cluster.preferredSite, site != preferred,
            cluster.members.contains(where: { $0.site == preferred && $0.votes && !$0.isWitness })
        else { return }
        warnings = ["Node \(id) will hand back to the preferred site \(preferred). To stay, give --site \(site)."]
    }

    /// A site without a voter gets votes first. If it then has a majority of its own, the other sites give theirs up.
    private mutating func planMove(to site: String, _ cluster: ClusterOverview) throws(Refusal) {
        let master: ClusterOverview.Member = try cluster.requiredMaster()
        let nodes: [ClusterOverview.Member] = cluster.members.filter { $0.site == site && !$0.isWitness }
        guard !nodes.isEmpty else {
            throw Refusal(
                reason: "site \(site) has no node with data; the sites are \(cluster.siteNames.joined(separator: ", "))"
            )
        }
        let preference: [Step] = cluster.preferredSite.map { $0 == site ? [] : [.preferSite(site)] } ?? []
        guard master.site != site else {
            guard !preference.isEmpty else { throw Refusal(reason: "the master is in site \(site) already") }
            return steps = preference
        }
        let movesVotes: Bool = !nodes.contains(where: \.votes)
        let able: [ClusterOverview.Member] = Array(
            nodes.filter { $0.isWorking && ($0.votes || movesVotes) }.prefix(cluster.voterCountToKeep)
        )
        guard let target = cluster.best(of: able) else {
            throw Refusal(reason: "no node of site \(site) can become master now; see ddbnode status")
        }
        steps = [.switchover(from: master.id, to: target.id)] + preference
        guard movesVotes else { return }
        try cluster.requireNoWitness()
        steps = able.map { .setVote($0.id, true) } + steps
        if able.count >= 3 { return steps += cluster.members.filter(\.votes).map { .setVote($0.id, false) } }
        warnings = [
            "Site \(site) has too few nodes for a majority of its own, so commits will wait for another site.",
            "The new votes stay until you run ddbnode vote <id> off.",
        ]
    }

    private mutating func planVote(of node: ClusterOverview.Member, _ votes: Bool, _ cluster: ClusterOverview)
        throws(Refusal)
    {
        try cluster.requireNoWitness()
        guard try cluster.requiredMaster().id != node.id || votes else {
            throw Refusal(reason: "node \(node.id) is the master, which always votes; run ddbnode switchover first")
        }
        steps = [.setVote(node.id, votes)]
        if !votes { warnings = cluster.warnings(withoutVoteOf: node) }
    }

    /// The survivors get the votes. If they are enough for elections, the lost nodes return without a vote.
    private mutating func planLossOfSite(promoting node: ClusterOverview.Member, _ cluster: ClusterOverview) {
        let stores: [ClusterOverview.Member] = cluster.members.filter { !$0.isWitness }
        let survivors: [ClusterOverview.Member] = stores.filter { $0.state != nil }
        steps = [.promote(node.id, force: true, isSiteLost: true)]
        if survivors.count >= 3 {
            steps += stores.filter { $0.state == nil && $0.votes }.map { .setVote($0.id, false) }
        }
        steps += cluster.preferredSite.map { $0 == node.site ? [] : [.preferSite(node.site)] } ?? []
        let others: [ClusterOverview.Member] = survivors.filter { $0.id != node.id }
        let voters: [ClusterOverview.Member] = [node] + others.filter { !$0.isNonVoter } + others.filter(\.isNonVoter)
        steps += voters.prefix(cluster.voterCountToKeep).filter(\.isNonVoter).map { .setVote($0.id, true) }
        warnings.append("When the unreachable nodes return, they give way, and lose the writes that only they have.")
    }

    private mutating func planPromotion(of node: ClusterOverview.Member, force: Bool, _ cluster: ClusterOverview)
        throws(Refusal)
    {
        guard !node.isWitness else { throw Refusal(reason: "node \(node.id) is a witness, which cannot be master") }
        if let master = cluster.master {
            let advice = master.id == node.id ? "" : "; use ddbnode switchover --to \(node.id), which loses nothing"
            throw Refusal(reason: "node \(master.id) is master\(advice)")
        }
        guard force || !node.isNonVoter else {
            throw Refusal(reason: "node \(node.id) has no vote; promote a voter, or give --force if they are all lost")
        }
        steps = [.promote(node.id, force: force)] + (node.isNonVoter ? [.setVote(node.id, true)] : [])
        guard force else { return }
        warnings = [
            """
            Acknowledged writes that node \(node.id) has not received are lost. It has applied \
            \(node.applied?.description ?? "nothing").
            """,
            """
            Continue only if the unreachable nodes are down. If they still run, the cluster has two masters until they \
            meet again.
            """,
            "Commits can be asynchronous until other nodes have joined node \(node.id) and vote again.",
        ]
    }

    private mutating func planRemoval(of node: ClusterOverview.Member, _ cluster: ClusterOverview) throws(Refusal) {
        _ = try cluster.requiredMaster()
        steps = (node.isMaster ? [try cluster.switchover(to: nil)] : []) + [.remove(node.id)]
        if node.state != nil {
            warnings.append(
                "Node \(node.id) at \(node.address) still runs. It will refuse all statements; stop it afterwards."
            )
        }
        warnings += cluster.warnings(withoutVoteOf: node)
    }

    private mutating func planRebuild(of node: ClusterOverview.Member, _ cluster: ClusterOverview) throws(Refusal) {
        guard !node.isWitness else { throw Refusal(reason: "node \(node.id) is a witness, which has no database") }
        guard try cluster.requiredMaster().id != node.id else {
            throw Refusal(
                reason:
                    """
                    node \(node.id) is the master, from which the others are rebuilt; name a slave, or run ddbnode \
                    switchover first
                    """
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
                    """
                    node \(failed.id) \(failed.problem ?? "is not working"); repair or remove it before a rolling \
                    restart
                    """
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

    /// Votes move to the nodes that joined first, so that a later slave for reports stays without one.
    fileprivate var voterCountToKeep: Int { max(3, members.count(where: \.votes)) }

    fileprivate func requireNoWitness() throws(Refusal) {
        guard let witness = members.first(where: \.isWitness) else { return }
        throw Refusal(reason: "the voters cannot change while there is a witness; remove node \(witness.id) first")
    }

    /// The master's series of MariaDB counts first, then health, then the site in which the master should stay, and
    /// then the applied position.
    func best(of nodes: [Member]) -> Member? {
        let wantedSite: String? = preferredSite ?? master?.site
        func rank(_ node: Member) -> (Int, Int, Int, Position) {
            (
                node.series == master?.series ? 1 : 0, node.problem == nil ? 1 : 0,
                node.site == wantedSite ? 1 : 0, node.applied ?? .start
            )
        }
        return nodes.max { rank($0) < rank($1) }
    }

    fileprivate func switchover(to target: Int?) throws(Refusal) -> OperationPlan.Step {
        let master = try requiredMaster()
        let candidates = members.filter { !$0.isMaster && !$0.isWitness && $0.votes && $0.state?.isReplicating == true }
        func isOlder(_ node: Member, than other: Member) -> Bool {
            guard let series = node.series, let otherSeries = other.series else { return false }
            return series < otherSeries
        }
        guard let target else {
            guard let best = best(of: candidates.filter { !isOlder($0, than: master) }) else {
                throw Refusal(reason: "no slave can become master now; see ddbnode status")
            }
            return .switchover(from: master.id, to: best.id)
        }
        let node = try reachable(target)
        guard !node.isMaster else { throw Refusal(reason: "node \(target) is master already") }
        guard candidates.contains(node) else {
            throw Refusal(
                reason:
                    """
                    node \(target) cannot become master: it \
                    \(node.isWitness ? "is a witness" : node.isNonVoter ? "has no vote" : node.problem ?? "does not vote yet")
                    """
            )
        }
        guard !isOlder(node, than: master) else {
            throw Refusal(
                reason:
                    """
                    node \(target) has an older MariaDB than the master; ddbnode upgrade revert verifies it, and then \
                    switches over
                    """
            )
        }
        if let older = members.first(where: { !$0.isMaster && $0.isWorking && isOlder($0, than: node) }),
            isOlder(master, than: node)
        {
            throw Refusal(
                reason:
                    """
                    node \(target) has a newer MariaDB than node \(older.id), which may be unable to follow it; run \
                    ddbnode upgrade
                    """
            )
        }
        return .switchover(from: master.id, to: target)
    }

    fileprivate func warnings(withoutVoteOf node: Member) -> [String] {
        guard node.votes else { return [] }
        let voters: Int = members.count(where: \.votes) - 1
        let copies: Int = (acks ?? .automatic).requiredCopies(voters: voters)
        let needsSeveralCopies: Bool = requiredCopies.map { $0 > 1 } ?? true
        let isSynchronous: Bool = needsSeveralCopies || node.isWitness
        var warnings: [String] = []
        if voters < 3 {
            warnings.append(
                "Fewer than three voters remain, so there is no automatic failover until another node joins."
            )
        }
        if copies == 1, isSynchronous {
            warnings.append(
                """
                Commits become asynchronous: they wait for no slave, so the loss of the master can lose acknowledged \
                writes.
                """
            )
        }
        return warnings
    }

    fileprivate func quorumWarnings(_ node: Member) -> [String] {
        let voters = members.filter(\.votes)
        guard node.isWorking, voters.count >= 3,
            2 * voters.count(where: { $0.id != node.id && $0.isWorking }) <= voters.count
        else { return [] }
        return ["The other working nodes are not a majority, so writes may stop until node \(node.id) is back."]
    }
}

import ClusterModel
import Consensus

/// The sites of a run, and the operator's wishes. The nodes learn of a wish at once, which no safety rule depends on.
struct SiteLayout {
    /// The nodes from this place on are in the second site.
    let firstRemotePlace: Int
    var preferredSite: String = "a"
    var nonVoters: Set<Int>
    /// The nodes that have not been offered a vote at any time.
    var neverVoters: Set<Int>
    /// Whether the operator also changes `replication.acks`, on some nodes at a time.
    var changesAcks: Bool = false

    func site(of place: Int) -> String { place < firstRemotePlace ? "a" : "b" }
}

extension SimulatedCluster {
    /// The data nodes beyond the first voters have no vote. Those that are not members yet join.
    func beginSites(voters: Int, remoteVoters: Int) {
        let places: Set<Int> = Set(nodes[voters...].filter { !$0.folder.isWitness }.map(\.place))
        sites = SiteLayout(firstRemotePlace: voters - remoteVoters, nonVoters: places, neverVoters: places)
        for place in places.sorted() { nodes[place].join(at: 0) }
    }

    /// The operator prefers the other site, or gives a node a vote or takes it.
    func changeSites() {
        guard var layout = sites, !isCalm else { return }
        let place: Int = random.number(in: 0..<nodes.count)
        if layout.changesAcks, chance(50) { return changeAcks() }
        if chance(30) {
            layout.preferredSite = layout.preferredSite == "a" ? "b" : "a"
        } else if layout.nonVoters.contains(place) {
            guard command(nodes[place], votes: true) else { return }
            layout.nonVoters.remove(place)
            layout.neverVoters.remove(place)
        } else if nodes.count(where: { $0.isWanted && !layout.nonVoters.contains($0.place) }) > 3 || chance(15) {
            // The operator either asks the master, or edits the node's own file.
            guard chance(30) || command(nodes[place], votes: false) else { return }
            layout.nonVoters.insert(place)
        }
        tell(
            "site \(layout.preferredSite) is preferred, and the places \(layout.nonVoters.sorted()) are to have no vote"
        )
        sites = layout
    }

    private func command(_ node: SimulatedNode, votes: Bool) -> Bool {
        guard let leader, !leader.isPaused, leader.hardStateToCome == nil else { return false }
        return leader.setVote(of: node.id, to: votes)
    }

    private func changeAcks() {
        let acks: CommitAcks = [.slaves(0), .slaves(0), .slaves(1), .slaves(2), .majority, .automatic][
            random.number(in: 0..<6)
        ]
        let percent: Int = chance(50) ? 100 : 50
        for node in nodes where chance(percent) { node.acks = acks }
        tell("replication.acks is \(nodes.map(\.acks.word))")
    }

    /// Commits must not need a slave without a vote, so those that never had one fail permanently when the faults end.
    func loseNonVoters() {
        guard options.scenario == .sites else { return }
        for place in sites?.neverVoters.sorted() ?? [] where chance(50) {
            nodes[place].isWanted = false
            nodes[place].crash()
        }
    }

    func checkVotes(in list: MemberList) {
        for member in list.memberSet.members where member.kind == .voter && forced?.id.node != member.id {
            guard let other = node(member), sites?.neverVoters.contains(other.place) == true else { continue }
            checker.report("\(other.name) votes, although it has joined without a vote")
        }
    }

    /// Whether the votes are as the operator wishes, and the leader has no reason to hand over.
    func followsWishes(_ leader: SimulatedNode) -> Bool {
        guard options.scenario == .sites, let sites else { return true }
        let slaves: [SimulatedNode] = nodes.filter { $0.isWanted && $0 !== leader }
        let voters: [SimulatedNode] = slaves.filter { leader.memberSet.dataVoters.contains($0.id) }
        let policy: QuorumPolicy = leader.memberSet.policy
        guard policy.acks == [usualAcks] || breaks(.acksJudgedAlone) else { return false }
        return voters.map(\.place) == slaves.filter { $0.wantsVote && !policy.nonVoters.contains($0.id) }.map(\.place)
            && (sites.site(of: leader.place) == sites.preferredSite
                || !voters.contains { sites.site(of: $0.place) == sites.preferredSite })
    }
}

extension SimulatedNode {
    var wantsVote: Bool { cluster.sites?.nonVoters.contains(place) != true }

    private var siteMap: SiteMap {
        guard cluster.options.scenario == .sites, let layout = cluster.sites else { return SiteMap() }
        let sites: [(NodeID, String)] = memberSet.members.compactMap { member in
            cluster.node(member).map { (member.id, layout.site(of: $0.place)) }
        }
        return SiteMap(Dictionary(uniqueKeysWithValues: sites), preferredSite: layout.preferredSite)
    }

    var defersCampaign: Bool {
        cluster.options.scenario == .sites
            && siteMap.defersCampaign(of: id, in: memberSet, lastLeader: splitting.lastLeader.id)
    }

    /// With each heartbeat.
    func reviewSites() {
        guard cluster.options.scenario == .sites, let leading else { return }
        let peers: [(key: Int, value: Leading.Peer)] = leading.peers.sorted { $0.key < $1.key }
        for (place, peer) in peers where !cluster.nodes[place].wantsVote { demote(peer.member.id) }
        let current: [NodeID] = peers.filter {
            $0.value.isMatched && nowMs - $0.value.heardMs < SimulatedCluster.electionTimeoutMs
        }
        .map(\.value.member.id).filter(memberSet.dataVoters.contains)
        let sites: SiteMap = siteMap
        let isAway: Bool = !sites.isPreferred(id) && !cluster.breaks(.preferenceIgnored)
        let isReady: Bool = leading.isServing && leading.successor == nil && !isAsynchronous
        let target: NodeID? = sitePreference.ticked(
            current: isReady ? current : [],
            waitMs: SimulatedCluster.electionTimeoutMs,
            nowMs: nowMs
        ) {
            isAway && sites.isPreferred($0)
        }
        guard let target else { return }
        cluster.outcome.siteHandovers += 1
        handOver(to: target)
    }
}

import ClusterModel
import Consensus

/// What people do to a cluster: start nodes, take them out, make one master.
extension SimulatedCluster {
    /// A node more or less.
    func changeMembers() {
        if options.scenario == .sites { return changeSites() }
        guard options.scenario == .membership, !isCalm, let leader, leader.isUp else { return }
        if breaks(.reconfigureAtOnce) { return leader.replaceMembersAtOnce() }
        let new = nodes.filter { !$0.isWanted }
        // The master answered that it is removed: for good, whoever leads next.
        let isSettled = leader.leading?.changes?.isListCommitted ?? false
        let gone = nodes.filter { node in
            node.isRemoved && node.isUp && isExpendable(node) && isSettled
                && !leader.memberSet.members.contains { $0.uuid == node.folder.uuid }
        }
        switch random.number(in: 0..<3) {
        case 0: new.randomElement(using: &random)?.join(at: leader.place)
        case 1: gone.randomElement(using: &random)?.joinAnew(at: leader.place)
        default: remove(by: leader)
        }
    }

    private func remove(by leader: SimulatedNode) {
        let others = leader.memberSet.members.filter { $0.id != leader.id }
        // Mostly they leave enough that the cluster elects.
        guard let member = others.randomElement(using: &random),
            member.kind != .voter || leader.memberSet.dataVoters.count > 3 || chance(15)
        else {
            return
        }
        leader.tell("is to remove \(member.id)")
        leader.remove(member.id)
    }

    /// Nobody needs what it has: else an operator who empties its folder takes the last copy of something that counted.
    private func isExpendable(_ node: SimulatedNode) -> Bool { !nodes.contains { $0.isShort } || mayLose(node) }

    /// Where nodes don't elect, a master that can't lead on its own needs somebody who says so.
    func operatorLooks() {
        put(.operatorLooks, inUs: 500_000)
        for node in nodes { node.search() }
        for node in nodes { node.reviewReversion() }
        forcePromotion()
        guard forced == nil else { return promoteOnEachSide() }
        // A master that was removed while it was cut off never learns that, if none of the members that it knows is
        // left.
        let newest = nodes.map(\.memberSet.stamp).max()
        let onlyVoter = nodes.first { $0.isUp && $0.memberSet.stamp == newest && $0.memberSet.voters == [$0.id] }
        if let leader, let onlyVoter, leader.election.epoch < onlyVoter.memberSet.stamp.epoch {
            return onlyVoter.promote()
        }
        if let leader {
            // Where strangers were told to look nobody may know the cluster any more; one that was let in and has no
            // list yet is none the wiser.
            let known = Set(leader.memberSet.members.map(\.uuid))
            for node in nodes
            where isCalm && node.isUp && (!node.memberSet.isKnown || !known.contains(node.folder.uuid)) {
                node.look(at: leader.place)
            }
            return
        }
        let able = nodes.filter {
            $0.isUp && !$0.isRemoved && !$0.folder.isWitness && $0.memberSet.member($0.id)?.kind == .voter
        }
        let best = able.max { ($0.standingEnd, $0.memberSet.stamp) < ($1.standingEnd, $1.memberSet.stamp) }
        guard let best, !best.elects else { return }
        // With too few copies, the operator waits until all nodes are back, and no former master can go on.
        if sites?.changesAcks == true,
            !isCalm || nodes.contains(where: { $0.isWanted && (!$0.isUp || $0.folder.wrote) })
        {
            return
        }
        best.promote()
    }

    private func promoteOnEachSide() {
        for isForced in [false, true] {
            let side: [SimulatedNode] = nodes.filter {
                $0.isUp && $0.isOnForcedSide == isForced && !$0.folder.hasYielded
            }
            let able: [SimulatedNode] = side.filter { $0.memberSet.member($0.id)?.kind == .voter }
            let best: SimulatedNode? = able.max {
                ($0.standingEnd, $0.memberSet.stamp) < ($1.standingEnd, $1.memberSet.stamp)
            }
            if let best, !best.elects, !side.contains(where: \.election.isLeader) { best.promote() }
        }
    }
}

extension SimulatedNode {
    func join(at master: Int) {
        isWanted = true
        self.master = master
        tell("is started, and joins \(cluster.nodes[master].name)")
        start()
    }

    func look(at master: Int) {
        self.master = master
        following.master = master
        dial()
    }

    /// It was taken out; with an empty folder it is a new node.
    func joinAnew(at master: Int) {
        let number = cluster.nextFolder()
        tell("begins again as u\(place).\(number)")
        end()
        folder = Folder(uuid: "u\(place).\(number)", isWitness: cluster.chance(15))
        log = EntryLog()
        database = SimulatedDatabase(self)
        hardStateToCome = nil
        stepsToCome = []
        leading = nil
        unsyncedSince = nil
        machineCopy = nil
        reversion = nil
        isBootstrapNode = false
        wasRefused = false
        join(at: master)
    }

    func promote() {
        guard leading == nil, !isAsking else { return }
        tell("is to be master")
        promotedUntilMs = nowMs + 2 * SimulatedCluster.electionTimeoutMs
        if let standing, standing.mayCampaign(id) { perform(election.campaignNow(nowMs: nowMs, standing: standing)) }
    }
}

import ClusterModel
import Consensus
import Replication

/// The leader's side of the list of members: does what `MemberChanges` decides.
extension SimulatedNode {
    private var ownMember: Member { Member(id: id, uuid: folder.uuid, address: address, kind: .voter) }

    /// This node leads: the list is its own from now on. False: it could not be stored.
    func beginMembership(marker: Position) -> Bool {
        guard let leading else { return false }
        var own = ownMember
        // Who stands there under this node's id it takes for itself.
        if cluster.breaks(.linksBeforeFounding) { own = memberSet.member(id) ?? own }
        let (begun, actions) = MemberChanges.start(
            own: own,
            epoch: leading.epoch,
            list: folder.list,
            rules: rules,
            marker: marker,
            othersMayElect: folder.othersMayElect
        )
        return perform(actions, begun)
    }

    /// Makes a change, durably. Nil: it is not made, since this node does not lead or its disk fails.
    private func change<Value>(
        _ make: (inout MemberChanges, MemberChanges.ClusterView) throws(MembershipRefusal) -> (
            Value, [MemberChanges.Action]
        )
    ) throws(MembershipRefusal) -> Value? {
        guard var next = leading?.changes, let before = facts, perform(next.reviewElectionRules(before), next),
            let now = facts
        else { return nil }
        let (value, actions) = try make(&next, now)
        return perform(actions, next) ? value : nil
    }

    private var facts: MemberChanges.ClusterView? {
        leading.map {
            var facts: MemberChanges.ClusterView = MemberChanges.ClusterView(
                rules: rules,
                quorum: $0.quorum,
                logEnd: log.position(log.durable),
                present: Set($0.peers.values.map(\.member.id)),
                isServing: $0.isServing
            )
            facts.isConfigurationOnQuorum = isConfigurationOnQuorum
            return facts
        }
    }

    private func perform(_ actions: [MemberChanges.Action], _ next: MemberChanges) -> Bool {
        if next.othersMayElect, !folder.othersMayElect {
            guard store({ $0.othersMayElect = true }) else { return false }
        }
        for case .install(let list) in actions {
            guard store(list) else { return false }
            cluster.outcome.configurations += 1
            tell("has the list \(list.memberSet.explanation)")
        }
        if !next.othersMayElect, folder.othersMayElect {
            guard store({ $0.othersMayElect = false }) else { return false }
        }
        leading?.changes = next
        for action in actions {
            switch action {
            case .install: continue
            case .distributeList: membersChanged()
            case .requireCopies(let voters, let copies): count(voters, copies: copies)
            }
        }
        return true
    }

    private func membersChanged() {
        witnessChanged()
        configureGate()
        for peer in peers where peer.isMatched {
            cluster.send(cluster.wire.frame(of: folder.list), on: peer.link, toLeader: false)
        }
        tenderMoment()
    }

    /// A follower has the list with this stamp on disk.
    func installed(by id: NodeID, _ stamp: MemberSetStamp) {
        let before = leading?.changes?.othersMayElect
        leading?.changes?.recordInstallation(by: id, stamp)
        witnessChanged()
        // That may have been the last that could have elected another by an older one.
        guard before == true, !elects else { return }
        _ = try? change { _, _ throws(MembershipRefusal) in ((), []) }
        if leading?.changes?.othersMayElect == false { configureGate() }
    }

    // MARK: Letting in

    func join(_ applicant: JoinRequest, on link: Int) {
        let other = cluster.links[link].follower
        guard let leading, leading.isLogOpen else { return refuse(link) }
        guard leading.changes != nil else {
            return cluster.breaks(.linksBeforeFounding) ? letInUnfounded(applicant, on: link) : refuse(link)
        }
        do throws(MembershipRefusal) {
            let member = try change { changes, facts throws(MembershipRefusal) in try changes.admit(applicant, facts) }
            guard let member, self.leading?.changes?.maySendID(to: applicant) ?? false else { return refuse(link) }
            welcome(member, on: link)
        } catch .removed {
            tell("lets \(cluster.nodes[other].name) not in: it was removed")
            refuseAsRemoved(link)
        } catch {
            tell("lets \(cluster.nodes[other].name) not in: \(error)")
            refuse(link)
        }
    }

    private func refuse(_ link: Int) { send(on: link) { [notMaster] sender, _ in sender.refuse(notMaster) } }

    private func refuseAsRemoved(_ link: Int) {
        send(on: link) { sender, _ in sender.refuse(LinkRefusal(.removed, "")) }
    }

    private func welcome(_ member: Member, on link: Int) {
        guard let leading else { return }
        let place = cluster.links[link].follower
        // A node that comes again has left its old link behind.
        if let old = leading.peers[place] { cluster.breakLink(old.link, noticeUs: 20_000) }
        self.leading?.peers[place] = Leading.Peer(link: link, member: member, heardMs: nowMs)
        send(on: link) { sender, _ in sender.admitted(member.id) }
    }

    /// The fault that `MemberChanges` can't have: the next id after the highest of an empty list.
    private func letInUnfounded(_ applicant: JoinRequest, on link: Int) {
        let members = memberSet.members
        let id =
            members.first { $0.uuid == applicant.uuid }?.id
            ?? NodeID(rawValue: (members.map(\.id.rawValue).max() ?? 0) + 1)
        guard let id, let address = NodeAddress(applicant.address) else { return }
        let member = Member(id: id, uuid: applicant.uuid, address: address, kind: .voter)
        let stamp = MemberSetStamp(epoch: election.epoch, version: memberSet.stamp.version + 1)
        guard store(MemberList(MemberSet(stamp: stamp, members: members.filter { $0.id != id } + [member]))) else {
            return
        }
        welcome(member, on: link)
    }

    // MARK: Voting, leaving

    /// Has a node vote that holds the log by now, if it does not yet.
    func promote(_ id: NodeID, keepsUp: Bool) {
        guard keepsUp,
            memberSet.member(id).flatMap(cluster.node)?.wantsVote != false || cluster.breaks(.nonVoterPromoted)
        else { return }
        // Once more where the first answer was to count otherwise.
        for _ in 0..<2 where memberSet.member(id)?.kind == .learner {
            _ = try? change { changes, facts throws(MembershipRefusal) in ((), try changes.promote(id, facts)) }
        }
    }

    func reviewPromotions() {
        reviewAcks()
        guard let leading else { return }
        let responsive = leading.peers.filter { nowMs - $0.value.heardMs <= SimulatedCluster.electionTimeoutMs }
        let candidates = responsive.filter { $0.value.isMatched && cluster.nodes[$0.key].wantsVote }.map(
            \.value.member.id
        )
        if leading.changes?.countsAbandonedLearner(leading.quorum, candidates: Set(candidates)) == true {
            configureGate()
        }
    }

    func demote(_ id: NodeID) {
        guard memberSet.member(id)?.kind == .voter else { return }
        _ = try? change { changes, facts throws(MembershipRefusal) in ((), try changes.demote(id, facts)) }
        if memberSet.member(id)?.kind == .learner { cluster.outcome.demotions += 1 }
    }

    /// Returns whether the master has made the change.
    func setVote(of id: NodeID, to votes: Bool) -> Bool {
        let hadVote: Bool = memberSet.dataVoters.contains(id)
        guard
            (try? change { changes, facts throws(MembershipRefusal) in
                ((), try changes.setVote(of: id, to: votes, facts))
            }) != nil
        else {
            return false
        }
        if hadVote, !votes { cluster.outcome.demotions += 1 }
        return true
    }

    func reviewAcks() {
        guard !cluster.breaks(.acksJudgedAlone) else { return configureGate() }
        let before: [CommitAcks] = memberSet.policy.acks
        guard before != [acks] else { return }
        _ = try? change { changes, facts throws(MembershipRefusal) in ((), try changes.reviewAcks(facts)) }
        if before.count > 1, memberSet.policy.acks.count == 1 { cluster.outcome.acksChanges += 1 }
    }

    func endExclusion(of id: NodeID) {
        _ = try? change { changes, facts throws(MembershipRefusal) in ((), try changes.endExclusion(of: id, facts)) }
    }

    /// An operator takes a node out for good.
    func remove(_ id: NodeID) {
        let member = try? change { changes, facts throws(MembershipRefusal) in try changes.remove(id, facts) }
        guard let member, let place = cluster.node(member)?.place, let peer = leading?.peers[place] else { return }
        refuseAsRemoved(peer.link)
        leading?.peers[place] = nil
    }

    /// The list becomes any other at once, without regard to who knows of it.
    func replaceMembersAtOnce() {
        let others = memberSet.members.filter { $0.id != id }.shuffled(using: &cluster.random)
        let stamp = MemberSetStamp(epoch: election.epoch, version: memberSet.stamp.version + 1)
        guard leading != nil,
            store(
                folder.list.with(
                    MemberSet(stamp: stamp, members: [ownMember] + others.prefix(cluster.random.number(in: 1..<3)))
                )
            )
        else { return }
        _ = beginMembership(marker: .start)
        membersChanged()
    }

    // MARK: Who counts

    /// Whose copies count, and how many of them it takes.
    var counted: (voters: [NodeID], copies: Int) {
        if let counted = leading?.inSync?.requiredNodes ?? (memberSet.witness == nil ? nil : memberSet.dataVoters) {
            return (counted, counted.count)
        }
        let holders = Set(memberSet.dataVoters).union([id]).sorted()
        return (
            holders, leading?.changes?.requiredCopies(rules) ?? rules.requiredCopies(memberSet, voters: holders.count)
        )
    }

    func configureGate() {
        let (voters, copies) = counted
        count(Set(voters), copies: copies)
    }

    private func count(_ voters: Set<NodeID>, copies: Int) {
        defer { tellCommitment() }
        if leading?.quorum.configure(voters: voters, copies: copies) == true { watermarkMoved() }
    }
}

extension MemberSet {
    var explanation: String {
        "\(stamp) "
            + members.map { "\($0.id)=\($0.uuid)\($0.kind == .voter ? "" : " \($0.kind)")" }.joined(separator: ", ")
    }
}

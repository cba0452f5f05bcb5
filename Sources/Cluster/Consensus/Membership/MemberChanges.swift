package import ClusterModel

/// The master's membership state machine: it bootstraps the member list, and admits, promotes, demotes and removes
/// nodes.
///
///     start() ── bootstrap, or an elected leader reissues the list ──► admit, promote, remove, in any order
///
/// No instance exists until the list contains the master itself, so no node can be admitted before the cluster is
/// bootstrapped.
///
/// A node votes according to the list that it has, even an old one. So after a change that disables elections, the
/// master still waits for a majority until a majority has stored the new list, and so refuses candidates with the old
/// one. `othersMayElect` tracks this, and is persisted on the master.
package struct MemberChanges: Sendable {
    package enum Action: Equatable, Sendable {
        /// Persist the list on the master before any other action and before responding. If that fails, nothing has
        /// changed.
        case install(MemberList)
        /// Distribute the list to all members, and to the components of this node that count quorums.
        case distributeList
        /// Before the change continues, require `copies` of these voters to store each write.
        case requireCopies(voters: Set<NodeID>, copies: Int)
    }

    /// The master's view of the cluster, against which a change is checked.
    package struct ClusterView: Sendable {
        package let rules: ElectionRules
        package let quorum: QuorumTracker
        /// The durable end of the master's log.
        package let logEnd: Position
        /// The nodes that currently follow the master.
        package let connectedNodes: Set<NodeID>
        /// Whether the master serves, so that its watermark covers every acknowledged write.
        package let isServing: Bool
        /// See `ConfigurationWriter.isOnQuorum`.
        package var isConfigurationOnQuorum: Bool = true

        package init(
            rules: ElectionRules,
            quorum: QuorumTracker,
            logEnd: Position,
            present: Set<NodeID>,
            isServing: Bool = false
        ) {
            self.isServing = isServing
            self.rules = rules
            self.quorum = quorum
            self.logEnd = logEnd
            self.connectedNodes = present
        }
    }

    private let ownMember: Member
    private let epoch: Epoch
    package private(set) var list: MemberList
    /// Sequences the changes in a cluster with automatic elections; nil in a cluster without them.
    private var reconfiguration: Reconfiguration?
    /// The nodes that are known to have stored the current list.
    package private(set) var installedBy: Set<NodeID> = []
    /// The list disabled elections, and some voters may not have it yet. The master must persist this flag before the
    /// list.
    package private(set) var othersMayElect: Bool

    /// Creates the state machine for a node that became leader of `epoch`.
    ///
    /// - Parameters:
    ///   - own: This node's current identity and address. Its kind is taken from the list.
    ///   - marker: The epoch's first entry. Ignored in a cluster without elections.
    ///   - othersMayElect: The persisted value of the flag.
    package static func start(
        own: Member,
        epoch: Epoch,
        list: MemberList,
        rules: ElectionRules,
        marker: Position,
        othersMayElect: Bool = false
    ) -> (MemberChanges, [Action]) {
        let known = list.memberSet.member(own.id)
        precondition(
            !list.memberSet.isKnown || known?.uuid == own.uuid,
            "a master is in its member list, or bootstraps it"
        )
        let elects = rules.allowsElections(list.memberSet)
        if known != nil, elects || othersMayElect {
            // The master's address may have changed, too.
            let members = list.memberSet.members.map {
                $0.id == own.id ? Member(id: own.id, uuid: own.uuid, address: own.address, kind: $0.kind) : $0
            }
            let moved = list.with(
                MemberSet(stamp: list.memberSet.stamp, members: members, policy: list.memberSet.policy)
            )
            var new = MemberChanges(own: own, epoch: epoch, list: moved)
            new.othersMayElect = !elects
            let actions = new.beginReconfiguring(moved, marker: marker)
            return (new, actions)
        }
        // The first master is the cluster's first member. Only the master itself can record a change of its address.
        let now = Member(id: own.id, uuid: own.uuid, address: own.address, kind: known?.kind ?? .voter)
        var new = MemberChanges(own: now, epoch: epoch, list: list)
        if now == known { return (new, []) }
        new.adoptList(list.with(new.nextConfiguration(list.memberSet.members.filter { $0.id != now.id } + [now])))
        return (new, [.install(new.list), .distributeList])
    }

    private init(own: Member, epoch: Epoch, list: MemberList) {
        self.ownMember = own
        self.epoch = epoch
        self.list = list
        othersMayElect = false
        installedBy = list.memberSet.isKnown ? [own.id] : []
    }

    private mutating func adoptList(_ list: MemberList) {
        self.list = list
        installedBy = [ownMember.id]
        reconfiguration?.recordInstallation(by: ownMember.id, list.memberSet.stamp)
    }

    private var memberSet: MemberSet { list.memberSet }

    private func nextConfiguration(_ members: [Member], policy: QuorumPolicy? = nil) -> MemberSet {
        let old = memberSet.stamp
        return MemberSet(
            stamp: MemberSetStamp(epoch: max(epoch, old.epoch), version: old.version + 1),
            members: members,
            policy: policy ?? memberSet.policy
        )
    }

    /// Switches to the reconfiguration protocol that automatic elections require.
    private mutating func beginReconfiguring(_ list: MemberList, marker: Position) -> [Action] {
        let (new, _) = Reconfiguration.start(own: ownMember.id, epoch: epoch, marker: marker, memberSet: list.memberSet)
        reconfiguration = new
        adoptList(list.with(new.memberSet))
        return [.install(self.list), .distributeList]
    }

    // MARK: Changing

    /// Applies the election settings, which may have changed. Call this before each membership change, and perform the
    /// returned actions.
    package mutating func reviewElectionRules(_ facts: ClusterView) -> [Action] {
        let elects = facts.rules.allowsElections(memberSet)
        if elects || memberSet.isMajority(installedBy) { othersMayElect = false }
        if !elects, !othersMayElect { reconfiguration = nil }
        return elects && reconfiguration == nil ? beginReconfiguring(list, marker: facts.logEnd) : []
    }

    /// Returns the number of nodes that must store a write in a cluster without a witness.
    package func requiredCopies(_ rules: ElectionRules) -> Int {
        let holders = memberSet.dataVoters.count
        let copies = rules.requiredCopies(memberSet, voters: holders)
        // While other nodes may still hold an election, a majority must store each write, so that any winner has it.
        return othersMayElect ? max(copies, holders / 2 + 1) : copies
    }

    /// Takes the next step that is safe toward the master's own `replication.acks`. A change passes through a list with
    /// both values.
    package mutating func reviewAcks(_ facts: ClusterView) throws(MembershipRefusal) -> [Action] {
        var policy: QuorumPolicy = memberSet.policy
        let wanted: CommitAcks = facts.rules.ownAcks
        if policy.acks == [wanted] { return [] }
        if policy.acks.count == 1 {
            policy.acks.append(wanted)
        } else {
            let candidates: [CommitAcks] = policy.acks.isEmpty || policy.acks.contains(wanted) ? [wanted] : policy.acks
            guard let acks = candidates.first(where: { mayStandAlone($0, facts) }) else { return [] }
            policy.acks = [acks]
        }
        return try changeMembers(to: memberSet.members, list.removedMembers, facts, policy: policy)
    }

    private func mayStandAlone(_ acks: CommitAcks, _ facts: ClusterView) -> Bool {
        let voters: Set<NodeID> = Set(memberSet.dataVoters)
        let copies: Int = acks.requiredCopies(voters: voters.count)
        let required: Int = facts.rules.requiredCopies(memberSet, voters: voters.count)
        // The list must not promise more copies than the acknowledged writes have.
        if min(copies, voters.count) > (memberSet.policy.acks.isEmpty ? 1 : facts.rules.guaranteedCopies(memberSet)) {
            return facts.isServing && facts.quorum.copiesOfWatermark(among: voters) >= min(copies, voters.count)
        }
        guard copies < required else { return true }
        // Commits may do with fewer copies once no node can be elected on the former promise. Only an operator promotes
        // a voter that is away.
        let couldElect: Bool = voters.count >= 3 && memberSet.allowsFailover(copies: required, mayLoseWrites: false)
        return installedBy.isSuperset(of: voters.intersection(facts.connectedNodes))
            && (!couldElect || memberSet.isMajority(installedBy))
    }

    /// Admits a joining node and returns its member entry. Respond to the node only after performing the actions.
    package mutating func admit(_ applicant: JoinRequest, _ facts: ClusterView) throws(MembershipRefusal) -> (
        Member, [Action]
    ) {
        let member = try list.memberEntry(applicant, by: ownMember)
        guard memberSet.member(member.id) != member else { return (member, []) }
        if member.kind == .witness, memberSet.witness == nil { try checkWitnessMayJoin() }
        return (
            member,
            try changeMembers(
                to: memberSet.members.filter { $0.id != member.id } + [member],
                list.removedMembers,
                facts
            )
        )
    }

    /// Whether an admitted node may be sent its ID now; otherwise it has to retry. Until a majority stores the list, a
    /// later master could assign the same ID to another new node.
    package func maySendID(to applicant: JoinRequest) -> Bool {
        reconfiguration == nil || applicant.requestedID != nil || memberSet.isMajority(installedBy)
    }

    /// Whether the current list is committed, so that every future leader has this list or a later one.
    package var isListCommitted: Bool { reconfiguration == nil || memberSet.isMajority(installedBy) }

    /// A witness joins last, when the data nodes are voters and know of each other.
    private func checkWitnessMayJoin() throws(MembershipRefusal) {
        let holders = memberSet.dataVoters.count
        guard holders > 0, holders % 2 == 0 else { throw .witnessNeedsEven(holders: holders) }
        guard memberSet.isMajority(installedBy) else { throw .notYet(.notInstalled) }
    }

    /// Removes a node permanently.
    package mutating func remove(_ id: NodeID, _ facts: ClusterView) throws(MembershipRefusal) -> (Member, [Action]) {
        guard id != ownMember.id, let member = memberSet.member(id) else { throw .unknownNode(id) }
        if member.kind == .voter { try checkVoterMayLeave(id, facts) }
        let gone = MemberList.RemovedMember(uuid: member.uuid, id: id, address: member.address.description)
        return (
            member, try changeMembers(to: memberSet.members.filter { $0.id != id }, list.removedMembers + [gone], facts)
        )
    }

    /// Makes a voter a learner. For the quorums, that is the same change as its removal.
    package mutating func demote(_ id: NodeID, _ facts: ClusterView) throws(MembershipRefusal) -> [Action] {
        guard id != ownMember.id, memberSet.member(id)?.kind == .voter else { return [] }
        try checkVoterMayLeave(id, facts)
        return try changeMembers(
            to: memberSet.members.map { $0.id == id ? $0.withKind(.learner) : $0 },
            list.removedMembers,
            facts
        )
    }

    /// Carries out an operator's choice in one change, so that a refusal leaves nothing to take effect later. A vote
    /// follows once the node has caught up.
    package mutating func setVote(of id: NodeID, to votes: Bool, _ facts: ClusterView) throws(MembershipRefusal)
        -> [Action]
    {
        guard let member = memberSet.member(id), member.kind != .witness, votes || id != ownMember.id else {
            throw .unknownNode(id)
        }
        var policy: QuorumPolicy = memberSet.policy
        if votes { policy.nonVoters.remove(id) } else { policy.nonVoters.insert(id) }
        guard policy != memberSet.policy else { return [] }
        if member.kind == .voter { try checkVoterMayLeave(id, facts) }
        return try changeMembers(
            to: memberSet.members.map { $0.id == id ? $0.withKind(.learner) : $0 },
            list.removedMembers,
            facts,
            policy: policy
        )
    }

    private func checkVoterMayLeave(_ id: NodeID, _ facts: ClusterView) throws(MembershipRefusal) {
        // A voter may have the only durable copy of what a new master has received and not yet synced.
        guard facts.quorum.hasSyncedEpochStart else { throw .notYet(.epochNotCommitted) }
        guard reconfiguration != nil else { return }
        // Without a reachable majority, no further write or membership change would be possible.
        let rest = MemberSet(stamp: memberSet.stamp, members: memberSet.members.filter { $0.id != id })
        let here = facts.connectedNodes.union([ownMember.id])
        guard rest.isMajority(here) else { throw .tooFewLeft(away: rest.voters.filter { !here.contains($0) }) }
    }

    /// Promotes a learner that has caught up (`CatchUpRounds`) to voter. If this returns a `requireCopies` action,
    /// perform it and call this method again.
    ///
    /// Every acknowledged write must already have the number of copies that the new voters require. The learner need
    /// not have one of them.
    package mutating func promote(_ id: NodeID, _ facts: ClusterView) throws(MembershipRefusal) -> [Action] {
        guard let member = memberSet.member(id), member.kind == .learner, !memberSet.policy.nonVoters.contains(id)
        else { return [] }
        guard memberSet.witness == nil else { throw .notYet(.blockedByWitness) }
        if let refusal = reconfiguration?.reasonToWait(facts.quorum) { throw .notYet(refusal) }
        let voters = Set(memberSet.dataVoters + [id])
        let copies = facts.rules.requiredCopies(memberSet, voters: voters.count)
        // Commits first adopt the new quorum, which implies the present one. It does not imply the in-sync set of a
        // witness that has just been removed, unless that is the master alone.
        if facts.quorum.requiredCopies < copies,
            facts.quorum.requiredCopies < 2 || memberSet.dataVoters.allSatisfy(facts.quorum.counts)
        {
            return [.requireCopies(voters: voters, copies: copies)]
        }
        guard facts.quorum.copiesOfWatermark(among: voters) >= min(copies, voters.count) else {
            throw .notYet(.logNotCommitted)
        }
        return try changeMembers(
            to: memberSet.members.map { $0.id == id ? $0.withKind(.voter) : $0 },
            list.removedMembers,
            facts
        )
    }

    /// Whether commits still count a learner whose promotion was abandoned. `candidates` are the responsive nodes that
    /// want a vote. If so, the caller must restore the quorum of the current voters.
    package func countsAbandonedLearner(_ quorum: QuorumTracker, candidates: Set<NodeID>) -> Bool {
        let promotable: Set<NodeID> = candidates.subtracting(memberSet.policy.nonVoters)
        return memberSet.members.contains { $0.kind == .learner && quorum.counts($0.id) && !promotable.contains($0.id) }
    }

    /// An excluded node has joined the forced side, so it may be admitted from now on.
    package mutating func endExclusion(of id: NodeID, _ facts: ClusterView) throws(MembershipRefusal) -> [Action] {
        guard var split = list.split, split.excluded.remove(id) != nil else { return [] }
        return try changeMembers(to: memberSet.members, list.removedMembers, facts, split: split)
    }

    private mutating func changeMembers(
        to members: [Member],
        _ removed: [MemberList.RemovedMember],
        _ facts: ClusterView,
        split changed: Split? = nil,
        policy: QuorumPolicy? = nil
    ) throws(MembershipRefusal) -> [Action] {
        let split: Split? = changed ?? list.split
        let isForced: Bool =
            split.map { split in members.contains { split.excluded.contains($0.id) } }
            ?? (list.isFromForcedPromotion && !installedBy.isSuperset(of: members.map(\.id)))
        guard var reconfiguration else {
            let next = nextConfiguration(members, policy: policy)
            if memberSet.witness != nil, next.dataVoters != memberSet.dataVoters { throw .notYet(.blockedByWitness) }
            let list = MemberList(next, removed: removed, isForced: isForced, split: split)
            if facts.rules.allowsElections(next) { return beginReconfiguring(list, marker: facts.logEnd) }
            adoptList(list)
            return [.install(self.list), .distributeList]
        }
        guard
            facts.isConfigurationOnQuorum
                || MemberSet(stamp: memberSet.stamp, members: members).voters == memberSet.voters
        else {
            throw .notYet(.notInstalled)
        }
        do throws(Reconfiguration.Refusal) {
            _ = try reconfiguration.propose(members, policy: policy, quorum: facts.quorum, logEnd: facts.logEnd)
        } catch {
            throw .notYet(error)
        }
        self.reconfiguration = reconfiguration
        othersMayElect = !facts.rules.allowsElections(reconfiguration.memberSet)
        adoptList(MemberList(reconfiguration.memberSet, removed: removed, isForced: isForced, split: split))
        return [.install(list), .distributeList]
    }

    /// Clears `othersMayElect` when the removal of a witness has left no earlier list able to elect a leader. The
    /// caller must persist the flag before the next change.
    package mutating func oldListsCannotElect() { othersMayElect = false }

    /// A node has stored the list with this stamp.
    package mutating func recordInstallation(by id: NodeID, _ stamp: MemberSetStamp) {
        reconfiguration?.recordInstallation(by: id, stamp)
        if stamp == memberSet.stamp { installedBy.formUnion([id, ownMember.id]) }
        if memberSet.isMajority(installedBy) { othersMayElect = false }
    }
}

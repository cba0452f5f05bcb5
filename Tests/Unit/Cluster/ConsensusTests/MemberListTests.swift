import ClusterModel
import Consensus
import Testing

private func list(_ members: [Member], removed: [MemberList.RemovedMember] = []) -> MemberList {
    MemberList(MemberSet(stamp: MemberSetStamp(epoch: .first, version: 1), members: members), removed: removed)
}

private func named(_ id: UInt32, _ uuid: String, _ kind: Member.Kind = .voter) -> Member {
    Member(id: node(id), uuid: uuid, address: NodeAddress(host: "n\(id)", port: 5000), kind: kind)
}

@Suite struct MemberListTests {
    private static let own = NodeIdentity(id: node(1), uuid: "u1", isWitness: false)
    private static let gone = MemberList.RemovedMember(uuid: "u3", id: node(3), address: "n3:5000")

    static let faulty: [(MemberList, MemberListError)] = [
        (list([named(1, "u1"), named(1, "u2")]), .duplicateID(node(1))),
        (list([named(1, "u1"), named(2, "u1")]), .duplicateUUID(node(1), node(2))),
        (list([named(1, "u1"), named(255, "u2")]), .noID("u2")),
        (list([named(1, "u1", .learner), named(2, "u2", .witness)]), .noVoter),
        (list([named(1, "u1"), named(2, "u2", .witness), named(3, "u3", .witness)]), .twoWitnesses(node(2), node(3))),
        (list([named(1, "u1"), named(3, "u9")], removed: [gone]), .removedAndMember(node(3))),
        (list([named(1, "u1"), named(9, "u3")], removed: [gone]), .removedAndMember(node(9))),
        // What became of a master that let nodes in before it stood in its own list.
        (list([named(1, "a"), named(2, "b")]), .ownIDOfAnother(node(1), uuid: "a", address: "n1:5000")),
        (list([named(2, "u1"), named(3, "u3")]), .ownUnderOtherID(node(2), own: node(1))),
        (list([named(2, "u2"), named(3, "u3")]), .ownMissing),
        (list([named(1, "u1", .witness), named(2, "u2")]), .ownOfOtherKind(node(1), listedAsWitness: true)),
    ]

    @Test(arguments: faulty) func `a list that no cluster comes to by its rules is known`(
        list: MemberList,
        fault: MemberListError
    ) {
        #expect(list.validationError(for: Self.own) == fault)
    }

    @Test func `a list that makes sense has no fault`() {
        let whole = list([named(1, "u1"), named(2, "u2", .learner), named(4, "u4", .witness)], removed: [Self.gone])
        #expect(whole.validationError(for: Self.own) == nil)
        #expect(whole.validationError(for: NodeIdentity(id: node(4), uuid: "u4", isWitness: true)) == nil)
        #expect(
            whole.validationError(for: NodeIdentity(id: node(3), uuid: "u3", isWitness: false)) == nil,
            "a removed node knows that it is"
        )
        #expect(MemberList.unknown.validationError(for: NodeIdentity(id: nil, uuid: "u9", isWitness: false)) == nil)
        #expect(
            whole.validationError(for: NodeIdentity(id: node(4), uuid: "u4", isWitness: false))
                == .ownOfOtherKind(node(4), listedAsWitness: true)
        )
        #expect(
            whole.validationError(for: NodeIdentity(id: nil, uuid: "u2", isWitness: false))
                == .ownUnderOtherID(node(2), own: nil)
        )
    }
}

@Suite struct MemberChangesTests {
    private let rules = ElectionRules(isAutomatic: true, mayLoseWrites: false, acks: .automatic)

    private func applicant(_ uuid: String, wanted: UInt32? = nil, isWitness: Bool = false) -> JoinRequest {
        JoinRequest(uuid: uuid, wanted: wanted.map(node), address: "host-\(uuid):7001", isWitness: isWitness)
    }

    /// What the master, node 1, knows: all hold all there is.
    private func facts(copies: Int = 1, voters: Set<NodeID> = [node(1)], acked: [NodeID] = [])
        -> MemberChanges.ClusterView
    {
        var quorum = QuorumTracker(own: node(1), voters: voters, copies: copies, watermark: .start)
        _ = quorum.masterSynced(to: at(1, 1, 5))
        for id in acked { _ = quorum.acked(by: id, to: at(1, 1, 5)) }
        return MemberChanges.ClusterView(rules: rules, quorum: quorum, logEnd: at(1, 1, 5), present: Set(acked))
    }

    private func founded() -> (MemberChanges, [MemberChanges.Action]) {
        MemberChanges.start(own: named(1, "u1"), epoch: .first, list: .unknown, rules: rules, marker: .start)
    }

    @Test func `a cluster begins with the master's own name on its disk, before anything else`() {
        let (changes, actions) = founded()
        let first = list([named(1, "u1")])
        #expect(actions == [.install(first), .distributeList])
        #expect(changes.list == first && changes.installedBy == [node(1)])
        #expect(changes.list.validationError(for: NodeIdentity(id: node(1), uuid: "u1", isWitness: false)) == nil)
    }

    @Test func `whoever comes first to a new cluster is node 2, never node 1`() throws {
        var (changes, _) = founded()
        for (index, uuid) in ["a", "b", "c"].enumerated() {
            let (member, actions) = try changes.admit(applicant(uuid), facts())
            #expect(member.id == node(UInt32(index) + 2) && member.kind == .learner && member.uuid == uuid)
            #expect(actions == [.install(changes.list), .distributeList])
        }
        let (again, actions) = try changes.admit(applicant("b"), facts())
        #expect(again.id == node(3) && actions.isEmpty, "known by its folder")
    }

    @Test func `the master's id and folder are refused to others`() {
        var (changes, _) = founded()
        #expect(throws: MembershipRefusal.idTaken(node(1), by: "n1:5000")) {
            try changes.admit(applicant("a", wanted: 1), facts())
        }
        #expect(throws: MembershipRefusal.isMaster) { try changes.admit(applicant("u1", wanted: 1), facts()) }
        #expect(throws: MembershipRefusal.noSuchID(.unassigned)) {
            try changes.admit(applicant("a", wanted: 255), facts())
        }
    }

    @Test
    func `without elections too, a new master removes no voter before its own disk has the log that it inherited`()
        throws
    {
        let two = list([named(1, "u1"), named(2, "u2")])
        var (changes, _) = MemberChanges.start(
            own: named(1, "u1"),
            epoch: .first,
            list: two,
            rules: rules,
            marker: at(1, 1, 6)
        )
        // The other node is gone, so the epoch's first entry cannot reach the two copies that a commit needs.
        var quorum = QuorumTracker(
            own: node(1),
            voters: [node(1), node(2)],
            copies: 2,
            watermark: .start,
            epochStart: 6
        )
        func view() -> MemberChanges.ClusterView {
            MemberChanges.ClusterView(rules: rules, quorum: quorum, logEnd: at(1, 1, 5), present: [])
        }
        _ = quorum.masterSynced(to: at(1, 1, 5))
        #expect(throws: MembershipRefusal.notYet(.epochNotCommitted)) { try changes.remove(node(2), view()) }
        _ = quorum.masterSynced(to: at(1, 1, 6))
        #expect(try changes.remove(node(2), view()).0.id == node(2))
    }

    @Test func `a removed node's id is given to no other, and the node does not come back`() throws {
        var (changes, _) = founded()
        _ = try changes.admit(applicant("a"), facts())
        _ = try changes.remove(node(2), facts())
        #expect(throws: MembershipRefusal.removed(node(2))) { try changes.admit(applicant("a"), facts()) }
        #expect(throws: MembershipRefusal.idTaken(node(2), by: "host-a:7001")) {
            try changes.admit(applicant("b", wanted: 2), facts())
        }
        #expect(try changes.admit(applicant("b"), facts()).0.id == node(3))
        #expect(throws: MembershipRefusal.unknownNode(node(1))) { try changes.remove(node(1), facts()) }
    }

    @Test func `the third voter counts before it votes, and with it elections begin by their rules`() throws {
        var (changes, _) = founded()
        for uuid in ["a", "b"] { _ = try changes.admit(applicant(uuid), facts()) }
        let two: Set<NodeID> = [node(1), node(2)]
        _ = try changes.promote(node(2), facts(acked: [node(2)]))
        #expect(changes.list.memberSet.dataVoters == two.sorted())

        let three = two.union([node(3)])
        #expect(
            try changes.promote(node(3), facts(voters: two, acked: [node(2), node(3)])) == [
                .requireCopies(voters: three, copies: 2)
            ]
        )
        #expect(changes.list.memberSet.dataVoters == two.sorted(), "not before it counts")
        let counted = facts(copies: 2, voters: three, acked: [node(2), node(3)])
        #expect(try changes.promote(node(3), counted) == [.install(changes.list), .distributeList])
        #expect(changes.list.memberSet.dataVoters == three.sorted())

        // From here on a change waits for the one before.
        #expect(throws: MembershipRefusal.notYet(.notInstalled)) { try changes.admit(applicant("c"), counted) }
        changes.recordInstallation(by: node(2), changes.list.memberSet.stamp)
        #expect(try changes.admit(applicant("c"), counted).0.id == node(4))
        // A master that does not have the list would give that id to the next.
        #expect(!changes.maySendID(to: applicant("c")) && changes.maySendID(to: applicant("c", wanted: 4)))
        changes.recordInstallation(by: node(3), changes.list.memberSet.stamp)
        #expect(changes.maySendID(to: applicant("c")))
    }

    @Test func `nodes that all moved are let in before enough of them have the list`() throws {
        let three = list([named(1, "u1"), named(2, "u2"), named(3, "u3")])
        var (changes, _) = MemberChanges.start(
            own: named(1, "u1"),
            epoch: epoch(2),
            list: three,
            rules: rules,
            marker: at(2, 1, 5)
        )
        let before = facts(copies: 2, voters: [node(1), node(2), node(3)])
        for (uuid, id) in [("u2", node(2)), ("u3", node(3))] {
            let member = try changes.admit(applicant(uuid), before).0
            #expect(member.id == id && changes.list.memberSet.member(id)?.address.description == "host-\(uuid):7001")
        }
        #expect(throws: MembershipRefusal.notYet(.notInstalled)) { try changes.admit(applicant("u4"), before) }
    }

    @Test
    func
        `no node is taken out that the rest could not do without, and that it is out counts once enough have the list`()
        throws
    {
        let three = list([named(1, "u1"), named(2, "u2"), named(3, "u3")])
        var (changes, _) = MemberChanges.start(
            own: named(1, "u1"),
            epoch: epoch(2),
            list: three,
            rules: rules,
            marker: at(1, 1, 5)
        )
        changes.recordInstallation(by: node(2), changes.list.memberSet.stamp)
        let facts = facts(copies: 2, voters: [node(1), node(2), node(3)], acked: [node(2)])
        #expect(throws: MembershipRefusal.tooFewLeft(away: [node(3)])) { try changes.remove(node(2), facts) }
        _ = try changes.remove(node(3), facts)
        #expect(!changes.isListCommitted)
        changes.recordInstallation(by: node(2), changes.list.memberSet.stamp)
        #expect(changes.isListCommitted)
    }

    @Test func `a list that ends elections counts as before until all that vote have it`() throws {
        let three = list([named(1, "u1"), named(2, "u2"), named(3, "u3")])
        var (changes, _) = MemberChanges.start(
            own: named(1, "u1"),
            epoch: epoch(2),
            list: three,
            rules: rules,
            marker: at(2, 1, 5)
        )
        var quorum = QuorumTracker(
            own: node(1),
            voters: [node(1), node(2), node(3)],
            copies: 2,
            watermark: .start,
            epochStart: 5
        )
        _ = quorum.masterSynced(to: at(2, 1, 5))
        _ = quorum.acked(by: node(2), to: at(2, 1, 5))
        let facts = MemberChanges.ClusterView(rules: rules, quorum: quorum, logEnd: at(2, 1, 5), present: [node(2)])
        changes.recordInstallation(by: node(2), changes.list.memberSet.stamp)
        _ = try changes.remove(node(3), facts)
        #expect(!rules.allowsElections(changes.list.memberSet) && changes.othersMayElect)
        // Nodes 2 and 3 can elect one of them still: what node 1 alone holds would be lost.
        #expect(changes.requiredCopies(rules) == 2)
        #expect(changes.reviewElectionRules(facts) == [])
        #expect(throws: MembershipRefusal.notYet(.notInstalled)) { try changes.remove(node(2), facts) }

        changes.recordInstallation(by: node(2), changes.list.memberSet.stamp)
        #expect(changes.reviewElectionRules(facts) == [])
        #expect(!changes.othersMayElect && changes.requiredCopies(rules) == 1)
        _ = try changes.remove(node(2), facts)
        #expect(changes.list.memberSet.voters == [node(1)])
    }

    @Test
    func
        `a node leads unelected that founds its cluster, or leads one that does not elect and can't have chosen another`()
    {
        func leads(
            _ members: [UInt32],
            isBootstrapNode: Bool = false,
            wrote: Bool = false,
            lacks: Bool = false,
            elect: Bool = false,
            hardState: HardState = .initial
        ) -> Bool {
            let start = UnelectedLeadership(
                isBootstrapNode: isBootstrapNode,
                wrote: wrote,
                hardState: hardState,
                mayLackWhatItSent: lacks,
                othersMayElect: elect,
                isUnsettled: false
            )
            return start.isAllowed(node(1), members.isEmpty ? .unknown : memberSet(members), rules)
        }
        #expect(leads([], isBootstrapNode: true) && leads([1], isBootstrapNode: true))
        #expect(!leads([]) && !leads([1, 2], isBootstrapNode: true), "it led never")
        #expect(leads([1, 2], wrote: true) && !leads([1, 2, 3], wrote: true))
        #expect(!leads([1, 2], wrote: true, lacks: true) && !leads([1, 2], wrote: true, elect: true))
        #expect(!leads([2, 3], isBootstrapNode: true, wrote: true), "it was taken out")
        #expect(leads([1, 2], wrote: true, hardState: HardState(epoch: epoch(4), votedFor: node(1))))
        #expect(
            !leads([1, 2], wrote: true, hardState: HardState(epoch: epoch(4), votedFor: node(2))),
            "that epoch is the other's"
        )
        #expect(!leads([1, 2], wrote: true, hardState: HardState(epoch: epoch(4))))
    }

    @Test func `an elected leader takes the list over under its own stamp`() {
        let old = list([named(1, "u1"), named(2, "u2"), named(3, "u3")])
        let (changes, actions) = MemberChanges.start(
            own: named(2, "u2"),
            epoch: epoch(4),
            list: old,
            rules: rules,
            marker: at(4, 2, 9)
        )
        #expect(changes.list == old.with(old.memberSet.restamped(in: epoch(4))))
        #expect(actions == [.install(changes.list), .distributeList])
    }

    @Test func `a master that is elsewhere now says so in its list`() {
        let moved = Member(id: node(1), uuid: "u1", address: NodeAddress(host: "new", port: 1), kind: .voter)
        let (changes, actions) = MemberChanges.start(
            own: moved,
            epoch: .first,
            list: list([named(1, "u1")]),
            rules: rules,
            marker: .start
        )
        #expect(changes.list.memberSet.members == [moved] && actions.count == 2)
        let (_, none) = MemberChanges.start(own: moved, epoch: .first, list: changes.list, rules: rules, marker: .start)
        #expect(none.isEmpty)
    }
}

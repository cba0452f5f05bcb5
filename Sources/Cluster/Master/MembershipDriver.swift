package import ClusterModel
package import Consensus
import DataDirectory
package import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
package import Replication
package import SystemIO

/// The master's side of membership: performs the actions of `MemberChanges` and distributes the member list.
@LoopActor package final class MembershipDriver {
    private unowned let delegate: any MasterDelegate
    private var context: NodeContext { delegate.context }
    private let scope: RoleScope
    private let commitGate: CommitGate
    /// Nil until this master has stored its own list, which includes itself. No node is admitted before that.
    private var memberChanges: MemberChanges? { didSet { notifyIfListCommitted() } }
    /// The callbacks that wait for the list to be committed.
    private var commitWaiters: [UInt64: @LoopActor (Bool) -> Void] = [:]
    private var lastWaiterNumber: UInt64 = 0
    private var lastPromotionRefusal: String?
    package let beganMs = EventLoop.nowMs()
    /// Returns the nodes that currently follow this master.
    package var connectedNodes: @LoopActor () -> Set<NodeID> = { [] }
    /// Returns whether the takeover, if there was one, is complete.
    package var isWritable: @LoopActor () -> Bool = { false }
    package var onListChanged: (@LoopActor () -> Void)?

    /// The reason a membership change was not made.
    package enum Problem: Error {
        case refused(MembershipRefusal)
        /// The cluster is not bootstrapped yet, or this node is no longer master.
        case notLeading
        case notStored(SystemError)
    }

    init(_ host: any MasterDelegate, _ scope: RoleScope, _ gate: CommitGate) {
        self.delegate = host
        self.scope = scope
        self.commitGate = gate
    }

    package var memberSet: MemberSet { context.membership.memberSet }
    package var otherMembers: [Member] { memberSet.members.filter { $0.id != context.id } }
    /// Whether this master has stored its own member list and can admit nodes.
    var hasBegun: Bool { memberChanges != nil }
    /// The nodes known to have the current list on disk.
    package var nodesWithCurrentList: Set<NodeID> { memberChanges?.installedBy ?? [] }

    /// Takes over the member list as the new leader, and stores it before returning. `marker` is the epoch's first log
    /// entry, or `.start`.
    package func begin(marker: Position) throws(Problem) {
        guard let address = NodeAddress(context.advertisedAddress) else { throw .refused(.unwritable) }
        let own = Member(id: context.id, uuid: context.directory.state.uuid, address: address, kind: .voter)
        if let list = context.membership.list.addingMissingSplit(
            master: context.id,
            nowUnixMs: Int(WallClock.unixTimeMs())
        ) {
            try storeOrResign { () throws(SystemError) in try delegate.storeMemberList(list) }
        }
        let (begun, actions) = MemberChanges.start(
            own: own,
            epoch: delegate.elections.epoch,
            list: context.membership.list,
            rules: context.electionRules,
            marker: marker,
            othersMayElect: context.directory.state.othersMayElect
        )
        try perform(actions, begun)
    }

    /// Also fails the callers that wait for the list to be committed.
    package func stopAdmitting() { memberChanges = nil }

    // MARK: Waiting for commit

    /// Calls `done` with true once enough nodes store the list that any future leader has it, or with false after
    /// `replication.ackTimeoutMs`.
    func whenListCommitted(_ done: @escaping @LoopActor (Bool) -> Void) {
        guard !scope.hasEnded else { return done(false) }
        lastWaiterNumber += 1
        let number = lastWaiterNumber
        commitWaiters[number] = done
        scope.after(milliseconds: context.settings.replication.ackTimeoutMs) { [weak self] in
            self?.commitWaiters.removeValue(forKey: number)?(false)
        }
        notifyIfListCommitted()
    }

    private func notifyIfListCommitted() {
        guard !commitWaiters.isEmpty, memberChanges?.isListCommitted ?? true else { return }
        let all = commitWaiters
        commitWaiters = [:]
        for done in all.values { done(memberChanges != nil) }
    }

    package static func uncommittedRemovalError(_ id: NodeID) -> ReplyError {
        ReplyError(
            .notReady,
            """
            node \(id) is off this master's list, but too few nodes have that on disk yet, so the next master may \
            still have it: check .nodes before emptying its data directory
            """
        )
    }

    // MARK: Changing

    private var currentFacts: MemberChanges.ClusterView {
        var facts: MemberChanges.ClusterView = MemberChanges.ClusterView(
            rules: context.electionRules,
            quorum: commitGate.quorumTracker,
            logEnd: commitGate.localDurablePosition,
            present: connectedNodes(),
            isServing: delegate.notReady == nil && isWritable()
        )
        facts.isConfigurationOnQuorum = context.isConfigurationOnQuorum()
        return facts
    }

    /// Makes a membership change and stores it. If storing fails, the change is not made.
    private func applyChange<Value>(
        _ make: (inout MemberChanges, MemberChanges.ClusterView) throws(MembershipRefusal) -> (
            Value, [MemberChanges.Action]
        )
    ) throws(Problem) -> Value {
        guard var next = memberChanges else { throw .notLeading }
        try perform(next.reviewElectionRules(currentFacts), next)
        let value: Value
        let actions: [MemberChanges.Action]
        do throws(MembershipRefusal) { (value, actions) = try make(&next, currentFacts) } catch {
            throw .refused(error)
        }
        try perform(actions, next)
        return value
    }

    /// Admits a node under its previous ID, its requested ID or the next free one. The ID is durable on return.
    package func admit(_ hello: Frame.Hello) throws(Problem) -> Member {
        let applicant = JoinRequest(
            uuid: hello.uuid,
            wanted: NodeID(rawValue: hello.id),
            address: hello.address,
            isWitness: hello.isWitness
        )
        let member = try applyChange { changes, facts throws(MembershipRefusal) in try changes.admit(applicant, facts) }
        guard memberChanges?.maySendID(to: applicant) ?? false else { throw .refused(.notYet(.notInstalled)) }
        return member
    }

    package func remove(_ id: NodeID) throws(ReplyError) -> Member {
        do throws(Problem) {
            let gone = try applyChange { changes, facts throws(MembershipRefusal) in try changes.remove(id, facts) }
            delegate.closeForwardedSessions(id)
            return gone
        } catch .refused(.tooFewLeft(let away)) {
            throw ReplyError(
                .notReady,
                "node \(id) can't be removed: \(MembershipRefusal.tooFewLeft(away: away).shortReason)"
            )
        } catch .refused(.notYet(.blockedByWitness)) {
            throw ReplyError(
                .notReady,
                "node \(id) can't be removed: \(Reconfiguration.Refusal.blockedByWitness.explanation)"
            )
        } catch .refused(.unknownNode) {
            throw ReplyError(.unknownNode, "no node \(id) that could be removed; .nodes lists the slaves")
        } catch {
            throw ReplyError(
                .notReady,
                """
                the list of members can't be changed yet (\(error.explanation)), so nothing was changed; try again \
                shortly
                """
            )
        }
    }

    /// Gives or takes a vote at an operator's request. After an error, nothing has changed.
    func setVote(of id: NodeID, to votes: Bool) throws(ReplyError) {
        let remaining: Int = memberSet.dataVoters.count { $0 != id }
        if !votes, memberSet.member(id)?.kind == .voter,
            context.electionRules.requiredCopies(memberSet, voters: remaining) > remaining, remaining > 0
        {
            throw ReplyError(
                .badRequest,
                "replication.acks needs the vote of node \(id), so all writes would stop; lower it first"
            )
        }
        do throws(Problem) {
            try applyChange { changes, facts throws(MembershipRefusal) in
                ((), try changes.setVote(of: id, to: votes, facts))
            }
        } catch .refused(.unknownNode) {
            throw ReplyError(.unknownNode, "node \(id) is not a slave of this master; .nodes lists the slaves")
        } catch {
            throw ReplyError(
                .notReady,
                "the vote of node \(id) can't be changed now (\(error.explanation)), so nothing was changed"
            )
        }
    }

    /// Moves the member list toward this node's `replication.acks`. Call this with each heartbeat.
    func reviewAcks() {
        let before: [CommitAcks] = memberSet.policy.acks
        guard before != [context.electionRules.ownAcks] else { return }
        try? applyChange { changes, facts throws(MembershipRefusal) in ((), try changes.reviewAcks(facts)) }
        guard before.count > 1, memberSet.policy.acks.count == 1 else { return }
        context.log.logAndAudit(
            "another value of replication.acks is in force",
            ["acks": memberSet.policy.acks[0].word]
        )
    }

    /// A failure is not final, because the node repeats its answer to the next claim.
    func endExclusion(of id: NodeID) {
        do throws(Problem) {
            try applyChange { changes, facts throws(MembershipRefusal) in ((), try changes.endExclusion(of: id, facts))
            }
        } catch {
            context.log.warning("an excluded node can't be admitted yet", ["node": "\(id)", "why": error.explanation])
        }
    }

    /// Whether commits still count a learner that is not among `candidates`, the responsive nodes that want a vote.
    func countsAbandonedLearner(candidates: Set<NodeID>) -> Bool {
        memberChanges?.countsAbandonedLearner(commitGate.quorumTracker, candidates: candidates) ?? false
    }

    /// Promotes a learner that has caught up to a voter.
    package func promoteLearner(_ id: NodeID) {
        guard let member = memberSet.member(id), member.kind == .learner else { return }
        do throws(Problem) {
            // Try twice, because the first call may only adjust the commit quorum and leave the node a learner.
            for _ in 0..<2 where memberSet.member(id)?.kind == .learner {
                try applyChange { changes, facts throws(MembershipRefusal) in ((), try changes.promote(id, facts)) }
            }
            lastPromotionRefusal = nil
            context.log.logAndAudit(
                "a node votes from now on",
                ["node": "\(id)", "address": "\(member.address)", "voters": "\(memberSet.dataVoters.count)"]
            )
        } catch {
            // The promotion is retried at the node's next progress report.
            let why = error.explanation
            if why != lastPromotionRefusal { context.log.info("a node can't vote yet", ["node": "\(id)", "why": why]) }
            lastPromotionRefusal = why
        }
    }

    /// Makes a voter a learner. After a refusal, the caller tries again with the next heartbeat.
    func demoteVoter(_ id: NodeID) {
        guard let member = memberSet.member(id), member.kind == .voter else { return }
        do throws(Problem) {
            try applyChange { changes, facts throws(MembershipRefusal) in ((), try changes.demote(id, facts)) }
            context.log.logAndAudit("a node has given up its vote", ["node": "\(id)", "address": "\(member.address)"])
        } catch {
            let why: String = error.explanation
            if why != lastPromotionRefusal {
                context.log.info("a node can't give up its vote yet", ["node": "\(id)", "why": why])
            }
            lastPromotionRefusal = why
        }
    }

    /// Performs the actions and adopts the state `next`. If the list cannot be stored, the state is unchanged.
    private func perform(_ actions: [MemberChanges.Action], _ next: MemberChanges) throws(Problem) {
        if next.othersMayElect {
            try storeOrResign { () throws(SystemError) in try context.directory.store(othersMayElect: true) }
        }
        for case .install(let list) in actions {
            try storeOrResign { () throws(SystemError) in try delegate.storeMemberList(list) }
        }
        if !next.othersMayElect {
            try storeOrResign { () throws(SystemError) in try context.directory.store(othersMayElect: false) }
        }
        // Update the state before the callbacks read it.
        memberChanges = next
        for action in actions {
            switch action {
            case .install: continue
            case .distributeList: onListChanged?()
            case .requireCopies(let voters, let copies): commitGate.configure(voters: voters, copies: copies)
            }
        }
    }

    private func storeOrResign(_ keep: () throws(SystemError) -> Void) throws(Problem) {
        do throws(SystemError) { try keep() } catch {
            context.log.error("the list of members could not be stored", ["error": "\(error)"])
            // Resign, because another node may be able to store the list.
            if context.hasAutomaticFailover {
                stopAdmitting()
                delegate.elections.resign(.stopping)
            }
            throw .notStored(error)
        }
    }

    /// The number of nodes that must hold a write in a cluster without a witness.
    package var requiredCopies: Int {
        memberChanges?.requiredCopies(context.electionRules)
            ?? context.electionRules.requiredCopies(memberSet, voters: max(1, memberSet.dataVoters.count))
    }

    /// Records that no node can win an election under an earlier member list.
    func markOldListsUnableToElect() {
        memberChanges?.oldListsCannotElect()
        do throws(Problem) { try applyChange { _, _ throws(MembershipRefusal) in ((), []) } } catch {
            context.log.warning(
                "could not store that older member lists can no longer elect a master; retrying at the next change",
                ["why": error.explanation]
            )
        }
    }

    /// Records that a node has stored the list with this stamp. Returns true if the quorum must be reconfigured as a
    /// result.
    package func recordListInstalled(by id: NodeID, _ stamp: String) -> Bool {
        guard let stamp = MemberSetStamp(text: stamp), let before = memberChanges?.othersMayElect else { return false }
        memberChanges?.recordInstallation(by: id, stamp)
        // Once node `id` has the new list, the older lists may be unable to elect another master. An empty change
        // re-evaluates that.
        guard before, !context.hasAutomaticFailover else { return false }
        do throws(Problem) { try applyChange { _, _ throws(MembershipRefusal) in ((), []) } } catch { return false }
        return memberChanges?.othersMayElect == false
    }
}

extension MembershipDriver.Problem {
    package var explanation: String {
        switch self {
        case .refused(let refusal): refusal.shortReason
        case .notLeading: "this node is not master yet, or is no longer master"
        case .notStored(let error): "the list of members could not be stored: \(error)"
        }
    }

    /// Returns the refusal to send to the joining node.
    package func linkRefusal(to hello: Frame.Hello) -> LinkRefusal {
        switch self {
        case .refused(.isMaster): LinkRefusal(.copy, MembershipRefusal.isMaster.explanation(isWitness: hello.isWitness))
        case .refused(let refusal) where refusal.isRemoval:
            LinkRefusal(.removed, refusal.explanation(isWitness: hello.isWitness))
        case .refused(let refusal):
            LinkRefusal(refusal.isTemporary ? .notYet : .idTaken, refusal.explanation(isWitness: hello.isWitness))
        case .notLeading: LinkRefusal(.notYet, explanation)
        case .notStored: LinkRefusal(.idTaken, "the master could not store the new member: \(explanation)")
        }
    }
}

package import ClusterModel
package import Consensus
package import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import NodeStorage
import PeerTransport
package import Replication
package import SystemIO
package import TextProtocol

/// The master's side of the list of members: does what `MemberChanges` decides, spreads the list.
@LoopActor package final class MembershipDriver {
    private unowned let host: any LeadingHost
    private var context: NodeContext { host.context }
    private unowned let gate: CommitGate
    /// Nil until this master has its own list, in which it stands: before that no node is let in.
    private var changes: MemberChanges? { didSet { tellSettled() } }
    /// Who wait until the list is so for good.
    private var waiting: [UInt64: @LoopActor (Bool) -> Void] = [:]
    private var lastWaiting: UInt64 = 0
    private var lastRefusal: String?
    package let beganMs = EventLoop.nowMs()
    /// Who follows this master now.
    package var present: @LoopActor () -> Set<NodeID> = { [] }
    /// The list has changed.
    package var changed: (@LoopActor () -> Void)?

    /// Why the list is not changed.
    package enum Problem: Error {
        case refused(MembershipRefusal)
        /// The cluster is not founded yet, or this node is no longer master.
        case notLeading
        case notStored(SystemError)
    }

    package init(_ host: any LeadingHost, _ gate: CommitGate) {
        self.host = host
        self.gate = gate
    }

    package var configuration: Configuration { context.membership.configuration }
    /// All but this node.
    package var others: [Member] { configuration.members.filter { $0.id != context.id } }
    /// Whether nodes may be let in.
    var hasBegun: Bool { changes != nil }
    /// Who has the list that counts on disk, as far as this node knows.
    package var installedBy: Set<NodeID> { changes?.installedBy ?? [] }

    /// This node leads: the list is its own from now on, and on its disk when this returns. `marker`: the epoch's first entry, if it has one.
    package func begin(marker: Position) throws(Problem) {
        guard let address = NodeAddress(context.address) else { throw .refused(.unwritable) }
        let own = Member(id: context.id, uuid: context.directory.state.uuid, address: address, kind: .voter)
        let (begun, actions) = MemberChanges.begun(
            own: own, epoch: host.elections.epoch, list: context.membership.list, rules: context.electionRules, marker: marker,
            othersMayElect: context.directory.state.othersMayElect)
        try perform(actions, begun)
    }

    /// Nobody is let in by this node any more.
    package func end() { changes = nil }

    // MARK: For good

    /// `done` hears true once whoever leads next has the list, false when that is not so within `replication.ackTimeoutMs`.
    func whenSettled(_ done: @escaping @LoopActor (Bool) -> Void) {
        lastWaiting += 1
        let number = lastWaiting
        waiting[number] = done
        context.loop.after(milliseconds: context.settings.replication.ackTimeoutMs) { [weak self] in self?.waiting.removeValue(forKey: number)?(false)
        }
        tellSettled()
    }

    private func tellSettled() {
        guard !waiting.isEmpty, changes?.isSettled ?? true else { return }
        let all = waiting
        waiting = [:]
        for done in all.values { done(changes != nil) }
    }

    package static func unsettled(_ id: NodeID) -> ReplyError {
        ReplyError(
            .notReady,
            "node \(id) is off this master's list, but too few nodes have that on disk yet, so the next master may still have it: see .nodes before its folder is emptied"
        )
    }

    // MARK: Changing

    private var facts: MemberChanges.Facts {
        MemberChanges.Facts(rules: context.electionRules, quorum: gate.tracker, logEnd: gate.ownDurable, present: present())
    }

    /// Makes a change, durably; where that fails it is not made.
    private func change<Value>(
        _ make: (inout MemberChanges, MemberChanges.Facts) throws(MembershipRefusal) -> (Value, [MemberChanges.Action])
    ) throws(Problem) -> Value {
        guard var next = changes else { throw .notLeading }
        try perform(next.reviewed(facts), next)
        let value: Value
        let actions: [MemberChanges.Action]
        do throws(MembershipRefusal) { (value, actions) = try make(&next, facts) } catch { throw .refused(error) }
        try perform(actions, next)
        return value
    }

    /// The id of a node: the one it had, the one it wants, or the next free one; durable when this returns.
    package func admit(_ hello: Frame.Hello) throws(Problem) -> Member {
        let applicant = Applicant(uuid: hello.uuid, wanted: NodeID(rawValue: hello.id), address: hello.address, isWitness: hello.isWitness)
        let member = try change { changes, facts throws(MembershipRefusal) in try changes.admit(applicant, facts) }
        guard changes?.mayTellID(to: applicant) ?? false else { throw .refused(.notYet(.notInstalled)) }
        return member
    }

    package func remove(_ id: NodeID) throws(ReplyError) -> Member {
        do throws(Problem) {
            let gone = try change { changes, facts throws(MembershipRefusal) in try changes.remove(id, facts) }
            // What it forwarded for its clients ends, too.
            host.slaveFellSilent(id)
            return gone
        } catch .refused(.tooFewLeft(let away)) {
            throw ReplyError(.notReady, "node \(id) can't be removed: \(MembershipRefusal.tooFewLeft(away: away).why)")
        } catch .refused(.notYet(.witnessCounts)) {
            throw ReplyError(.notReady, "node \(id) can't be removed: \(Reconfiguration.Refusal.witnessCounts.words)")
        } catch .refused(.unknownNode) {
            throw ReplyError(.unknownNode, "no node \(id) that could be removed; .nodes lists the slaves")
        } catch {
            throw ReplyError(.notReady, "the list of members can't be changed yet (\(error.words)), so nothing was; try again shortly")
        }
    }

    /// Has a node vote that holds the log by now, `keepsUp`, if it does not yet.
    package func promote(_ id: NodeID, keepsUp: Bool) {
        guard keepsUp, let member = configuration.member(id), member.kind == .learner else { return }
        do throws(Problem) {
            // Once more where the first answer was to count otherwise.
            for _ in 0..<2 where configuration.member(id)?.kind == .learner {
                try change { changes, facts throws(MembershipRefusal) in ((), try changes.promote(id, facts)) }
            }
            lastRefusal = nil
            context.log.record(
                "a node votes from now on", ["node": "\(id)", "address": "\(member.address)", "voters": "\(configuration.holders.count)"])
        } catch {
            // Tried again when it has told more.
            let why = error.words
            if why != lastRefusal { context.log.info("a node can't vote yet", ["node": "\(id)", "why": why]) }
            lastRefusal = why
        }
    }

    /// Does the actions, of which `next` is the outcome; where the list can't be stored all stays as it was.
    private func perform(_ actions: [MemberChanges.Action], _ next: MemberChanges) throws(Problem) {
        if next.othersMayElect { try store { () throws(SystemError) in try context.directory.keep(othersMayElect: true) } }
        for case .install(let list) in actions { try store { () throws(SystemError) in try host.keep(list) } }
        if !next.othersMayElect { try store { () throws(SystemError) in try context.directory.keep(othersMayElect: false) } }
        // Before others look at it.
        changes = next
        for action in actions {
            switch action {
            case .install: continue
            case .spread: changed?()
            case .count(let voters, let copies): gate.configure(voters: voters, copies: copies)
            }
        }
    }

    private func store(_ keep: () throws(SystemError) -> Void) throws(Problem) {
        do throws(SystemError) { try keep() } catch {
            context.log.error("the list of members could not be stored", ["error": "\(error)"])
            // Another can do what this one can't.
            if context.electsByItself {
                end()
                host.elections.resign(.stopping)
            }
            throw .notStored(error)
        }
    }

    /// How many nodes must hold a write, where there is no witness.
    package var copies: Int { changes?.copies(context.electionRules) ?? context.electionRules.copies(max(1, configuration.holders.count)) }

    /// Who has not heard of this list can't be elected by the one before.
    func olderListsElectNobody() {
        changes?.olderListsElectNobody()
        do throws(Problem) { try change { _, _ throws(MembershipRefusal) in ((), []) } } catch {
            context.log.warning("that no other master can be elected could not be stored; the next change tries again", ["why": error.words])
        }
    }

    /// A node has this list on disk. True: with that others count than before.
    package func installed(by id: NodeID, _ stamp: String) -> Bool {
        guard let stamp = ConfigurationStamp(text: stamp), let before = changes?.othersMayElect else { return false }
        changes?.installed(by: id, stamp)
        // That may have been the last that could have elected another by an older one.
        guard before, !context.electsByItself else { return false }
        do throws(Problem) { try change { _, _ throws(MembershipRefusal) in ((), []) } } catch { return false }
        return changes?.othersMayElect == false
    }
}

extension MembershipDriver.Problem {
    package var words: String {
        switch self {
        case .refused(let refusal): refusal.why
        case .notLeading: "this master has not begun yet, or is no longer one"
        case .notStored(let error): "the list of members could not be stored: \(error)"
        }
    }

    /// As the node is told that wants to join.
    package func told(to hello: Frame.Hello) -> LinkRefusal {
        switch self {
        case .refused(let refusal) where refusal.isRemoval: LinkRefusal(.removed, refusal.words(isWitness: hello.isWitness))
        case .refused(let refusal): LinkRefusal(refusal.isTemporary ? .notYet : .idTaken, refusal.words(isWitness: hello.isWitness))
        case .notLeading: LinkRefusal(.notYet, words)
        case .notStored: LinkRefusal(.idTaken, "the master could not store the new member: \(words)")
        }
    }
}

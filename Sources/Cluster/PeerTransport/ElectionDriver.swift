package import ClusterModel
package import Consensus
import DataDirectory
package import EventLoop
import NodeConfig
package import NodeCore
import NodeLogging
package import PeerProtocol
package import Replication
import SystemIO
package import Telemetry

/// The node state that an election reads, and the role changes that it triggers.
@LoopActor package protocol ElectionDelegate: AnyObject {
    /// This node's state as a voter. Nil while the end of its log is unknown.
    var standing: VoterState? { get }
    /// - Parameter isAsked: whether an operator or the master has asked this node to campaign, which works without automatic failover too.
    func standing(isAsked: Bool) -> VoterState?
    /// Called when a new epoch or vote has been written to disk, even if the write failed.
    func began(_ epoch: Epoch)
    /// Called when this node has won the election for `epoch`.
    func lead(_ epoch: Epoch)
    /// Called when this node follows `leader`, which is nil if no leader is known.
    func follow(_ leader: NodeID?, _ epoch: Epoch)
    /// Called when this node steps down.
    func stopLeading(_ epoch: Epoch, _ why: StepDownReason)
    /// Receives another node's member list.
    func install(members text: String)
    /// Stores the in-sync set on a witness. Returns the record that is then on disk, or nil if storing failed.
    func keep(_ record: InSyncRecord) -> InSyncRecord?
}

/// Drives the `Election` state machine: feeds it events, performs its actions, and exchanges messages with the other nodes.
@LoopActor package final class ElectionDriver {
    private let context: NodeContext
    private unowned let host: any ElectionDelegate
    private var election: Election
    private var lines: [NodeID: PeerClient] = [:]
    private var places = MemberAddresses()
    private var timer: TimerID?
    private var lastHeardMs = 0
    /// The last time that this node followed a leader or was one. Nil if that has not happened since its start.
    private var ledMs: Int?
    package private(set) var loss: FailoverTimer
    private var isStopped = false
    /// Whether the epoch and vote are on disk. Until they are, this node neither votes nor campaigns.
    private var isStored: Bool { context.directory.state.hardState == election.hardState }

    package init(_ context: NodeContext, for host: any ElectionDelegate, seed: UInt64) {
        self.context = context
        self.host = host
        loss = FailoverTimer(timeoutMs: context.settings.failover.electionTimeoutMs)
        election = Election(
            own: context.id, hardState: context.directory.state.hardState, electionTimeoutMs: context.settings.failover.electionTimeoutMs, seed: seed,
            nowMs: EventLoop.nowMs())
    }

    package var epoch: Epoch { election.epoch }
    package var leader: NodeID? { election.leader }
    package var isLeader: Bool { election.isLeader }
    package var votes: Set<NodeID> { election.votes }
    package var electionTimeoutMs: Int { election.electionTimeoutMs }

    package func start() { schedule() }

    package func stop() {
        isStopped = true
        context.loop.cancel(timer)
        for line in lines.values { line.close() }
        lines = [:]
    }

    /// Resets the election state under the node ID that the master assigned.
    package func named() {
        election = Election(
            own: context.id, hardState: election.hardState, electionTimeoutMs: election.electionTimeoutMs, seed: .random(in: .min ... .max),
            nowMs: EventLoop.nowMs())
    }

    // MARK: Events

    /// Makes this node the leader in a cluster that needs no election.
    package func leadUnelected() {
        election.leadUnelected(nowMs: EventLoop.nowMs())
        schedule()
    }

    /// Call this when data arrives over the leader's link.
    package func heardLeader(_ id: NodeID, epoch: Epoch) {
        let now = EventLoop.nowMs()
        // This runs for every received chunk of the log, so skip repeated calls within one millisecond.
        guard now != lastHeardMs || election.leader != id || epoch != election.epoch else { return }
        (lastHeardMs, ledMs) = (now, now)
        loss.heard(id, nowMs: now)
        // This is the hot path, so the timer is not rescheduled. When it fires, `tick` finds that the election deadline has moved.
        let actions = election.heardLeader(id, epoch: epoch, nowMs: now)
        if !actions.isEmpty { perform(actions) }
    }

    package func leaderGone(_ id: NodeID) {
        loss.gone(id, nowMs: EventLoop.nowMs())
        perform(election.leaderGone(id, nowMs: EventLoop.nowMs()))
    }

    /// Records a follower's response to the heartbeat that was sent at `sentMs`.
    package func heard(from id: NodeID, sentMs: Int) { election.heard(from: id, sentMs: sentMs) }

    package func saw(_ epoch: Epoch) { perform(election.saw(epoch, nowMs: EventLoop.nowMs())) }
    package func resign(_ why: StepDownReason) { perform(election.resign(why, nowMs: EventLoop.nowMs())) }

    /// Transfers leadership to node `id`. `waitedMs` and `trouble` go to that node's audit log; see `ElectionRequest.handsOver`.
    package func handOver(to id: NodeID, waitedMs: Int, trouble: String?) {
        ask(id, .handsOver(waitedMs: UInt32(clamping: waitedMs), trouble: trouble)) { _ in }
        perform(election.handOver(to: id))
    }

    /// Starts a campaign at an operator's request. Returns false if this node cannot campaign.
    package func stand() -> Bool {
        guard let standing = host.standing else { return false }
        perform(election.stand(nowMs: EventLoop.nowMs(), standing: standing))
        return true
    }

    package func leadByForce() { perform(election.leadByForce(nowMs: EventLoop.nowMs())) }

    private func tick() {
        guard !isStopped else { return }
        defer { schedule() }
        guard let standing = host.standing, ensureHardStateStored() else { return }
        // Without automatic failover a leader never steps down, because no node would succeed it. Reads and writes check the quorum themselves.
        if election.isLeader, !context.hasAutomaticFailover { return }
        perform(election.ticked(nowMs: EventLoop.nowMs(), standing: standing))
    }

    private func schedule() {
        guard !isStopped else { return }
        context.loop.cancel(timer)
        // A leader, or a node without a voter state or a stored vote, cannot act on the election deadline, so it polls at a fixed interval.
        let isIdle = election.isLeader || host.standing == nil || !isStored
        let rest = isIdle ? .max : election.dueMs - EventLoop.nowMs()
        timer = context.loop.after(milliseconds: max(1, min(rest, election.electionTimeoutMs / 8))) { [weak self] in self?.tick() }
    }

    // MARK: Actions

    private func perform(_ actions: [Election.Action]) {
        _ = perform(actions, answering: nil)
        schedule()
    }

    /// Performs the actions in order. Messages for `asker` are returned as the response to its request.
    private func perform(_ actions: [Election.Action], answering asker: NodeID?) -> [ElectionReply] {
        var answer: [ElectionReply] = []
        var isOnDisk = true
        for action in actions {
            switch action {
            case .persist(let state):
                isOnDisk = keep(state)
                host.began(state.epoch)
            case .send(let message, let to):
                guard isOnDisk else { continue }
                switch message {
                case .voteRequest(let request): send(.vote(request), to: to)
                case .timeoutNow(let epoch): send(.timeoutNow(epoch), to: to)
                // A vote can be delivered only as the response to the candidate's request.
                case .voteReply(let reply): if to == asker { answer.append(.vote(reply)) }
                case .configuration where to == asker: answer.append(.members(context.membership.text))
                case .configuration: send(.members(context.membership.text), to: to)
                }
            case .lead(let epoch): if isOnDisk { host.lead(epoch) } else { resign(.stopping) }
            case .follow(let leader, let epoch): host.follow(leader, epoch)
            case .stopLeading(let epoch, let why):
                ledMs = EventLoop.nowMs()
                loss.steppedDown(context.id, nowMs: EventLoop.nowMs())
                host.stopLeading(epoch, why)
            }
        }
        return answer
    }

    private func keep(_ state: HardState) -> Bool {
        do throws(SystemError) {
            try context.directory.keep(state)
            return true
        } catch {
            context.log.error("the epoch or a vote can't be stored, so this node neither votes nor follows", ["error": "\(error)"])
            return false
        }
    }

    /// Retries a failed write of the epoch and vote. Returns whether they are on disk.
    package func ensureHardStateStored() -> Bool { isStored || keep(election.hardState) }

    private func send(_ request: ElectionRequest, to id: NodeID) {
        ask(id, request) { [weak self] replies in for reply in replies ?? [] { self?.received(reply, from: id) } }
    }

    private func received(_ reply: ElectionReply, from id: NodeID) {
        switch reply {
        case .vote(let vote):
            context.log.debug("received a vote reply", ["node": "\(id)", "epoch": "\(vote.asked)", "granted": "\(vote.isGranted)"])
            guard let standing = host.standing else { return }
            perform(election.received(vote, from: id, nowMs: EventLoop.nowMs(), standing: standing))
        case .members(let text): host.install(members: text)
        case .standing, .epoch, .record: break
        }
    }

    // MARK: Requests

    /// Sends a request to another member. `done` receives the replies, or nil on failure.
    package func ask(_ id: NodeID, _ request: ElectionRequest, done: @escaping @LoopActor ([ElectionReply]?) -> Void) {
        guard let line = line(to: id) else { return done(nil) }
        line.ask(.election(request), milliseconds: election.electionTimeoutMs) { [weak self] rows in
            if rows == nil, let self, self.leader != nil, let place = NodeAddress(line.address) { self.places.failed(id, at: place) }
            done(rows?.compactMap(ElectionReply.init))
        }
    }

    private func line(to id: NodeID) -> PeerClient? {
        guard let member = context.membership.configuration.member(id), id != context.id, !isStopped else { return nil }
        let place = places.next(member)
        let address = place.description
        if let line = lines[id], line.address == address { return line }
        lines[id]?.close()
        let line = PeerClient(context, id, address) { [weak self] in self?.places.learned(member, at: place) }
        lines[id] = line
        return line
    }

    // MARK: Addresses

    package func address(of member: Member) -> NodeAddress { places.address(of: member) }

    /// Records the address of a peer that has authenticated.
    package func met(_ peer: Frame.Hello) {
        guard let member = context.membership.configuration.members.first(where: { $0.uuid == peer.uuid }), let address = NodeAddress(peer.address)
        else { return }
        places.learned(member, at: address)
    }

    package func missed(_ member: Member) { places.missed(member, master: context.settings.master) }

    // MARK: Leading

    /// Announces this node's leadership to a member that has no link to it.
    package func announce(to id: NodeID, byForce: Bool) {
        ask(id, .leads(epoch, byForce: byForce)) { [weak self] replies in
            guard let self else { return }
            if let epoch = replies?.epoch { return self.saw(epoch) }
            // A peer replies with its member list instead of an epoch if its list does not accept this node.
            if let text = replies?.members { self.compare(text, of: id) }
        }
    }

    /// Whether this node should ignore a master that was promoted by force, because the remaining nodes have a leader or are electing one.
    private var ignoresForcedMaster: Bool {
        guard context.hasAutomaticFailover, !context.membership.list.isForced else { return false }
        return leader != nil || ledMs.map { EventLoop.nowMs() - $0 < 5 * electionTimeoutMs } ?? false
    }

    /// Sends this node's member list to the peer if the peer's is older.
    private func compare(_ text: String, of id: NodeID) {
        guard let theirs = Membership.parse(text), theirs.configuration.stamp < context.membership.configuration.stamp else { return }
        ask(id, .members(context.membership.text)) { _ in }
    }

    /// Returns the response to a peer's request. It is empty if the request has none, or this node cannot give one now.
    package func answer(_ ask: ElectionRequest, from id: NodeID, uuid: String) -> [ElectionReply] {
        defer { schedule() }
        if case .members(let text) = ask {
            host.install(members: text)
            return []
        }
        // If this node's member list does not accept the peer's ID, reply with that list instead of handling the request.
        guard context.membership.list.hears(id, uuid: uuid, own: context.id) else {
            return context.directory.state.gaveWay ? [] : [.members(context.membership.text)]
        }
        let now = EventLoop.nowMs()
        switch ask {
        case .vote(let request):
            guard let standing = host.standing, ensureHardStateStored() else { return [] }
            return perform(election.received(request, from: id, nowMs: now, standing: standing), answering: id)
        case .timeoutNow(let epoch):
            guard let standing = host.standing(isAsked: true) else { return [] }
            return perform(election.timeoutNow(epoch, from: id, nowMs: now, standing: standing), answering: id)
        case .handsOver(let waitedMs, let trouble):
            loss.handedOver(waitedMs: Int(waitedMs), trouble: trouble, nowMs: now)
            return []
        case .leads(let epoch, let byForce):
            if byForce, leader != id, ignoresForcedMaster { return [] }
            // A master promoted by force ignores a rival's announcement. `ForcedLeadership` decides when it must step down.
            if !byForce, epoch <= election.epoch, leader != nil, context.membership.list.isForced { return [] }
            if epoch >= election.epoch { perform(election.heardLeader(id, epoch: epoch, nowMs: now)) }
            return [.epoch(election.epoch)]
        case .members: return []
        case .record(let record):
            // The record comes from the leader of this epoch, or of a later one that this node has not heard of yet.
            perform(election.heardLeader(id, epoch: record.epoch, nowMs: now))
            guard record.epoch == election.epoch, context.isWitness, ensureHardStateStored() else { return [.epoch(election.epoch)] }
            return [.epoch(election.epoch)] + (host.keep(record).map { [.record($0)] } ?? [])
        case .standing:
            // The requester may have moved, and may not know the other members' addresses, so include the member list.
            let standing = PeerStatus(
                id: context.id, epoch: election.epoch, leads: election.isLeader, follows: !election.isLeader && leader != nil, host.standing)
            return [.standing(standing), .members(context.membership.text)]
        }
    }
}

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
    var voterState: VoterState? { get }
    /// - Parameter isAsked: whether an operator or the master has asked this node to campaign, which works without
    ///   automatic failover too.
    func voterState(isAsked: Bool) -> VoterState?
    /// Called when a new epoch or vote has been written to disk, even if the write failed.
    func epochBegan(_ epoch: Epoch)
    /// Called when this node has won the election for `epoch`.
    func startLeading(_ epoch: Epoch)
    /// Called when this node follows `leader`, which is nil if no leader is known.
    func follow(_ leader: NodeID?, _ epoch: Epoch)
    /// Called when this node steps down.
    func stopLeading(_ epoch: Epoch, _ why: StepDownReason)
    /// Called when the master may have ended this node's sessions for its silence.
    func claimsExpired()
    /// Receives another node's member list.
    func install(members text: String)
    /// Stores the in-sync set on a witness. Returns the record that is then on disk, or nil if storing failed.
    func storeInSyncRecord(_ record: InSyncRecord) -> InSyncRecord?
}

/// Drives the `Election` state machine: feeds it events, performs its actions, and exchanges messages with the other
/// nodes.
@LoopActor package final class ElectionDriver {
    private let context: NodeContext
    private unowned let delegate: any ElectionDelegate
    private var election: Election
    private var peerClients: [NodeID: PeerClient] = [:]
    private var memberAddresses = MemberAddresses()
    private var tickTimer: TimerID?
    private var leaderLastHeardMs = 0
    private var lastHeardLeader: NodeID?
    /// The last time that this node heard from the leader before `lastHeardLeader`.
    private var earlierLeaderHeardMs = 0
    /// The last time that this node followed a leader or was one. Nil if that has not happened since its start.
    private var lastHadLeaderMs: Int?
    package private(set) var failoverTimer: FailoverTimer
    private let startedAtMs: Int = EventLoop.nowMs()
    package private(set) var claimNotices: ClaimNotices = ClaimNotices()
    /// It is nil if that master has release 0.4.0.
    package var lastHeardTerm: MasterTerm?
    private var claimExpiry: ClaimExpiry = ClaimExpiry()
    private var isStopped = false
    /// The epoch of the last leader that has asked this node to succeed it.
    private var offeredInEpoch: Epoch?
    /// Whether the epoch and vote are on disk. Until they are, this node neither votes nor campaigns.
    private var isHardStateStored: Bool { context.directory.state.hardState == election.hardState }

    package init(_ context: NodeContext, for host: any ElectionDelegate, seed: UInt64) {
        self.context = context
        self.delegate = host
        failoverTimer = FailoverTimer(timeoutMs: context.settings.failover.electionTimeoutMs)
        election = Election(
            own: context.id,
            hardState: context.directory.state.hardState,
            electionTimeoutMs: context.settings.failover.electionTimeoutMs,
            seed: seed,
            nowMs: EventLoop.nowMs()
        )
    }

    package var epoch: Epoch { election.epoch }
    package var leader: NodeID? { election.leader }
    package var isLeader: Bool { election.isLeader }
    /// Whether this node leads because the former leader or an operator has chosen it.
    package var wasChosen: Bool { offeredInEpoch.map { $0.rawValue + 1 == epoch.rawValue } ?? false }
    package var votes: Set<NodeID> { election.grantedVotes }
    package var electionTimeoutMs: Int { election.electionTimeoutMs }
    /// The last time that this node heard from a leader other than the current one, or 0.
    package var formerLeaderHeardMs: Int {
        election.leader == lastHeardLeader ? earlierLeaderHeardMs : leaderLastHeardMs
    }

    /// The last leader that this node followed, and the time since it last had a leader, or since it started.
    package var lastLeader: (id: NodeID?, silentMs: Int) {
        (lastHeardLeader, EventLoop.nowMs() - (lastHadLeaderMs ?? startedAtMs))
    }
    package var hasMajorityContact: Bool {
        election.hasMajorityContact(context.membership.memberSet, nowMs: EventLoop.nowMs())
    }
    /// See `Election.logRecipients`.
    package var logRecipients: [NodeID] { election.logRecipients }
    package var isOutbidding: Bool { election.isOutbidding(nowMs: EventLoop.nowMs()) }

    package func start() { scheduleTick() }

    package func stop() {
        isStopped = true
        context.loop.cancel(tickTimer)
        for line in peerClients.values { line.close() }
        peerClients = [:]
    }

    /// Resets the election state under the node ID that the master assigned.
    package func adoptNodeID() {
        election = Election(
            own: context.id,
            hardState: election.hardState,
            electionTimeoutMs: election.electionTimeoutMs,
            seed: .random(in: .min ... .max),
            nowMs: EventLoop.nowMs()
        )
    }

    // MARK: Events

    /// Makes this node the leader in a cluster that needs no election.
    package func leadWithoutElection() {
        election.leadUnelected(nowMs: EventLoop.nowMs())
        scheduleTick()
    }

    /// Call this when data arrives over the leader's link.
    package func recordLeaderContact(_ id: NodeID, epoch: Epoch) {
        let now = EventLoop.nowMs()
        // This runs for every received chunk of the log, so skip repeated calls within one millisecond.
        guard now != leaderLastHeardMs || election.leader != id || epoch != election.epoch else { return }
        checkClaimExpiry(nowMs: now)
        claimExpiry.masterHeard(nowMs: now)
        if id != lastHeardLeader {
            earlierLeaderHeardMs = leaderLastHeardMs
            lastHeardLeader = id
        }
        leaderLastHeardMs = now
        lastHadLeaderMs = now
        failoverTimer.recordContact(id, nowMs: now)
        // This is the hot path, so the timer is not rescheduled. When it fires, `tick` finds that the election deadline
        // has moved.
        let actions = election.recordLeaderContact(id, epoch: epoch, nowMs: now)
        if !actions.isEmpty { perform(actions) }
    }

    private func checkClaimExpiry(nowMs: Int) {
        let replication: ReplicationSettings = context.settings.replication
        let limitMs: Int = replication.peerTimeoutMs - replication.heartbeatMs
        if claimExpiry.takeExpiry(afterMs: limitMs, nowMs: nowMs) { delegate.claimsExpired() }
    }

    /// Lets whichever node leads next wait for this node's sessions.
    package func announceLockClaims() {
        for id in context.membership.memberSet.dataVoters where id != context.id {
            sendRequest(id, .announceLockClaims) { _ in }
        }
    }

    /// Returns the last master that may have granted locks, given the writer of the log's last entry.
    package func predecessor(lastWriter: UInt32?) -> Predecessor {
        claimNotices.servingPredecessor(Predecessor(writer: lastWriter, lastHeardTerm: lastHeardTerm))
    }

    /// Call this only once the takeover of that epoch has ended permanently.
    package func announceNeverServed(in epoch: Epoch, lastWriter: UInt32?) {
        guard let writer = WriterID(epoch: epoch, node: context.id)?.serverID else { return }
        let predecessor: Predecessor = predecessor(lastWriter: lastWriter)
        claimNotices.neverServed(writer: writer, after: predecessor)
        for id in context.membership.memberSet.dataVoters where id != context.id {
            sendRequest(id, .neverServed(writer: writer, predecessor: predecessor)) { _ in }
        }
    }

    package func leaderLinkLost(_ id: NodeID) {
        checkClaimExpiry(nowMs: EventLoop.nowMs())
        claimExpiry.masterEnded()
        failoverTimer.recordDisconnect(id, nowMs: EventLoop.nowMs())
        perform(election.leaderDisconnected(id, nowMs: EventLoop.nowMs()))
    }

    /// Records a follower's response to the heartbeat that was sent at `sentMs`.
    package func recordHeartbeatReply(from id: NodeID, sentMs: Int) {
        election.recordHeartbeatAck(from: id, sentMs: sentMs)
        publishLease()
    }

    package func followerLinkLost(_ id: NodeID) {
        election.followerDisconnected(id)
        publishLease()
    }

    private func publishLease() {
        let endMs: Int = election.leaseEndMs(
            context.membership.memberSet,
            othersMayElect: context.hasAutomaticFailover,
            nowMs: EventLoop.nowMs()
        )
        context.leaderLease.set(endMs: endMs)
    }

    package func observeEpoch(_ epoch: Epoch) { perform(election.observeEpoch(epoch, nowMs: EventLoop.nowMs())) }
    package func outbid(_ epoch: Epoch) { perform(election.outbid(epoch, nowMs: EventLoop.nowMs())) }
    package func resign(_ why: StepDownReason) { perform(election.resign(why, nowMs: EventLoop.nowMs())) }

    /// Transfers leadership to node `id`. `waitedMs` and `trouble` go to that node's audit log; see
    /// `ElectionRequest.announceHandover`.
    package func handOver(to id: NodeID, waitedMs: Int, trouble: String?) {
        announceLockClaims()
        sendRequest(id, .announceHandover(waitedMs: UInt32(clamping: waitedMs), trouble: trouble)) { _ in }
        perform(election.transferLeadership(to: id, nowMs: EventLoop.nowMs()))
    }

    /// Whether this node should campaign to complete a leadership transfer. See `Election.isTransferUnfinished`.
    package var isTransferUnfinished: Bool {
        election.isTransferUnfinished(nowMs: EventLoop.nowMs())
            && context.electionRules.isElectionSafe(context.membership.memberSet)
    }

    /// Starts a campaign at an operator's request. Returns false if this node cannot campaign.
    package func startCampaign() -> Bool {
        guard let standing = delegate.voterState else { return false }
        offeredInEpoch = epoch
        perform(election.campaignNow(nowMs: EventLoop.nowMs(), standing: standing))
        return true
    }

    package func leadByForce() {
        offeredInEpoch = epoch
        perform(election.leadByForce(nowMs: EventLoop.nowMs()))
    }

    private func tick() {
        guard !isStopped else { return }
        defer { scheduleTick() }
        guard let standing = delegate.voterState, ensureHardStateStored() else { return }
        // Without automatic failover a leader never steps down, because no node would succeed it. Reads and writes
        // check the quorum themselves.
        if election.isLeader, !context.hasAutomaticFailover { return }
        perform(election.checkTimeouts(nowMs: EventLoop.nowMs(), standing: standing))
    }

    private func scheduleTick() {
        guard !isStopped else { return }
        publishLease()
        context.loop.cancel(tickTimer)
        // A leader, or a node without a voter state or a stored vote, cannot act on the election deadline, so it polls
        // at a fixed interval.
        let isIdle = election.isLeader || delegate.voterState == nil || !isHardStateStored
        let rest = isIdle ? .max : election.electionDeadlineMs - EventLoop.nowMs()
        tickTimer = context.loop.after(milliseconds: max(1, min(rest, election.electionTimeoutMs / 8))) { [weak self] in
            self?.tick()
        }
    }

    // MARK: Actions

    private func perform(_ actions: [Election.Action]) {
        _ = perform(actions, answering: nil)
        scheduleTick()
    }

    /// Performs the actions in order. Messages for `asker` are returned as the response to its request.
    private func perform(_ actions: [Election.Action], answering asker: NodeID?) -> [ElectionReply] {
        // The lease must end before a vote or an offer leaves this node.
        publishLease()
        var answer: [ElectionReply] = []
        var isOnDisk = true
        for action in actions {
            switch action {
            case .persist(let state):
                isOnDisk = storeHardState(state)
                delegate.epochBegan(state.epoch)
            case .send(let message, let to):
                guard isOnDisk else { continue }
                switch message {
                case .voteRequest(let request): send(.vote(request), to: to)
                case .timeoutNow(let epoch): send(.timeoutNow(epoch), to: to)
                // A vote can be delivered only as the response to the candidate's request.
                case .voteReply(let reply): if to == asker { answer.append(.vote(reply)) }
                case .memberSet where to == asker: answer.append(.memberList(context.membership.text))
                case .memberSet: send(.memberList(context.membership.text), to: to)
                }
            case .lead(let epoch):
                checkClaimExpiry(nowMs: EventLoop.nowMs())
                claimExpiry.masterEnded()
                if isOnDisk { delegate.startLeading(epoch) } else { resign(.stopping) }
            case .follow(let leader, let epoch):
                if leader != nil { claimNotices.otherLeaderFollowed() }
                delegate.follow(leader, epoch)
            case .stopLeading(let epoch, let why):
                lastHadLeaderMs = EventLoop.nowMs()
                failoverTimer.recordStepDown(context.id, nowMs: EventLoop.nowMs())
                delegate.stopLeading(epoch, why)
            }
        }
        return answer
    }

    private func storeHardState(_ state: HardState) -> Bool {
        do throws(SystemError) {
            try context.directory.store(state)
            return true
        } catch {
            context.log.error(
                "the epoch or a vote can't be stored, so this node neither votes nor follows",
                ["error": "\(error)"]
            )
            return false
        }
    }

    /// Retries a failed write of the epoch and vote. Returns whether they are on disk.
    package func ensureHardStateStored() -> Bool { isHardStateStored || storeHardState(election.hardState) }

    private func send(_ request: ElectionRequest, to id: NodeID) {
        sendRequest(id, request) { [weak self] replies in
            for reply in replies ?? [] { self?.handleReply(reply, from: id) }
            if case .vote(let vote) = request, replies?.isEmpty ?? true { self?.repeatLater(vote, to: id) }
        }
    }

    private func repeatLater(_ request: VoteRequest, to id: NodeID) {
        context.loop.after(milliseconds: max(1, electionTimeoutMs / 32)) { [weak self] in
            guard let self, !isStopped else { return }
            perform(election.receivedNoReply(to: request, from: id, nowMs: EventLoop.nowMs()))
        }
    }

    private func handleReply(_ reply: ElectionReply, from id: NodeID) {
        switch reply {
        case .vote(let vote):
            context.log.debug(
                "received a vote reply",
                ["node": "\(id)", "epoch": "\(vote.requestedEpoch)", "granted": "\(vote.isGranted)"]
            )
            guard let standing = delegate.voterState else { return }
            perform(election.received(vote, from: id, nowMs: EventLoop.nowMs(), standing: standing))
        case .memberList(let text): delegate.install(members: text)
        case .peerStatus, .epoch, .inSyncRecord, .side, .verdict: break
        }
    }

    // MARK: Requests

    /// Sends a request to another member. `done` receives the replies, or nil on failure. A node on the other side of a
    /// split counts as unreachable.
    package func sendRequest(
        _ id: NodeID,
        _ request: ElectionRequest,
        done: @escaping @LoopActor ([ElectionReply]?) -> Void
    ) {
        guard !context.splitSide.excludes(id) else { return done(nil) }
        sendRequestToAnySide(id, request) { [context] replies in
            let side: SplitSide = context.splitSide
            done(
                side.excludes(id) || replies?.memberList.flatMap(Membership.parse).map(side.isOutside) == true
                    ? nil : replies
            )
        }
    }

    package func sendRequestToAnySide(
        _ id: NodeID,
        _ request: ElectionRequest,
        done: @escaping @LoopActor ([ElectionReply]?) -> Void
    ) {
        guard let line = peerClient(to: id) else { return done(nil) }
        line.sendRequest(.election(request), milliseconds: election.electionTimeoutMs) { [weak self] reply in
            if reply == nil, let self, self.leader != nil, let place = NodeAddress(line.address) {
                self.memberAddresses.discardGuess(id, at: place)
            }
            if case .election(let replies)? = reply { done(replies.filter(\.isWellFormed)) } else { done(nil) }
        }
    }

    private func peerClient(to id: NodeID) -> PeerClient? {
        guard let member = context.membership.memberSet.member(id), id != context.id, !isStopped else { return nil }
        let place = memberAddresses.nextAddressToTry(member)
        let address = place.description
        if let line = peerClients[id], line.address == address { return line }
        peerClients[id]?.close()
        let line = PeerClient(context, id, address) { [weak self] in
            self?.memberAddresses.recordVerifiedAddress(member, at: place)
        }
        peerClients[id] = line
        return line
    }

    // MARK: Addresses

    package func address(of member: Member) -> NodeAddress { memberAddresses.address(of: member) }

    /// Records the address of a peer that has authenticated. While there is a leader, only its list counts, because it
    /// tells a move from a clone. A node on the other side of a split cannot join that leader, so it is the exception.
    package func recordPeerAddress(_ peer: Frame.Hello) {
        guard peer.uuid != context.directory.state.uuid, let address = NodeAddress(peer.address),
            let member = context.membership.memberSet.members.first(where: { $0.uuid == peer.uuid }),
            leader == nil || context.splitSide.excludes(member.id)
        else { return }
        memberAddresses.recordVerifiedAddress(member, at: address)
    }

    package func recordNoResponse(_ member: Member) {
        memberAddresses.recordNoResponse(member, master: context.settings.masterAddress)
    }

    // MARK: Leading

    /// Announces this node's leadership to a member that has no link to it.
    package func announceLeadership(to id: NodeID) {
        sendRequest(id, .announceLeader(epoch)) { [weak self] replies in
            guard let self else { return }
            // The epoch of a side that has given way has no leader, so this node remains the one to elect.
            if let epoch = replies?.epoch, epoch > self.epoch, replies?.side?.hasYielded == true { self.outbid(epoch) }
            if let epoch = replies?.epoch { return self.observeEpoch(epoch) }
            // A peer replies with its member list instead of an epoch if its list does not accept this node.
            if let text = replies?.memberList { self.sendMemberListIfNewer(text, of: id) }
        }
    }

    /// Sends this node's member list to the peer if the peer's is older.
    private func sendMemberListIfNewer(_ text: String, of id: NodeID) {
        guard let theirs = Membership.parse(text), theirs.memberSet.stamp < context.membership.memberSet.stamp else {
            return
        }
        sendRequest(id, .memberList(context.membership.text)) { _ in }
    }

    /// Returns the response to a peer's request. It is empty if the request has none, or this node cannot give one now.
    package func handleRequest(_ ask: ElectionRequest, from id: NodeID, uuid: String) -> [ElectionReply] {
        defer { scheduleTick() }
        if case .memberList(let text) = ask {
            delegate.install(members: text)
            return []
        }
        // If this node's member list does not accept the peer's ID, reply with that list instead of handling the
        // request.
        guard context.membership.list.acceptsPeer(id, uuid: uuid, own: context.id) else {
            return context.directory.state.yieldedToRival ? [] : [.memberList(context.membership.text)]
        }
        // The peer may have joined this side since, in which case it answers this node's list with a newer one.
        if context.splitSide.excludes(id), ask != .peerStatus { return [.memberList(context.membership.text)] }
        let side: ElectionReply = .side(
            hasYielded: context.directory.state.yieldedToRival,
            undone: context.directory.state.undonePromotion
        )
        let now = EventLoop.nowMs()
        switch ask {
        case .vote(let request):
            guard let standing = delegate.voterState, ensureHardStateStored() else { return [] }
            return perform(election.received(request, from: id, nowMs: now, standing: standing), answering: id)
        case .timeoutNow(let epoch):
            guard let standing = delegate.voterState(isAsked: true) else { return [] }
            offeredInEpoch = epoch
            return perform(election.receiveTimeoutNow(epoch, from: id, nowMs: now, standing: standing), answering: id)
        case .announceHandover(let waitedMs, let trouble):
            failoverTimer.recordHandover(waitedMs: Int(waitedMs), trouble: trouble, nowMs: now)
            return []
        case .announceLeader(let epoch):
            if epoch >= election.epoch { perform(election.recordLeaderContact(id, epoch: epoch, nowMs: now)) }
            return [.epoch(election.epoch)] + (context.directory.state.yieldedToRival ? [side] : [])
        case .memberList, .claim: return []
        case .announceLockClaims:
            claimNotices.announced(by: id, nowMs: now)
            return []
        case .neverServed(let writer, let predecessor):
            claimNotices.neverServed(writer: writer, after: predecessor)
            return []
        case .lockClaimsSettled(let epoch):
            claimNotices.settled(by: id, in: epoch)
            return []
        case .storeInSyncRecord(let record):
            // The record comes from the leader of this epoch, or of a later one that this node has not heard of yet.
            perform(election.recordLeaderContact(id, epoch: record.epoch, nowMs: now))
            guard record.epoch == election.epoch, context.isWitness, ensureHardStateStored() else {
                return [.epoch(election.epoch)]
            }
            return [.epoch(election.epoch)] + (delegate.storeInSyncRecord(record).map { [.inSyncRecord($0)] } ?? [])
        case .peerStatus:
            // The requester may have moved, and may not know the other members' addresses, so include the member list.
            let standing = PeerStatus(
                id: context.id,
                epoch: election.epoch,
                leads: election.isLeader,
                follows: !election.isLeader && leader != nil,
                delegate.voterState
            )
            return [.peerStatus(standing), .memberList(context.membership.text), side]
        }
    }
}

package import ClusterModel

/// Elects at most one leader per epoch: Raft's election with pre-vote, leader stickiness and check-quorum.
///
///     follower ──due──► pre-candidate ──majority──► candidate ──majority──► leader
///        ▲ ◄── a leader heard, a later epoch seen ──┴─────────────┘             │
///        └──────────────── a later epoch, majority silent, resigned ────────────┘
///
/// Times come from the caller's monotonic clock. The caller performs the actions in order, and completes a `persist`
/// before the next one. The "Failover Rules" that comments in this target cite by number are in
/// Docs/Internals/Consensus.md, "The rules".
package struct Election: Sendable {
    package enum Action: Equatable, Sendable {
        /// Write the state durably before performing any later action.
        case persist(HardState)
        case send(ElectionMessage, to: NodeID)
        /// This node won the election: begin a `Takeover`.
        case lead(Epoch)
        /// This node is a follower. `leader` is nil if no leader is known.
        case follow(leader: NodeID?, Epoch)
        /// This node is no longer the leader: stop acknowledging writes and serving clients.
        case stopLeading(Epoch, StepDownReason)
    }

    /// This is long enough for a former master's database to restart, which it must do before the node can vote again.
    private static let transferMsMax = 60_000

    /// A round of voting in progress.
    struct VotingRound: Equatable, Sendable {
        let memberSet: MemberSet
        var votes: Set<NodeID>

        var isWon: Bool { memberSet.isMajority(votes) }
    }

    enum Stage: Equatable, Sendable {
        case follower(leader: NodeID?)
        case preCandidate(VotingRound)
        case candidate(VotingRound)
        case leader(LeaderContact)
    }

    let ownID: NodeID
    package let electionTimeoutMs: Int
    package internal(set) var hardState: HardState
    var stage = Stage.follower(leader: nil)
    /// The time of the last contact from a leader; nil if there was none or the leader is gone.
    var lastLeaderContactMs: Int?
    /// The deadline for the next call to `checkTimeouts` while this node is not the leader.
    package internal(set) var electionDeadlineMs: Int
    /// Whether this node has already delayed its campaign in favor of other nodes since the last contact from a leader.
    var hasDeferredCampaign = false
    /// The number of pre-votes that this node has begun since the last contact from a leader.
    var campaignCount = 0
    /// When this node last offered or accepted a leadership transfer. It is nil once the transfer has produced a
    /// leader.
    var transferBeganMs: Int?
    /// When this node stepped down in order to be elected in a later epoch. It is nil once there is a leader.
    var outbidBeganMs: Int?
    /// The candidates that this node refused only because its log is longer, each with the time of its last request.
    var candidatesBehind: [NodeID: Int] = [:]
    /// The candidates for which this node runs a `LogRelay` if it wins its current campaign. Empty if it would serve as
    /// master.
    package internal(set) var logRecipients: [NodeID] = []
    var random: SplitMix64

    /// - Parameters:
    ///   - hardState: The state read from disk.
    ///   - electionTimeoutMs: How long a leader may be silent. At least 8, and several times the heartbeat interval.
    ///   - seed: Must differ between nodes.
    package init(own: NodeID, hardState: HardState, electionTimeoutMs: Int, seed: UInt64, nowMs: Int) {
        precondition(electionTimeoutMs >= 8)
        self.ownID = own
        self.hardState = hardState
        self.electionTimeoutMs = electionTimeoutMs
        random = SplitMix64(seed: seed)
        electionDeadlineMs = nowMs
        resetElectionTimer(nowMs)
    }

    package var epoch: Epoch { hardState.epoch }

    package var isLeader: Bool {
        if case .leader = stage { true } else { false }
    }

    /// The nodes that voted for this candidate in its current epoch. They no longer accept anything from an earlier
    /// leader.
    package var grantedVotes: Set<NodeID> {
        if case .candidate(let round) = stage { round.votes } else { [] }
    }

    /// The current leader, which may be this node.
    package var leader: NodeID? {
        switch stage {
        case .follower(let leader): leader
        case .preCandidate, .candidate: nil
        case .leader: ownID
        }
    }

    /// Call this at `electionDeadlineMs`, and at the heartbeat interval while this node is the leader.
    package mutating func checkTimeouts(nowMs: Int, standing: VoterState) -> [Action] {
        if case .leader(var contact) = stage {
            // Failover Rule 5: a leader steps down when no majority has responded for an election timeout.
            let lost = contact.isQuorumLost(standing.memberSet, timeoutMs: electionTimeoutMs, nowMs: nowMs)
            stage = .leader(contact)
            return lost ? stopLeading(.quorumLost, nowMs: nowMs) : []
        }
        let alone = standing.memberSet.voters == [ownID]
        guard nowMs >= electionDeadlineMs || alone else { return [] }
        guard mayCampaign(standing, nowMs: nowMs) else {
            resetElectionTimer(nowMs)
            return forgetLeader()
        }
        if standing.campaignsLast || standing.onlyRelaysLog, !hasDeferredCampaign, !alone {
            // Every node detects a silent leader within 1.2 timeouts. Waiting one extra timeout lets all other nodes
            // campaign first.
            hasDeferredCampaign = true
            electionDeadlineMs = nowMs + electionTimeoutMs
            return forgetLeader()
        }
        return campaign(alone ? .vote : .preVote, nowMs: nowMs, standing: standing)
    }

    /// Call this for any data from a leader. A leader of an earlier epoch is ignored; the caller should send it the
    /// current epoch.
    package mutating func recordLeaderContact(_ id: NodeID, epoch: Epoch, nowMs: Int) -> [Action] {
        guard epoch >= self.epoch else { return [] }
        var actions = epoch > self.epoch ? adoptEpoch(epoch, nowMs: nowMs) : []
        if case .leader = stage { return id == ownID ? [] : stopLeading(.otherLeader(id), nowMs: nowMs) }
        if leader != id { actions.append(.follow(leader: id, epoch)) }
        stage = .follower(leader: id)
        lastLeaderContactMs = nowMs
        hasDeferredCampaign = false
        campaignCount = 0
        transferBeganMs = nil
        outbidBeganMs = nil
        if !candidatesBehind.isEmpty { candidatesBehind = [:] }
        resetElectionTimer(nowMs)
        return actions
    }

    /// The link to the leader broke, or the leader announced that it is stopping. Schedules an election after a short
    /// random delay.
    package mutating func leaderDisconnected(_ id: NodeID, nowMs: Int) -> [Action] {
        guard stage == .follower(leader: id) else { return [] }
        lastLeaderContactMs = nil
        electionDeadlineMs = nowMs + random.number(in: 0..<electionTimeoutMs / 8)
        return forgetLeader()
    }

    /// A follower acknowledged, in this epoch, the heartbeat that was sent to it at `sentMs`.
    package mutating func recordHeartbeatAck(from follower: NodeID, sentMs: Int) {
        guard case .leader(var contact) = stage else { return }
        contact.recordHeartbeatAck(by: follower, sentMs: sentMs)
        stage = .leader(contact)
    }

    /// A follower's link has closed, after which that follower waits out no election timeout.
    package mutating func followerDisconnected(_ follower: NodeID) {
        guard case .leader(var contact) = stage else { return }
        contact.linkEnded(to: follower)
        stage = .leader(contact)
    }

    /// Returns the time until which no other node can be elected, so that this one may answer reads without asking. A
    /// voter ignores candidates for an election timeout after a heartbeat. A third of that is left for clocks that run
    /// at other speeds.
    ///
    /// - Parameter othersMayElect: false if only an operator can begin an election.
    package func leaseEndMs(_ memberSet: MemberSet, othersMayElect: Bool, nowMs: Int) -> Int {
        guard case .leader(let contact) = stage else { return .min }
        // The target of a transfer gets its votes at once, however late the offer reaches it.
        guard !isTransferUnfinished(nowMs: nowMs) else { return .min }
        guard othersMayElect else { return .max }
        guard let heardMs = contact.lastLinkedMajorityContactMs(memberSet) else { return .min }
        return heardMs == .max ? .max : heardMs + electionTimeoutMs * 2 / 3
    }

    /// Adopts the epoch of a received message if it is later than the current one.
    package mutating func observeEpoch(_ epoch: Epoch, nowMs: Int) -> [Action] {
        epoch > self.epoch ? adoptEpoch(epoch, nowMs: nowMs) : []
    }

    /// Steps down voluntarily, and lets the other nodes campaign first in the next election.
    package mutating func resign(_ why: StepDownReason, nowMs: Int) -> [Action] {
        guard isLeader else { return [] }
        let actions = stopLeading(why, nowMs: nowMs)
        electionDeadlineMs += electionTimeoutMs
        return actions
    }

    /// This node remains the leader unless and until `target` is elected.
    package mutating func transferLeadership(to target: NodeID, nowMs: Int) -> [Action] {
        guard isLeader, target != ownID else { return [] }
        if logRecipients.isEmpty { transferBeganMs = nowMs }
        return [.send(.timeoutNow(epoch), to: target)]
    }

    /// Whether a recent leadership transfer to or from this node has not produced a leader yet. The node should then
    /// campaign even without automatic failover, because a late vote or a longer log would otherwise leave the cluster
    /// without a leader.
    package func isTransferUnfinished(nowMs: Int) -> Bool {
        transferBeganMs.map { nowMs - $0 < Self.transferMsMax } ?? false
    }

    /// Steps down in order to be elected after `other`, an epoch of the side that has lost a split.
    package mutating func outbid(_ other: Epoch, nowMs: Int) -> [Action] {
        guard isLeader, other >= epoch else { return [] }
        let actions: [Action] =
            other > epoch ? adoptEpoch(other, nowMs: nowMs) : stopLeading(.newerEpoch(other), nowMs: nowMs)
        outbidBeganMs = nowMs
        electionDeadlineMs = nowMs
        return actions
    }

    /// Whether this node should campaign even without automatic failover, because it stepped down only to `outbid`
    /// another epoch.
    package func isOutbidding(nowMs: Int) -> Bool { outbidBeganMs.map { nowMs - $0 < Self.transferMsMax } ?? false }

    /// Whether this node leads, and a majority has answered it within the last election timeout.
    package func hasMajorityContact(_ memberSet: MemberSet, nowMs: Int) -> Bool {
        guard case .leader(let contact) = stage, let heardMs = contact.lastMajorityContactMs(memberSet) else {
            return false
        }
        return heardMs >= nowMs - electionTimeoutMs
    }

    /// Makes this node leader of its epoch without an election: for the first master, or one that resumes in a cluster
    /// without elections.
    package mutating func leadUnelected(nowMs: Int) {
        stage = .leader(LeaderContact(own: ownID, sinceMs: nowMs, voters: [ownID]))
    }

    /// Campaigns immediately at an operator's request, even if there is a leader.
    package mutating func campaignNow(nowMs: Int, standing: VoterState) -> [Action] {
        isLeader ? [] : campaign(.handOver, nowMs: nowMs, standing: standing)
    }

    /// Makes this node leader of a new epoch without votes, at an operator's request. Entries that only other nodes
    /// have are lost.
    package mutating func leadByForce(nowMs: Int) -> [Action] {
        hardState = HardState(epoch: epoch.next, votedFor: ownID)
        logRecipients = []
        return [.persist(hardState)] + becomeLeader(nowMs: nowMs)
    }

    /// The leader asked this node to campaign immediately.
    package mutating func receiveTimeoutNow(_ epoch: Epoch, from: NodeID, nowMs: Int, standing: VoterState) -> [Action]
    {
        guard epoch == self.epoch, leader == from, from != ownID, standing.mayCampaign(ownID) else { return [] }
        transferBeganMs = nowMs
        return campaign(.handOver, nowMs: nowMs, standing: standing)
    }
}

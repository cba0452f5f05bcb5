package import ClusterModel

extension Election {
    /// Handles a request for this node's vote.
    package mutating func received(_ request: VoteRequest, from candidate: NodeID, nowMs: Int, standing: VoterState)
        -> [Action]
    {
        var actions: [Action] = []
        let isHeard = request.kind == .handOver || !hasActiveLeader(nowMs)
        // Ignore the epoch of a candidate with an older member set, so that a removed node cannot disrupt the cluster.
        let isKnown = standing.memberSet.isKnown && request.memberSetStamp >= standing.memberSet.stamp
        if request.kind != .preVote, isHeard, isKnown, request.epoch > epoch {
            actions = adoptEpoch(request.epoch, nowMs: nowMs)
        }
        // Failover Rule 1: the candidate's log must be at least as up to date. Rule 7: a witness has no log and uses
        // its in-sync set.
        let isUpToDate = standing.inSyncCandidates?.contains(candidate) ?? (request.logEnd >= standing.logEndMinForVote)
        let isEligible = isHeard && isKnown && isVoter(candidate, request, standing)
        let isFit = isEligible && isUpToDate
        if isEligible, !isUpToDate, request.kind == .preVote { candidatesBehind[candidate] = nowMs }
        let isGranted =
            isFit && (request.kind == .preVote ? request.epoch > epoch : canVote(for: candidate, in: request.epoch))
        if isGranted, request.kind != .preVote { actions += grantVote(candidate, nowMs: nowMs) }
        let reply = VoteReply(
            isPreVote: request.kind == .preVote,
            asked: request.epoch,
            epoch: epoch,
            isGranted: isGranted
        )
        actions.append(.send(.voteReply(reply), to: candidate))
        if request.memberSetStamp < standing.memberSet.stamp {
            actions.append(.send(.memberSet(standing.memberSet), to: candidate))
        }
        return actions
    }

    /// Handles a voter's response.
    package mutating func received(_ reply: VoteReply, from voter: NodeID, nowMs: Int, standing: VoterState) -> [Action]
    {
        // Send the member set after a refusal: the refusing node may have the newer log, but not know that it is a
        // voter and may campaign.
        let configurationUpdate = reply.isGranted ? [] : [Action.send(.memberSet(standing.memberSet), to: voter)]
        guard reply.epoch <= epoch else { return adoptEpoch(reply.epoch, nowMs: nowMs) + configurationUpdate }
        guard reply.isGranted else { return configurationUpdate }
        switch stage {
        case .preCandidate(var round) where reply.isPreVote && reply.requestedEpoch == epoch.next:
            round.votes.insert(voter)
            stage = .preCandidate(round)
            // This node's state may have changed since it sent the pre-vote, so check its eligibility again.
            return round.isWon && mayCampaign(standing, nowMs: nowMs)
                ? campaign(.vote, nowMs: nowMs, standing: standing) : []
        case .candidate(var round) where !reply.isPreVote && reply.requestedEpoch == epoch:
            round.votes.insert(voter)
            stage = .candidate(round)
            // The votes are valid only for the member set under which they were requested.
            return round.isWon && round.memberSet == standing.memberSet ? becomeLeader(nowMs: nowMs) : []
        case .preCandidate, .candidate, .follower, .leader: return []
        }
    }

    /// Repeats a request of a leadership transfer or a promotion while its round lasts, because that round is long and
    /// has no rival.
    ///
    /// The former leader may learn of the new epoch before the request arrives. It then cannot vote until it knows the
    /// end of its log.
    package func receivedNoReply(to request: VoteRequest, from voter: NodeID, nowMs: Int) -> [Action] {
        guard case .candidate = stage, request.kind == .handOver, request.epoch == epoch, nowMs < electionDeadlineMs
        else { return [] }
        return [.send(.voteRequest(request), to: voter)]
    }

    func mayCampaign(_ standing: VoterState, nowMs: Int) -> Bool {
        standing.mayCampaign(ownID) && !(standing.onlyRelaysLog && waitingCandidates(nowMs).isEmpty)
    }

    /// A candidate repeats its pre-vote at least once per election timeout, so one that has been silent for three has
    /// gone.
    private func waitingCandidates(_ nowMs: Int) -> [NodeID] {
        candidatesBehind.filter { nowMs - $0.value < 3 * electionTimeoutMs }.keys.sorted()
    }

    /// Leader stickiness: a node that believes a leader is active does not help candidates to depose it. (Raft
    /// dissertation, 4.2.3)
    private func hasActiveLeader(_ nowMs: Int) -> Bool {
        isLeader || lastLeaderContactMs.map { nowMs - $0 < electionTimeoutMs } ?? false
    }

    /// The candidate must be a voter in this node's member set, unless the candidate has a newer member set.
    private func isVoter(_ candidate: NodeID, _ request: VoteRequest, _ standing: VoterState) -> Bool {
        request.memberSetStamp > standing.memberSet.stamp || standing.memberSet.member(candidate)?.kind == .voter
    }

    /// Failover Rule 1: one vote per epoch.
    private func canVote(for candidate: NodeID, in asked: Epoch) -> Bool {
        asked == epoch && (hardState.votedFor == nil || hardState.votedFor == candidate)
    }

    private mutating func grantVote(_ candidate: NodeID, nowMs: Int) -> [Action] {
        resetElectionTimer(nowMs)
        guard hardState.votedFor != candidate else { return [] }
        hardState.votedFor = candidate
        stage = .follower(leader: nil)
        // Failover Rule 1: the vote is persisted before it is sent.
        return [.persist(hardState)]
    }

    mutating func campaign(_ kind: VoteRequest.Kind, nowMs: Int, standing: VoterState) -> [Action] {
        var actions = forgetLeader()
        lastLeaderContactMs = nil
        // The first retries are quick, because a voter may notice a silent leader a moment later. They slow down for
        // voters with slow disks.
        if kind == .preVote { campaignCount += 1 }
        let retryMs =
            switch kind {
            case .preVote:
                Backoff(initialMs: electionTimeoutMs / 8, maxMs: electionTimeoutMs / 8 * 4).delayMs(
                    afterFailures: campaignCount
                )
            case .vote: electionTimeoutMs / (campaignCount == 1 ? 8 : 2)
            // No other node campaigns, and the former leader must step down before it can answer.
            case .handOver: electionTimeoutMs
            }
        electionDeadlineMs = nowMs + random.number(in: retryMs..<2 * retryMs)
        let round = VotingRound(memberSet: standing.memberSet, votes: [ownID])
        if kind == .preVote {
            stage = .preCandidate(round)
        } else {
            hardState = HardState(epoch: epoch.next, votedFor: ownID)
            logRecipients = standing.onlyRelaysLog ? waitingCandidates(nowMs) : []
            stage = .candidate(round)
            actions.append(.persist(hardState))
            if round.isWon { return actions + becomeLeader(nowMs: nowMs) }
        }
        let request = VoteRequest(
            kind: kind,
            epoch: kind == .preVote ? epoch.next : epoch,
            logEnd: standing.logEnd,
            stamp: standing.memberSet.stamp
        )
        return actions + standing.memberSet.voters.filter { $0 != ownID }.map { .send(.voteRequest(request), to: $0) }
    }

    mutating func becomeLeader(nowMs: Int) -> [Action] {
        stage = .leader(LeaderContact(own: ownID, sinceMs: nowMs))
        hasDeferredCampaign = false
        campaignCount = 0
        transferBeganMs = nil
        outbidBeganMs = nil
        candidatesBehind = [:]
        return [.lead(epoch)]
    }

    /// Moves to a later epoch as a follower.
    mutating func adoptEpoch(_ later: Epoch, nowMs: Int) -> [Action] {
        var actions = isLeader ? stopLeading(.newerEpoch(later), nowMs: nowMs) : []
        hardState = HardState(epoch: later)
        stage = .follower(leader: nil)
        lastLeaderContactMs = nil
        resetElectionTimer(nowMs)
        actions += [.persist(hardState), .follow(leader: nil, later)]
        return actions
    }

    mutating func stopLeading(_ why: StepDownReason, nowMs: Int) -> [Action] {
        stage = .follower(leader: nil)
        lastLeaderContactMs = nil
        resetElectionTimer(nowMs)
        return [.stopLeading(epoch, why)]
    }

    mutating func forgetLeader() -> [Action] {
        let had = leader
        stage = .follower(leader: nil)
        return had == nil ? [] : [.follow(leader: nil, epoch)]
    }

    /// The timeout is randomized so that nodes do not all campaign at once.
    mutating func resetElectionTimer(_ nowMs: Int) {
        electionDeadlineMs = nowMs + random.number(in: electionTimeoutMs..<electionTimeoutMs + electionTimeoutMs / 5)
    }
}

extension Epoch {
    package var next: Epoch { Epoch(rawValue: rawValue + 1) }
}

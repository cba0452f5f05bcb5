import ClusterModel
import Consensus

/// A follower's end of the link to its leader, and what it makes of what comes over it.
struct Following {
    /// Where the leader is, or was last.
    var master: Int?
    /// The link that stands, or is made.
    var link: Int?
    /// Who is at the other end, once it let this node in, and which epoch it leads.
    var leader: (id: NodeID, epoch: Epoch)?
    /// This node's log is the start of the leader's.
    var isMatched = false
    /// The last heartbeat over the link that stands.
    var heartbeat: Heartbeat?
    var tail = LostTailRecovery()
    var splitTail: LostTailRecovery = LostTailRecovery()
    /// Goes on from one link to the next.
    var limit = ApplyLimit()
    var retryUs = Self.retryFirstUs
    /// The timer that counts is the last one.
    var dials = 0

    static let retryFirstUs = 20_000
    static let retryLastUs = 400_000
}

extension SimulatedNode {
    // MARK: Dialling

    func dial() {
        guard isUp, leading == nil, !isAsking, following.link == nil, let master = following.master, master != place
        else { return }
        following.dials += 1
        guard let link = cluster.dial(from: place, to: master) else { return retryLater() }
        following.link = link
        let applicant = JoinRequest(
            uuid: folder.uuid,
            wanted: folder.id,
            address: address.description,
            isWitness: folder.isWitness
        )
        cluster.send(.join(applicant), on: link, toLeader: true)
    }

    private func retryLater() {
        following.dials += 1
        put(.dial(following.dials), inUs: following.retryUs)
        following.retryUs = min(following.retryUs * 2, Following.retryLastUs)
    }

    /// Nobody leads, as far as it knows: maybe since the members go by different lists.
    func search() {
        guard isUp, !isPaused, leading == nil, following.leader == nil else { return }
        for member in memberSet.members where member.id != id { send(.members(folder.list), to: member.id) }
    }

    /// That one leads.
    func follow(_ leader: NodeID) {
        guard let place = memberSet.member(leader).flatMap(cluster.node)?.place else { return }
        let isAtIt = following.leader.map { $0.id == leader } ?? (following.master == place)
        following.master = place
        if following.link != nil {
            if isAtIt { return }
            hangUp()
        }
        following.retryUs = Following.retryFirstUs
        dial()
    }

    /// What still comes over a link of an earlier epoch is not taken any more.
    func epochBegan(_ epoch: Epoch) {
        guard let leader = following.leader, leader.epoch < epoch else { return }
        hangUp()
        retryLater()
    }

    func hangUp() {
        if let link = following.link { cluster.breakLink(link, noticeUs: 20_000) }
        (following.link, following.leader, following.isMatched, following.heartbeat) = (nil, nil, false, nil)
        following.tail.linkEnded()
        following.splitTail.linkEnded()
        following.limit.linkEnded(written: log.end)
    }

    func followerLost(_ link: Int) {
        guard following.link == link else { return }
        let gone = following.leader
        hangUp()
        retryLater()
        if let gone { perform(election.leaderDisconnected(gone.id, nowMs: nowMs)) }
    }

    // MARK: Messages

    func followerReceived(_ message: StreamMessage, on link: Int) {
        guard following.link == link, leading == nil else { return }
        if let leader = following.leader {
            splitting.lastLeader = (leader.id, nowMs)
            perform(election.recordLeaderContact(leader.id, epoch: leader.epoch, nowMs: nowMs))
        }
        switch message {
        case .welcome(let id, let leader, let epoch): joined(id, leader, epoch, on: link)
        case .refused(let master):
            hangUp()
            retryLater()
            guard let master, master != following.master, master != place else { return }
            following.master = master
            dial()
        case .removed:
            if !wasRefused { tell("was removed") }
            wasRefused = true
            hangUp()
            // It asks on: the list that it was taken out of may fall with its leader.
            following.retryUs = Following.retryLastUs
            retryLater()
        case .resume(let position): resume(after: position)
        case .entries(let entries): append(entries)
        case .committed(let commitment): committed(commitment)
        case .heartbeat(let heartbeat):
            following.heartbeat = heartbeat
            if following.isMatched { committed(heartbeat.commitment) }
            lookAtTail()
            lookAtSplit()
            tellLeader()
        case .members(let list):
            offered(list, isFromMaster: true)
            tellLeader()
        case .join, .history, .ack: break
        }
    }

    private func joined(_ id: NodeID, _ leader: NodeID, _ epoch: Epoch, on link: Int) {
        guard epoch >= election.epoch, !side.excludes(leader) else {
            hangUp()
            return retryLater()
        }
        if folder.id != id {
            guard store({ $0.id = id }) else { return }
            tell("joined the cluster")
            cluster.checkIDs(self)
            election = Election(
                own: id,
                hardState: election.hardState,
                electionTimeoutMs: SimulatedCluster.electionTimeoutMs,
                seed: cluster.random.next(),
                nowMs: nowMs
            )
        }
        perform(
            election.recordLeaderContact(leader, epoch: epoch, nowMs: nowMs),
            then: .admitted(leader, epoch, link: link)
        )
    }

    /// The epoch is on disk: what is acknowledged from here on no earlier master can cut.
    func admitted(_ leader: NodeID, _ epoch: Epoch, _ link: Int) {
        guard following.link == link else { return }
        wasRefused = false
        guard cluster.links[link].isOpen, election.epoch == epoch else {
            hangUp()
            return retryLater()
        }
        following.leader = (leader, epoch)
        following.retryUs = Following.retryFirstUs
        cluster.send(.history(log.history(from: folder.hasYielded ? 0 : applied)), on: link, toLeader: true)
    }

    private func resume(after position: Position?) {
        guard let position else { return cluster.checker.report("\(name) has nothing in common with its leader") }
        if folder.hasYielded, let count = log.count(upTo: position) { rebuild(at: count) }
        switch LogMatch(common: position, logEnd: log.end, applied: log.position(applied)) {
        case .same: break
        case .cut(let common):
            guard let count = log.count(upTo: common) else {
                return cluster.checker.report("\(name) is to cut at \(common), which it lacks")
            }
            tell("cuts its journal from \(log.end) to \(common)")
            // A log that was short already may have lost a part of what is cut.
            if !isShort { folder.acknowledged = common }
            log.cut(to: count)
        case .diverged(let common, let applied):
            return cluster.checker.report("\(name) diverged: \(common) in common, \(applied) applied")
        }
        following.isMatched = true
        tellLeader()
        applyMore()
    }

    private func append(_ entries: [Entry]) {
        guard following.isMatched else { return }
        for entry in entries { log.append(entry) }
        if cluster.breaks(.ackBeforeFsync), let link = following.link {
            cluster.send(.ack(ack(log.end)), on: link, toLeader: true)
        }
        syncLog()
        applyMore()
    }

    private func committed(_ commitment: CommitLimit) {
        guard following.isMatched else { return }
        _ = following.limit.raiseCommitLimit(commitment, applied: log.position(applied))
        applyMore()
    }

    private func ack(_ received: Position) -> Ack {
        Ack(received: received, heartbeat: following.heartbeat?.number ?? 0, members: memberSet.stamp)
    }

    /// An acknowledgement is a promise that survives a crash: what is durable.
    func tellLeader() {
        guard let link = following.link, following.isMatched else { return }
        cluster.send(.ack(ack(log.position(log.durable))), on: link, toLeader: true)
    }

    /// A log that lost its end may be whole again without that.
    func lookAtTail() {
        guard isShort, following.isMatched, let leader = following.leader, let heartbeat = following.heartbeat else {
            return
        }
        let durable = log.position(log.durable)
        guard following.tail.hasRecovered(leaderEnd: heartbeat.position, epoch: leader.epoch, durable: durable) else {
            return
        }
        tell("need not have what it lost behind \(durable)")
        folder.acknowledged = durable
    }
}

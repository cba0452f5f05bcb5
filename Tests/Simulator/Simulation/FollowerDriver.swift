import ClusterModel
import Consensus
import Replication
import SlaveMachine

/// A follower's end of the link to its leader, and what it makes of what comes over it.
struct Following {
    /// Where the leader is, or was last.
    var master: Int?
    /// The link that stands, or is made.
    var link: Int?
    var receiver: ReceiverMachine?
    /// Who is at the other end, once it let this node in, and which epoch it leads.
    var leader: (id: NodeID, epoch: Epoch)?
    /// The last heartbeat over the link that stands.
    var heartbeat: Frame.Heartbeat?
    /// The nodes of the last heartbeat over any link.
    var nodes: [NodeStatus] = []
    /// The reason why this link cannot continue the node's log, if it cannot.
    var gone: String?
    /// During a snapshot, links carry only heartbeats.
    var isSuspended: Bool = false
    var tail = LostTailRecovery()
    var splitTail: LostTailRecovery = LostTailRecovery()
    var retryUs = Self.retryFirstUs
    /// The timer that counts is the last one.
    var dials = 0

    static let retryFirstUs = 20_000
    static let retryLastUs = 400_000

    /// Whether this node's log is the start of the leader's, and is being continued.
    var isMatched: Bool { receiver?.isReceiving == true && gone == nil }
}

extension SimulatedNode {
    // MARK: Dialling

    func dial() {
        guard isUp, leading == nil, !isAsking, following.link == nil, let master = following.master, master != place
        else { return }
        following.dials += 1
        guard let link = cluster.dial(from: place, to: master) else { return retryLater() }
        following.link = link
        let hello: Frame.Hello = Frame.Hello(
            cluster: Wire.identity.clusterName,
            uuid: folder.uuid,
            id: folder.id?.rawValue ?? 0,
            address: address.description,
            nonce: Frame.Hello.nonce(Wire.nonce),
            proof: [],
            isWitness: folder.isWitness
        )
        following.receiver = ReceiverMachine(
            Wire.identity,
            hello: hello,
            checksum: Wire.checksum,
            timeoutMs: Wire.timeoutMs,
            nowMs: nowMs,
            profile: profile
        )
    }

    private var profile: NodeProfile {
        var profile: NodeProfile = NodeProfile()
        profile.rebuildRequest = snapshot.machine.rebuildRequest
        return profile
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
        following.link = nil
        following.receiver = nil
        following.leader = nil
        following.heartbeat = nil
        following.gone = nil
        following.tail.linkEnded()
        following.splitTail.linkEnded()
        database.linkEnded()
    }

    func followerLost(_ link: Int) {
        guard following.link == link else { return }
        let gone = following.leader
        hangUp()
        retryLater()
        if let gone { perform(election.leaderDisconnected(gone.id, nowMs: nowMs)) }
    }

    func suspendLink(_ isSuspended: Bool) {
        guard following.isSuspended != isSuspended else { return }
        following.isSuspended = isSuspended
        hangUp()
        following.retryUs = Following.retryFirstUs
        dial()
    }

    /// The leader's stream does not continue the end of a journal that is reset.
    func journalWillBeReset() { if let link = following.link { followerLost(link) } }

    // MARK: Frames

    func followerReceived(_ frame: Frame, on link: Int) {
        guard following.link == link, leading == nil else { return }
        if let leader = following.leader {
            splitting.lastLeader = (leader.id, nowMs)
            perform(election.recordLeaderContact(leader.id, epoch: leader.epoch, nowMs: nowMs))
        }
        // A node whose log has diverged reads no further.
        guard following.receiver?.isTruncatingJournal == false else { return }
        receive { $0.received(frame, nowMs: $1) }
    }

    /// Gives the receiver an event, and performs its actions for as long as the link stays the same.
    private func receive(_ event: (inout ReceiverMachine, _ nowMs: Int) -> [ReceiverMachine.Action]) {
        guard let link = following.link, var receiver = following.receiver.take() else { return }
        let actions: [ReceiverMachine.Action] = event(&receiver, nowMs)
        following.receiver = receiver
        for action in actions where following.link == link { perform(action, on: link) }
    }

    private func perform(_ action: ReceiverMachine.Action, on link: Int) {
        switch action {
        case .send(let frame): cluster.send(frame, on: link, toLeader: true)
        case .joined(let id, let leader, let epoch): joined(id, leader, epoch, on: link)
        case .resumeAt(let position): resume(after: position)
        case .storeMemberList(let text):
            if let list = cluster.wire.list(in: text) { offered(list, isFromMaster: true) }
            tellLeader()
        case .append(let bytes, _, _): append(cluster.wire.entries(in: bytes))
        case .heartbeatReceived(let heartbeat): received(heartbeat)
        case .committed(let limit): if !folder.isWitness { database.raiseCommitLimit(to: limit) }
        case .binlogMissing(let reason): needsSnapshot(reason)
        case .close(let refusal): refused(refusal)
        case .format, .dropOpenGroup, .readAnswer: break
        }
    }

    private func refused(_ refusal: LinkRefusal) {
        if refusal.isProtocolError { cluster.checker.report("a link of \(name) ends: \(refusal.explanation)") }
        hangUp()
        if refusal.reason == .removed {
            if !wasRefused { tell("was removed") }
            wasRefused = true
            // It asks on: the list that it was taken out of may fall with its leader.
            following.retryUs = Following.retryLastUs
        }
        retryLater()
        guard let master = cluster.node(at: refusal.masterAddress)?.place, master != following.master, master != place
        else { return }
        following.master = master
        dial()
    }

    private func received(_ heartbeat: Frame.Heartbeat) {
        following.heartbeat = heartbeat
        following.nodes = heartbeat.nodes
        lookAtTail()
        lookAtSplit()
        tellLeader()
        fetchConfigurationIfNeeded()
        guard !folder.isWitness else { return }
        if cluster.chance(cluster.weather.purgePercent) { database.purgeJournal() }
        considerSnapshot()
        snapshot.tick()
        receive { [profile] receiver, _ in receiver.profileChanged(to: profile) }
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
        guard !following.isSuspended else {
            following.receiver?.useForHeartbeatsOnly()
            return tellLeader()
        }
        let ends: [GTID] = log.history(from: log.purgedCount).gtidState
        receive { receiver, _ in receiver.resume(ends) }
    }

    private func resume(after position: Position) {
        // After a split, the database may still be applying entries that only the other side has committed.
        let committed: Position =
            folder.hasYielded
            ? database.machine.applyLimit.lastApplicablePosition(written: log.end, durable: log.position(log.durable))
            : .start
        switch LogMatch(common: position, logEnd: log.end, applied: max(database.position, committed)) {
        case .same: break
        case .cut(let common):
            guard let count = log.count(upTo: common) else {
                return cluster.checker.report("\(name) is to cut at \(common), which it lacks")
            }
            tell("cuts its journal from \(log.end) to \(common)")
            // A log that was short already may have lost a part of what is cut.
            if !isShort { folder.acknowledged = common }
            database.journalWillBeCut(after: common)
            log.cut(to: count)
        case .diverged(let common, let applied):
            let reason: String = "\(name) diverged: \(common) in common, \(applied) applied"
            guard folder.hasYielded else { return cluster.checker.report(reason) }
            snapshot.databaseDiverged(reason)
            return needsSnapshot(reason)
        }
        following.receiver?.logsMatched()
        if !folder.isWitness { database.startIfAllowed() }
        tellLeader()
    }

    private func append(_ entries: [Entry]) {
        for entry in entries { log.append(entry) }
        if cluster.breaks(.ackBeforeFsync) { acknowledge(log.end) }
        syncLog()
        database.applyMore()
    }

    /// An acknowledgement is a promise that survives a crash: what is durable.
    func tellLeader() { acknowledge(log.position(log.durable)) }

    private func acknowledge(_ received: Position) {
        let isReplicating: Bool = following.isMatched && database.machine.isReconciled && !snapshot.machine.isInProgress
        let ack: Frame.Ack = Frame.Ack(
            received: received,
            applied: database.position,
            state: isReplicating ? .streaming : .takingSnapshot,
            heartbeat: following.heartbeat?.number ?? 0,
            members: "\(memberSet.stamp)"
        )
        receive { receiver, _ in receiver.reportProgress(ack) }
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

    // MARK: Snapshots

    private func needsSnapshot(_ reason: String) {
        tell("needs a snapshot: \(reason)")
        following.gone = reason
        // This former master cannot learn whether its last writes have survived.
        if database.machine.isUnstarted { snapshot.databaseDiverged(reason) }
        considerSnapshot()
    }

    func databaseDiverged(_ reason: String) {
        tell("has diverged: \(reason)")
        guard leading == nil else { return perform(election.resign(.databaseFailed, nowMs: nowMs)) }
        snapshot.databaseDiverged(reason)
        considerSnapshot()
    }

    func applyingStarted() {
        if leading != nil { leaderApplied() } else if !snapshot.machine.isInProgress { suspendLink(false) }
        database.applyMore()
    }

    private func considerSnapshot() {
        if snapshot.machine.hasDiverged, following.leader != nil {
            // An elected node donates only once a majority has its log, and may need this node for that.
            let mayBeNeeded: Bool =
                following.gone == nil && (following.heartbeat == nil || following.nodes.contains(where: \.isInTakeover))
            return mayBeNeeded ? () : snapshot.beginForcedSnapshot()
        }
        guard database.machine.isReconciled, let heartbeat = following.heartbeat else { return }
        snapshot.beginIfNeeded(masterAt: heartbeat.position, gone: following.gone)
    }
}

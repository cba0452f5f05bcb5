import ClusterModel
import Consensus
import Replication

/// What a leader tells its followers with each heartbeat, and what it hears from them.
extension SimulatedNode {
    func heartbeat() {
        guard leading != nil else { return }
        // A leader that nobody would follow in office stays: reads and writes have their own conditions.
        if elects, let standing { perform(election.checkTimeouts(nowMs: nowMs, standing: standing)) }
        continueRelay()
        guard let leading, isUp, !isDying else { return }
        let linked = Set(leading.peers.values.map(\.member.id))
        for member in memberSet.members where member.id != id && !linked.contains(member.id) {
            send(.leads(leading.epoch), to: member.id)
        }
        sendHeartbeats()
        reviewLinks()
        // The master keeps only so much binlog, whatever its slaves still need.
        if isServing, cluster.chance(cluster.weather.purgePercent / 2) { log.purge(upTo: database.flushed) }
        ship()
        reviewInSync()
        reviewSplit()
        reviewSites()
        reviewPromotions()
        if cluster.chance(cluster.breaks(.reconfigureAtOnce) ? 20 : cluster.weather.churnPercent) {
            cluster.changeMembers()
        }
        put(.heartbeat, inUs: SimulatedCluster.heartbeatMs * 1000)
    }

    private var advertisedPosition: Position {
        guard let takeover = leading?.takeover, takeover.phase != .serving else { return database.position }
        return Position(takeover.epochMarker)
    }

    /// The leader and its followers, among which a slave chooses its donor.
    private var nodeStatuses: [NodeStatus] {
        let own: NodeStatus = NodeStatus(
            id: id,
            role: .master,
            address: address.description,
            state: isServing ? .serving : .takingOver,
            received: log.end,
            applied: database.position,
            lagMs: nil,
            lastSeenMs: nil
        )
        return [own]
            + peers.filter { $0.member.kind != .witness }.map { peer in
                NodeStatus(
                    id: peer.member.id,
                    role: .slave,
                    address: peer.member.address.description,
                    state: peer.ack.state,
                    received: peer.ack.received,
                    applied: peer.ack.applied,
                    lagMs: nil,
                    lastSeenMs: nil
                )
            }
    }

    var peers: [Leading.Peer] { leading?.peers.values.sorted { $0.link < $1.link } ?? [] }

    func sendHeartbeats() {
        guard var leading else { return }
        leading.reads.heartbeatBegan()
        let number = leading.reads.lastHeartbeatNumber
        leading.sentMs[number] = nowMs
        leading.sentMs[number &- 256] = nil
        self.leading = leading
        let heartbeat = Frame.Heartbeat(
            position: advertisedPosition,
            committed: commitment,
            number: number,
            clockMs: 0,
            nodes: nodeStatuses
        )
        for peer in peers { cluster.send(.heartbeat(heartbeat), on: peer.link, toLeader: false) }
        answerReads()
    }

    /// Ends the silent links, and tells the others whose turn it is to rebuild.
    private func reviewLinks() {
        var requests: [NodeID: RebuildTurns.Request] = [:]
        for peer in peers { requests[peer.member.id] = cluster.links[peer.link].sender?.slaveProfile?.rebuildRequest }
        // A slave keeps its turn while it reconnects, which takes long here compared with the rest of its snapshot.
        let turnsMs: Int = nowMs * SimulatedSnapshot.speed / 5
        guard let turn = leading?.rebuildTurns.assign(requests, nowMs: turnsMs) else { return }
        leading?.profile.rebuildTurn = turn
        if cluster.options.changesConfiguration { leading?.profile.configurationFingerprint = configurationFingerprint }
        guard let profile = leading?.profile else { return }
        for peer in peers { send(on: peer.link) { $0.checkTimeout(nowMs: $1) + $0.profileChanged(to: profile) } }
    }

    func leaderLost(_ link: Int) {
        guard let place = leading?.peers.first(where: { $0.value.link == link })?.key else { return }
        if let peer = leading?.peers.removeValue(forKey: place) { election.followerDisconnected(peer.member.id) }
    }

    func linkOpened(_ link: Int) {
        guard let leading, leading.isLogOpen else {
            return cluster.send(.refused(notMaster), on: link, toLeader: false)
        }
        cluster.links[link].sender = SenderMachine(
            Wire.identity,
            master: id,
            epoch: leading.epoch,
            nonce: Wire.nonce,
            timeoutMs: Wire.timeoutMs,
            nowMs: nowMs,
            profile: leading.profile
        )
        send(on: link) { sender, _ in sender.initialActions }
    }

    /// The refusal of a node that cannot admit another now. It may know who leads.
    var notMaster: LinkRefusal {
        let master: Member? = election.leader.flatMap { $0 == id ? nil : memberSet.member($0) }
        return LinkRefusal(.notMaster, "", master: master?.address.description ?? "")
    }

    /// Gives a link's sender an event, and performs its actions.
    func send(on link: Int, _ event: (inout SenderMachine, _ nowMs: Int) -> [SenderMachine.Action]) {
        guard var sender = cluster.links[link].sender.take() else { return }
        let actions: [SenderMachine.Action] = event(&sender, nowMs)
        cluster.links[link].sender = sender
        for action in actions {
            switch action {
            case .send(let frame): cluster.send(frame, on: link, toLeader: false)
            case .admit(let hello):
                join(
                    JoinRequest(
                        uuid: hello.uuid,
                        wanted: NodeID(rawValue: hello.id),
                        address: hello.address,
                        isWitness: hello.isWitness
                    ),
                    on: link
                )
            case .resume(let ends): resume(ends, on: link)
            case .progressed(let ack): progressed(ack, on: link)
            case .readIndex: break
            case .close(let refusal), .peerRefused(let refusal):
                if refusal.isProtocolError { cluster.checker.report("a link of \(name) ends: \(refusal.explanation)") }
                // The follower closes a link when it has read the refusal.
                if refusal.reason == .silent { cluster.breakLink(link, noticeUs: 20_000) }
            }
        }
    }

    private func resume(_ ends: [GTID], on link: Int) {
        let follower: SimulatedNode = cluster.nodes[cluster.links[link].follower]
        guard let leading, var peer = leading.peers[follower.place], peer.link == link else { return }
        if peer.member.kind == .witness {
            cluster.send(.resumeAt(.start), on: link, toLeader: false)
            self.leading?.mayWitnessLackRecord = !cluster.breaks(.witnessNotReminded)
        } else {
            // Real logs begin with common transactions, which these lack. So two whole logs have their start in common.
            let runs: [LogHistory.Run] = ends.map { LogHistory.Run(server: $0.serverID, last: $0.sequence) }
            let history: LogHistory? = LogHistory(runs, isComplete: follower.log.purgedCount == 0)
            guard let point = history.flatMap(log.history.ledByWriter(by: leading.server).resumePoint) else {
                return cluster.send(.gone("the logs have nothing in common"), on: link, toLeader: false)
            }
            guard let count = log.count(upTo: point) else {
                return cluster.checker.report("\(follower.name) has \(point), which its leader \(name) lacks")
            }
            cluster.send(.resumeAt(point), on: link, toLeader: false)
            self.leading?.quorum.replicationResumed(by: peer.member.id, at: point)
            peer.ack.received = point
            peer.sent = count
        }
        peer.isMatched = true
        self.leading?.peers[follower.place] = peer
        cluster.send(cluster.wire.frame(of: folder.list), on: link, toLeader: false)
        ship()
    }

    private func progressed(_ ack: Frame.Ack, on link: Int) {
        let place = cluster.links[link].follower
        guard let peer = leading?.peers[place], peer.link == link, folder.list.contains(peer.member) else { return }
        let id = peer.member.id
        leading?.peers[place]?.ack = ack
        leading?.peers[place]?.heardMs = nowMs
        if ack.lastHeartbeatNumber != peer.ack.lastHeartbeatNumber {
            if let sentMs = leading?.sentMs[ack.lastHeartbeatNumber] {
                election.recordHeartbeatAck(from: id, sentMs: sentMs)
            }
            answerReads()
        }
        if ack.memberListStamp != peer.ack.memberListStamp, let stamp = MemberSetStamp(text: ack.memberListStamp) {
            installed(by: id, stamp)
        }
        guard peer.member.kind != .witness, peer.isMatched else { return }
        if leading?.quorum.acked(by: id, to: ack.received) == true { watermarkMoved() }
        let committed = max(leading?.quorum.watermark ?? .start, advertisedPosition)
        let now = nowMs
        let verdict = leading?.peers[place]?.catchUpRounds.recordAck(
            received: ack.received,
            committed: committed,
            nowMs: now,
            limitMs: SimulatedCluster.electionTimeoutMs
        )
        promote(id, keepsUp: verdict == .caughtUp)
        successorAcknowledged(id)
        if let marker = leading?.takeover?.epochMarker, ack.received < Position(marker) { tenderMoment() }
    }
}

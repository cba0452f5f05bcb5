import ClusterModel
import Consensus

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
        leading?.takeover.map { $0.phase == .serving ? log.position(applied) : Position($0.epochMarker) }
            ?? log.position(applied)
    }

    func sendHeartbeats() {
        guard var leading else { return }
        leading.reads.heartbeatBegan()
        let number = leading.reads.lastHeartbeatNumber
        leading.sentMs[number] = nowMs
        leading.sentMs[number &- 256] = nil
        self.leading = leading
        let heartbeat = Heartbeat(number: number, position: advertisedPosition, commitment: commitment)
        for peer in leading.peers.values.sorted(by: { $0.link < $1.link }) {
            cluster.send(.heartbeat(heartbeat), on: peer.link, toLeader: false)
        }
        answerReads()
    }

    func leaderLost(_ link: Int) {
        guard let place = leading?.peers.first(where: { $0.value.link == link })?.key else { return }
        leading?.peers[place] = nil
    }

    func leaderReceived(_ message: StreamMessage, on link: Int) {
        switch message {
        case .join(let applicant): return join(applicant, on: link)
        case .history(let history): return resume(history, on: link)
        case .ack(let ack): return progressed(ack, on: link)
        case .welcome, .refused, .removed, .resume, .entries, .committed, .heartbeat, .members: return
        }
    }

    private func resume(_ history: LogHistory, on link: Int) {
        let place = cluster.links[link].follower
        guard let leading, var peer = leading.peers[place], peer.link == link else { return }
        if peer.member.kind == .witness {
            cluster.send(.resume(after: .start), on: link, toLeader: false)
        } else {
            let point = log.history.ledByWriter(by: leading.server).resumePoint(for: history)
            guard let point, let count = log.count(upTo: point) else {
                return cluster.checker.report(
                    "\(cluster.nodes[place].name) has \(history.end), which its leader \(name) lacks"
                )
            }
            cluster.send(.resume(after: point), on: link, toLeader: false)
            self.leading?.quorum.replicationResumed(by: peer.member.id, at: point)
            peer.ack.received = point
            peer.sent = count
        }
        peer.isMatched = true
        self.leading?.peers[place] = peer
        cluster.send(.members(folder.list), on: link, toLeader: false)
        ship()
    }

    private func progressed(_ ack: Ack, on link: Int) {
        let place = cluster.links[link].follower
        guard let peer = leading?.peers[place], peer.link == link, folder.list.contains(peer.member) else { return }
        let id = peer.member.id
        leading?.peers[place]?.ack = ack
        leading?.peers[place]?.heardMs = nowMs
        if ack.heartbeat != peer.ack.heartbeat {
            if let sentMs = leading?.sentMs[ack.heartbeat] { election.recordHeartbeatAck(from: id, sentMs: sentMs) }
            answerReads()
        }
        if ack.members != peer.ack.members { installed(by: id, ack.members) }
        guard peer.member.kind != .witness else { return }
        if leading?.quorum.acked(by: id, to: ack.received) == true { watermarkMoved() }
        let (committed, now) = (max(leading?.quorum.watermark ?? .start, advertisedPosition), nowMs)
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

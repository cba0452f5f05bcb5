import ClusterModel
import Consensus
import Replication
import SlaveMachine

extension SimulatedNode {
    // MARK: Beginning, ending

    /// It was elected.
    func lead(_ epoch: Epoch) {
        check { $0.leads(name, epoch, log: log) }
        cluster.outcome.elections += 1
        tell("leads epoch \(epoch) from \(log.end), applied \(database.applied)")
        hangUp()
        snapshot.stop()
        following.isSuspended = false
        database.setDuty(.takingOver(isIrreplaceable: false))
        guard let (takeover, actions) = Takeover.start(epoch, own: id, logEnd: log.end) else { return }
        let epochStart = cluster.breaks(.commitOldEpochByCount) ? 0 : takeover.epochMarker.sequence
        leading = Leading(
            epoch: epoch,
            server: takeover.epochMarker.serverID,
            takeover: takeover,
            tailCount: log.count + 1,
            isLogOpen: true,
            quorum: QuorumTracker(own: id, voters: [id], copies: 1, watermark: .start, epochStart: epochStart),
            answered: log.count + 1
        )
        if !election.logRecipients.isEmpty {
            cluster.outcome.relays += 1
            leading?.relay = LogRelay(
                to: election.logRecipients,
                marker: Position(takeover.epochMarker),
                electionTimeoutMs: SimulatedCluster.electionTimeoutMs,
                nowMs: nowMs
            )
        }
        guard beginMembership(marker: Position(takeover.epochMarker)) else { return }
        if memberSet.witness != nil {
            leading?.inSync = InSyncSet(
                own: id,
                epoch: epoch,
                begun: Position(takeover.epochMarker),
                memberSet: memberSet
            )
        }
        configureGate()
        perform(actions)
        heartbeat()
        mayDieSoon()
    }

    /// The first master of all, or one of a cluster that does not elect.
    func leadUnelected() {
        let epoch = election.epoch
        guard let writer = WriterID(epoch: epoch, node: id) else { return }
        check { $0.leads(name, epoch, log: log) }
        tell("leads epoch \(epoch) unelected from \(log.end)")
        log.synced(log.count)
        election.leadUnelected(nowMs: nowMs)
        leading = Leading(
            epoch: epoch,
            server: writer.serverID,
            takeover: nil,
            tailCount: log.count,
            isLogOpen: false,
            quorum: QuorumTracker(own: id, voters: [id], copies: 1, watermark: .start),
            answered: log.count
        )
        // In the same step: no link comes between.
        if !cluster.breaks(.linksBeforeFounding) { guard beginMembership(marker: .start) else { return } }
        configureGate()
        heartbeat()
        put(.opened(epoch, isOpen: true), inUs: cluster.random.number(in: cluster.weather.openUs))
        mayDieSoon()
    }

    private func mayDieSoon() {
        guard cluster.chance(cluster.weather.leaderDiesPercent) else { return }
        cluster.put(.crash(node: place, life: life), inUs: cluster.random.number(in: cluster.weather.leaderLivesUs))
    }

    func stopLeading(_ epoch: Epoch, _ why: StepDownReason) {
        tell("leads epoch \(epoch) no more: \(why)")
        guard let leading, leading.epoch == epoch else { return }
        endConfiguring()
        self.leading = nil
        splitting.lastLeader.atMs = nowMs
        cluster.breakLinks(of: place, noticeUs: 20_000)
        guard leading.takeover?.isDatabaseStillSlave == true else { return restartAsSlave() }
        snapshot = SimulatedSnapshot(self)
        database.setDuty(.following)
        dial()
    }

    func tenderMoment() {
        if cluster.chance(cluster.weather.spitePercent) { cluster.put(.crash(node: place, life: life), inUs: 0) }
    }

    // MARK: Taking over

    func perform(_ actions: [Takeover.Action]) {
        for action in actions {
            switch action {
            case .appendMarker(let marker):
                log.append(Entry(server: marker.serverID, sequence: marker.sequence, value: 0))
                syncLog()
            case .apply(let position):
                database.raiseCommitLimit(to: .upTo(position))
                leaderApplied()
            case .enableWrites(let server):
                tell("opens its database as \(server)")
                database.close()
                guard store({ $0.wrote = true }) else { return }
                let isOpen = !cluster.chance(cluster.weather.openFailsPercent)
                put(.opened(election.epoch, isOpen: isOpen), inUs: cluster.random.number(in: cluster.weather.openUs))
            case .serve: serve()
            case .resign(let why): perform(election.resign(why, nowMs: nowMs))
            }
        }
    }

    func leaderApplied() {
        guard var takeover = leading?.takeover else { return }
        let actions = database.machine.isReconciled ? takeover.databaseApplied(to: database.position) : []
        leading?.takeover = takeover
        perform(actions)
    }

    func opened(_ epoch: Epoch, _ isOpen: Bool) {
        guard let leading, leading.epoch == epoch else { return }
        guard var takeover = leading.takeover else { return openedUnelected() }
        let actions = isOpen ? takeover.writesEnabled() : takeover.databaseFailed()
        self.leading?.takeover = takeover
        perform(actions)
    }

    private func openedUnelected() {
        if cluster.breaks(.linksBeforeFounding), leading?.changes == nil {
            guard leading?.isLogOpen == true else {
                leading?.isLogOpen = true
                return put(
                    .opened(election.epoch, isOpen: true),
                    inUs: cluster.random.number(in: cluster.weather.openUs)
                )
            }
            guard beginMembership(marker: .start) else { return }
            configureGate()
        }
        guard
            store({
                $0.wrote = true
                $0.sentAhead = false
            })
        else { return }
        leading?.isLogOpen = true
        leaderSynced()
        openIfSafe()
    }

    /// Nobody is served before enough nodes hold what its log held when it began.
    private func openIfSafe() {
        guard let leading, leading.takeover == nil, leading.isLogOpen, !leading.isOpen,
            leading.watermarkCount >= leading.tailCount
        else { return }
        self.leading?.isOpen = true
        serve()
    }

    private func serve() {
        tell("serves")
        if let leading {
            cluster.lock?.masterServes(
                leading,
                formerWriter: leading.takeover == nil ? nil : log.position(leading.tailCount - 1).gtid?.serverID
            )
        }
        servingSinceUs = cluster.nowUs
        firstServedUs = firstServedUs ?? cluster.nowUs
        if isManual {
            cluster.checker.report(
                "\(name) serves, although its failover.mode is manual and no operator has asked for it"
            )
        }
        commit()
    }

    /// With each heartbeat.
    func continueRelay() {
        guard let peers = leading?.peers.values, leading?.relay != nil else { return }
        let received: [(NodeID, Position)] = peers.filter(\.isMatched).map { ($0.member.id, $0.ack.received) }
        switch leading?.relay?.ticked(received: Dictionary(received, uniquingKeysWith: max), nowMs: nowMs) {
        case .offer(let target)?: perform(election.transferLeadership(to: target, nowMs: nowMs))
        case .resign?: perform(election.resign(.noSuccessor, nowMs: nowMs))
        case .wait?, nil: break
        }
    }

    // MARK: Shipping

    /// All that is written, be it synced here or not; where a restart means no election, only what is synced.
    func ship() {
        guard let elected = leading, elected.isLogOpen else { return }
        let isAhead = elects || !folder.wrote
        if isAhead, folder.wrote, !folder.sentAhead { guard store({ $0.sentAhead = true }) else { return } }
        let limit = isAhead ? log.count : log.durable
        for (place, peer) in elected.peers.sorted(by: { $0.key < $1.key })
        where peer.isMatched && peer.member.kind != .witness {
            var sent = peer.sent
            guard sent >= log.purgedCount else {
                leading?.peers[place]?.isMatched = false
                cluster.send(.gone("the log is purged"), on: peer.link, toLeader: false, passUs: 0)
                continue
            }
            while sent < limit {
                let next = min(limit, sent + cluster.random.number(in: cluster.weather.batch))
                let batch: ArraySlice<Entry> = log.entries[sent..<next]
                cluster.send(
                    cluster.wire.frame(of: batch),
                    on: peer.link,
                    toLeader: false,
                    passUs: batch.reduce(0) { $0 + $1.passUs }
                )
                sent = next
                if cluster.weather.isThrottled { break }
            }
            leading?.peers[place]?.sent = sent
        }
    }

    func leaderSynced() {
        let moved = leading?.quorum.masterSynced(to: log.position(log.durable)) == true
        if log.durable == leading?.tailCount { tenderMoment() }
        ship()
        if moved { watermarkMoved() }
    }

    var commitment: CommitLimit {
        guard let quorum = leading?.quorum else { return .upTo(.start) }
        let waits = quorum.requiredCopies > 1 || memberSet.witness != nil || leading?.inSync != nil
        // What was sent ahead of this node's disk, when nodes elected, is there first.
        return waits || log.durable < log.count ? .upTo(quorum.watermark) : .all
    }

    func tellCommitment() {
        for peer in peers where peer.isMatched {
            cluster.send(.committed(commitment), on: peer.link, toLeader: false)
        }
    }

    func watermarkMoved() {
        guard let before = leading, let count = log.count(upTo: before.quorum.watermark) else { return }
        let (voters, copies) = counted
        // Whose folder is gone had it: only nodes that were taken out begin again.
        let held = voters.compactMap { memberSet.member($0) }.count { cluster.node($0)?.holds(log, to: count) ?? true }
        check {
            $0.watermarkMoved(
                name,
                before.epoch,
                log,
                from: before.watermarkCount,
                to: count,
                held: held,
                copies: copies
            )
        }
        leading?.watermarkCount = count
        if cluster.chance(50) { tellCommitment() }
        guard before.relay == nil else { return }
        if var takeover = before.takeover {
            let actions = takeover.watermarkMoved(to: before.quorum.watermark)
            leading?.takeover = takeover
            perform(actions)
        } else {
            openIfSafe()
        }
        commit()
    }

    /// The gate lets through what the watermark covers; then clients are answered.
    private func commit() {
        guard let leading, leading.isServing else { return }
        if leading.watermarkCount > database.applied { database.show(leading.watermarkCount) }
        database.flushed = database.applied
        for number in leading.answered..<max(database.applied, leading.answered) {
            let entry = log.entries[number]
            guard entry.value > 0 else { continue }
            check { $0.acknowledged(entry, at: number + 1, by: name) }
            self.leading?.lastClientCommit = entry.position
            if cluster.options.scenario == .forced {
                cluster.writes.append(AcknowledgedWrite(entry: entry, isOnForcedSide: isOnForcedSide))
            }
            if cluster.isCalm, cluster.calmAcknowledged == 0, entry.passUs > 0 || !cluster.weather.hasLargeWrites {
                cluster.calmAcknowledged = number + 1
            }
        }
        self.leading?.answered = max(database.applied, leading.answered)
    }
}

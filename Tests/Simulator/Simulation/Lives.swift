import ClusterModel
import Consensus

/// How a node begins, ends, and comes back.
extension SimulatedNode {
    /// The process begins.
    func start() {
        let seed = cluster.random.next()
        election = Election(
            own: id,
            hardState: folder.hardState,
            electionTimeoutMs: SimulatedCluster.electionTimeoutMs,
            seed: seed,
            nowMs: nowMs
        )
        isUp = true
        splitting = Splitting(lastLeader: (nil, nowMs))
        guard mayLeadUnelected else { return becomeSlave() }
        let others = memberSet.members.filter { $0.id != id }
        guard !others.isEmpty else { return leadUnelected() }
        // Somebody may have been made master meanwhile.
        isAsking = true
        for other in others { send(.epochWanted, to: other.id) }
        put(.asked, inUs: SimulatedCluster.electionTimeoutMs * 1000)
        scheduleDue()
    }

    private var mayLeadUnelected: Bool {
        guard !folder.isWitness, !folder.hasYielded, folder.wrote || folder.list.split == nil else { return false }
        let start = UnelectedLeadership(
            isBootstrapNode: isBootstrapNode,
            wrote: folder.wrote,
            hardState: folder.hardState,
            mayLackWhatItSent: folder.mayLackWhatItSent,
            othersMayElect: folder.othersMayElect,
            isUnsettled: folder.inDoubtWritesEnd != nil || database.hasUnreconciledSnapshot
        )
        return start.isAllowed(id, memberSet, rules)
    }

    func asked() {
        guard isAsking else { return }
        isAsking = false
        // And the list of members may have come meanwhile.
        if mayLeadUnelected { leadUnelected() } else { becomeSlave() }
    }

    /// What its database wrote as master, if it did, is in its journal now.
    func becomeSlave() {
        if folder.wrote {
            log.synced(log.count)
            let isStored: Bool = store { [end = log.end] in
                $0.wrote = false
                $0.sentAhead = false
                $0.mayLackWhatItSent = false
                $0.inDoubtWritesEnd = end
            }
            guard isStored else { return }
            noteDurable()
        }
        following = Following(master: election.leader.flatMap(memberSet.member).flatMap(cluster.node)?.place ?? master)
        snapshot = SimulatedSnapshot(self)
        if !folder.isWitness { database.begin() }
        syncLog()
        dial()
        scheduleDue()
    }

    /// Its process dies, or its machine with it.
    func crash() {
        guard isUp else { return }
        end()
        cluster.outcome.crashes += 1
        if cluster.chance(70) { loseMemory() }
        if let hardStateToCome, cluster.chance(50) { folder.hardState = hardStateToCome }
        hardStateToCome = nil
        stepsToCome = []
        leading = nil
        if cluster.chance(cluster.weather.tailLostPercent) { loseTail() }
        tell("crashed, left with \(explanation)")
        cluster.put(.restarted(node: place, life: life), inUs: cluster.random.number(in: cluster.weather.downUs))
        restartsAsNew = true
    }

    /// The machine's end: what was not synced may be there or not, in whole or cut off somewhere.
    private func loseMemory() {
        database.machineCrashed()
        // Where its database has more than the journal, that begins again behind it.
        log.cut(to: cluster.random.number(in: max(log.durable, database.applied, log.purgedCount)..<log.count + 1))
        if folder.sentAhead { folder.mayLackWhatItSent = true }
        if let before = unsyncedSince { folder.list = before }
        unsyncedSince = nil
    }

    /// Rule 4: the tail of the binlog goes to the journal, the database starts again as a slave.
    func restartAsSlave() {
        end()
        tell("its database restarts as a slave")
        restartsAsNew = false
        cluster.put(.restarted(node: place, life: life), inUs: cluster.random.number(in: cluster.weather.restartUs))
    }

    func end() {
        if isOnForcedSide, hasUnrecordedWrite { cluster.forced?.wasWritten = true }
        isUp = false
        life += 1
        isPaused = false
        isSuspended = false
        isDying = false
        isSyncing = false
        isAsking = false
        database.close()
        following = Following()
        configurationFollower = ConfigurationFollowerMachine(startedAtMs: 0)
        configurationFetch = nil
        forgetEvents()
        cluster.breakLinks(of: place, noticeUs: 50_000)
    }

    func restarted() {
        guard !isUp else { return }
        tell("is back")
        if restartsAsNew { return start() }
        isUp = true
        becomeSlave()
        if !stepsToCome.isEmpty || hardStateToCome != nil { persist(hardStateToCome ?? folder.hardState) }
    }

    func pause(forUs: Int) {
        guard isUp, !isPaused else { return }
        tell("pauses for \(forUs / 1000) ms")
        isPaused = true
        pauses += 1
        cluster.put(.resumed(node: place, pause: pauses), inUs: forUs)
    }

    /// Its machine stands still, with the gateway if that runs there.
    func suspend(forUs: Int) {
        guard isUp, !isPaused else { return }
        pause(forUs: forUs)
        isSuspended = true
        suspendedAtUs = cluster.nowUs
        cluster.outcome.suspensions += 1
    }

    func resumed(_ pause: Int) {
        guard isPaused, pause == pauses else { return }
        tell("goes on")
        isPaused = false
        if exchange(&isSuspended, with: false) {
            // Only a read that relies on the lease needs a clock that counts the suspension.
            if cluster.options.scenario != .gatewayReads { clock.skip(fromUs: suspendedAtUs, toUs: cluster.nowUs) }
            // The loops for clients do not wait for the node's own loop.
            if cluster.gateway?.host == place { cluster.gateway?.answerReads() }
        }
        drain()
    }

    /// At the end of all faults.
    func recover() {
        resumed(pauses)
        clock.change(cluster.nowUs, permille: 1000, leapUs: 0)
        if !isUp, isWanted { cluster.put(.restarted(node: place, life: life), inUs: 1000) }
    }

    func changeClock() {
        clock.change(
            cluster.nowUs,
            permille: 800 + cluster.random.number(in: 0..<401),
            leapUs: cluster.random.number(in: 0..<500_000)
        )
    }
}

import ClusterModel
import Consensus
import Replication
import SlaveMachine

/// A node's in-memory state of a split.
struct Splitting {
    var tenure: Tenure = Tenure(electionTimeoutMs: SimulatedCluster.electionTimeoutMs)
    /// The last leader that the node followed, and when it last had a leader or started.
    var lastLeader: (id: NodeID?, atMs: Int) = (nil, 0)
    /// The claim that is in flight to each node, as on a connection that carries one request at a time.
    var pending: [NodeID: (number: Int, claim: SplitClaim, atUs: Int)] = [:]
}

/// Both sides of a forced promotion: does what `ExcludedNode` decides.
extension SimulatedNode {
    var side: SplitSide { SplitSide(own: id, list: folder.list, undone: folder.undone) }
    var isOnForcedSide: Bool { folder.list.split != nil && folder.undone == nil }
    var mayBeForced: Bool {
        isUp && hasConsistentLog && !isPaused && !isDying && !isAsking && leading == nil && hardStateToCome == nil
            && log.durable == log.count
    }
    /// The two sides compare durations, so the model gives them the true time.
    private var trueMs: Int { cluster.nowUs / 1000 }

    /// Runs a check against the history of this node's side.
    func check(_ body: (inout Checker) -> Void) {
        // The record is taken out, so that the checker's history is not copied.
        guard isOnForcedSide, var forced = cluster.forced.take() else { return body(&cluster.checker) }
        body(&forced.checker)
        cluster.forced = forced
        if let violation = forced.checker.violation { cluster.checker.report(violation) }
    }

    func promoteByForce(as promoted: WriterID, isFinal: Bool) {
        tell("is promoted by force")
        if isShort {
            folder.hasCutOffWrites = true
            folder.acknowledged = log.end
        }
        guard
            store(
                folder.list.forcing(promoted, firstEpochAtRisk: standingEnd.epoch, nowUnixMs: trueMs, isFinal: isFinal)
            )
        else { return }
        perform(election.leadByForce(nowMs: nowMs))
    }

    private var claim: SplitClaim? {
        guard let split = side.split, let leading else { return nil }
        let history: LogHistory = log.history.ledByWriter(by: leading.server)
        let lastWrite: UInt64? = history.lastClientWrite(
            in: split,
            inheritedEnd: log.position(leading.tailCount),
            unwrittenThrough: folder.unwrittenThrough,
            lastClientCommit: leading.lastClientCommit
        )
        return SplitClaim(
            epoch: leading.epoch,
            ageMs: trueMs - split.beganAtUnixMs,
            lastWrite: cluster.breaks(.forcedSideAlwaysWrote) ? .max : lastWrite,
            history: history
        ).stated(for: split)
    }

    /// With each heartbeat.
    func reviewSplit() {
        guard cluster.options.scenario == .forced, let leading else { return }
        if leading.isServing, election.hasMajorityContact(memberSet, nowMs: nowMs) {
            splitting.tenure.served(in: leading.epoch, nowMs: trueMs)
        }
        // The node's own writes, such as the expiry of transaction IDs.
        if cluster.chance(5) { write(-1) }
        guard let claim else { return }
        if claim.lastWrite == nil, !isWriteRunning, folder.unwrittenThrough != database.position {
            guard store({ $0.unwrittenThrough = database.position }) else { return }
        }
        for member in folder.list.excludedMembers {
            let isAnswered: Bool =
                splitting.pending[member.id].map { cluster.nowUs - $0.atUs > SimulatedCluster.electionTimeoutMs * 1000 }
                ?? true
            guard isAnswered, let other = cluster.node(member) else { continue }
            cluster.nextValue += 1
            splitting.pending[member.id] = (cluster.nextValue, claim, cluster.nowUs)
            sendOnce(.claim(claim, folder.list, number: cluster.nextValue), at: other.place)
        }
    }

    /// Whether the node has made a write of its own and not stored that yet. After a restart, it must take that write
    /// for a client's.
    var hasUnrecordedWrite: Bool {
        let firstEpoch: Epoch = side.split?.firstEpoch ?? .first
        let recorded: Position = folder.unwrittenThrough ?? .start
        return log.entries.contains { entry in
            let epoch: Epoch = entry.position.gtid?.epoch ?? .first
            return entry.value < 0 && epoch >= firstEpoch && entry.position > recorded
        }
    }

    private var isWriteRunning: Bool {
        log.entries[min(leading?.answered ?? 0, log.count)...].contains { $0.value > 0 }
    }

    private func sendOnce(_ message: Datagram, at place: Int) {
        guard !cluster.chance(cluster.weather.datagramLossPercent) else { return }
        let sender = Sender(place: self.place, id: id, uuid: folder.uuid)
        cluster.put(
            .datagram(message, from: sender, to: place),
            inUs: cluster.random.number(in: cluster.weather.delayUs)
        )
    }

    func answer(_ claim: SplitClaim, _ list: MemberList, number: Int, from sender: Sender) {
        guard let split = list.split, list.validationError(for: folder.identity) == nil, split.id != folder.undone,
            !isAsking
        else { return }
        var verdict: SplitVerdict = claim.epoch >= election.epoch ? .join : .outbid
        if folder.list.split?.id != split.id {
            let node = ExcludedNode(
                epoch: election.epoch,
                history: log.history,
                role: role,
                electionTimeoutMs: SimulatedCluster.electionTimeoutMs
            )
            verdict = cluster.breaks(.forcedSideAlwaysYields) && isServing ? .yield : node.decide(claim, split, list)
            if verdict == .join {
                guard giveWay(to: sender, list, losesWrites: node.hasWrites(missingFrom: claim, split)) else { return }
                if isUp { perform(election.recordLeaderContact(sender.id, epoch: claim.epoch, nowMs: nowMs)) }
            }
        }
        sendOnce(.verdict(verdict, election.epoch, folder.list, number: number), at: sender.place)
    }

    private var role: ExcludedNode.Role {
        guard let leading else {
            return .follower(leader: splitting.lastLeader.id, silentMs: nowMs - splitting.lastLeader.atMs)
        }
        let servedMs: Int? =
            leading.isServing && !cluster.breaks(.tenureForgotten) ? splitting.tenure.servedMs(nowMs: trueMs) : nil
        return .leader(
            ExcludedNode.Leader(
                isWorking: leading.isServing && election.hasMajorityContact(memberSet, nowMs: nowMs),
                servedMs: servedMs,
                lastClientCommit: leading.lastClientCommit
            )
        )
    }

    func carryOut(_ verdict: SplitVerdict, _ epoch: Epoch, _ list: MemberList, number: Int, of sender: Sender) {
        guard let pending = splitting.pending[sender.id], pending.number == number, let claim,
            claim.epoch == pending.claim.epoch
        else { return }
        splitting.pending[sender.id] = nil
        switch verdict {
        case .wait, .keepsWrites: break
        case .join: endExclusion(of: sender.id)
        case .outbid: perform(election.outbid(epoch, nowMs: nowMs))
        case .yield: if folder.list.mayYield { giveWay(to: sender, list, losesWrites: true) }
        case .yieldIfUnwritten:
            if folder.list.mayYield, claim.lastWrite == pending.claim.lastWrite, !isWriteRunning {
                giveWay(to: sender, list, losesWrites: false)
            }
        }
    }

    @discardableResult func giveWay(to winner: Sender, _ list: MemberList, losesWrites: Bool) -> Bool {
        tell("gives way to \(winner.id)")
        cluster.checkGivingWay(self, to: cluster.nodes[winner.place])
        let undone: WriterID? = side.split?.id ?? folder.undone
        let reports: Bool = losesWrites && !cluster.breaks(.cutOffNotReported)
        guard
            store({
                $0.hasYielded = true
                $0.undone = undone
                $0.hasCutOffWrites = $0.hasCutOffWrites || reports
            })
        else { return false }
        let isStored: Bool = list.validationError(for: folder.identity) != nil || store(list)
        perform(election.resign(.othersWentOn(winner.id), nowMs: nowMs))
        return isStored
    }

    func lookAtSplit() {
        guard folder.hasYielded, following.isMatched, !snapshot.machine.hasDiverged, let leader = following.leader,
            let heartbeat = following.heartbeat,
            following.splitTail.hasRecovered(
                leaderEnd: heartbeat.position,
                epoch: leader.epoch,
                durable: log.position(log.durable)
            )
        else { return }
        _ = store { $0.hasYielded = false }
    }
}

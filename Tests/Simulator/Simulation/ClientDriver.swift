import ClusterModel
import Consensus
import Replication

extension SimulatedNode {
    var isServing: Bool {
        leading.map { $0.isServing || $0.takeover != nil && cluster.breaks(.serveBeforeMarker) } ?? false
    }

    func write(_ value: Int) {
        guard let leading, isServing, leading.successor == nil else { return }
        log.append(
            Entry(server: leading.server, sequence: log.end.sequence + 1, value: value, passUs: cluster.nextPassUs())
        )
        if value > 0, isOnForcedSide { cluster.forced?.wasWritten = true }
        ship()
        syncLog()
    }

    func read() {
        guard isServing, let leading else { return }
        var floor: Int = 0
        check { floor = $0.told }
        self.leading?.reads.enqueue(Leading.Read(count: max(leading.watermarkCount, database.applied), floor: floor))
        if cluster.chance(50) { sendHeartbeats() } else { answerReads() }
    }

    func answerReads() {
        guard let leading else { return }
        let peers = leading.peers.values
        let answered = memberSet.newestMajorityHeartbeat(to: id, sent: leading.reads.lastHeartbeatNumber) { voter in
            peers.first { $0.member.id == voter }?.ack.lastHeartbeatNumber ?? 0
        }
        for read in self.leading?.reads.releaseReads(cluster.breaks(.readWithoutRound) ? .max : answered) ?? [] {
            check { $0.read(read.count, floor: read.floor, by: name) }
            cluster.outcome.reads += 1
        }
    }

    /// A planned switch: no new writes from now on; the one that holds most is asked to stand once it holds all.
    func handOver() {
        guard let leading, leading.isServing, leading.successor == nil else { return }
        let others = memberSet.dataVoters.filter {
            $0 != id && memberSet.member($0).flatMap(cluster.node)?.isManual != true
        }
        let target = others.max { leading.quorum.position(of: $0) < leading.quorum.position(of: $1) }
        if let target { handOver(to: target) }
    }

    func handOver(to target: NodeID) {
        guard let leading else { return }
        tell("hands over to \(target)")
        self.leading?.successor = target
        put(.handedOver(leading.epoch), inUs: SimulatedCluster.electionTimeoutMs * 1000)
        successorAcknowledged(target)
    }

    func successorAcknowledged(_ follower: NodeID) {
        guard let leading, leading.successor == follower, leading.quorum.position(of: follower) == log.end else {
            return
        }
        perform(election.transferLeadership(to: follower, nowMs: nowMs))
    }

    /// The switch came to nothing: it goes on.
    func handOverEnded(_ epoch: Epoch) {
        if leading?.epoch == epoch { leading?.successor = nil }
    }
}

import ClusterModel
import Consensus

/// The true course of a run's forced promotion, against which the nodes' decisions are checked.
struct ForcedPromotion {
    let id: WriterID
    let atUs: Int
    /// The forced side has its own history.
    var checker: Checker
    /// The promoted node's log at the promotion.
    let base: [Entry]
    /// Whether clients reach each side before the faults end.
    let hasClients: (forced: Bool, other: Bool)
    /// The master that keeps its majority, in a run without any other fault.
    let undisturbedMaster: Int?
    /// Whether the operator has declared the other side lost.
    let isFinal: Bool
    /// Whether a client has sent a write to the forced side, or a restart has left a write there whose origin no node
    /// knows.
    var wasWritten: Bool = false
}

/// A client's write that was acknowledged.
struct AcknowledgedWrite {
    let entry: Entry
    let isOnForcedSide: Bool
}

extension EntryLog {
    func contains(_ entry: Entry) -> Bool { count(upTo: entry.position) != nil }
}

extension SimulatedCluster {
    /// Isolates a node, and in some runs crashes all others. At the next look, the operator forces the promotion of
    /// that node.
    func forcePromotion() {
        guard options.scenario == .forced, forced == nil, !isCalm else { return }
        guard let node = isolated, node.mayBeForced else {
            let node: SimulatedNode = nodes[random.number(in: 0..<nodes.count)]
            guard let kind = node.memberSet.member(node.id)?.kind, kind == .voter || kind == .learner && !node.wantsVote
            else { return }
            isolated = node
            return isolate(node)
        }
        isolate(node)
        let others: [SimulatedNode] = nodes.filter { $0 !== node }
        let isPowerCut: Bool = chance(40)
        if isPowerCut { for other in others { other.crash() } }
        let master: SimulatedNode? = others.first { other in
            let linked: [NodeID] = other.leading?.peers.values.map(\.member.id).filter { $0 != node.id } ?? []
            return other.isServing && nowUs - other.servingSinceUs > 200_000
                && other.memberSet.isMajority(Set(linked + [other.id]))
        }
        guard let id = WriterID(epoch: node.election.epoch.next, node: node.id) else { return }
        forced = ForcedPromotion(
            id: id,
            atUs: nowUs,
            checker: checker.forked(at: node.log),
            base: node.log.entries,
            hasClients: (chance(60), chance(70)),
            undisturbedMaster: isUndisturbed && !isPowerCut ? master?.place : nil,
            isFinal: chance(25)
        )
        node.promoteByForce(as: id, isFinal: forced?.isFinal == true)
    }

    private func isolate(_ node: SimulatedNode) {
        tell("partition: \(node.name) from the rest")
        part([node.place], from: nodes.indices.filter { $0 != node.place }, both: true)
    }

    /// Checks the rules for a node that is about to give way to the side of `winner`.
    func checkGivingWay(_ node: SimulatedNode, to winner: SimulatedNode) {
        guard let forced else { return }
        let missingOnForcedSide: [Entry] = writes.filter { !$0.isOnForcedSide }.map(\.entry).filter { entry in
            entry.sequence > forced.base.count || forced.base[Int(entry.sequence) - 1] != entry
        }
        guard !node.isOnForcedSide else {
            if forced.isFinal { checker.report("\(node.name) gives way after a final promotion") }
            guard node.leading != nil else { return }
            outcome.forcedSideLosses += 1
            guard writes.contains(where: \.isOnForcedSide) else { return }
            if missingOnForcedSide.isEmpty {
                checker.report("\(node.name) has acknowledged writes, and gives way to a side that has none")
            }
            // The two sides read their clocks one message apart.
            let firstServedUs: Int = winner.firstServedUs ?? .max
            if firstServedUs > forced.atUs + weather.delayUs.upperBound + 1000 {
                checker.report(
                    """
                    \(node.name) has acknowledged writes, and gives way to \(winner.name), which has not served \
                    throughout
                    """
                )
            }
            return
        }
        if node.leading != nil { outcome.forcedSideWins += 1 }
        guard !forced.isFinal else { return }
        if missingOnForcedSide.contains(where: node.log.contains), !forced.wasWritten {
            checker.report("\(node.name) gives up acknowledged writes for a side that has none")
        }
        if forced.undisturbedMaster == node.place,
            missingOnForcedSide.contains(where: { $0.server == node.leading?.server })
        {
            checker.report("\(node.name) has served throughout and acknowledged writes, and gives way")
        }
    }

    /// Whether every data node is on the leader's side, and has caught up there.
    func isReunited(under leader: SimulatedNode) -> Bool {
        nodes.allSatisfy {
            !$0.isWanted || $0.folder.isWitness || $0.isOnForcedSide == leader.isOnForcedSide && !$0.folder.hasYielded
        }
    }

    func checkCutOffWritesAreReported() {
        guard forced != nil, let leader, !nodes.contains(where: \.folder.hasCutOffWrites),
            let lost = writes.first(where: { !leader.log.contains($0.entry) })
        else { return }
        checker.report("\(lost.entry) was acknowledged and is cut off, and no node reports that")
    }
}

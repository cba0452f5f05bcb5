import CampaignCore
import ClusterHarness
import Glibc
import Synchronization

/// Does a fault to the cluster, undoes it, and sees whether the cluster comes back.
struct Nemesis {
    /// What came of a round.
    struct Round {
        let fault: Fault
        let node: Int
        var struckMs = 0
        var healedMs = 0
        /// From the blow to the first acknowledged write that was begun after it.
        var toFirstWriteMs: Int?
        /// From when all was healed until all nodes followed again.
        var recoveryMs = 0
        var tally: String?
        var violation: Violation?

        var explanation: String {
            let write = toFirstWriteMs.map { "first write after \($0) ms" } ?? "no write after it"
            let nodes =
                switch fault.target {
                case .all: "node 1 to 3"
                case .beside: "no node"
                case .gateway: "gateway \(fault.variant % Gateways.count + 1)"
                case .master, .slave: "node \(node)"
                }
            return "\(fault), \(nodes): \(tally.map { $0 + ", " } ?? "")\(write), whole \(recoveryMs) ms after it ended"
        }
    }

    private static let masterMsMax = 30_000
    /// Of so many writes each node is asked after a round what became of them.
    private static let outcomesMax = 20

    let cluster: Cluster
    let load: Load

    func run(_ fault: Fault) throws(Failure) -> Round {
        try hold(milliseconds: fault.quietMs)
        var found: (node: NodeProcess, master: NodeProcess)?
        let missing = try wait(milliseconds: Self.masterMsMax) { victim(of: fault, &found) }
        guard let (node, master) = found else {
            let explanation = "\(fault): not to be begun within \(Self.masterMsMax) ms: \(missing ?? "")"
            return Round(fault: fault, node: 0, violation: Violation(.notRecovered, nil, explanation))
        }
        var blow = try cluster.blow(fault, on: node, master: master, load: load)
        try blow.prepare()
        var round = Round(fault: fault, node: node.number, struckMs: Clock.nowMs)
        try blow.strike()
        // Until its last byte is taken a disk is not full, and on a busy machine that is a long time.
        if fault.kind == .fullDisk { round.struckMs = Clock.nowMs }
        // Only now: what was begun while the blow fell may have been answered before it.
        load.history.withLock { $0.watch(fromMs: Clock.nowMs) }
        try blow.last(milliseconds: fault.holdMs)
        let stuck = fault.lastsUntilFailover ? try waitForFailover(fault, node, round.struckMs) : nil
        let unnoticed = falseHealth(fault, node, round.struckMs)
        try blow.end()
        round.healedMs = Clock.nowMs
        let trouble = try waitUntilWhole(fault, round.healedMs)
        round.toFirstWriteMs = firstWriteMs.map { $0 - round.struckMs }
        round.tally = blow.tally
        round.recoveryMs = Clock.nowMs - round.healedMs
        round.violation = stuck ?? unnoticed ?? trouble
        if round.violation == nil { round.violation = try blow.harm() }
        if round.violation == nil { round.violation = wrongOutcome() }
        return round
    }

    private var firstWriteMs: Int? { load.history.withLock { $0.firstAcknowledgedMs } }

    /// Finds the node, and has it take or give up the master's office where it is the only one that can have the fault.
    /// Nil when all is as it must be.
    private func victim(of fault: Fault, _ found: inout (node: NodeProcess, master: NodeProcess)?) -> String? {
        guard let master = cluster.master else { return "no node is master" }
        guard let only = cluster.onlyNode(for: fault.kind) else {
            let slaves = cluster.nodes.filter { $0 !== master }
            found = (fault.target == .slave ? slaves[fault.variant % 2] : master, master)
            return nil
        }
        guard (only === master) != (fault.target == .master) else {
            found = (only, master)
            return nil
        }
        guard let id = only.standing?.id else { return "node \(only.number) does not tell its id" }
        let request = fault.target == .master ? ".switchover \(id)" : ".switchover"
        let error = (try? Client(master.address).run(request))?.error
        return "node \(master.number) is master still: \(error.map { "\($0.code) \($0.message)" } ?? "no answer yet")"
    }

    // MARK: What must follow

    private func waitForFailover(_ fault: Fault, _ node: NodeProcess, _ struckMs: Int) throws(Failure) -> Violation? {
        let limitMs = fault.failoverMsMax(databaseTimeoutMs: Cluster.databaseTimeoutMs)
        let trouble = try wait(milliseconds: limitMs - (Clock.nowMs - struckMs)) {
            firstWriteMs == nil ? "no write" : nil
        }
        guard trouble != nil else { return nil }
        return Violation(
            .notRecovered,
            nil,
            "\(fault): no other node took a write within \(limitMs) ms while node \(node.number) was away"
        )
    }

    /// Asked while the fault lasts: whoever leads must have noticed by now.
    private func falseHealth(_ fault: Fault, _ node: NodeProcess, _ struckMs: Int) -> Violation? {
        guard let noticedMs = fault.noticedWithinMs, Clock.nowMs - struckMs > noticedMs, let master = cluster.master,
            master !== node, let health = master.health, health.contains(Cluster.wellWords)
        else { return nil }
        return Violation(
            .wrongHealth,
            nil,
            "\(fault): after \(Clock.nowMs - struckMs) ms node \(master.number), the master, says: \(health)"
        )
    }

    /// A write that began when all was healed is acknowledged, and all nodes follow.
    private func waitUntilWhole(_ fault: Fault, _ healedMs: Int) throws(Failure) -> Violation? {
        // A database that found its disk full looks again after a minute only.
        let limitMs = fault.kind == .fullDisk ? 120_000 : 60_000
        let trouble = try wait(milliseconds: limitMs) {
            guard load.history.withLock({ $0.lastAcknowledgedBeganMs >= healedMs }) else {
                return "no write is acknowledged"
            }
            if let idle = load.idleEndpoint(sinceMs: healedMs) { return idle }
            return cluster.trouble
        }
        return trouble.map { Violation(.notRecovered, nil, "\(fault): not whole \(limitMs) ms after it ended: \($0)") }
    }

    /// Whatever was done to nodes and clocks: what was acknowledged under an id is known by it.
    private func wrongOutcome() -> Violation? {
        let writes = load.history.withLock { $0.withIDs(max: Self.outcomesMax) }.filter { $0.outcome == .acknowledged }
        for node in cluster.nodes {
            // Where the node answers no more, the next round tells.
            guard let outcomes = try? cluster.outcomes(of: writes, toldBy: node) else { continue }
            for write in writes where outcomes[write.value] != "committed" {
                return Violation(
                    .wrongOutcome,
                    write.value,
                    "node \(node.number) says outcome=\(outcomes[write.value] ?? "-") of \(write.explanation)"
                )
            }
        }
        return nil
    }
}

import ClusterModel
import Consensus

/// One row lock, for which sessions compete through changes of master. Each master has a `GracePeriod`.
///
/// It has its own random numbers and no events, so it does not change the rest of a run.
final class SimulatedLock {
    private struct Holder {
        let number: Int
        var grantedBy: MasterTerm
        /// The time at which its gateway finds the next master.
        var claimsAtUs: Int?
    }

    private struct Term {
        var period: GracePeriod
        let id: MasterTerm
        let epoch: Epoch
        var holder: Int?
    }

    private unowned let cluster: SimulatedCluster
    private var random: SplitMix64
    /// The sessions that believe that they have the lock.
    private var holders: [Holder] = []
    /// The latest term of each server ID.
    private var terms: [UInt32: Term] = [:]
    private var runCount: UInt32 = 0
    /// For each grant in the order of the holders' numbers, the epoch of its master.
    private var grants: [Epoch] = []

    init(_ cluster: SimulatedCluster) {
        self.cluster = cluster
        random = SplitMix64(seed: ~cluster.options.seed)
    }

    private var nowMs: Int { cluster.nowUs / 1000 }

    func masterServes(_ leading: Leading, formerWriter: UInt32?) {
        let heard: MasterTerm? = cluster.breaks(.claimOutlivesRestart) ? nil : formerWriter.flatMap { terms[$0]?.id }
        runCount += 1
        terms[leading.server] = Term(
            period: GracePeriod(formerWriter: formerWriter, lastHeardTerm: heard, nowMs: nowMs),
            id: MasterTerm(serverID: leading.server, run: runCount),
            epoch: leading.epoch
        )
    }

    /// Lets each kind of session act on a node that serves.
    func step(on server: UInt32) {
        for index in holders.indices.reversed() where holders[index].grantedBy.serverID != server {
            claim(index, on: server)
        }
        // A gateway that is slow to find the master may also have no link to it.
        let isAwaited: Bool = holders.contains { $0.grantedBy.serverID != server } && random.number(in: 0..<100) > 0
        terms[server]?.period.check([isAwaited ? .reclaiming : .settled], isReplayRunning: false, nowMs: nowMs)
        guard let term = terms[server], !term.period.isOpen || cluster.breaks(.waitersRunInGrace) else { return }
        if let holder = term.holder {
            guard random.number(in: 0..<20) == 0 else { return }
            holders.removeAll { $0.number == holder && $0.grantedBy == term.id }
            terms[server]?.holder = nil
        } else {
            holders.append(Holder(number: grants.count, grantedBy: term.id))
            terms[server]?.holder = grants.count
            grants.append(term.epoch)
        }
    }

    private func claim(_ index: Int, on server: UInt32) {
        let holder: Holder = holders[index]
        // A gateway never returns to an earlier master.
        guard let term = terms[server], let former = terms[holder.grantedBy.serverID], former.epoch < term.epoch else {
            return
        }
        guard let claimsAtUs = holder.claimsAtUs else {
            holders[index].claimsAtUs = cluster.nowUs + random.number(in: 0..<[20_000, 2_000_000][holder.number % 2])
            return
        }
        guard cluster.nowUs >= claimsAtUs else { return }
        let isAccepted: Bool =
            term.period.acceptsClaim(from: holder.grantedBy)
            || cluster.breaks(.lateClaimAccepted) && !term.period.isOpen
            || cluster.breaks(.claimSkipsMaster) && term.period.isOpen
        // Only a broken rule accepts a late claim, which then waits for the lock.
        if isAccepted, !term.period.isOpen, term.holder != nil { return }
        guard isAccepted, term.holder == nil else {
            holders.remove(at: index)
            return
        }
        // The master of an earlier epoch may still run, and no longer matters to this holder.
        if grants[(holder.number + 1)...].contains(where: { former.epoch <= $0 && $0 <= term.epoch }) {
            cluster.checker.report("a session continues in epoch \(term.epoch), although another has had its lock")
        }
        holders[index] = Holder(number: holder.number, grantedBy: term.id)
        terms[server]?.holder = holder.number
        cluster.outcome.reclaims += 1
    }
}

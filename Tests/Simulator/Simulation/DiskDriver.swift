import ClusterModel
import Consensus

/// A node's journal on its way to the disk, and from there to the database.
extension SimulatedNode {
    func syncLog() {
        guard !isSyncing, log.durable < log.count else { return }
        isSyncing = true
        let syncUs = cluster.random.number(in: cluster.weather.syncUs) * (isLame ? cluster.weather.lameFactor : 1)
        put(.synced(count: log.count, cuts: log.cuts), inUs: syncUs)
    }

    func synced(_ count: Int, cuts: Int) {
        isSyncing = false
        if cuts == log.cuts { log.synced(count) }
        // What its database writes as master is in no journal yet.
        if !folder.wrote { noteDurable() }
        if leading != nil {
            leaderSynced()
        } else {
            tellLeader()
            lookAtTail()
            lookAtSplit()
        }
        syncLog()
        applyMore()
    }

    /// How far its database may apply now.
    private var applyLimit: Int {
        // A master's has what it wrote itself.
        guard leading.map({ $0.takeover?.isDatabaseStillSlave ?? false }) ?? true else { return 0 }
        if cluster.breaks(.applyAboveWatermark) { return log.durable }
        let limit = following.limit.lastApplicablePosition(written: log.end, durable: log.position(log.durable))
        // The database takes what comes by its place alone.
        return min(Int(limit.sequence), log.count)
    }

    func applyMore() {
        let limit = applyLimit
        guard isUp, !isApplying, applied < limit else { return }
        isApplying = true
        let count = applied + 1 + cluster.random.number(in: 0..<limit - applied)
        put(.applied(count: count), inUs: cluster.random.number(in: cluster.weather.applyUs))
    }

    func appliedMore(to count: Int) {
        isApplying = false
        if splitting.discardsApply { splitting.discardsApply = false } else { show(count) }
        if cluster.chance(30) { flushed = applied }
        if leading != nil { leaderApplied() }
        applyMore()
    }

    /// The database shows what the log holds up to there.
    func show(_ count: Int) {
        // A node that has given way shows the history of its former side until it is rebuilt.
        if !folder.hasYielded { check { $0.applied(name, log, from: applied, to: count) } }
        applied = max(applied, count)
    }
}

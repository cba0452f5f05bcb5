import ClusterModel
import Consensus

/// A node's journal on its way to the disk.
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
        database.applyMore()
    }
}

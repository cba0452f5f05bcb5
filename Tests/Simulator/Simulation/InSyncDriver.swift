import ClusterModel
import Consensus

extension SimulatedNode {
    /// With each heartbeat: who keeps up, and what the witness has not answered yet.
    func reviewInSync() {
        guard leading?.inSync != nil else { return beginInSync() }
        guard var leading else { return }
        let heard = leading.peers.values.filter {
            $0.isMatched && nowMs - $0.heardMs < SimulatedCluster.electionTimeoutMs / 2
        }
        // Once more: it may not have been answered.
        let again = leading.inSync?.pendingRecord.map { [InSyncSet.Action.storeOnWitness($0)] } ?? []
        let recorded: InSyncRecord? = leading.inSync?.recorded
        if again.isEmpty, leading.mayWitnessLackRecord, let recorded, let witness = memberSet.witness {
            send(.record(recorded), to: witness)
        }
        let holders = leading.changes?.installedBy ?? []
        let found = leading.inSync?.proposeMembers(
            Set(heard.map(\.member.id)).union([id]),
            quorum: leading.quorum,
            listHolders: holders
        )
        let actions = again + (found ?? [])
        self.leading = leading
        perform(actions)
    }

    /// A witness joined a master that serves: what it wrote until here must be on all that count.
    private func beginInSync() {
        guard let leading, leading.isServing, let witness = memberSet.witness,
            leading.changes?.installedBy.contains(witness) == true
        else {
            return
        }
        self.leading?.inSync = InSyncSet(own: id, epoch: leading.epoch, begun: log.end, memberSet: memberSet)
        configureGate()
        reviewInSync()
    }

    /// The list of members is another one, or more nodes have it.
    func witnessChanged() {
        guard let leading, leading.inSync != nil, memberSet.witness == nil else { return }
        self.leading?.inSync?.witnessRemoved()
        guard self.leading?.inSync?.canBeDropped(installedBy: leading.changes?.installedBy ?? []) ?? false else {
            return
        }
        self.leading?.inSync = nil
        self.leading?.changes?.oldListsCannotElect()
        if folder.othersMayElect { guard store({ $0.othersMayElect = false }) else { return } }
        configureGate()
    }

    private func perform(_ actions: [InSyncSet.Action]) {
        for action in actions {
            switch action {
            case .storeOnWitness(let record):
                guard let witness = memberSet.witness else { continue }
                send(.record(record), to: witness)
                guard cluster.breaks(.shrinkBeforeRecorded) else { continue }
                let early = leading?.inSync?.recorded(record) ?? []
                perform(early)
            case .requireCopiesOn(let nodes):
                tell("counts on all of \(nodes)")
                configureGate()
            }
        }
    }

    /// The witness has this on disk.
    func recorded(_ kept: InSyncRecord) {
        if kept == leading?.inSync?.recorded { leading?.mayWitnessLackRecord = false }
        guard let pending = leading?.inSync?.pendingRecord else { return }
        let actions =
            (pending == kept ? leading?.inSync?.recorded(kept) : leading?.inSync?.renumberPendingRecord(by: kept)) ?? []
        perform(actions)
    }
}

package import ClusterModel
import Consensus
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport

/// Tracks the in-sync set, the data nodes that must hold every write in a cluster with a witness, and has the witness
/// store that set.
@LoopActor package final class InSyncTracker {
    private unowned let master: MasterRole
    /// Nil if there is no witness, or until commits are certain to wait for all data nodes.
    private var inSyncSet: InSyncSet?
    private var isAwaitingWitness = false
    /// Whether the witness has not confirmed its record since it connected. Its machine may have returned to a snapshot
    /// with an earlier one.
    private var mayWitnessLackRecord: Bool = false
    private var isReadingPosition = false
    /// The loop time at which each data node with a matching log was last heard from.
    private var lastHeardMs: [NodeID: Int] = [:]

    package init(_ master: MasterRole) { self.master = master }

    private var delegate: any MasterDelegate { master.delegate }

    private var context: NodeContext { master.context }
    private var memberSet: MemberSet { master.membershipDriver.memberSet }

    /// The nodes that must all hold a write. Nil if there is no witness, in which case `replication.acks` sets the
    /// number.
    package var requiredNodes: [NodeID]? {
        inSyncSet?.requiredNodes ?? (memberSet.witness == nil ? nil : memberSet.dataVoters)
    }

    /// Whether the witness is connected, so that an unreachable node will soon leave the in-sync set and stop blocking
    /// writes.
    var canDropUnreachableNodes: Bool {
        guard inSyncSet != nil, let witness = memberSet.witness else { return false }
        return master.slaves.contains { $0.member?.id == witness && $0.hasMatchingLog }
    }

    /// The in-sync set as `.status` shows it.
    package var inSyncDescription: String {
        guard let requiredNodes else { return "-" }
        let list = requiredNodes.map { "\($0)" }.joined(separator: ",")
        guard let pending = inSyncSet?.pendingRecord else { return list }
        return "\(list), the witness is to record \(pending.members.map { "\($0)" }.joined(separator: ","))"
    }

    // MARK: Starting and stopping

    /// Starts tracking after an election. Nothing commits in the new epoch until all required nodes have `marker`, its
    /// first log entry.
    package func begin(marker: GTID) {
        guard memberSet.witness != nil else { return }
        inSyncSet = InSyncSet(own: context.id, epoch: master.epoch, begun: Position(marker), memberSet: memberSet)
    }

    /// Starts tracking when a witness joins a serving master. Earlier commits may not have waited for any node, so they
    /// must first reach the whole in-sync set.
    private func beginWhenCommitsWait() {
        guard let witness = memberSet.witness, master.statementRole == .master, master.commitGate.isGatingCommits,
            !isReadingPosition
        else {
            return
        }
        // A witness that has not stored the member list could not vote.
        guard master.membershipDriver.nodesWithCurrentList.contains(witness) else { return }
        isReadingPosition = true
        context.database.readPositions { [weak self, scope = master.scope] result in
            guard let self, !scope.hasEnded else { return }
            self.isReadingPosition = false
            guard self.isLeading, self.inSyncSet == nil, self.memberSet.witness != nil,
                self.master.commitGate.isGatingCommits, let end = try? result.get().binlogEnd
            else { return }
            self.inSyncSet = InSyncSet(
                own: self.context.id,
                epoch: self.master.epoch,
                begun: end,
                memberSet: self.memberSet
            )
            self.updateInSyncSet()
        }
    }

    /// Called when the member list has changed or more nodes have stored it.
    func membersChanged() {
        guard inSyncSet != nil, memberSet.witness == nil else { return }
        inSyncSet?.witnessRemoved()
        guard inSyncSet?.canBeDropped(installedBy: master.membershipDriver.nodesWithCurrentList) ?? false else {
            return
        }
        inSyncSet = nil
        master.membershipDriver.markOldListsUnableToElect()
        master.configureGate()
    }

    private var isLeading: Bool { delegate.isLeading(as: master) }

    // MARK: Counting

    /// Updates the in-sync set. Called at each heartbeat and whenever more of the leader's log is durable.
    func updateInSyncSet() {
        guard inSyncSet != nil else { return beginWhenCommitsWait() }
        perform(
            inSyncSet?.proposeMembers(
                responsiveNodes(),
                quorum: master.commitGate.quorumTracker,
                listHolders: master.membershipDriver.nodesWithCurrentList
            ) ?? []
        )
        // Resend the request, in case it was not answered.
        sendRecordToWitness()
    }

    private func responsiveNodes() -> Set<NodeID> {
        let now = EventLoop.nowMs()
        let grace = delegate.elections.electionTimeoutMs
        for slave in master.slaves where slave.hasMatchingLog {
            if let id = slave.member?.id { lastHeardMs[id] = now - slave.lastSeenMs(nowMs: now) }
        }
        return Set(lastHeardMs.filter { now - $0.value <= grace }.keys).union([context.id])
    }

    private func perform(_ actions: [InSyncSet.Action]) {
        for action in actions {
            switch action {
            case .requireCopiesOn: master.configureGate()
            case .storeOnWitness(let record):
                context.log.notice(
                    "asking the witness to record the in-sync set",
                    ["nodes": record.members.map { "\($0)" }.joined(separator: ",")]
                )
                sendRecordToWitness()
            }
        }
    }

    func witnessConnected() {
        mayWitnessLackRecord = true
        sendRecordToWitness()
    }

    private func sendRecordToWitness() {
        let record: InSyncRecord? = inSyncSet?.pendingRecord ?? (mayWitnessLackRecord ? inSyncSet?.recorded : nil)
        guard !isAwaitingWitness, let record, let witness = memberSet.witness else { return }
        isAwaitingWitness = true
        mayWitnessLackRecord = false
        delegate.elections.sendRequest(witness, .storeInSyncRecord(record)) {
            [weak self, scope = master.scope] replies in
            guard let self, !scope.hasEnded else { return }
            self.isAwaitingWitness = false
            if replies?.inSyncRecord != record { self.mayWitnessLackRecord = true }
            if let replies, self.isLeading { self.handleWitnessReplies(replies) }
        }
    }

    private func handleWitnessReplies(_ replies: [ElectionReply]) {
        if let epoch = replies.epoch, epoch > master.epoch { return delegate.elections.observeEpoch(epoch) }
        guard let kept = replies.inSyncRecord else { return }
        if inSyncSet?.pendingRecord == kept {
            perform(inSyncSet?.recorded(kept) ?? [])
        } else {
            perform(inSyncSet?.renumberPendingRecord(by: kept) ?? [])
        }
    }
}

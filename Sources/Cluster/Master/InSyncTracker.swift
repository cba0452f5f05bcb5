package import ClusterModel
import Consensus
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport

/// Tracks the in-sync set, the data nodes that must hold every write in a cluster with a witness, and has the witness store that set.
@LoopActor package final class InSyncTracker {
    private unowned let master: MasterRole
    /// Nil if there is no witness, or until commits are certain to wait for all data nodes.
    private var machine: InSyncSet?
    private var isAsking = false
    private var isReadingPosition = false
    /// The loop time at which each data node with a matching log was last heard from.
    private var keptUpMs: [NodeID: Int] = [:]

    package init(_ master: MasterRole) { self.master = master }

    private var host: any MasterDelegate { master.host }

    private var context: NodeContext { master.context }
    private var configuration: Configuration { master.membershipDriver.configuration }

    /// The nodes that must all hold a write. Nil if there is no witness, in which case `replication.acks` sets the number.
    package var counted: [NodeID]? { machine?.counted ?? (configuration.witness == nil ? nil : configuration.holders) }

    /// Whether the witness is connected, so that an unreachable node will soon leave the in-sync set and stop blocking writes.
    var mayShrink: Bool {
        guard machine != nil, let witness = configuration.witness else { return false }
        return master.slaves.contains { $0.member?.id == witness && $0.isMatched }
    }

    /// The in-sync set as `.status` shows it.
    package var explanation: String {
        guard let counted else { return "-" }
        let list = counted.map { "\($0)" }.joined(separator: ",")
        guard let pending = machine?.pending else { return list }
        return "\(list), the witness is to record \(pending.members.map { "\($0)" }.joined(separator: ","))"
    }

    // MARK: Starting and stopping

    /// Starts tracking after an election. Nothing commits in the new epoch until all required nodes have `marker`, its first log entry.
    package func begin(marker: GTID) {
        guard configuration.witness != nil else { return }
        machine = InSyncSet(own: context.id, epoch: master.epoch, begun: Position(marker), configuration: configuration)
    }

    /// Starts tracking when a witness joins a serving master. Earlier commits may not have waited for any node, so they must first reach
    /// the whole in-sync set.
    private func beginWhenCommitsWait() {
        guard let witness = configuration.witness, master.role == .master, master.gate.isHolding, !isReadingPosition else { return }
        // A witness that has not stored the member list could not vote.
        guard master.membershipDriver.installedBy.contains(witness) else { return }
        isReadingPosition = true
        context.database.readPositions { [weak self] result in
            guard let self else { return }
            self.isReadingPosition = false
            guard self.isLeading, self.machine == nil, self.configuration.witness != nil, self.master.gate.isHolding,
                let end = try? result.get().binlog
            else { return }
            self.machine = InSyncSet(own: self.context.id, epoch: self.master.epoch, begun: end, configuration: self.configuration)
            self.review()
        }
    }

    /// Called when the member list has changed or more nodes have stored it.
    func membersChanged() {
        guard machine != nil, configuration.witness == nil else { return }
        machine?.witnessLeft()
        guard machine?.mayEnd(installedBy: master.membershipDriver.installedBy) ?? false else { return }
        machine = nil
        master.membershipDriver.oldListsCannotElect()
        master.configureGate()
    }

    private var isLeading: Bool { host.isLeading(as: master) }

    // MARK: Counting

    /// Updates the in-sync set. Called at each heartbeat and whenever more of the leader's log is durable.
    func review() {
        guard machine != nil else { return beginWhenCommitsWait() }
        perform(machine?.foundInSync(keepingUp(), quorum: master.gate.tracker, listHolders: master.membershipDriver.installedBy) ?? [])
        // Resend the request, in case it was not answered.
        ask()
    }

    private func keepingUp() -> Set<NodeID> {
        let (now, grace) = (EventLoop.nowMs(), host.elections.electionTimeoutMs)
        for slave in master.slaves where slave.isMatched {
            if let id = slave.member?.id { keptUpMs[id] = now - slave.lastSeenMs(nowMs: now) }
        }
        return Set(keptUpMs.filter { now - $0.value <= grace }.keys).union([context.id])
    }

    private func perform(_ actions: [InSyncSet.Action]) {
        for action in actions {
            switch action {
            case .count: master.configureGate()
            case .record(let record):
                context.log.notice("asking the witness to record the in-sync set", ["nodes": record.members.map { "\($0)" }.joined(separator: ",")])
                ask()
            }
        }
    }

    private func ask() {
        guard !isAsking, let pending = machine?.pending, let witness = configuration.witness else { return }
        isAsking = true
        host.elections.ask(witness, .record(pending)) { [weak self] replies in
            guard let self else { return }
            self.isAsking = false
            if let replies, self.isLeading { self.answered(replies) }
        }
    }

    private func answered(_ replies: [ElectionReply]) {
        if let epoch = replies.epoch, epoch > master.epoch { return host.elections.saw(epoch) }
        guard let kept = replies.record else { return }
        if machine?.pending == kept {
            perform(machine?.recorded(kept) ?? [])
        } else {
            perform(machine?.outnumbered(by: kept) ?? [])
        }
    }
}

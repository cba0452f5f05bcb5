import BinlogFormat
package import ClusterModel
package import Consensus
import DataDirectory
import Digests
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeCore
import NodeLogging
import PeerTransport
package import Replication
import ReplicationLog
package import Slave
import SlaveMachine
import SystemIO

/// Drives an elected node's takeover: ships its journal to the slaves, has its database apply the journal, then opens
/// the database for writes.
@LoopActor package final class TakeoverDriver: ReplicaOwner {
    private unowned let master: MasterRole
    private var machine: Takeover
    private let initialActions: [Takeover.Action]
    package let replica: Replica
    private let beganMs = EventLoop.nowMs()
    private let scope: RoleScope
    private var isComplete: Bool = false
    private var hasEnded: Bool { isComplete || scope.hasEnded }
    /// Set if this node was elected only to hand its log over. The takeover then never gets past shipping.
    private var relay: LogRelay?
    /// Set while this node waits for a successor with the former master's series of MariaDB. Only a switchover should
    /// change that series.
    private(set) var wantedSeries: ServerSeries?
    private var lastOfferMs: Int?
    /// The number of consecutive fitness checks at which the database was running and had more to apply than the epoch
    /// marker.
    private var checksWithBacklog = 0
    private static let fitnessCheckIntervalMs = 100

    package var epochMarker: GTID { machine.epochMarker }
    package var isStillSlave: Bool { machine.isDatabaseStillSlave }

    package init(_ master: MasterRole, _ machine: Takeover, _ begun: [Takeover.Action], _ replica: Replica) {
        self.master = master
        scope = master.scope
        self.machine = machine
        self.initialActions = begun
        self.replica = replica
    }

    private var delegate: any MasterDelegate { master.delegate }

    private var context: NodeContext { master.context }
    private var journal: Journal { replica.journal }

    package func begin() {
        context.log.notice(
            "elected; taking over",
            ["epoch": "\(machine.epoch)", "log_end": "\(journal.writtenPosition)"]
        )
        replica.serve(self, as: .takingOver(isIrreplaceable: false))
        if context.isRelayingLog {
            let elections: ElectionDriver = delegate.elections
            relay = LogRelay(
                to: elections.logRecipients,
                marker: Position(epochMarker),
                electionTimeoutMs: elections.electionTimeoutMs,
                nowMs: beganMs
            )
        }
        if let former = journal.state.writerSeries, let own = context.database.series, former != own,
            context.hasAutomaticFailover, !delegate.elections.wasChosen
        {
            wantedSeries = former
        }
        perform(initialActions)
        master.commitGate.recordLocallyDurable(journal.durablePosition)
        watermarkMoved()
        scheduleFitnessCheck()
    }

    // MARK: Apply failures

    /// The reason this elected node cannot serve clients, or nil if no problem is known.
    package var cannotServeReason: String? { replica.cannotApplyReason }
    /// Whether the takeover waits because a crash may have left the database different from its log.
    package var waitsForCrashDoubt: Bool { replica.crashDifference != nil }

    /// Lets the takeover go on. The master's `health` then reports the doubt.
    package func acceptCrashDoubt() { replica.serve(self, as: .takingOver(isIrreplaceable: true)) }

    /// Whether the database has more to apply than the epoch marker, after a time in which a healthy one would have
    /// applied all.
    var hasBacklog: Bool { isStillSlave && checksWithBacklog >= 2 }

    /// While this node cannot serve, periodically checks for a successor: another node may by now have the whole log
    /// and be able to apply it.
    private func scheduleFitnessCheck() {
        scope.after(milliseconds: Self.fitnessCheckIntervalMs) { [self] in
            guard !isComplete else { return }
            let isBehind = replica.isReconciled && context.appliedPosition.value.sequence + 1 < epochMarker.sequence
            checksWithBacklog = isBehind ? checksWithBacklog + 1 : 0
            if cannotServeReason != nil || hasBacklog { delegate.checkMasterFitness() }
            continueRelay()
            offerToFormerSeries()
            scheduleFitnessCheck()
        }
    }

    private func offerToFormerSeries() {
        guard let wantedSeries, relay == nil, !hasEnded else { return }
        let nowMs: Int = EventLoop.nowMs()
        let timeoutMs: Int = delegate.elections.electionTimeoutMs
        guard nowMs - beganMs < (lastOfferMs == nil ? 1 : 4) * timeoutMs else {
            self.wantedSeries = nil
            return watermarkMoved()
        }
        guard let successor = master.candidates.bestOfSeries, lastOfferMs.map({ nowMs - $0 >= timeoutMs }) ?? true
        else { return }
        lastOfferMs = nowMs
        context.log.logAndAudit(
            "handing over to a node with the former master's series of MariaDB",
            ["to": "\(successor.id)", "series": "\(wantedSeries)"]
        )
        let heardMs: Int = delegate.elections.formerLeaderHeardMs
        delegate.elections.handOver(
            to: successor.id,
            waitedMs: heardMs == 0 ? 0 : nowMs - heardMs,
            trouble: "it has another series of MariaDB"
        )
    }

    private func continueRelay() {
        guard relay != nil, !hasEnded else { return }
        let matched: [(NodeID, Position)] = master.slaves.filter(\.hasMatchingLog).compactMap { slave in
            slave.member.map { ($0.id, slave.lastAck.received) }
        }
        switch relay?.ticked(received: Dictionary(matched, uniquingKeysWith: max), nowMs: EventLoop.nowMs()) {
        case .offer(let id)?:
            context.log.logAndAudit("handing the log over to a node that may be master", ["to": "\(id)"])
            let heardMs: Int = delegate.elections.formerLeaderHeardMs
            delegate.elections.handOver(
                to: id,
                waitedMs: heardMs == 0 ? 0 : EventLoop.nowMs() - heardMs,
                trouble: "its failover.mode is manual"
            )
        case .resign?: delegate.elections.resign(.noSuccessor)
        case .wait?, nil: break
        }
    }

    package var state: MemberState { cannotServeReason == nil ? .takingOver : .applyFailed }

    package var healthMessage: String {
        guard relay == nil else {
            return
                """
                This node alone has the last writes, and its failover.mode is manual: it hands its log over to another \
                node.
                """
        }
        guard let cannotServeReason else {
            let held = master.commitGate.quorumWatermark < Position(epochMarker)
            return held
                ? """
                This node was elected and takes over: \(master.commitGate.requiredCopies) nodes must hold what it has \
                (\(epochMarker)), then its database serves.
                """
                : "This node was elected and takes over: its database applies what it lacks, then it serves."
        }
        let others = master.nodes().filter { $0.role == .slave }.map { "node \($0.id) at \($0.address) is \($0.state)" }
            .joined(separator: ", ")
        return "No node can be master now. This one was elected, and can't serve: \(cannotServeReason)."
            + " It hands over to the first node that has all of the log and can apply it: \(others)."
            + " Bring back one that is away, or fix the error that this database reports; it is retried every 2 s, "
            + "and nothing that was acknowledged is lost."
    }

    package func watermarkMoved() {
        if relay == nil, wantedSeries == nil { perform(machine.watermarkMoved(to: master.commitGate.quorumWatermark)) }
    }

    package func prepareDatabase(_ done: @escaping @LoopActor (StepResult) -> Void) { done(.succeeded) }
    package func applyingStarted(ready: @escaping @LoopActor () -> Void) { ready() }
    package func databaseDiverged(_ reason: String, hasValidLog: Bool) { failTakeover(reason) }
    /// The fitness check notices a failure.
    package func applierChecked(_ failure: ApplyFailure?) {}

    package func journalChanged(_ change: JournalChange) {
        switch change {
        case .grew: master.journalGrew()
        case .becameDurable:
            master.commitGate.recordLocallyDurable(journal.durablePosition)
            master.inSyncTracker.updateInSyncSet()
        case .failed(let problem):
            context.log.error("the journal can't be written", ["error": "\(problem)"])
            delegate.elections.resign(.databaseFailed)
        case .drained, .wasReset: break
        }
    }

    package func appliedPositionMoved() { perform(machine.databaseApplied(to: context.appliedPosition.value)) }

    /// - Parameter why: the reason the database does not start, if that is the failure.
    package func databaseFailed(_ why: String? = nil) {
        replica.databaseStartFailure = why
        perform(machine.databaseFailed())
    }

    private func perform(_ actions: [Takeover.Action]) {
        for action in actions where !hasEnded {
            switch action {
            case .appendMarker(let gtid): appendEpochMarker(gtid)
            case .apply(let position):
                replica.updateCommitLimit(.upTo(position))
                appliedPositionMoved()
            case .enableWrites(let server): reconfigureAsMaster(server)
            case .serve: completeTakeover()
            case .resign(let why): delegate.elections.resign(why)
            }
        }
    }

    private func appendEpochMarker(_ marker: GTID) {
        let seconds = UInt32(truncatingIfNeeded: WallClock.unixTimeMs() / 1000)
        guard let group = EpochMarker.encodeTransaction(marker, timestamp: seconds, checksum: Digests.crc32) else {
            return delegate.elections.resign(.stopping)
        }
        if journal.index.segments.isEmpty {
            do throws(JournalProblem) {
                journal.add(.format(try BinlogFiles(context.replicationLog.binlogDirectory).newestFormat()))
            } catch {
                context.log.error(
                    "the database's binlog can't be read, so this node can't take over",
                    ["error": "\(error)"]
                )
                return delegate.elections.resign(.databaseFailed)
            }
        }
        journal.syncsEveryBatch = true
        journal.add(.append(group, through: marker, wholeBytes: group.count))
    }

    /// Reconfigures the database as a master's, once it has applied the whole journal.
    private func reconfigureAsMaster(_ server: UInt32) {
        replica.releaseForPromotion(nextStep { $0.takeServerID(server) })
    }

    private func takeServerID(_ server: UInt32) {
        do throws(SystemError) { try context.directory.storeWasMaster() } catch { return failTakeover("\(error)") }
        context.neverRestartDatabase()
        let armGate: LocalDatabase.ResultHandler<Void> = afterQuery {
            $0.master.commitGate.databaseIsUp(
                binlog: Position($0.epochMarker),
                done: $0.nextStep { $0.recordTermStart() }
            )
        }
        context.database.setServerID(server, endsRootSessions: true, done: armGate)
    }

    private func recordTermStart() {
        context.database.binlog.readEnd(
            scope.callback(self) { this, end in
                let writers: Set<UInt32> = this.journal.history.writersSinceLastWrite
                let directory: String = this.context.replicationLog.binlogDirectory
                this.master.termStart = end.map {
                    TermStart(predecessors: writers, binlogDirectory: directory, coordinates: $0)
                }
                this.context.database.enableWrites(done: this.afterQuery { $0.loadClusterUptime() })
            }
        )
    }

    private func loadClusterUptime() {
        delegate.transactionIDs.loadClusterUptime(nextStep { $0.perform($0.machine.writesEnabled()) })
    }

    /// Returns a callback that fails the takeover if it receives a failure, and otherwise goes on.
    private func nextStep(_ step: @escaping @LoopActor (TakeoverDriver) -> Void) -> @LoopActor (StepResult) -> Void {
        scope.callback(self) { this, result in
            if let failure = result.failure { this.failTakeover("\(failure)") } else { step(this) }
        }
    }

    private func afterQuery(_ step: @escaping @LoopActor (TakeoverDriver) -> Void) -> LocalDatabase.ResultHandler<Void>
    {
        { [next = nextStep(step)] in next($0.asStep) }
    }

    private func completeTakeover() {
        isComplete = true
        context.log.logAndAudit(
            "serving as master",
            ["epoch": "\(machine.epoch)", "marker": "\(epochMarker)", "took_ms": "\(EventLoop.nowMs() - beganMs)"]
        )
        replica.close()
        master.takeoverCompleted()
    }

    private func failTakeover(_ why: String) {
        context.log.error("this node can't take over", ["why": why])
        databaseFailed()
    }

}

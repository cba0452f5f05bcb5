package import AdminAPI
package import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
package import NodeCore
import NodeLogging
package import Replication
package import ReplicationLog
import SlaveMachine
package import Snapshots
import Telemetry

/// The role of a node that follows or looks for a master. It writes the master's events to the journal, from which the
/// database applies them.
@LoopActor package final class SlaveRole: FollowingRole, ReplicaOwner {
    private static let tickIntervalMs = 500
    /// A database with a backlog counts as stalled after this long without progress.
    private static let stallThresholdMs = 3000
    /// The limit on the apply failure text in a progress report. A text field in a frame holds at most 1 KiB.
    private static let applyFailureBytesMax = 887

    package let context: NodeContext
    package unowned let delegate: any SlaveDelegate
    package let statementRole = Role.slave
    package let replica: Replica
    package private(set) lazy var snapshot = SlaveSnapshot(context, scope, for: self)
    package private(set) lazy var rebuilder = SlaveRebuilder(self)
    package private(set) lazy var logLossMonitor = LogLossMonitor(self)
    package private(set) lazy var receiver = ReceiverDriver(self, journal)
    private(set) lazy var scope: RoleScope = RoleScope(context.loop)

    private var whenCaughtUp: (@LoopActor () -> Void)?
    private var stalenessTracker = StalenessTracker()
    private var backlog = Backlog()
    private var plannedLag: PlannedLag = PlannedLag()
    /// The applied position at the last tick, and the last time that the database advanced or had nothing to apply.
    private var lastApplyProgress = (position: Position.start, sinceMs: EventLoop.nowMs())
    package let writeRefusal: ReplyError? = nil
    package var link: LeaderLink { receiver.link }
    package var journal: Journal { replica.journal }
    package var isDatabaseUp: Bool { replica.isDatabaseUp }

    /// - Parameter master: the first address to try, or nil to wait for the master to announce itself.
    package init(_ host: any SlaveDelegate, _ replica: Replica, master: NodeAddress?) {
        context = host.context
        self.delegate = host
        self.replica = replica
        replica.serve(self, as: .following)
        if let master { link.follow(master) }
        scheduleTick()
    }

    /// Connects to the master, and starts the database unless the outcome of its last writes as master is still
    /// unknown.
    package func begin() {
        // Retain the binlog that the other nodes would need if this slave became master.
        context.replicationLog.beginRetention { [weak self, context] in
            self?.link.lastHeartbeat?.nodes.filter { $0.id != context.id && $0.role != .witness }.map(
                \.receivedPosition
            ).min() ?? .start
        }
        replica.startDatabaseIfAllowed()
        // With an empty journal, the resume position comes from the database, so the link starts only when the database
        // is up.
        if replica.isLogEndKnown || replica.machine.awaitsSnapshot { link.begin() }
    }

    // MARK: The database

    package func databaseIsUp(_ done: @escaping @LoopActor (StepResult) -> Void) {
        replica.databaseIsUp(done)
    }

    package func prepareDatabase(_ done: @escaping @LoopActor (StepResult) -> Void) {
        snapshot.finishPendingRestore(done)
    }

    package func applyingStarted(ready: @escaping @LoopActor () -> Void) {
        link.begin()
        if !snapshot.isInProgress { receiver.resumeReceiving() }
        // An empty slave would return empty results, so it serves only once it has caught up with its master.
        guard context.appliedPosition.value == .start else { return ready() }
        let earlier = whenCaughtUp
        whenCaughtUp = {
            earlier?()
            ready()
        }
    }

    package func appliedPositionMoved() {
        stalenessTracker.recordApplied(context.appliedPosition.value)
        link.reportProgress()
    }

    package func applierChecked(_ failure: ApplyFailure?) {
        rebuilder.handleApplierCheck(failure)
        // Report the failure at once, so that the master does not choose this node as its successor.
        if failure != nil { link.reportProgress() }
    }

    package func journalChanged(_ change: JournalChange) {
        switch change {
        case .grew: break
        case .becameDurable: receiver.journalBecameDurable()
        case .drained: receiver.journalDrained()
        case .wasReset: receiver.journalWasReset()
        case .failed(let problem): receiver.journalFailed(problem)
        }
    }

    package func databaseFailed(_ why: String) -> Bool {
        if snapshot.databaseFailed(why) { return true }
        if context.directory.state.inDoubtWritesEnd != nil {
            databaseDiverged("its database can't roll back the writes that only it has: \(why.prefix(300))")
            return true
        }
        // A voter with a private database keeps voting and receiving the log even if that database does not start.
        guard context.membership.memberSet.voters.contains(context.id), context.settings.database.mode == .private
        else { return false }
        rebuilder.databaseFailed(why)
        return true
    }

    /// Schedules a rebuild, because the database contains transactions that the cluster does not have.
    package func databaseDiverged(_ why: String, hasValidLog: Bool = false) {
        context.log.logAndAudit(
            "this node's database parted from the cluster; it is built again from a snapshot",
            ["why": why],
            as: .error
        )
        snapshot.databaseDiverged(why, hasValidLog: hasValidLog)
        considerSnapshot()
    }

    package var notReady: ReplyError? {
        if let error = snapshot.notReady { return error }
        if let explanation = rebuilder.databaseFailureMessage { return ReplyError(.databaseDown, explanation) }
        guard replica.isAwaitingInDoubtOutcome else { return nil }
        return ReplyError(
            .notReady,
            "this node was master, and must learn the outcome of its last writes before it serves; try again shortly"
        )
    }

    package func databaseIsDown() {
        whenCaughtUp = nil
        snapshot.databaseIsDown()
        replica.databaseIsDown()
        link.reportProgress()
    }

    // MARK: The link

    /// Updates the database's server ID after this node was assigned a new ID.
    package func adoptNodeID(_ id: NodeID, _ done: @escaping @LoopActor () -> Void) {
        guard isDatabaseUp else { return done() }
        context.database.setServerID(WriterID.nonMasterServerID(id)) { _ in done() }
    }

    /// Returns the identity that this node presents to a snapshot donor.
    package func makeHello() throws -> Frame.Hello { try context.makeHelloFrame() }

    package var progressReport: Frame.Ack {
        Frame.Ack(
            received: journal.durablePosition,
            applied: context.appliedPosition.value,
            state: state,
            cause: applyFailureSummary,
            heartbeat: link.lastHeartbeatNumber,
            members: "\(context.membership.memberSet.stamp)"
        )
    }

    private var applyFailureSummary: String? {
        replica.applyFailure.map {
            String(
                decoding: $0.description.replacing("\n", with: " ").utf8.prefix(Self.applyFailureBytesMax),
                as: UTF8.self
            )
        }
    }

    /// Called when the master has reported its position or the database has advanced.
    func checkCaughtUp() {
        if let heartbeat = link.lastHeartbeat {
            stalenessTracker.heard(heartbeat.position, nowMs: link.lastHeartbeatMs)
        }
        stalenessTracker.recordApplied(context.appliedPosition.value)
        logLossMonitor.checkForLoss()
        guard let ready = whenCaughtUp, let goal = link.lastHeartbeat?.position, goal <= context.appliedPosition.value
        else { return }
        whenCaughtUp = nil
        ready()
    }

    package func committed(_ new: CommitLimit) { replica.updateCommitLimit(new) }

    // MARK: Timer

    private func scheduleTick() {
        scope.after(milliseconds: Self.tickIntervalMs) { [self] in tick() }
    }

    private func tick() {
        link.tick()
        replica.hasReaders = context.database.hasRecentReaders.isSet
        context.database.hasRecentReaders.set(false)
        snapshot.tick()
        delegate.snapshots.tick()
        link.reportProgress()
        checkCaughtUp()
        backlog.takeSample(at: journal.index, applied: context.appliedPosition.value)
        let applied = context.appliedPosition.value
        let hasWork = isDatabaseUp && applied < replica.highestApplicablePosition && !replica.applyHold.isPaused
        if applied != lastApplyProgress.position || !hasWork { lastApplyProgress = (applied, EventLoop.nowMs()) }
        plannedLag.check(
            isPaused: isPausedOnPurpose,
            isBehind: lagMs(told: nil).map { $0 > 500 } ?? true,
            nowMs: EventLoop.nowMs()
        )
        replica.purgeAppliedJournal()
        replica.omitBinlogIfUnused()
        if case .receiving = link.state, replica.isReconciled { snapshot.replicationContinued() }
        if isDatabaseUp { context.replicationLog.binlogPurge.purgeIfDue() }
        scheduleTick()
    }

    // MARK: Status

    package func linkArrived(_ channel: Channel, rest: [UInt8]) {
        delegate.refuseLink(channel, of: "slave")
    }

    package func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void) {
        receiver.requestReadIndex(done)
    }
    package var stalenessMs: Int? { stalenessTracker.stalenessMs(nowMs: EventLoop.nowMs()) }

    /// The end of the master's log, as its last heartbeat has reported it.
    private var masterPosition: Position { link.lastHeartbeat?.position ?? .start }

    /// Returns this slave's lag, or nil if it has not caught up since it started. `told` is the lag according to the
    /// master, which can be too low because a master has no commit times from before its promotion.
    package func lagMs(told: Int?) -> Int? {
        guard context.appliedPosition.value < masterPosition else { return told ?? 0 }
        return stalenessMs.map { max(told ?? 0, $0 - Self.tickIntervalMs) }
    }

    private var isPausedOnPurpose: Bool { replica.isBeingCopied || replica.applyHold.isPaused }

    package var hasPlannedLag: Bool {
        var now: PlannedLag = plannedLag
        now.check(isPaused: isPausedOnPurpose, isBehind: true, nowMs: EventLoop.nowMs())
        return now.isExpected(nowMs: EventLoop.nowMs())
    }

    /// A message if this node cannot be elected because it lost part of its log; otherwise nil.
    package var logLossMessage: String? { logLossMonitor.healthMessage }

    /// Estimates the unapplied bytes up to the master's last reported position. Returns nil if unknown.
    package func lagBytes() -> Int? {
        var now = backlog
        now.takeSample(at: journal.index, applied: context.appliedPosition.value)
        return link.lastHeartbeat.flatMap { now.estimateBytes(from: context.appliedPosition.value, to: $0.position) }
    }

    /// Whether commits wait for a quorum that this node's journal counts toward.
    package var isSynchronous: Bool {
        link.state == .receiving && replica.commitLimit != .all
            && context.membership.memberSet.dataVoters.contains(context.id)
    }

    package var state: MemberState {
        if replica.applyFailure != nil { return .applyFailed }
        if snapshot.isInProgress { return .takingSnapshot }
        if replica.isAwaitingInDoubtOutcome { return .rejoining }
        guard isDatabaseUp else { return rebuilder.databaseFailureMessage == nil ? .databaseDown : .databaseFailed }
        if let trouble = context.probe.healthProblem { return trouble.memberState }
        guard case .receiving = link.state else { return link.state.memberState }
        let behind =
            context.appliedPosition.value < replica.highestApplicablePosition
            || journal.writtenPosition < masterPosition
        return behind ? .catchingUp : .streaming
    }

    package func nodes() -> [NodeStatus] {
        let all = link.lastHeartbeat?.nodes ?? []
        let told = all.first { $0.id == context.id }
        let own = NodeStatus(
            id: context.id,
            role: .slave,
            address: context.advertisedAddress,
            state: state,
            received: journal.durablePosition,
            applied: context.appliedPosition.value,
            lagMs: told?.lagMs,
            lastSeenMs: 0
        )
        return all.heard(
            msAgo: link.lastHeartbeat == nil ? 0 : EventLoop.nowMs() - link.lastHeartbeatMs,
            isMasterHeard: link.hasHeartbeatOnLink,
            own: own
        )
    }

    package var statusFields: [StatusField] {
        var fields = [
            StatusField("received", journal.durablePosition), StatusField("committed", committed),
            StatusField("applied", context.appliedPosition.value),
            StatusField("link", linkDescription), StatusField("link.received_bytes", link.receivedBytes),
            StatusField("applier", applierDescription),
            StatusField("binlog.complete", replica.hasPartialBinlog ? "no" : "yes"),
            StatusField("journal.files", journal.index.segments.count),
            StatusField("journal.bytes", journal.index.totalBytes),
        ]
        fields += logLossMonitor.statusFields + snapshot.statusFields + rebuilder.statusFields
        if let heartbeat = link.lastHeartbeat {
            fields.append(StatusField("master.position", heartbeat.position))
            fields.append(StatusField("master.last_heard_ms", EventLoop.nowMs() - link.lastHeartbeatMs))
        }
        if let lag = nodes().first(where: { $0.id == context.id })?.lagMs { fields.append(StatusField("lag_ms", lag)) }
        return fields + delegate.snapshots.statusFields + context.replicationLog.binlogPurge.statusFields
    }

    private var committed: Position {
        switch replica.commitLimit {
        case .all: journal.durablePosition
        case .upTo(let position): position
        }
    }

    private var masterDescription: String { link.leaderAddress?.description ?? "a master that is not known yet" }

    private var linkDescription: String {
        if let explanation = snapshot.progressDescription { return "taking-snapshot: \(explanation)" }
        return switch link.state {
        case .connecting: "connecting to \(masterDescription)"
        case .receiving: "receiving from \(masterDescription)"
        case .away(let why), .refused(let why), .journalFailed(let why): "\(link.state.memberState): \(why)"
        case .gone(let why): "needs-snapshot: \(snapshot.failureReason ?? why)"
        }
    }

    private var applierDescription: String {
        switch replica.applierState {
        case .stopped: "stopped"
        case .running: "running"
        case .failed(let trouble): "failed: \(trouble.description)"
        }
    }

    package var health: Health {
        guard let lost = logLossMonitor.healthMessage else {
            return replicationProblem.map { .problem($0) } ?? .healthy("this slave has what its master has.")
        }
        if case .receiving = link.state, snapshot.progressDescription == nil, replica.applyFailure == nil {
            return .problem(lost)
        }
        return .problem([lost, replicationProblem].compactMap { $0 }.joined(separator: " "))
    }

    private var replicationProblem: String? {
        if let trouble = replica.applyFailure {
            return
                """
                This slave's database does not apply what it receives: \(trouble.description). \
                \(rebuilder.remedyMessage(trouble))
                """
        }
        if let explanation = snapshot.progressDescription {
            return "This slave takes a snapshot of the cluster's data: \(explanation)."
        }
        if replica.isAwaitingInDoubtOutcome {
            return
                """
                This node was master; it starts its database once it has learned the outcome of its last writes from \
                the cluster.
                """
        }
        guard isDatabaseUp else {
            return rebuilder.databaseFailureMessage.map { "This slave's \($0)." }
                ?? "This slave's database is down; the node starts it again."
        }
        switch link.state {
        case .receiving:
            let silentMs = EventLoop.nowMs() - link.lastHeartbeatMs
            if link.hasHeartbeatOnLink, silentMs > context.settings.failover.electionTimeoutMs {
                return
                    """
                    This slave has heard nothing of its master at \(masterDescription) for \(silentMs) ms; it serves \
                    what it has.
                    """
            }
            let behind = context.appliedPosition.value < masterPosition
            return behind ? lagMessage : nil
        case .connecting, .away:
            return "This slave \(link.unreachableDescription); it serves what it has and tries again."
        case .gone(let why):
            return "This slave needs a snapshot: its master's binlog does not hold what comes next (\(why))."
                + (snapshot.failureReason.map { " There is none: \($0)." } ?? "")
        case .refused(let why): return "This slave was refused by its master: \(why)"
        case .journalFailed(let why): return "This slave can't write its journal: \(why)"
        }
    }

    private var lagMessage: String {
        let stillMs =
            lastApplyProgress.position == context.appliedPosition.value
            ? EventLoop.nowMs() - lastApplyProgress.sinceMs : 0
        guard stillMs >= Self.stallThresholdMs else { return "This slave follows its master and is catching up." }
        let why =
            replica.isBeingCopied
            ? "it is sending a snapshot to another node, and resumes afterwards"
            : "the next transaction is a long one, or waits for a lock; .sessions shows the open transactions here"
        return "This slave receives its master's log, but has applied nothing for \(stillMs / 1000) s: \(why)."
    }

    package func stop() {
        guard !scope.hasEnded else { return }
        scope.end(self)
        receiver.stop()
        snapshot.stop()
        delegate.snapshots.abortAllTransfers("the donor is no longer a slave")
    }
}

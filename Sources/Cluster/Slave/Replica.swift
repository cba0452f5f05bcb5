import BinlogFormat
package import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
import LocalDatabase
import MariaDBConnector
import MariaDBServer
import NodeConfig
package import NodeCore
import NodeLogging
package import Replication
package import ReplicationLog
package import SlaveMachine
package import Snapshots
import SystemIO
import Telemetry

/// This node's database as a replica of its own journal. It performs the actions of `ReplicaMachine`, and outlasts a
/// change between the roles of a slave and of an elected node.
@LoopActor package final class Replica: CopiedReplica {
    private typealias Actions = [ReplicaMachine.Action]

    package let context: NodeContext
    package let journal: Journal
    package let applyHold: ApplyHold
    package private(set) var machine: ReplicaMachine
    /// Decides when this database may be rebuilt, by its earlier rebuilds.
    var rebuildPolicy: RebuildPolicy = RebuildPolicy()

    private weak var owner: (any ReplicaOwner)?
    private unowned let snapshotServer: SnapshotServer
    /// The timers of the replica's parts outlast a role, and end with `close`.
    private let scope: RoleScope
    private let binlogServer: LocalBinlogServer
    private let window: ApplyWindow
    private let binlog: SlaveBinlog
    private let bulkChanges: BulkChangeApplier
    private let shapes: ShapeChecker
    private let readerWatchdog: BlockingReaderWatchdog
    private let applier: Applier
    private let positionPoll: PositionPoll
    /// It grows whenever the database goes up or down, which makes the replies to earlier steps void.
    private var databaseRun: Int = 0
    /// A stop is stored once, because the snapshot that ends it may store a later position.
    private var storedStop: Position?
    /// Receives the outcome of the reconciliation that `databaseIsUp` has begun.
    private var onReconciled: (@LoopActor (StepResult) -> Void)?

    /// - Parameter awaitsSnapshot: whether the database must stay down until a snapshot has replaced it.
    package init(_ context: NodeContext, _ journal: Journal, _ snapshots: SnapshotServer, awaitsSnapshot: Bool = false)
        throws
    {
        self.context = context
        self.snapshotServer = snapshots
        self.journal = journal
        machine = ReplicaMachine(awaitsSnapshot: awaitsSnapshot)
        scope = RoleScope(context.loop)
        window = ApplyWindow(scope, journal, context.appliedPosition)
        binlogServer = try LocalBinlogServer(
            context.loop,
            scope,
            context.log,
            journal,
            window,
            isOutlived: context.settings.database.mode == .external
        )
        applier = Applier(scope, context.database, context.log)
        applyHold = ApplyHold(scope, window, journal)
        binlog = SlaveBinlog(context, scope, journal, window, applier)
        bulkChanges = BulkChangeApplier(context, scope, window, applier)
        shapes = ShapeChecker(context, window)
        readerWatchdog = BlockingReaderWatchdog(context, scope)
        positionPoll = PositionPoll(
            context.database,
            as: .slave,
            idleMs: min(500, context.settings.replication.heartbeatMs)
        )
        connectParts()
        observeJournal()
    }

    private func connectParts() {
        positionPoll.targetPosition = { [weak self] in self?.highestApplicablePosition ?? .start }
        positionPoll.onAdvance = { [weak self, context] in
            context.database.schema.didApply(upTo: context.appliedPosition.value)
            self?.window.update()
            self?.owner?.appliedPositionMoved()
        }
        positionPoll.onWaitBegan = { [weak window] in window?.update() }
        binlog.isApplyingBulkChange = { [weak window] in window?.heldSequence(by: .bulkChange) != nil }
        binlog.onForeignWrite = { [weak self] in self?.owner?.databaseDiverged($0, hasValidLog: false) }
        binlogServer.onBulkChange = { [weak bulkChanges] in bulkChanges?.examine($0) }
        binlogServer.onShapeCheck = { [weak shapes] in shapes?.examine($0) }
        binlogServer.onSchemaChanges = context.database.schema.willApply
        binlogServer.onPositionMissing = { [weak self] _ in self?.journalLacksPosition() }
        binlogServer.onJournalDamaged = { [weak self] in self?.repairJournal() }
        readerWatchdog.hasWork = { [weak self] in self?.hasWork ?? false }
        applier.needsRefetch = { [weak self] in self?.stopMergingSentTransactions() ?? false }
        applier.onChecked = { [weak self] _ in self?.applierChecked() }
    }

    private func applierChecked() {
        if let failure = applyFailure, failure.isPermanent, failure.lastApplied != storedStop {
            // If the disk refuses it, the next check tries again.
            try? context.directory.store(stoppedAfter: failure.lastApplied)
            storedStop = context.directory.state.stoppedAfter
        }
        owner?.applierChecked(applyFailure)
    }

    private func observeJournal() {
        journal.onGrew = { [weak self] in
            self?.window.update()
            self?.positionPoll.targetAdvanced()
            self?.owner?.journalChanged(.grew)
        }
        journal.onBecameDurable = { [weak self] in
            // The owner comes first, because a commit waits for its acknowledgement.
            self?.owner?.journalChanged(.becameDurable)
            self?.updateWindow()
            self?.positionPoll.targetAdvanced()
        }
        journal.onSynced = { [context] in context.counters.journalSyncTimes.add(microseconds: Int($0 / 1000)) }
        journal.onCapacityFreed = { [weak self] in self?.owner?.journalChanged(.drained) }
        journal.onWriteFailed = { [weak self] in self?.owner?.journalChanged(.failed($0)) }
    }

    /// Call this when the node has a new role.
    package func serve(_ owner: any ReplicaOwner, as duty: ReplicaMachine.Duty) {
        self.owner = owner
        machine.duty = duty
        readerWatchdog.isTakingOver = duty != .following
        // A master's own poll has observed the waits meanwhile.
        if duty == .following { positionPoll.observeWaits() }
    }

    // MARK: Status

    package var isDatabaseUp: Bool { machine.isDatabaseUp }
    package var isReconciled: Bool { machine.isReconciled }
    package var commitLimit: CommitLimit { machine.applyLimit.commitLimit }

    /// Whether the database has not been started yet, because the outcome of its last writes as master is unknown.
    package var isAwaitingInDoubtOutcome: Bool { machine.isUnstarted }

    /// The reason why a crash requires a new database, if it does.
    package var crashDifference: String? { crashRecovery.verdict == .consistent ? nil : machine.crashDifference(view) }

    package var databaseStartFailure: String? {
        get { machine.startFailure }
        set { machine.startFailure = newValue }
    }

    /// The reason why the database cannot reach the end of the log, or nil if no problem is known.
    package var cannotApplyReason: String? {
        applyFailure?.description ?? crashDifference
            ?? databaseStartFailure.map { "the database does not start: \($0.replacing("\n", with: " "))" }
    }

    /// The reason why the database fails to apply the journal, or nil if it is applying or not running.
    package var applyFailure: ApplyFailure? {
        if case .failed(let failure) = applier.state { failure } else { shapes.mismatch }
    }

    var applierState: Applier.State { applyFailure.map(Applier.State.failed) ?? applier.state }

    /// Whether the appliers are skipping row errors on MEMORY tables that this node has lost.
    package var skipsRowErrors: Bool { applier.memoryErrorSkipper.isSkippingErrors }

    var hasPartialBinlog: Bool { binlog.isPartial }
    package var journalBytes: Int { journal.index.totalBytes }

    package var isBeingCopied: Bool {
        get { applier.isBeingCopied }
        set { applier.isBeingCopied = newValue }
    }

    /// Whether a client has read lately, so that transactions must not be delayed for merging.
    var hasReaders: Bool {
        get { window.hasReaders }
        set { window.hasReaders = newValue }
    }

    /// With a new journal, the end of the node's log is unknown until the database's position has been read.
    package var isLogEndKnown: Bool { isReconciled || !journal.isEmptyAndNew }

    /// The end of the node's log: the journal's end or the database's position, whichever is later.
    package var logEnd: Position { max(journal.writtenPosition, isReconciled ? applied : .start) }

    var highestApplicablePosition: Position {
        machine.applyLimit.lastApplicablePosition(written: journal.writtenPosition, durable: journal.durablePosition)
    }

    private var applied: Position { context.appliedPosition.value }
    private var crashRecovery: CrashRecovery { context.replicationLog.crashRecovery }
    private var hasWork: Bool {
        !isBeingCopied && (bulkChanges.isBusy || applied.sequence < window.lastSendableSequence)
    }

    private var view: ReplicaView {
        var view: ReplicaView = ReplicaView(history: journal.history, written: journal.writtenPosition)
        view.startsAfter = journal.index.startsAfter
        view.inDoubtWritesEnd = context.directory.state.inDoubtWritesEnd
        if case .inconsistent(let reason) = crashRecovery.verdict { view.crashDifference = reason }
        view.mayLackRows = context.directory.machineRestarted || crashRecovery.verdict == .binlogIsAhead
        view.isDatabasePrivate = context.settings.database.mode == .private
        view.isOnlyDataVoter = context.membership.memberSet.dataVoters.count == 1
        return view
    }

    // MARK: Events

    func startDatabaseIfAllowed() { if machine.isUnstarted { perform(machine.startDatabaseIfAllowed(view)) } }
    func snapshotInstalled() { perform(machine.snapshotInstalled(view)) }
    func divergedDataReplaced() { machine.divergedDataReplaced() }
    func journalForked() { machine.journalForked() }
    package func updateCommitLimit(_ new: CommitLimit) { perform(machine.raiseCommitLimit(to: new, applied: applied)) }
    package func linkEnded() { perform(machine.linkEnded(written: journal.writtenPosition)) }
    func omitBinlogIfUnused() { if isReconciled { binlog.omitIfUnused() } }
    package func purgeAppliedJournal() {
        if journal.index.canPurge(upTo: applied) { perform(machine.journalCanBePurged(upTo: applied)) }
    }

    /// Calls `done` once the database's binlog has every transaction from now on.
    package func completeBinlog(_ done: @escaping @LoopActor (StepResult) -> Void) { binlog.complete(done) }

    func journalWillBeCut(after position: Position) {
        machine.journalWillBeCut(after: position)
        updateWindow()
    }

    /// Makes the database apply the journal. `done` is not called if the database goes down first.
    package func databaseIsUp(_ done: @escaping @LoopActor (StepResult) -> Void) {
        databaseRun += 1
        onReconciled = done
        machine.databaseIsUp()
        let configured: LocalDatabase.ResultHandler<Void> = step("the database could not be configured as a slave: ") {
            _,
            _ in [.readPositions]
        }
        let prepared: @LoopActor (StepResult) -> Void = step { this, _ in
            this.context.database.configureAsSlave(
                serverID: WriterID.nonMasterServerID(this.context.id),
                done: configured
            )
            return []
        }
        if let owner { owner.prepareDatabase(prepared) } else { prepared(.succeeded) }
    }

    package func databaseIsDown() {
        databaseRun += 1
        onReconciled = nil
        machine.databaseIsDown()
        stopApplying()
    }

    private func journalLacksPosition() {
        if isReconciled { snapshotServer.abortAllTransfers("the donor is reconciling its database with its journal") }
        perform(machine.journalLacksPosition())
    }

    /// Rescans and repairs the journal as at a start. The database then requests whatever it lacks.
    private func repairJournal() {
        guard machine.phase != .closed else { return }
        owner?.journalChanged(.wasReset)
        journal.rescan { [weak journal, log = context.log] problem in
            if let problem { return log.error("the damaged journal can't be repaired", ["error": "\(problem)"]) }
            journal?.logFindings(log)
        }
    }

    /// After a failure, the transactions are applied one by one, so that the position names the one that fails. Returns
    /// whether any was merged.
    private func stopMergingSentTransactions() -> Bool {
        guard window.options.omitsBinlog, window.options.mergesAfter <= applied.sequence else { return false }
        window.options.mergesAfter = window.lastSendableSequence
        return true
    }

    // MARK: Actions

    private func perform(_ actions: Actions) { for action in actions { perform(action) } }

    private func perform(_ action: ReplicaMachine.Action) {
        switch action {
        case .startDatabase(let rolledBack): startDatabase(rollingBackThrough: rolledBack)
        case .readPositions: readPositions()
        case .findForeignWrite:
            context.database.binlog.endsWithForeignWrite(
                step("the database's binlog could not be read: ") {
                    $0.machine.foreignWriteChecked(isFound: $1, $0.view)
                }
            )
        case .resetBinlog(let positions, let position): resetBinlog(positions, after: position)
        case .recordReconciliation(let position, let replacedData):
            let recorded: @LoopActor (Result<Void, any Error>) -> Void = step { this, _ in
                this.machine.reconciliationRecorded(this.view)
            }
            recorded(Result { try recordReconciliation(at: position, replacedData: replacedData) })
        case .adoptPosition(let position, let forgetsEarlier):
            if forgetsEarlier { context.appliedPosition.reset() }
            context.appliedPosition.recordPolledPosition(to: position)
        case .resetJournal(let position): resetJournal(after: position)
        case .startApplier(let repaired, let replacedData):
            startApplier(repairingPositionTo: repaired, replacedData: replacedData)
        case .reportDivergence(let reason): owner?.databaseDiverged(reason, hasValidLog: false)
        case .reportCrashDoubt(let reason): owner?.databaseDiverged(reason, hasValidLog: true)
        case .reconciliationEnded(let failure?, isRepeated: true):
            context.log.error("the journal and the database could not be reconciled", ["error": "\(failure)"])
        case .reconciliationEnded(let failure?, isRepeated: false): onReconciled.take()?(.failure(failure))
        case .reconciliationEnded(nil, _): applyingStarted()
        case .applyLimitMoved:
            journal.syncsEveryBatch = commitLimit != .all
            updateWindow()
            positionPoll.targetAdvanced()
            startDatabaseIfAllowed()
        case .flushDatabase: flushForPurge()
        case .purgeJournal(let position):
            context.replicationLog.retainJournalFiles(upTo: position, includingNewest: false)
            journal.purge(upTo: position)
        }
    }

    /// Returns the callback of a reconciliation's step. An error fails the step, and its message follows `prefix`.
    private func step<Value, Failure>(_ prefix: String = "", _ next: @escaping @LoopActor (Replica, Value) -> Actions)
        -> @LoopActor (Result<Value, Failure>) -> Void
    {
        { [weak self, databaseRun] result in
            guard let self, self.databaseRun == databaseRun else { return }
            switch result {
            case .success(let value): perform(next(self, value))
            case .failure(let error): perform(machine.stepFailed("\(prefix)\(error)"))
            }
        }
    }

    private func startDatabase(rollingBackThrough rolledBack: Position?) {
        if let rolledBack {
            context.log.notice(
                "rolling back the database's last writes as master, which the cluster does not have",
                ["upto": "\(rolledBack)"]
            )
        }
        let serverID: UInt32 = WriterID.nonMasterServerID(context.id)
        context.database.server?.start(
            DatabaseServer.StartParameters(role: .slave, serverID: serverID, rollsBack: rolledBack != nil)
        )
    }

    private func readPositions() {
        applier.readPositions(
            own: [context.id, .unassigned],
            step("the database's position could not be read: ") { this, positions in
                do { if positions.hasOwnTail { try this.crashRecovery.recoveryWroteToBinlog() } } catch {
                    return this.machine.stepFailed("\(error)")
                }
                return this.machine.positionsRead(positions, this.view)
            }
        )
    }

    private func resetBinlog(_ positions: ReplicaPositions, after position: Position) {
        context.log.warning(
            "the database's binlog disagrees with its tables; replaying the missing transactions from the journal",
            ["after": "\(positions.slave)"]
        )
        // DDL may be applied but unrecorded. The reset deletes the binlog that shows this, so it is stored first.
        do { if positions.hasOwnTail { try context.directory.store(doubtAfter: position) } } catch {
            return perform(machine.stepFailed("\(error)"))
        }
        let placeholder: BinlogPlaceholder? = context.replicationLog.placeBinlogPlaceholder()
        let done: LocalDatabase.ResultHandler<Void> = step("the database's binlog could not be reset: ") { this, _ in
            this.machine.binlogReset(this.view)
        }
        context.database.binlog.reset(after: position) {
            placeholder?.remove()
            done($0)
        }
    }

    private func recordReconciliation(at position: Position, replacedData: Bool) throws(SystemError) {
        if replacedData || crashRecovery.verdict == .binlogIsAhead { try crashRecovery.databaseReconciled() }
        try context.directory.storeBootID()
        try context.directory.store(unsettled: nil)
        if let doubted = context.directory.state.inDoubtDDLAfter, doubted != position {
            try context.directory.store(doubtAfter: nil)
        }
    }

    private func resetJournal(after position: Position) {
        context.log.notice(
            "the journal is being reset to the database's position",
            ["journal": "\(journal.writtenPosition)", "database": "\(position)"]
        )
        let emptied: @LoopActor (Result<Void, JournalProblem>) -> Void = step("the journal could not be reset: ") {
            this,
            _ in this.machine.journalReset()
        }
        // After the reset, the journal cannot repeat what a crash would undo in the database.
        context.database.binlog.flush(
            done: step("the database could not be flushed: ") { this, _ in
                // A link that was opened during the flush would resume after the journal's former end.
                this.owner?.journalChanged(.wasReset)
                this.context.replicationLog.discardRetainedFiles()
                this.journal.startOver(after: position) { emptied($0.map { .failure($0) } ?? .succeeded) }
                return []
            }
        )
    }

    private func startApplier(repairingPositionTo repaired: Position?, replacedData: Bool) {
        if let repaired {
            context.log.notice("the database's binlog was ahead of its position table", ["position": "\(repaired)"])
        }
        // After a failure, the node is rebuilt once more.
        if replacedData { try? context.directory.store(SentLimits()) }
        bulkChanges.cancel()
        shapes.cancel()
        let position: Position = applied
        window.options.approvedSequence = position.sequence
        window.options.mergesAfter = 0
        let started: @LoopActor (StepResult) -> Void = step { this, _ in this.machine.applierStarted() }
        let binlogPrepared: @LoopActor (StepResult) -> Void = step { this, _ in
            let server: LocalBinlogServer = this.binlogServer
            this.applier.start(
                port: server.port,
                login: server.login,
                repaired: repaired,
                doubtfulAfter: this.context.directory.state.inDoubtDDLAfter,
                done: started
            )
            return []
        }
        bulkChanges.indexes.recover(
            step { this, _ in
                this.binlog.prepare(at: position, binlogPrepared)
                return []
            }
        )
    }

    private func applyingStarted() {
        positionPoll.start()
        readerWatchdog.start()
        let done: (@LoopActor (StepResult) -> Void)? = onReconciled.take()
        if let owner { owner.applyingStarted { done?(.succeeded) } } else { done?(.succeeded) }
        owner?.appliedPositionMoved()
    }

    private func flushForPurge() {
        context.database.binlog.flush { [weak self, databaseRun] result in
            guard let self, self.databaseRun == databaseRun else { return }
            if let error = result.failure {
                context.log.warning("the database could not be flushed, so the journal is kept", ["error": "\(error)"])
            }
            perform(machine.flushed(succeeded: result.failure == nil))
        }
    }

    /// Limits the database to transactions that are durable in the journal. If it ran ahead, a crash could leave a gap
    /// in the journal.
    private func updateWindow() {
        switch commitLimit {
        case .all: window.sequenceLimit = .max
        case .upTo: window.sequenceLimit = max(highestApplicablePosition, applied).sequence
        }
    }

    private func stopApplying() {
        positionPoll.stop()
        applier.databaseIsDown()
        bulkChanges.cancel()
        shapes.cancel()
        readerWatchdog.stop()
    }

    // MARK: Promotion and shutdown

    /// Stops replication and restores durability. Call this once the database has applied the whole journal.
    package func releaseForPromotion(_ done: @escaping @LoopActor (StepResult) -> Void) {
        bulkChanges.indexes.dropUrgently { [self] areDropped in
            guard areDropped else { return done(.failure("the database stopped before a temporary index was dropped")) }
            stopApplying()
            context.database.schema.didApply(upTo: applied)
            SequenceRepair(context.database, context.log).run { [self] in endReplication(done) }
        }
    }

    private func endReplication(_ done: @escaping @LoopActor (StepResult) -> Void) {
        context.database.replica.endReplication(flushesLogs: !binlog.isPartial) { [self] result in
            if case .failure(let error) = result {
                return done(.failure("the database could not be configured as a master: \(error)"))
            }
            if binlog.isPartial { binlog.restartAtAppliedPosition(done) } else { done(.succeeded) }
        }
    }

    package func close() {
        scope.end(self)
        databaseRun += 1
        machine.close()
        stopApplying()
        binlogServer.close()
        applyHold.end()
        binlog.failWaiters()
        journal.onGrew = nil
        journal.onBecameDurable = nil
        journal.onCapacityFreed = nil
        journal.onWriteFailed = nil
    }
}

import BinlogFormat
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
package import Snapshots
import SystemIO

/// This node's database as a replica of its own journal: controls when it starts, where it resumes, and how far it may
/// apply.
@LoopActor package final class Replica: CopiedReplica {

    package let context: NodeContext
    private unowned let snapshotServer: SnapshotServer
    package let journal: Journal
    private let binlogServer: LocalBinlogServer
    private let window: ApplyWindow
    private let binlog: SlaveBinlog
    private let bulkChanges: BulkChangeApplier
    private let shapes: ShapeChecker
    private let readerWatchdog: BlockingReaderWatchdog
    private let applier: Applier
    private let positionPoll: PositionPoll
    package let applyHold: ApplyHold
    package private(set) var isDatabaseUp = false
    /// Whether the database's position has been read and the journal is known to match it.
    package private(set) var isReconciled = false
    private var isPurging = false
    private var hasStartedDatabase = false
    private var isClosed = false
    /// Whether a snapshot of the master has just replaced a diverged database. A journal that contradicts the database
    /// is then reset.
    var hasReplacedDivergedData = false
    /// Whether the master's log has, or will have, other transactions under GTIDs of the journal. Only a new database
    /// ends that.
    var hasForkedJournal: Bool = false
    /// Whether the database must stay down until a snapshot has replaced it.
    package var isAwaitingSnapshot = false
    /// A hook that prepares the database before it becomes a replica, for example by setting a snapshot's position.
    package var prepareDatabase: @LoopActor (_ done: @escaping @LoopActor (String?) -> Void) -> Void = { $0(nil) }
    /// Called when the database has started applying. Calling `done` lets the node serve clients.
    package var onApplyingStarted: @LoopActor (_ done: @escaping @LoopActor (String?) -> Void) -> Void = { $0(nil) }
    package var onAppliedPositionMoved: (@LoopActor () -> Void)?
    /// Called after each check of the replica threads with the reason they are not applying, or nil if they are.
    package var onApplierChecked: (@LoopActor (ApplyFailure?) -> Void)? {
        didSet { applier.onChecked = { [weak self] _ in self?.onApplierChecked?(self?.applyFailure) } }
    }
    /// Called when the journal is reset, so that the link's stream no longer continues from its end.
    var onJournalReset: (@LoopActor () -> Void)?
    /// Called with a reason when the database contains transactions outside the cluster's log and must be rebuilt.
    package var onDiverged: (@LoopActor (String) -> Void)?
    /// Limits applying to the part of the journal that a quorum holds.
    private var applyLimit = ApplyLimit()
    package var commitLimit: CommitLimit { applyLimit.commitLimit }

    package init(_ context: NodeContext, _ journal: Journal, _ snapshots: SnapshotServer) throws {
        self.context = context
        self.snapshotServer = snapshots
        self.journal = journal
        window = ApplyWindow(context.loop, journal, context.appliedPosition)
        binlogServer = try LocalBinlogServer(
            context.loop,
            context.log,
            journal,
            window,
            isOutlived: context.settings.database.mode == .external
        )
        applier = Applier(context.loop, context.database, context.log)
        applyHold = ApplyHold(context.loop, window, journal)
        binlog = SlaveBinlog(context, journal, window, applier)
        bulkChanges = BulkChangeApplier(context, window, applier)
        shapes = ShapeChecker(context, window)
        readerWatchdog = BlockingReaderWatchdog(context)
        positionPoll = PositionPoll(
            context.database,
            as: .slave,
            idleMs: min(500, context.settings.replication.heartbeatMs)
        )
        positionPoll.targetPosition = { [weak self] in self?.highestApplicablePosition ?? .start }
        positionPoll.onAdvance = { [weak self] in
            context.database.schema.didApply(upTo: context.appliedPosition.value)
            self?.window.update()
            self?.onAppliedPositionMoved?()
        }
        positionPoll.onWaitBegan = { [weak window] in window?.update() }
        binlog.isApplyingBulkChange = { [weak window] in window?.heldSequence(by: .bulkChange) != nil }
        binlog.onForeignWrite = { [weak self] in self?.onDiverged?($0) }
        binlogServer.onBulkChange = { [weak bulkChanges] in bulkChanges?.examine($0) }
        binlogServer.onShapeCheck = { [weak shapes] in shapes?.examine($0) }
        binlogServer.onSchemaChanges = context.database.schema.willApply
        readerWatchdog.hasWork = { [weak self] in self?.hasWork ?? false }
        applier.needsRefetch = { [weak self] in self?.stopMergingSentTransactions() ?? false }
        binlogServer.onPositionMissing = { [weak self] in self?.journalLacksPosition($0) }
        binlogServer.onJournalDamaged = { [weak self] in self?.repairJournal() }
    }

    /// Reinstalls the journal and position callbacks after another role replaced them.
    func reinstallCallbacks() {
        journal.onGrew = { [weak self] in self?.journalGrew() }
        positionPoll.observeWaits()
    }

    /// Decides when this database may be rebuilt, based on its earlier rebuilds.
    var rebuildPolicy = RebuildPolicy()

    /// Whether this node has been elected, so that nothing may delay the database.
    package var isTakingOver: Bool {
        get { readerWatchdog.isTakingOver }
        set { readerWatchdog.isTakingOver = newValue }
    }

    /// Whether a client has read lately, so that transactions must not be delayed for merging.
    var hasReaders: Bool {
        get { window.hasReaders }
        set { window.hasReaders = newValue }
    }

    private var crashRecovery: CrashRecovery { context.replicationLog.crashRecovery }

    /// Whether this elected node has found that it cannot hand over.
    package var isIrreplaceable: Bool = false

    /// The reason why the database must be replaced. An elected node serves all the same if no other node can.
    package var crashDifference: String? {
        guard case .inconsistent(let why) = crashRecovery.verdict, !hasReplacedDivergedData else { return nil }
        return isTakingOver && (isIrreplaceable || context.membership.memberSet.dataVoters.count == 1) ? nil : why
    }

    var hasPartialBinlog: Bool { binlog.isPartial }

    private var hasWork: Bool {
        !isBeingCopied && (bulkChanges.isBusy || context.appliedPosition.value.sequence < window.lastSendableSequence)
    }

    /// Calls `done` with nil once the database's binlog has every transaction from now on, or with the reason why it
    /// cannot.
    package func completeBinlog(_ done: @escaping @LoopActor (String?) -> Void) { binlog.complete(done) }

    /// After a failure, the transactions are applied one by one, so that the position names the one that fails. Returns
    /// whether any was merged.
    private func stopMergingSentTransactions() -> Bool {
        guard window.options.omitsBinlog, window.options.mergesAfter <= context.appliedPosition.value.sequence else {
            return false
        }
        window.options.mergesAfter = window.lastSendableSequence
        return true
    }

    var applierState: Applier.State { applyFailure.map(Applier.State.failed) ?? applier.state }
    /// The reason the database fails to apply the journal, or nil if it is applying or not running.
    package var applyFailure: ApplyFailure? {
        if case .failed(let trouble) = applier.state { trouble } else { shapes.mismatch?.failure }
    }

    /// The table whose shape keeps the database from applying, as `database.table`.
    package var mismatchedTable: String? { shapes.mismatch.map { "\($0.table.database).\($0.table.table)" } }

    package var databaseStartFailure: String?
    /// The reason the database cannot reach the end of the log, or nil if no problem is known.
    package var cannotApplyReason: String? {
        applyFailure?.description ?? crashDifference
            ?? databaseStartFailure.map { "the database does not start: \($0.replacing("\n", with: " "))" }
    }

    /// Whether the appliers are skipping row errors on MEMORY tables that this node lost.
    package var skipsRowErrors: Bool { applier.memoryErrorSkipper.isSkippingErrors }

    package var journalBytes: Int { journal.index.totalBytes }
    package var isBeingCopied: Bool {
        get { applier.isBeingCopied }
        set { applier.isBeingCopied = newValue }
    }

    /// Whether the end of the node's log is known. With a new journal, it is unknown until the database's position has
    /// been read.
    package var isLogEndKnown: Bool { isReconciled || !journal.isEmptyAndNew }

    /// The end of the node's log: the journal's end or the database's position, whichever is later.
    package var logEnd: Position { max(journal.writtenPosition, isReconciled ? context.appliedPosition.value : .start) }

    // MARK: Starting

    /// Starts the database once it is known whether its last writes as master are kept or rolled back.
    func startDatabaseIfAllowed() {
        guard !hasStartedDatabase, !isClosed, !isAwaitingSnapshot else { return }
        let unsettled = context.directory.state.inDoubtWritesEnd
        switch InDoubtWrites(upTo: unsettled, journal.history, commitLimit) {
        case .kept: startDatabase(rollsBack: false)
        case .undecided: return
        case .rolledBack:
            context.log.notice(
                "rolling back the database's last writes as master, which the cluster does not have",
                ["upto": "\(unsettled ?? .start)"]
            )
            startDatabase(rollsBack: true)
        }
    }

    private func startDatabase(rollsBack: Bool) {
        hasStartedDatabase = true
        context.database.server?.start(
            DatabaseServer.StartParameters(
                role: .slave,
                serverID: WriterID.nonMasterServerID(context.id),
                rollsBack: rollsBack
            )
        )
    }

    /// Whether the database has not been started yet, because the outcome of its last writes as master is unknown.
    package var isAwaitingInDoubtOutcome: Bool { !hasStartedDatabase }

    // MARK: The database

    /// Makes the database apply the journal. `done` receives an error message or nil.
    package func databaseIsUp(_ done: @escaping @LoopActor (String?) -> Void) {
        isDatabaseUp = true
        hasStartedDatabase = true
        databaseStartFailure = nil
        prepareDatabase { [weak self] problem in
            if let problem { return done(problem) }
            self?.configureAndReconcile(done)
        }
    }

    private func configureAndReconcile(_ done: @escaping @LoopActor (String?) -> Void) {
        context.database.configureAsSlave(serverID: WriterID.nonMasterServerID(context.id)) { [weak self] result in
            guard let self else { return }
            if case .failure(let error) = result {
                return done("the database could not be configured as a slave: \(error)")
            }
            self.applier.readPositions(own: [self.context.id, .unassigned]) { [weak self] result in
                switch result {
                case .failure(let error): done("the database's position could not be read: \(error)")
                case .success(let positions): self?.reconcile(positions, done)
                }
            }
        }
    }

    /// Reconciles the journal with the database, then starts applying.
    private func reconcile(_ positions: Applier.Positions, _ done: @escaping @LoopActor (String?) -> Void) {
        do throws(SystemError) { if positions.hasOwnTail { try crashRecovery.recoveryWroteToBinlog() } } catch {
            return done("\(error)")
        }
        if let why = crashDifference {
            // An elected node ships its log, and then hands over.
            if !isTakingOver { onDiverged?(why) }
            return done(why)
        }
        guard positions.hasOwnTail, context.settings.database.mode == .private else {
            return repairBinlog(positions, done)
        }
        context.database.binlog.endsWithForeignWrite { [weak self] result in
            switch result {
            case .failure(let error): done("the database's binlog could not be read: \(error)")
            case .success(false): self?.repairBinlog(positions, done)
            case .success(true):
                let why = "somebody wrote to this slave's database past its node"
                self?.onDiverged?(why)
                done(why)
            }
        }
    }

    private func repairBinlog(_ positions: Applier.Positions, _ done: @escaping @LoopActor (String?) -> Void) {
        // A slave's database does not sync each commit, so after a machine crash its tables may lack transactions that
        // its binlog has.
        let mayLackRows = context.directory.machineRestarted || crashRecovery.verdict == .binlogIsAhead
        let isDoubtful =
            mayLackRows && positions.slave < positions.binlog && context.directory.state.inDoubtWritesEnd == nil
        guard isDoubtful || positions.hasOwnTail else { return alignJournal(positions, done) }
        // Trust the tables and replay the rest from the journal. The binlog must be reset first, or GTID strict mode
        // would reject the replayed transactions.
        context.log.warning(
            "the database's binlog disagrees with its tables; replaying the missing transactions from the journal",
            ["after": "\(positions.slave)"]
        )
        // A DDL statement that completed except for its position update counts as applied, unless the machine crashed.
        let applied = isDoubtful ? positions.slave : max(positions.slave, positions.binlog)
        // A DDL statement may be applied but unrecorded. Store that fact now, because the reset deletes the binlog that
        // shows it.
        if positions.hasOwnTail {
            do throws(SystemError) { try context.directory.store(doubtAfter: applied) } catch {
                return done("\(error)")
            }
        }
        context.database.binlog.reset(after: applied) { [weak self] result in
            if case .failure(let error) = result { return done("the database's binlog could not be reset: \(error)") }
            self?.alignJournal(
                Applier.Positions(slave: positions.slave, binlog: applied, hasOwnTail: positions.hasOwnTail),
                done
            )
        }
    }

    /// Aligns the journal with the database, whose tables now match its positions.
    private func alignJournal(_ positions: Applier.Positions, _ done: @escaping @LoopActor (String?) -> Void) {
        let repaired = positions.slave < positions.binlog ? positions.binlog : nil
        let applied = max(positions.slave, positions.binlog)
        // A sequence number truncated in a failover may have been reused since, so compare the whole GTID.
        let parts =
            journal.history.contradicts(applied)
            || context.directory.state.inDoubtWritesEnd != nil && !journal.history.contains(applied)
            || hasForkedJournal && hasReplacedDivergedData
        if parts, !hasReplacedDivergedData {
            let why = "its database is at \(applied), which the cluster's log does not hold"
            onDiverged?(why)
            return done(why)
        }
        do throws(SystemError) {
            if hasReplacedDivergedData || crashRecovery.verdict == .binlogIsAhead {
                try crashRecovery.databaseReconciled()
            }
            try context.directory.storeBootID()
            try context.directory.store(unsettled: nil)
            if context.directory.state.inDoubtDDLAfter ?? applied != applied {
                try context.directory.store(doubtAfter: nil)
            }
        } catch {
            return done("\(error)")
        }
        if let repaired {
            context.log.notice("the database's binlog was ahead of its position table", ["position": "\(repaired)"])
        }
        if hasReplacedDivergedData {
            // The replaced database may have been further along its own history.
            context.appliedPosition.reset()
            applyLimit.historyReplaced(after: applied)
        }
        context.appliedPosition.recordPolledPosition(to: applied)
        if commitLimit != .all { updateCommitLimit(.upTo(applied)) }
        let reaches =
            !parts && (journal.index.startsAfter ?? journal.writtenPosition) <= applied
            && applied <= journal.writtenPosition
        if reaches || (journal.index.segments.isEmpty && journal.writtenPosition == applied) {
            return startApplying(repaired, done)
        }
        context.log.notice(
            "the journal is being reset to the database's position",
            ["journal": "\(journal.writtenPosition)", "database": "\(applied)"]
        )
        // Flush the database first, because after the reset the journal cannot replay what a crash would lose.
        context.database.binlog.flush { [weak self] result in
            if case .failure(let error) = result { return done("the database could not be flushed: \(error)") }
            // Drop the link only now: a link opened during the flush would resume after the journal's old end.
            self?.onJournalReset?()
            self?.context.replicationLog.discardRetainedFiles()
            self?.journal.startOver(after: applied) { [weak self] problem in
                if let problem { return done("the journal could not be reset: \(problem)") }
                self?.startApplying(repaired, done)
            }
        }
    }

    /// Reconciles again, because the database requested a position that the journal does not contain.
    private func journalLacksPosition(_ position: Position) {
        guard isDatabaseUp, isReconciled, !isClosed else { return }
        isReconciled = false
        snapshotServer.abortAllTransfers("the donor is reconciling its database with its journal")
        let done: @LoopActor (String?) -> Void = { [weak self] problem in
            guard let self, let problem else { return }
            self.context.log.error("the journal and the database could not be reconciled", ["error": problem])
            // The database will repeat its request, which triggers another attempt.
            self.isReconciled = true
        }
        applier.readPositions(own: [context.id, .unassigned]) { [weak self] result in
            switch result {
            case .success(let positions): self?.reconcile(positions, done)
            case .failure(let error): done("\(error)")
            }
        }
    }

    /// Rescans and repairs the journal as at startup. The database then requests whatever it lacks.
    private func repairJournal() {
        guard !isClosed else { return }
        onJournalReset?()
        journal.rescan { [weak self] problem in
            guard let self else { return }
            if let problem {
                return self.context.log.error("the damaged journal can't be repaired", ["error": "\(problem)"])
            }
            self.journal.logFindings(self.context.log)
        }
    }

    private func startApplying(_ repaired: Position?, _ done: @escaping @LoopActor (String?) -> Void) {
        if hasReplacedDivergedData {
            hasForkedJournal = false
            // After a failure, the node is rebuilt once more.
            try? context.directory.store(SentLimits())
        }
        bulkChanges.cancel()
        shapes.cancel()
        let applied = context.appliedPosition.value
        window.options.approvedSequence = applied.sequence
        window.options.mergesAfter = 0
        bulkChanges.indexes.recover { [self] problem in
            if let problem { return done(problem) }
            binlog.prepare(at: applied) { [self] problem in
                if let problem { done(problem) } else { startReplicaThreads(repaired, done) }
            }
        }
    }

    private func startReplicaThreads(_ repaired: Position?, _ done: @escaping @LoopActor (String?) -> Void) {
        guard !isClosed else { return }
        applier.start(
            port: binlogServer.port,
            login: binlogServer.login,
            repaired: repaired,
            doubtfulAfter: context.directory.state.inDoubtDDLAfter
        ) {
            [weak self] problem in
            guard let self, !self.isClosed else { return }
            if let problem { return done(problem) }
            self.isReconciled = true
            self.hasReplacedDivergedData = false
            self.positionPoll.start()
            self.readerWatchdog.start()
            self.onApplyingStarted(done)
            self.onAppliedPositionMoved?()
        }
    }

    package func databaseIsDown() {
        isDatabaseUp = false
        isReconciled = false
        stopApplying()
    }

    private func stopApplying() {
        positionPoll.stop()
        applier.databaseIsDown()
        bulkChanges.cancel()
        shapes.cancel()
        readerWatchdog.stop()
    }

    // MARK: Apply limit

    var highestApplicablePosition: Position {
        applyLimit.lastApplicablePosition(written: journal.writtenPosition, durable: journal.durablePosition)
    }

    package func updateCommitLimit(_ new: CommitLimit) {
        if applyLimit.raiseCommitLimit(new, applied: context.appliedPosition.value) { applyLimitMoved() }
    }

    func journalWillBeCut(after position: Position) {
        applyLimit.historyReplaced(after: position)
        updateBinlogServerLimit()
    }

    /// Called when the link to the master has ended and everything it sent is written.
    package func linkEnded() {
        guard commitLimit == .all else { return }
        applyLimit.linkEnded(written: journal.writtenPosition)
        applyLimitMoved()
    }

    private func applyLimitMoved() {
        journal.syncsEveryBatch = commitLimit != .all
        updateBinlogServerLimit()
        positionPoll.targetAdvanced()
        startDatabaseIfAllowed()
    }

    /// Limits the database to transactions that are durable in the journal. If it ran ahead, a crash could leave a gap
    /// in the journal.
    private func updateBinlogServerLimit() {
        switch commitLimit {
        case .all: window.sequenceLimit = .max
        case .upTo: window.sequenceLimit = max(highestApplicablePosition, context.appliedPosition.value).sequence
        }
    }

    package func journalBecameDurable() {
        updateBinlogServerLimit()
        positionPoll.targetAdvanced()
    }

    package func journalGrew() {
        window.update()
        positionPoll.targetAdvanced()
    }

    func omitBinlogIfUnused() { if isReconciled { binlog.omitIfUnused() } }

    /// Purges applied journal files. The database is flushed first, because it does not sync each commit.
    package func purgeAppliedJournal() {
        let applied = context.appliedPosition.value
        guard isDatabaseUp, isReconciled, !isPurging, journal.index.canPurge(upTo: applied) else { return }
        isPurging = true
        context.database.binlog.flush { [weak self] result in
            guard let self, !self.isClosed else { return }
            self.isPurging = false
            switch result {
            case .success:
                self.context.replicationLog.retainJournalFiles(upTo: applied, includingNewest: false)
                self.journal.purge(upTo: applied)
            case .failure(let error):
                self.context.log.warning(
                    "the database could not be flushed, so the journal is kept",
                    ["error": "\(error)"]
                )
            }
        }
    }

    // MARK: Promotion and shutdown

    /// Stops replication and restores durability, once the database has applied the whole journal. `done` receives an
    /// error message or nil.
    package func releaseForPromotion(_ done: @escaping @LoopActor (String?) -> Void) {
        bulkChanges.indexes.dropUrgently { [self] areDropped in
            guard areDropped else { return done("the database stopped before a temporary index was dropped") }
            stopApplying()
            context.database.schema.didApply(upTo: context.appliedPosition.value)
            SequenceRepair(context.database, context.log).run { [self] in endReplication(done) }
        }
    }

    private func endReplication(_ done: @escaping @LoopActor (String?) -> Void) {
        context.database.replica.endReplication(flushesLogs: !binlog.isPartial) { [self] result in
            if case .failure(let error) = result {
                return done("the database could not be configured as a master: \(error)")
            }
            if binlog.isPartial { binlog.restartAtAppliedPosition(done) } else { done(nil) }
        }
    }

    package func close() {
        isClosed = true
        stopApplying()
        binlogServer.close()
        journal.onGrew = nil
        journal.onBecameDurable = nil
        journal.onCapacityFreed = nil
        journal.onWriteFailed = nil
    }
}
